//! Merges the TLS settings of Loki's gRPC clients into `cluster_tls`.

use yaml_serde::Value;

use crate::{Problem, keys::leaf::Leaf};

macro_rules! clients {
    ($($block:literal),* $(,)?) => {
        &[$(
            (concat!($block, ".tls_enabled"), "cluster_tls.enabled"),
            (concat!($block, ".tls_cert_path"), "cluster_tls.cert_file"),
            (concat!($block, ".tls_key_path"), "cluster_tls.key_file"),
            (concat!($block, ".tls_ca_path"), "cluster_tls.ca_file"),
            (concat!($block, ".tls_server_name"), "cluster_tls.server_name"),
            (concat!($block, ".tls_insecure_skip_verify"), "cluster_tls.insecure_skip_verify"),
        )*]
    };
}

/// `(Loki's path, ours)`.
pub(super) const ALIASES: &[(&str, &str)] = clients![
    "ingester_client.grpc_client_config",
    "frontend.grpc_client_config",
    "frontend_worker.grpc_client_config",
    "frontend_worker.query_frontend_grpc_client",
    "frontend_worker.query_scheduler_grpc_client",
    "query_scheduler.grpc_client_config",
    "storage_config.tsdb_shipper.index_gateway_client.grpc_client_config",
    "compactor_grpc_client",
    "ruler.client",
    "ruler.ruler_client",
];

/// Keeps only the settings of clients with TLS enabled, so that a client without TLS cannot disable it for all.
/// The remaining values must agree, unless `cluster_tls` itself has the setting.
pub(crate) fn merge(leaves: &mut Vec<Leaf>, problems: &mut Vec<Problem>) {
    let is_of_client = |leaf: &Leaf| leaf.renamed && leaf.path[0] == "cluster_tls";
    let client = |leaf: &Leaf| leaf.written.rsplit_once('.').map_or("", |(block, _)| block).to_owned();
    let (from_clients, rest): (Vec<Leaf>, Vec<Leaf>) = std::mem::take(leaves).into_iter().partition(is_of_client);
    // A flag overrides the same key in the file.
    let mut last: Vec<Leaf> = Vec::new();
    for leaf in from_clients {
        last.retain(|other| other.written != leaf.written);
        last.push(leaf);
    }
    let switches = last.iter().filter(|leaf| leaf.path[1] == "enabled");
    let is_off = |leaf: &Leaf| leaf.value == Value::Bool(false) || leaf.value.as_str() == Some("");
    let on: Vec<String> = switches.filter(|leaf| !is_off(leaf)).map(client).collect();
    for leaf in last.into_iter().filter(|leaf| on.contains(&client(leaf)) && !is_off(leaf)) {
        match leaves.iter().find(|other| other.path == leaf.path) {
            None => leaves.push(leaf),
            Some(other) if other.value == leaf.value || rest.iter().any(|own| own.path == leaf.path) => {}
            Some(other) => {
                let (first, canonical) = (&other.written, leaf.path.join("."));
                let text = format!(
                    "{} differs from {first}, but all gRPC clients share one TLS configuration: set {canonical}",
                    leaf.written
                );
                problems.push(Problem::new(leaf.location, text));
            }
        }
    }
    leaves.extend(rest);
}
