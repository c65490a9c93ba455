//! The banner printed when Skald starts without a configuration file.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use skald_config::{Config, LimitsTable};
use skald_server::NO_AUTH_TENANT;

use crate::installation::{SLOW_BUILD, Skaldctl, client_follows};

/// Prints the URLs for browsing, pushing and querying, the access rules and the default limits.
pub(crate) fn print(
    config: &Config,
    limits: &LimitsTable,
    http: SocketAddr,
    grpc: SocketAddr,
    has_page: bool,
    skaldctl: &Skaldctl,
) {
    let is_open = !http.ip().is_loopback();
    let ip = if http.ip().is_unspecified() { IpAddr::V4(Ipv4Addr::LOCALHOST) } else { http.ip() };
    let scheme = if config.server.http_tls_config.has_cert() { "https" } else { "http" };
    let url = format!("{scheme}://{}{}", SocketAddr::new(ip, http.port()), config.server.http_path_prefix);
    let home = if has_page { "to search your logs, or to load an example" } else { "for the state of this process" };
    let listens = match http.ip() {
        ip if ip.is_unspecified() => format!("all addresses of this machine, port {}", http.port()),
        _ => http.to_string(),
    };
    let has_users = config.auth.has_users();
    let access = match (config.auth_enabled, is_open) {
        _ if has_users => "Users must log in",
        (true, _) => "Requests name their tenant, and nobody must log in",
        (false, _) => "Nobody must log in",
    };
    let keep = match is_open {
        _ if has_users => "",
        true => ": whoever reaches it can read and push.\n            -auth.users_file adds a login",
        false => {
            ", but only this machine reaches it.\n            -server.http_listen_address=0.0.0.0 opens it to other machines"
        }
    };
    let callers = match &config.server.grpc_tls_config {
        own if own.has_cert() && !own.client_auth_type.requires() => "with TLS and without a login",
        own if own.has_cert() || config.cluster_tls.enabled => "which must show a certificate",
        _ if has_users => "without a login",
        _ => "without a login as well",
    };
    let calls = match config.is_standalone() {
        true => "OpenTelemetry exporters".to_owned(),
        false => format!("calls between processes, {callers}"),
    };
    let data = std::path::absolute(&config.common.path_prefix).unwrap_or_else(|_| config.common.path_prefix.clone());
    let tenants = match config.auth_enabled {
        true => String::new(),
        false => format!("there are no tenants (everything belongs to \"{NO_AUTH_TENANT}\"), and "),
    };
    let limits = limits.defaults();
    println!(
        "\
Skald is running, everything in one process.

  open      {url}/  {home}
  push      {url}/loki/api/v1/push, or {url}/otlp as endpoint of an OpenTelemetry exporter
  query     {url}/loki/api/v1/query_range, or {url} as a Loki data source in Grafana
  data      {data}
  listens   on {listens}. {access}{keep}
  gRPC      on {grpc}, for {calls}{build}

{first_steps}
Without a configuration file {tenants}the limits are
generous: {rate} MB/s and {streams} streams instead of 4 MB/s and 5000.{age}
Ctrl-C stops it; nothing is lost.
",
        age = if limits.reject_old_samples { "" } else { " Lines may have any age." },
        build = SLOW_BUILD.map(|warning| format!("\n  build     {warning}")).unwrap_or_default(),
        first_steps = first_steps(config, &url, skaldctl),
        data = data.display(),
        rate = limits.ingestion_rate_mb,
        streams = limits.max_global_streams_per_user,
    );
}

/// A push and a query. Each command works on its own, so none relies on a changed `PATH`.
fn first_steps(config: &Config, url: &str, skaldctl: &Skaldctl) -> String {
    // A user's login names the tenant.
    let tenant = if config.auth_enabled && !config.auth.has_users() { " --org-id example" } else { "" };
    let client = format!("{} --addr {url}{tenant}", skaldctl.command());
    let when = if client_follows() { ", once \"skaldctl is ready\" has appeared in this one" } else { "" };
    let mut text = format!("Push a line and find it, in another terminal{when}:\n\n");
    if config.auth.has_users() {
        text += &format!("  {client} login\n");
    }
    text += &format!("  echo 'hello, skald' | {client} push --labels app=hello\n");
    text += &format!("  {client} query '{{app=\"hello\"}}'\n");
    if let Some(setup) = skaldctl.setup() {
        text += &format!("\nTo call skaldctl by its name, as the manual does:\n\n  {setup}\n");
    }
    text
}
