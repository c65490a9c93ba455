//! Construction of the Memcached tiers.

use std::{sync::Arc, time::Duration};

use rustls::ClientConfig;
use skald_cache::{Cache, Discover, MemcachedCache, MemcachedConfig, MemcachedServer, SelectiveCache};
use skald_config::CacheConfig;
use skald_server::{Lifecycle, Tls};

/// Port of an address without one.
const PORT_DEFAULT: u16 = 11211;

/// Names of the tiers, in the order of [`CacheConfig::memcached_blocks`].
const TIERS: [&str; 2] = ["memcached", "memcached_results"];

/// The client side of TLS for each of [`CacheConfig::memcached_blocks`], or `None` for a block without TLS. An error
/// disables the tier. Like any failure of a cache, it does not stop the process.
#[derive(Clone)]
pub(crate) struct MemcachedTls(Vec<Result<Option<Arc<ClientConfig>>, String>>);

impl MemcachedTls {
    /// Reads the certificates, without connecting.
    pub(crate) async fn load(config: &CacheConfig, tls: &Tls) -> Self {
        let mut clients = Vec::new();
        for (block, memcached) in config.memcached_blocks() {
            if !memcached.tls.tls_enabled || memcached.servers().is_empty() {
                clients.push(Ok(None));
                continue;
            }
            clients.push(match tls.backend(block, &memcached.tls).await {
                Ok(client) => Ok(Some(Arc::new(client))),
                Err(error) => Err(format!("{error}; this cache is not used")),
            });
        }
        Self(clients)
    }

    /// The reasons why tiers are disabled.
    pub(crate) fn errors(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|client| client.as_ref().err().cloned())
    }
}

/// Starts the configured tiers, and registers each as a dependency. Needs a runtime context.
pub(super) fn start(
    config: &CacheConfig,
    tls: MemcachedTls,
    ttl: Duration,
    get_timeout: Duration,
    lifecycle: &Lifecycle,
) -> Vec<Arc<dyn Cache>> {
    let has_result_servers = !config.results_memcached.servers().is_empty();
    let selections: [fn(&str) -> bool; 2] =
        [if has_result_servers { |key| !is_result(key) } else { |_| true }, is_result];
    let mut caches: Vec<Arc<dyn Cache>> = Vec::new();
    for (position, ((block, memcached), tls)) in config.memcached_blocks().into_iter().zip(tls.0).enumerate() {
        let mut settings = MemcachedConfig::new(memcached.servers(), discover());
        if settings.addresses.is_empty() {
            continue;
        }
        (settings.tier, settings.ttl, settings.get_timeout) = (TIERS[position], ttl, get_timeout);
        if memcached.max_item_size.0 > 0 {
            settings.item_bytes_max = usize::try_from(memcached.max_item_size.0).unwrap_or(usize::MAX);
        }
        match tls {
            Ok(tls) => {
                let cache = Arc::new(MemcachedCache::start(MemcachedConfig { tls, ..settings }));
                let shown = Arc::clone(&cache);
                lifecycle.add_dependency(block, move || shown.problem().map_or(Ok(()), Err));
                caches.push(Arc::new(SelectiveCache::new(cache, selections[position])));
            }
            Err(error) => {
                tracing::error!(error, "cannot set up TLS for memcached; queries are slower without that cache");
                lifecycle.add_dependency(block, move || Err(error.clone()));
            }
        }
    }
    caches
}

/// Returns whether `key` belongs to the query frontend's results cache.
fn is_result(key: &str) -> bool {
    key.starts_with("result/")
}

fn discover() -> Discover {
    Arc::new(|address| {
        Box::pin(async move {
            let servers = skald_gossip::discover(&address, PORT_DEFAULT).await?;
            Ok(servers.into_iter().map(|(host, port)| MemcachedServer { host, port }).collect())
        })
    })
}
