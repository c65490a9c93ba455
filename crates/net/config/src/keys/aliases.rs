//! Loki's alternative names for Skald's settings.
//!
//! An alias also covers the keys below it. If a file has both names, the canonical one wins.

/// `(Loki's path, ours)`. A longer path comes before its own prefix.
const ALIASES: &[(&str, &str)] = &[
    ("common.storage", "storage_config"),
    ("storage_config.filesystem.chunks_directory", "storage_config.filesystem.directory"),
    ("storage_config.filesystem.rules_directory", "ruler.rules_directory"),
    ("storage_config.aws", "storage_config.s3"),
    ("storage_config.object_store.s3", "storage_config.s3"),
    ("storage_config.object_store.gcs", "storage_config.gcs"),
    ("storage_config.object_store.azure", "storage_config.azure"),
    ("storage_config.object_store.storage_prefix", "storage_config.object_prefix"),
    ("storage_config.object_store.filesystem.dir", "storage_config.filesystem.directory"),
    ("common.ring.instance_addr", "common.instance_addr"),
    ("common.ring.instance_interface_names", "common.instance_interface_names"),
    ("common.ring.instance_enable_ipv6", "common.instance_enable_ipv6"),
    ("common.ring.instance_availability_zone", "ingester.lifecycler.availability_zone"),
    ("common.instance_id", "common.ring.instance_id"),
    ("ingester.lifecycler.ring.replication_factor", "common.replication_factor"),
    ("ingester.lifecycler.ring.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("ingester.lifecycler.ring.zone_awareness_enabled", "common.ring.zone_awareness_enabled"),
    ("ingester.lifecycler.ring.kvstore", "common.ring.kvstore"),
    ("ingester.lifecycler.heartbeat_period", "common.ring.heartbeat_period"),
    ("ingester.lifecycler.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("ingester.lifecycler.address", "common.instance_addr"),
    ("ingester.lifecycler.interface_names", "common.instance_interface_names"),
    ("ingester.lifecycler.enable_inet6", "common.instance_enable_ipv6"),
    ("ingester.lifecycler.id", "common.ring.instance_id"),
    ("distributor.ring.kvstore", "common.ring.kvstore"),
    ("distributor.ring.heartbeat_timeout", "common.ring.heartbeat_timeout"),
    ("distributor.ring.instance_addr", "common.instance_addr"),
    ("query_scheduler.scheduler_ring.kvstore", "common.ring.kvstore"),
    ("compactor.compactor_ring.kvstore", "common.ring.kvstore"),
    ("index_gateway.ring.kvstore", "common.ring.kvstore"),
    ("frontend.address", "common.instance_addr"),
    ("frontend.instance_interface_names", "common.instance_interface_names"),
    ("frontend.instance_enable_ipv6", "common.instance_enable_ipv6"),
    ("querier.query_timeout", "limits_config.query_timeout"),
    ("memberlist.advertise_addr", "common.instance_addr"),
    ("ruler.remote_write.client", "ruler.remote_write.clients.default"),
    ("chunk_store_config.chunk_cache_config.redis", "cache.redis"),
    ("query_range.results_cache.cache.redis", "cache.redis"),
    ("chunk_store_config.chunk_cache_config.memcached_client", "cache.memcached"),
    ("query_range.results_cache.cache.memcached_client", "cache.results_memcached"),
    ("chunk_store_config.max_look_back_period", "limits_config.max_query_lookback"),
    ("limits_config.per_tenant_override_config", "runtime_config.file"),
    ("storage_config.s3.http.tls_ca_path", "storage_config.s3.http_config.ca_file"),
    ("storage_config.s3.http.tls_cert_path", "storage_config.s3.http_config.cert_file"),
    ("storage_config.s3.http.tls_key_path", "storage_config.s3.http_config.key_file"),
    ("storage_config.s3.http", "storage_config.s3.http_config"),
    ("storage_config.s3.bucket_name", "storage_config.s3.bucketnames"),
    ("ruler_storage.backend", "ruler.storage.type"),
    ("ruler_storage.local", "ruler.storage.local"),
];

/// All aliases as `(Loki's path, ours)`. Each one also covers the keys below it.
pub fn key_aliases() -> impl Iterator<Item = (&'static str, &'static str)> {
    ALIASES.iter().chain(super::client_tls::ALIASES).copied()
}

/// Resolves all aliases in `path`. Returns the canonical path and whether an alias was used.
pub(crate) fn resolve(path: &[String]) -> (Vec<String>, bool) {
    let mut joined = path.join(".");
    let mut renamed = false;
    // Aliases may chain once (`common.storage`, then `storage_config.aws`). A test checks that there is no cycle.
    while let Some(next) = key_aliases().find_map(|(from, to)| {
        let rest = joined.strip_prefix(from)?;
        (rest.is_empty() || rest.starts_with('.')).then(|| format!("{to}{rest}"))
    }) {
        joined = next;
        renamed = true;
    }
    (joined.split('.').map(str::to_owned).collect(), renamed)
}

/// Whether there is an alias below `path`, in which case the block must be traversed.
pub(crate) fn has_children(path: &[String]) -> bool {
    let prefix = format!("{}.", path.join("."));
    key_aliases().any(|(from, _)| from.starts_with(&prefix))
}

#[cfg(test)]
mod tests {
    use super::{key_aliases, resolve};
    use crate::{
        Config,
        keys::{foreign, schema},
    };

    #[test]
    fn every_alias_ends_at_a_known_key() {
        let schema = schema::of(&Config::default());
        for (from, _) in key_aliases() {
            let path: Vec<String> = from.split('.').map(str::to_owned).collect();
            let (ours, renamed) = resolve(&path);
            let known = schema::node(&schema, &ours).is_some()
                || schema::is_entry(&ours)
                || foreign::find(&ours).is_some()
                || foreign::has_children(&ours);
            assert!(renamed && known, "{from} -> {}", ours.join("."));
        }
    }

    #[test]
    fn chains() {
        let path: Vec<String> = "common.storage.filesystem.chunks_directory".split('.').map(str::to_owned).collect();
        assert_eq!(resolve(&path).0.join("."), "storage_config.filesystem.directory");
    }
}
