//! Runs the chart's gateway, a real nginx, in front of a running cluster.

use std::{
    collections::BTreeSet,
    fs::File,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use axum::{
    Router,
    extract::ConnectInfo,
    http::{HeaderMap, StatusCode},
    routing::{self, post},
};
use http_body_util::BodyExt;
use serde_json::Value;
use skald_deploy_tests::chart::{Object, cases, find, render};
use skald_testkit::{Access, Client, Cluster, Line, Process, cluster::own_address, load::now, until};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
};

use crate::running::get;

/// Timeout for nginx to start, which is quick unless something is broken.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Request timeout of Promtail and Fluent Bit.
const AGENT_TIMEOUT: Duration = Duration::from_secs(10);

/// A running nginx; dropping it kills it.
pub(crate) struct Gateway {
    child: Child,
    pub(crate) url: String,
    /// The endpoint for OTLP over gRPC.
    otlp_url: String,
    config: String,
    folder: tempfile::TempDir,
}

impl Gateway {
    /// Starts nginx as rendered with `arguments`, with Service names replaced by the processes of `cluster`.
    async fn start(cluster: &Cluster, arguments: &[&str]) -> Result<Self> {
        let address = |process: &Process| {
            let url = process.http_url();
            (format!("skald-{}", process.service().name()), url.trim_start_matches("http://").to_owned())
        };
        Self::in_front_of(&cluster.processes().iter().map(address).collect::<Vec<_>>(), arguments).await
    }

    /// Starts nginx with an explicit address for each Service. Several addresses for one Service are tried in order.
    async fn in_front_of(services: &[(String, String)], arguments: &[&str]) -> Result<Self> {
        Self::at(own_address(), services, arguments, None).await
    }

    /// Like `in_front_of`, but listens on `address`. With a `secrets` directory, the gateway uses TLS.
    pub(crate) async fn at(
        address: Ipv4Addr,
        services: &[(String, String)],
        arguments: &[&str],
        secrets: Option<&Path>,
    ) -> Result<Self> {
        let all = render(arguments)?;
        let map = all.iter().find(|object| object.name() == "skald-gateway" && object.kind() == "ConfigMap");
        let folder = tempfile::tempdir().context("a folder")?;
        let (scheme, port, otlp_port) = if secrets.is_some() { ("https", 8443, 4443) } else { ("http", 8080, 4317) };
        if let Some(secrets) = secrets {
            std::os::unix::fs::symlink(secrets, folder.path().join("tls")).context("a link")?;
        }
        let here = folder.path().display();
        let mut config = map.context("no gateway")?.text("/data/nginx.conf").to_owned();
        for (number, (service, address)) in services.iter().enumerate() {
            let more = services[number + 1..].iter().any(|(other, _)| other == service);
            for name in [service.clone(), format!("{service}-status")] {
                let count = if more { 1 } else { usize::MAX };
                config = config.replacen(&format!(" {name}.logs.svc:3100"), &format!(" {address}"), count);
            }
        }
        for (from, to) in [
            (format!("listen {port}"), format!("listen {address}:{port}")),
            (format!("listen {otlp_port}"), format!("listen {address}:{otlp_port}")),
            (" /tmp/".to_owned(), format!(" {here}/")),
            ("/etc/skald-tls/".to_owned(), format!("{here}/tls/")),
            ("/etc/skald-gateway-users/".to_owned(), format!("{here}/")),
        ] {
            config = config.replace(&from, &to);
        }
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).context(name.to_owned());
        write("nginx.conf", &config)?;
        write("addresses", "")?;
        write(".htpasswd", "deploy:{PLAIN}let-me-in\n")?;
        let log = File::create(folder.path().join("log")).context("a log")?;
        let mut command = command(&all, folder.path())?;
        // The script's loops outlive nginx by one pause, and must not keep the test's output open.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let child = command.env("POD_IP", address.to_string()).spawn().context("sh")?;
        let [url, otlp_url] = [port, otlp_port].map(|port| format!("{scheme}://{address}:{port}"));
        let gateway = Self { child, url, otlp_url, config, folder };
        let deadline = Instant::now() + START_TIMEOUT;
        while TcpStream::connect((address, port)).await.is_err() {
            let output_text = std::fs::read_to_string(gateway.folder.path().join("log")).unwrap_or_default();
            ensure!(
                Instant::now() < deadline,
                "nginx, which `cargo xtask test` installs, does not answer: {output_text}"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(gateway)
    }

    /// Exports one record with OTLP over gRPC, optionally with the `password` of the gateway's user. Returns the gRPC
    /// status, or the HTTP status of a response that has none.
    pub(crate) async fn export(
        &self,
        access: &Access,
        password: Option<&str>,
        tenant: &str,
        line: &str,
    ) -> Result<String> {
        let mut client = Access::default().http()?.http2_prior_knowledge();
        if let Some(file) = &access.ca_file {
            client = client.tls_certs_only(reqwest::Certificate::from_pem_bundle(&std::fs::read(file)?)?);
        }
        let url = format!("{}/opentelemetry.proto.collector.logs.v1.LogsService/Export", self.otlp_url);
        let request = client.build()?.post(url).header("content-type", "application/grpc").header("te", "trailers");
        let request = match (&access.token, password) {
            (Some(token), _) => request.bearer_auth(token),
            (None, Some(_)) => request.basic_auth("deploy", password),
            (None, None) => request,
        };
        // From the inside out: string value, body, record, scope, resource.
        let field = |bytes: Vec<u8>, number: u8| [vec![number << 3 | 2, bytes.len() as u8], bytes].concat();
        let export = [1, 5, 2, 2, 1].into_iter().fold(line.as_bytes().to_vec(), field);
        let frame = [vec![0, 0, 0, 0, export.len() as u8], export].concat();
        let response = request.header("x-scope-orgid", tenant).body(frame).send().await?;
        let (head, body) = axum::http::Response::from(response).into_parts();
        let body = body.collect().await?;
        let status = body.trailers().unwrap_or(&head.headers).get("grpc-status");
        Ok(status.map_or(Ok(head.status.as_str()), |status| status.to_str())?.to_owned())
    }
}

/// Returns the container's command, with its paths redirected to `folder`.
fn command(all: &[Object], folder: &Path) -> Result<Command> {
    let gateway = all.iter().find(|object| object.name() == "skald-gateway" && object.kind() == "Deployment");
    let words = gateway.context("no gateway")?.list("/spec/template/spec/containers/0/command");
    let words: Vec<_> = words.iter().filter_map(Value::as_str).collect();
    let &["sh", "-c", script] = words.as_slice() else { bail!("another command: {words:?}") };
    let here = folder.display();
    let script = script
        .replace(" /tmp/", &format!(" {here}/"))
        .replace("/etc/skald-gateway/", &format!("{here}/"))
        .replace("/etc/skald-tls/", &format!("{here}/tls/"))
        // Unescape `$$`, as Kubernetes does.
        .replace("$$", "$")
        // As in the pod, all processes run as one user, which can read the users file.
        .replace("daemon off;", "daemon off; user root;");
    let mut command = Command::new("/bin/sh");
    // No DNS server knows the Services, so a file has their addresses. The first lookup finds none, and
    // neither does any while the file `unknown` exists.
    let getent = format!(
        r#"getent() {{ echo "$@" >> {here}/lookups; [ -e {here}/asked ] && [ ! -e {here}/unknown ] || {{ : > {here}/asked; return 2; }}; cat {here}/addresses; }}"#
    );
    command.args(["-c", &format!("{getent}\n{script}")]);
    Ok(command)
}

/// In an IPv6-only cluster, nginx is reachable only at the pod's IPv6 address.
#[test]
fn nginx_listens_where_its_pod_is() -> Result<()> {
    let all = render(&[])?;
    for (ip, expected) in [("10.1.2.3", ""), ("fd00::7", "listen [::]:8080;\nlisten [::]:4317 http2;\n")] {
        let folder = tempfile::tempdir().context("a folder")?;
        // nginx is not on this `PATH`, so the script exits after its setup.
        let status = command(&all, folder.path())?.env("PATH", folder.path()).env("POD_IP", ip).status()?;
        ensure!(status.code() == Some(127), "{ip}: {status}");
        let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap_or_default();
        let written = read("listen-ipv6.conf") + &read("otlp-listen-ipv6.conf");
        ensure!(written == expected, "{ip}: {written:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_gateway_that_waits_for_dns_can_be_stopped() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    File::create(folder.path().join("unknown"))?;
    let mut shell = command(&render(&[])?, folder.path())?.stderr(Stdio::null()).spawn()?;
    let asked = until("the gateway asks DNS", async || Ok(folder.path().join("asked").exists())).await;
    Command::new("kill").arg(shell.id().to_string()).status()?;
    let status = shell.wait()?;
    ensure!(status.success(), "the shell has not handled the signal: {status}");
    asked
}

/// After a reinstallation, DNS may give a starting gateway the address of a Service that no longer exists.
#[tokio::test]
async fn a_new_address_of_a_service_is_followed() -> Result<()> {
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let (old, new) = (format!("{}:1", own_address()), listener.local_addr()?.to_string());
    let router = Router::new().route("/ready", routing::get(async || "from the new address"));
    let serving = tokio::spawn(async move { axum::serve(listener, router).await });
    let gateway = Gateway::in_front_of(&[("skald".to_owned(), old.clone())], &["--set", "mode=single"]).await?;
    let (folder, ready) = (gateway.folder.path(), format!("{}/ready", gateway.url));
    // It has waited for the name, and then noted its address.
    let lookups = std::fs::read_to_string(folder.join("lookups"))?;
    ensure!(lookups.starts_with(&"hosts skald.logs.svc\n".repeat(3)), "{lookups}");
    ensure!(get(ready.clone()).await?.0 == 502);

    std::fs::write(folder.join("nginx.conf"), gateway.config.replace(&format!(" {old} "), &format!(" {new} ")))?;
    std::fs::write(folder.join("addresses"), &new)?;
    let is_followed = async || Ok(get(ready.clone()).await.is_ok_and(|(_, text)| text == "from the new address"));
    until("the gateway reaches the new address", is_followed).await?;
    serving.abort();
    Ok(())
}

/// A Service keeps routing to a pod on a lost node, which never responds. Another pod must take the push before agents
/// time out.
#[tokio::test]
async fn a_lost_pod_costs_no_push() -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((own_address(), 0).into())?;
    // Nothing accepts on this socket, so the first connection fills the backlog and the kernel ignores the next.
    let lost = socket.listen(0)?;
    let _first = TcpStream::connect(lost.local_addr()?).await?;
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let other = listener.local_addr()?;
    let router = Router::new().route("/loki/api/v1/push", post(async || StatusCode::NO_CONTENT));
    let serving = tokio::spawn(async move { axum::serve(listener, router).await });

    let attempts = [lost.local_addr()?, other].map(|address| ("skald".to_owned(), address.to_string()));
    let gateway = Gateway::in_front_of(&attempts, &["--set", "mode=single"]).await?;
    let client = Client::new(vec![gateway.url.clone()], Vec::new(), "deploy")?;
    let push = client.push_body(b"{}".to_vec(), "application/json");
    let (status, text) = tokio::time::timeout(AGENT_TIMEOUT, push).await.context("agents have given up")??;
    ensure!(status == 204, "{status} {text}");
    serving.abort();
    Ok(())
}

/// Each connection that nginx closes holds one of its pod's ports for a minute.
#[tokio::test]
async fn pushes_share_connections() -> Result<()> {
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let address = listener.local_addr()?.to_string();
    let peer = async |ConnectInfo(peer): ConnectInfo<SocketAddr>| peer.to_string();
    let router = Router::new().route("/loki/api/v1/push", post(peer));
    let service = router.into_make_service_with_connect_info::<SocketAddr>();
    let serving = tokio::spawn(async move { axum::serve(listener, service).await });

    let roles = skald_config::Role::ALL.map(|role| (format!("skald-{}", role.name()), address.clone()));
    let gateway = Gateway::in_front_of(&roles, &["-f", "deploy/helm/skald/values-production-s3.yaml"]).await?;
    let client = Client::new(vec![gateway.url.clone()], Vec::new(), "deploy")?;
    let mut peers = BTreeSet::new();
    let began = Instant::now();
    for _ in 0..200 {
        let (status, peer) = client.push_body(b"{}".to_vec(), "application/json").await?;
        ensure!(status == 200, "{status} {peer}");
        peers.insert(peer);
    }
    // Each of nginx's four workers has its own connections, which last at least a second.
    let connections_max = 4 * (1 + usize::try_from(began.elapsed().as_secs())?);
    ensure!(peers.len() <= connections_max, "200 pushes took {} connections", peers.len());
    let upstreams = gateway.config.split("\n  upstream ").skip(1);
    let closing = upstreams.filter_map(|rest| rest.split_once('}')).find(|(block, _)| !block.contains("keepalive "));
    ensure!(closing.is_none(), "{closing:?}");
    serving.abort();
    Ok(())
}

/// Without these headers, a ranking silently sees one day at a time.
#[tokio::test]
async fn the_range_that_grafana_has_split_reaches_the_frontend() -> Result<()> {
    const HEADERS: [&str; 2] = ["x-loki-query-group-from", "x-loki-query-group-to"];
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let address = listener.local_addr()?.to_string();
    let echo = async |headers: HeaderMap| format!("{:?}", HEADERS.map(|name| headers.get(name)));
    let router = Router::new().route("/loki/api/v1/query_range", routing::get(echo));
    let serving = tokio::spawn(async move { axum::serve(listener, router).await });

    let roles = skald_config::Role::ALL.map(|role| (format!("skald-{}", role.name()), address.clone()));
    let gateway = Gateway::in_front_of(&roles, &["-f", "deploy/helm/skald/values-production-s3.yaml"]).await?;
    let request = Access::default().http()?.build()?.get(format!("{}/loki/api/v1/query_range", gateway.url));
    let text = request.header(HEADERS[0], "1000").header(HEADERS[1], "2000").send().await?.text().await?;
    ensure!(text == r#"[Some("1000"), Some("2000")]"#, "{text}");
    serving.abort();
    Ok(())
}

/// nginx adds the URL to its messages about a request.
#[test]
fn the_gateway_logs_no_request_while_queries_are_hidden() -> Result<()> {
    for (setting, level) in [("true", "warn"), ("false", "emerg")] {
        let all = render(&["--set", &format!("config.server.log_query_text={setting}")])?;
        let config = find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
        let logs: Vec<_> = config.lines().map(str::trim).filter(|line| line.contains("_log ")).collect();
        ensure!(logs == [&format!("error_log stderr {level};"), "access_log off;"], "{logs:?}");
    }
    Ok(())
}

/// A pod closes its idle connections when it stops, and nginx cannot repeat a push that it sends at that moment.
#[test]
fn connections_end_before_their_pod() -> Result<()> {
    let all = render(&["--kube-version", "1.34.0"])?;
    let distributor = &find(&all, "Deployment", "skald-distributor")?.containers()[0];
    let pause = distributor["lifecycle"]["preStop"]["sleep"]["seconds"].as_u64().context("no pause")?;
    let config = find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
    let upstreams: Vec<_> = config.split("\n  upstream ").skip(1).collect();
    ensure!(!upstreams.is_empty(), "{config}");
    for upstream in upstreams {
        let seconds =
            |directive: &str| -> Option<u64> { upstream.split_once(directive)?.1.split_once("s;")?.0.parse().ok() };
        let age = seconds("keepalive_time ").context("keepalive_time")?;
        let idle = seconds("keepalive_timeout ").context("keepalive_timeout")?;
        // The node needs a moment to stop sending new connections to the pod.
        ensure!(age + idle + 2 <= pause, "{age} s and {idle} s, with a pause of {pause} s");
    }
    Ok(())
}

#[test]
fn the_status_page_reaches_unready_pods() -> Result<()> {
    for (mode, name) in [("microservices", "skald-query-frontend-status"), ("single", "skald-status")] {
        let all = render(&["--set", &format!("mode={mode}")])?;
        let spec = &find(&all, "Service", name)?.0["spec"];
        // nginx would resolve a headless Service only once.
        ensure!(spec["publishNotReadyAddresses"] == true && spec["clusterIP"].is_null(), "{spec}");
        let config = find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
        let location = config.split("location = ").find(|block| block.starts_with("/status ")).context("no /status")?;
        ensure!(location.contains(&format!("proxy_pass http://{name};")), "{location}");
    }
    Ok(())
}

#[test]
fn the_gateway_grows_with_the_size() -> Result<()> {
    let mut replicas = Vec::new();
    for (_, all) in cases()?.iter().filter(|(name, _)| name.starts_with("production")) {
        replicas.extend(find(all, "Deployment", "skald-gateway")?.0["spec"]["replicas"].as_u64());
    }
    ensure!(replicas == [2, 3, 4, 6], "{replicas:?}");
    Ok(())
}

/// Load balancers that probe `/` keep sending pushes while the web UI is unavailable.
#[tokio::test]
async fn the_gateway_is_up_without_its_page() -> Result<()> {
    // Nothing listens on this port.
    let unreachable = format!("{}:1", own_address());
    let gateway = Gateway::in_front_of(&[("skald".to_owned(), unreachable)], &["--set", "mode=single"]).await?;
    let (status, text) = get(format!("{}/", gateway.url)).await?;
    ensure!(status == 200 && text == "OK", "{status} {text}");
    Ok(())
}

impl Drop for Gateway {
    fn drop(&mut self) {
        // The nginx master stops its workers on SIGTERM, but not on SIGKILL. Both calls fail only if the process has
        // already exited.
        let _ = Command::new("kill").arg(self.child.id().to_string()).stderr(Stdio::null()).status();
        let _ = self.child.wait();
    }
}

/// Agents and Grafana need only the gateway's address.
pub(crate) async fn the_gateway_is_all_that_clients_need(cluster: &Cluster) -> Result<()> {
    let gateway = Gateway::start(cluster, &[]).await?;
    let client = Client::new(vec![gateway.url.clone()], vec![gateway.url.clone()], "deploy")?;
    let time = now();
    let mut tail = client.tail(r#"{app="gateway"}"#, time).await.context("a tail")?;
    // The body exceeds the default limit of nginx.
    let lines: Vec<_> =
        (0..40).map(|i| Line { timestamp: time + i, text: format!("{i} {}", "x".repeat(50_000)) }).collect();
    ensure!(client.push(&[("app", "gateway")], &lines, 20).await?, "not acknowledged");
    ensure!(client.lines(r#"{app="gateway"}"#, time, time + 100, 500).await? == lines, "other lines");
    ensure!(tail.next().await?[0].text.starts_with('0'), "the tail shows something else");
    otlp_over_grpc_arrives(&gateway).await?;
    urls_arrive_as_they_are_written(&gateway).await?;
    every_path_is_routed_to_its_role(&gateway).await
}

/// Returns the texts of the lines that [`Gateway::export`] has stored for `tenant`.
async fn exported(gateway: &Gateway, tenant: &str) -> Result<Vec<String>> {
    let client = Client::new(Vec::new(), vec![gateway.url.clone()], tenant)?;
    let lines = client.lines(r#"{service_name="unknown_service"}"#, now() - 600_000_000_000, now(), 10).await?;
    Ok(lines.into_iter().map(|line| line.text).collect())
}

/// Both the status of a success, which is in the trailers, and that of a rejection reach the exporter.
async fn otlp_over_grpc_arrives(gateway: &Gateway) -> Result<()> {
    for (tenant, expect) in [("exporter", "0"), ("one|two", "3")] {
        let status = gateway.export(&Access::default(), None, tenant, "over gRPC").await?;
        ensure!(status == expect, "{tenant}: status {status}");
    }
    let lines = exported(gateway, "exporter").await?;
    ensure!(lines == ["over gRPC"], "{lines:?}");
    Ok(())
}

/// nginx passes on every URL that Skald accepts: raw quotes and umlauts, a doubled slash, a 1 MB query.
async fn urls_arrive_as_they_are_written(gateway: &Gateway) -> Result<()> {
    let address = gateway.url.trim_start_matches("http://");
    let long = format!("{{app=~\"gateway|{}\"}}", "x".repeat(100_000));
    for (url, expected) in [
        ("//loki/api/v1/label/app/values?query={app=\"gateway\"}".to_owned(), "200 "),
        ("/loki/api/v1/labels?query={app=\"Köln\"}".to_owned(), "200 "),
        (format!("/loki/api/v1/query_range?query={long}"), "200 "),
        (format!("/loki/api/v1/query_range?query={}", long.repeat(10)), "input size too long"),
    ] {
        let mut connection = TcpStream::connect(address).await.context("nginx")?;
        let request = format!("GET {url} HTTP/1.1\r\nhost: x\r\nx-scope-orgid: deploy\r\nconnection: close\r\n\r\n");
        connection.write_all(request.as_bytes()).await.context("sending")?;
        let mut response = String::new();
        connection.read_to_string(&mut response).await.context("receiving")?;
        ensure!(response.contains(expected), "{} bytes, {:.80}: {response}", url.len(), url);
    }
    Ok(())
}

/// Each path is routed to a role that serves it. Only routing is checked here, and the API tests cover the rest.
async fn every_path_is_routed_to_its_role(gateway: &Gateway) -> Result<()> {
    let mut checked = 0;
    for block in gateway.config.split("location ").skip(1).filter(|block| block.contains("proxy_pass")) {
        let path = block.split_once('{').context("a path")?.0.trim_start_matches('=').trim();
        let inside = match path {
            "/loki/api/v1/" => "labels",
            "/api/prom/" => "label",
            "/assets/" => "status.css",
            "/loki/api/v1/searches/" => "a-name",
            "/loki/api/v1/rules/" | "/api/prom/rules/" => "a-namespace",
            _ => "",
        };
        let (status, text) = get(format!("{}{path}{inside}", gateway.url)).await?;
        let is_empty = text.contains("no rule groups found") || text.contains("has no identity provider");
        let known = !matches!(status, 404 | 502) || is_empty;
        ensure!(known, "{path} leads to nobody who knows it: {status} {text}");
        checked += 1;
    }
    ensure!(checked >= 10, "{checked} paths");
    let (status, _) = get(format!("{}/flush", gateway.url)).await?;
    ensure!(status == 404, "ingesters can be told to flush from outside: {status}");
    Ok(())
}

/// The authenticated user name is the tenant, regardless of the request's tenant header.
pub(crate) async fn users_are_tenants(cluster: &Cluster) -> Result<()> {
    let gateway = Gateway::start(cluster, &["--set", "gateway.basicAuthSecret=users"]).await?;
    let url = format!("{}/loki/api/v1/label/app/values", gateway.url);
    ensure!(get(url.clone()).await?.0 == 401, "nobody must log in");
    // The web UI contains no data. The browser prompts for credentials when the page requests lines.
    let (status, page) = get(format!("{}/", gateway.url)).await?;
    ensure!(status == 200 && page.contains("<title>Skald</title>"), "no web UI: {status} {page}");
    let request = Access::default().http()?.build()?.get(url).header("x-scope-orgid", "another");
    let response = request.basic_auth("deploy", Some("let-me-in")).send().await?.text().await?;
    ensure!(response.contains("gateway"), "not the labels of the user's tenant: {response}");
    let request = Access::default().http()?.build()?.get(format!("{}/status", gateway.url));
    let status = request.basic_auth("deploy", Some("let-me-in")).send().await?.status();
    ensure!(status == 403, "the status page, which names other tenants: {status}");
    saved_credentials_serve_only_the_own_page(&gateway).await?;

    for (password, expect) in [(None, "401"), (Some("let-me-in"), "0")] {
        let status = gateway.export(&Access::default(), password, "another", "of the user").await?;
        ensure!(status == expect, "an export with the password {password:?}: status {status}");
    }
    let open = Gateway::start(cluster, &[]).await?;
    let (own, other) = (exported(&open, "deploy").await?, exported(&open, "another").await?);
    ensure!(own == ["of the user"] && other.is_empty(), "{own:?} for the user, {other:?} for the header");
    Ok(())
}

/// Sends the headers of a browser over plain HTTP, where only `Origin` tells the sites apart.
async fn saved_credentials_serve_only_the_own_page(gateway: &Gateway) -> Result<()> {
    let client = Access::default().http()?.build()?;
    let url = |path| format!("{}/loki/api/v1/{path}?query={{app=\"gateway\"}}", gateway.url);
    for (origin, expect) in [(gateway.url.as_str(), [200, 101]), ("http://other.test", [403, 403])] {
        let tail = client.get(url("tail")).header("connection", "upgrade").header("upgrade", "websocket");
        let tail = tail.header("sec-websocket-version", "13").header("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==");
        for (request, expect) in [client.post(url("query_range")), tail].into_iter().zip(expect) {
            let response = request.basic_auth("deploy", Some("let-me-in")).header("origin", origin).send().await?;
            ensure!(response.status() == expect, "from {origin}: {response:?}");
        }
    }
    Ok(())
}
