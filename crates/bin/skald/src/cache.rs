//! Construction of the cache from its settings, and its metrics.

mod disk_room;
mod memcached;

use std::{fmt, fs, sync::Arc, time::Duration};

use anyhow::{Context, Result};
use prometheus_client::metrics::{counter::ConstCounter, gauge::ConstGauge};
use skald_cache::{
    Cache, CacheStats, DISK_AGE_MAX, DiskCache, DiskConfig, MemoryCache, MemoryConfig, RedisCache, RedisConfig,
    RedisServers, TieredCache,
};
use skald_config::{CacheConfig, Config};
use skald_memory::Memory;
use skald_query_frontend::RESULT_REWRITE_AGE_MAX;
use skald_runtime::Clock;
use skald_server::{Lifecycle, MetricRegistry, Metrics, Scrape};
use skald_tls::ClientFiles;

pub(crate) use self::memcached::MemcachedTls;

/// Lifetime of an entry in Redis or Memcached. Dashboards repeat their queries within it, and unused entries expire.
const SHARED_TTL: Duration = Duration::from_hours(1);

/// Maximum age of the data in a disk cache, as `docs/format/deletes.md` promises it. On the longest way there, a result is
/// rewritten, then copied from Memcached to Redis, and from there to a disk. No value moves the other way.
const DATA_AGE_MAX: Duration = Duration::from_hours(20);
const _: () = assert!(
    RESULT_REWRITE_AGE_MAX.as_secs() + 2 * SHARED_TTL.as_secs() + DISK_AGE_MAX.as_secs() <= DATA_AGE_MAX.as_secs()
);

/// A slower response counts as a miss, since the bucket is hardly slower.
const SHARED_TIMEOUT: Duration = Duration::from_millis(200);

/// The cache takes at most one part in this many of the process's memory, regardless of its configured size.
const MEMORY_PART: u64 = 4;

/// Opens the cache tiers, nearest first, which give way to the other users of `memory` and of the disk. Blocks on the
/// disk, and needs a runtime context.
pub(crate) fn open(
    process: &Config,
    memcached_tls: MemcachedTls,
    clock: Clock,
    memory: &Memory,
    lifecycle: &Lifecycle,
    metrics: &Metrics,
) -> Result<Arc<dyn Cache>> {
    let config = &process.cache;
    let mut tiers: Vec<Arc<dyn Cache>> = Vec::new();
    if config.memory_size.0 > 0 {
        let bytes_max = config.memory_size.0.min(memory.limit() / MEMORY_PART);
        let tier = Arc::new(MemoryCache::new(MemoryConfig { bytes_max, ..MemoryConfig::default() }));
        memory.add_cache(&tier);
        tiers.push(tier);
    }
    if let Some(disk) = disk(process, clock)? {
        tiers.push(Arc::new(disk));
    }
    if let Some(redis) = redis(config)? {
        let redis = Arc::new(redis);
        let shown = Arc::clone(&redis);
        lifecycle.add_dependency("cache.redis", move || shown.problem().map_or(Ok(()), Err));
        tiers.push(redis);
    }
    tiers.extend(memcached::start(config, memcached_tls, SHARED_TTL, SHARED_TIMEOUT, lifecycle));
    let cache: Arc<dyn Cache> = Arc::new(TieredCache::new(tiers));
    let counted = Arc::clone(&cache);
    metrics.register(|registry| registry.on_scrape(move |scrape| collect(&counted.stats(), scrape)));
    Ok(cache)
}

fn disk(process: &Config, clock: Clock) -> Result<Option<DiskCache>> {
    let Some(directory) = process.disk_cache_directory() else { return Ok(None) };
    let spare_bytes = disk_room::spare_bytes(process, directory.clone());
    match DiskCache::open(DiskConfig { spare_bytes, ..DiskConfig::new(directory, process.cache.disk.size.0, clock) }) {
        // Nobody has asked for this cache, so it must not prevent a start.
        Err(error) if process.cache.disk.directory.is_empty() => {
            tracing::warn!(%error, "cannot open the disk cache, so queries read more from the object store; set cache.disk.directory to a \
                 writable directory, or cache.disk.size to 0");
            Ok(None)
        }
        opened => opened.map(Some).context("cache.disk.directory"),
    }
}

fn redis(config: &CacheConfig) -> Result<Option<RedisCache>> {
    let redis = &config.redis;
    let scheme = if redis.tls_enabled { "rediss" } else { "redis" };
    let endpoints = redis.endpoint.iter().filter(|e| !e.is_empty());
    let urls: Vec<String> = endpoints.map(|endpoint| format!("{scheme}://{endpoint}")).collect();
    let servers = match redis.master_name.as_str() {
        _ if urls.is_empty() => return Ok(None),
        "" => RedisServers::Nodes { urls },
        master => RedisServers::Sentinel { master: master.to_owned(), urls },
    };
    let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let authorities = match redis.tls_ca_path.as_path() {
        path if path.as_os_str().is_empty() => None,
        path => Some(fs::read(path).with_context(|| format!("cache.redis.tls_ca_path: {}", path.display()))?),
    };
    let tls = redis.tls_enabled.then(|| ClientFiles::trusting("cache.redis.tls_ca_path", &redis.tls_ca_path).load());
    let settings = RedisConfig {
        username: non_empty(&redis.username),
        password: non_empty(redis.password.reveal()),
        sentinel_password: non_empty(redis.sentinel_password.reveal()),
        tls: tls.transpose()?.map(|tls| Arc::new(tls.config(&[]))),
        cluster_authorities: authorities,
        ttl: SHARED_TTL,
        get_timeout: SHARED_TIMEOUT,
        ..RedisConfig::new(servers)
    };
    Ok(Some(RedisCache::start(settings).context("cache.redis")?))
}

/// Writes the counters of the `tiers`.
fn collect(tiers: &[CacheStats], scrape: &mut Scrape<'_>) -> fmt::Result {
    type Count = fn(&CacheStats) -> u64;
    let counters: [(&str, &str, Count); 7] = [
        ("loki_cache_fetched_keys", "Keys requested", |stats| stats.hits + stats.misses),
        ("loki_cache_hits", "Keys found", |stats| stats.hits),
        ("loki_cache_hit_bytes", "Bytes of the values found", |stats| stats.hit_bytes),
        ("loki_cache_puts", "Values stored", |stats| stats.puts),
        ("loki_cache_dropped", "Values not stored: too large, too many at once, server down", |stats| stats.drops),
        ("loki_cache_errors", "Failed requests, and values that are corrupt", |stats| stats.errors),
        ("loki_cache_connect_errors", "Failed connection attempts, including failed logins", |s| s.connect_errors),
    ];
    for (name, help, count) in counters {
        scrape.family(name, help, "tier", tiers.iter().map(|stats| (stats.tier, ConstCounter::new(count(stats)))))?;
    }
    let held = tiers.iter().map(|stats| (stats.tier, ConstGauge::new(stats.size_bytes)));
    scrape.family("loki_cache_held_bytes", "Bytes held", "tier", held)
}

#[cfg(test)]
mod tests {
    use prometheus_client::{encoding::text, registry::Registry};

    use skald_config::Backend;

    use super::*;

    #[test]
    fn a_single_process_on_a_bucket_caches_on_disk_by_default() {
        type Change = fn(&mut Config);
        let cases: [(Change, Option<&str>); 6] = [
            (|_| (), Some("/data/cache")),
            (|config| config.cache.disk.size.0 = 0, None),
            (|config| config.cache.disk.directory = "/fast".into(), Some("/fast")),
            (|config| config.storage_config.backend = Backend::Filesystem, None),
            (|config| config.memberlist.join_members = vec!["other:7946".into()], None),
            (|config| config.target = vec![skald_config::Target::Querier], None),
        ];
        for (number, (change, expected)) in cases.into_iter().enumerate() {
            let mut config = Config::default();
            config.common.path_prefix = "/data".into();
            config.storage_config.backend = Backend::S3;
            change(&mut config);
            assert_eq!(config.disk_cache_directory(), expected.map(Into::into), "case {number}");
        }
    }

    #[tokio::test]
    async fn every_tier_counts() {
        let cache = TieredCache::new(vec![Arc::new(MemoryCache::new(MemoryConfig::default()))]);
        cache.put("a", "12345".into()).await;
        assert!(cache.get("a").await.is_some() && cache.get("b").await.is_none());
        let mut registry = Registry::default();
        registry.on_scrape(move |scrape| collect(&cache.stats(), scrape));
        let mut page = String::new();
        text::encode(&mut page, &registry).expect("writing to a string does not fail");
        for line in [
            "loki_cache_fetched_keys_total{tier=\"memory\"} 2",
            "loki_cache_hits_total{tier=\"memory\"} 1",
            "loki_cache_hit_bytes_total{tier=\"memory\"} 5",
            "loki_cache_connect_errors_total{tier=\"memory\"} 0",
        ] {
            assert!(page.lines().any(|l| l == line), "{line} in\n{page}");
        }
    }
}
