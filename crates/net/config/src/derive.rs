//! Settings derived from other settings, and warnings about surprising combinations.

use std::path::{Path, PathBuf};

use crate::{Backend, Config, Problem, short_period_warning};

/// Fills in the derived settings that were not set explicitly.
pub(crate) fn derive(config: &mut Config, replicas_are_set: bool) {
    // A standalone process could never store three replicas.
    if !replicas_are_set && config.is_standalone() {
        config.common.replication_factor = 1;
    }
    let below = |path: &mut PathBuf, parent: &Path, name: &str| {
        if path.as_os_str().is_empty() {
            *path = parent.join(name);
        }
    };
    let prefix = config.common.path_prefix.clone();
    below(&mut config.ingester.wal.dir, &prefix, "wal");
    below(&mut config.storage_config.filesystem.directory, &prefix, "objects");
    if config.storage_config.backend == Backend::Auto {
        config.storage_config.backend = bucket(config).unwrap_or(Backend::Filesystem);
    }
}

/// Moves a server without users, peers or a listen address to loopback. Returns whether `config` is such a server.
pub(crate) fn default_to_loopback(config: &mut Config) -> bool {
    // Without users, whoever reaches the port can read and delete. But peers must reach each other.
    let applies = config.server.http_listen_address.is_empty() && !config.auth.has_users() && config.is_standalone();
    if applies {
        config.server.http_listen_address = "127.0.0.1".to_owned();
    }
    applies
}

/// The first backend whose bucket is set.
pub(crate) fn bucket(config: &Config) -> Option<Backend> {
    let store = &config.storage_config;
    let named = [
        (!store.s3.bucketnames.is_empty(), Backend::S3),
        (!store.gcs.bucket_name.is_empty(), Backend::Gcs),
        (store.azure.is_set(), Backend::Azure),
    ];
    named.into_iter().find(|(is_named, _)| *is_named).map(|(_, backend)| backend)
}

/// Warnings about settings that are valid but may be unintended.
pub(crate) fn hints(config: &Config) -> Vec<Problem> {
    let mut hints = Vec::new();
    if config.is_standalone() && config.common.replication_factor > 1 {
        let text = "memberlist.join_members is empty, and a single process cannot meet common.replication_factor, so \
                    pushes fail; list the other members, or set common.replication_factor to 1";
        hints.push(Problem::new("", text));
    }
    if config.is_standalone() && config.needs_other_roles() {
        let text = "memberlist.join_members is empty, but this target needs roles that run in other processes; list \
                    them there, or use -target=all";
        hints.push(Problem::new("", text));
    }
    let store = &config.storage_config;
    if store.backend == Backend::S3
        && let [first, _, ..] = store.s3.bucketnames.as_slice()
    {
        let text = format!("storage_config.s3.bucketnames names several buckets: only the first, '{first}', is used");
        hints.push(Problem::new("", text));
    }
    let limits = &config.limits_config;
    let doubts = skald_ingestion::rule_warnings(&limits.ingestion_rules);
    hints.extend(doubts.iter().map(|text| Problem::new("", format!("limits_config.{text}"))));
    hints.extend(short_period_warning(limits).map(|text| Problem::new("", format!("limits_config.{text}"))));
    if !config.ingester.wal.fsync {
        hints.push(Problem::new("", "ingester.wal.fsync is off: a power cut may lose acknowledged lines"));
    }
    hints.extend(config.auth_hints().into_iter().map(|text| Problem::new("", text)));
    hints.extend(config.tls_hints().into_iter().map(|text| Problem::new("", text)));
    hints.extend(config.kvstore_hints().into_iter().map(|text| Problem::new("", text)));
    hints
}
