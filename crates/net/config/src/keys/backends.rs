//! Loki's keys for ring stores, Memcached and S3, which Loki has in several blocks.

use crate::{Backend, Config, KvStoreConfig, MemcachedConfig, Problem, keys::leaf::Leaf};

/// The facts about the keys as written that merging loses.
pub(crate) struct Backends {
    /// Location and path of a key that selects no external store for its ring.
    local_ring: Option<(String, String)>,
    /// The blocks of `cache` that are set under their own names.
    own_caches: Vec<String>,
    /// Location of the S3 endpoint, if it is in Loki's `object_store` block.
    object_store_endpoint: Option<String>,
}

impl Backends {
    pub(crate) fn of(leaves: &[Leaf]) -> Self {
        let is_local = |leaf: &&Leaf| {
            leaf.path == ["common", "ring", "kvstore", "store"]
                && leaf.value.as_str().is_some_and(|store| KvStoreConfig::NO_STORE.contains(&store))
        };
        let own = leaves.iter().filter(|leaf| leaf.written.starts_with("cache."));
        let endpoint = leaves.iter().rfind(|leaf| leaf.path == ["storage_config", "s3", "endpoint"]);
        Self {
            object_store_endpoint: endpoint
                .filter(|leaf| leaf.written.contains("object_store."))
                .map(|leaf| leaf.location.clone()),
            local_ring: leaves.iter().find(is_local).map(|leaf| (leaf.location.clone(), leaf.written.clone())),
            own_caches: own.map(|leaf| leaf.path[..2].join(".")).collect(),
        }
    }

    /// Disables the backends that the file does not mean to use or that cannot work. Returns a warning for each, and
    /// for a bucket that Loki addresses differently.
    pub(crate) fn apply(self, config: &mut Config) -> Vec<Problem> {
        let mut warnings = Vec::new();
        // Following Loki would break the stores that accept the bucket only in the host name.
        if let Some(location) = self.object_store_endpoint
            && matches!(config.storage_config.backend, Backend::S3 | Backend::Auto)
            && config.storage_config.s3.differs_from_object_store_block()
        {
            let text = "unlike Loki, Skald puts the bucket's name before the host name of this endpoint: set \
                        bucket_lookup_type to path for a server such as MinIO, or to virtual-hosted to end this warning";
            warnings.push(Problem::new(location, text));
        }
        // A file with one in-memory ring is meant for a single process, regardless of its other rings.
        if let Some((location, written)) = self.local_ring
            && !config.gossips()
            && !KvStoreConfig::NO_STORE.contains(&config.common.ring.kvstore.store.as_str())
        {
            let store = std::mem::replace(&mut config.common.ring.kvstore.store, "inmemory".to_owned());
            let text = format!("{written} keeps the ring in this process: remove it to use the store '{store}'");
            warnings.push(Problem::new(location, text));
        }
        // A file written for Loki must not be rejected over a cache.
        let names = config.cache.memcached_blocks().map(|(name, _)| name);
        for (name, block) in names.into_iter().zip([&mut config.cache.memcached, &mut config.cache.results_memcached]) {
            let problems = block.problems(name);
            if !problems.is_empty() && !self.own_caches.iter().any(|own| own == name) {
                *block = MemcachedConfig::default();
                warnings
                    .extend(problems.iter().map(|text| Problem::new("", format!("{text}; this cache is not used"))));
            }
        }
        warnings
    }
}

/// Sorts the `kvstore` settings of a file by ascending precedence: other rings, `common`, the ingesters' ring.
pub(crate) fn order_rings(leaves: &mut [Leaf]) {
    let blocks = ["common.ring.kvstore.", "ingester.lifecycler.ring.kvstore."];
    leaves.sort_by_key(|leaf| blocks.iter().position(|block| leaf.written.starts_with(block)));
}
