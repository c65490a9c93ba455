//! Loki's keys for ring stores and Memcached, which Loki repeats for each ring and each cache.

use crate::{Config, KvStoreConfig, MemcachedConfig, Problem, keys::leaf::Leaf};

/// The facts about the keys as written that merging loses.
pub(crate) struct Backends {
    /// Location and path of a key that selects no external store for its ring.
    local_ring: Option<(String, String)>,
    /// The blocks of `cache` that are set under their own names.
    own_caches: Vec<String>,
}

impl Backends {
    pub(crate) fn of(leaves: &[Leaf]) -> Self {
        let is_local = |leaf: &&Leaf| {
            leaf.path == ["common", "ring", "kvstore", "store"]
                && leaf.value.as_str().is_some_and(|store| KvStoreConfig::NO_STORE.contains(&store))
        };
        let own = leaves.iter().filter(|leaf| leaf.written.starts_with("cache."));
        Self {
            local_ring: leaves.iter().find(is_local).map(|leaf| (leaf.location.clone(), leaf.written.clone())),
            own_caches: own.map(|leaf| leaf.path[..2].join(".")).collect(),
        }
    }

    /// Disables the backends that the file does not mean to use or that cannot work, and returns a warning for each.
    pub(crate) fn apply(self, config: &mut Config) -> Vec<Problem> {
        let mut warnings = Vec::new();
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
