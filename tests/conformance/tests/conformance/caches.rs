//! The cache suite for every tier but Memcached, which has its own module. Redis has further tests beside its code.

use std::sync::Arc;
use std::time::Duration;

use skald_cache::{MemoryCache, MemoryConfig, RedisCache, RedisConfig, RedisServers, TieredCache};
use skald_conformance::cache::cache_suite;
use skald_testkit::{Redis, cluster::own_address};

/// Timeout for draining writes, reached only by a failing test.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Timeout within which a running server responds, however busy the machine is.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

async fn redis() -> (Redis, Arc<RedisCache>) {
    // Redis writes nothing to this directory.
    let server = Redis::start((own_address(), 6379).into(), std::env::temp_dir(), false).await.unwrap();
    let servers = RedisServers::Nodes { urls: vec![format!("redis://{}", server.address())] };
    let config =
        RedisConfig { get_timeout: RESPONSE_TIMEOUT, put_timeout: RESPONSE_TIMEOUT, ..RedisConfig::new(servers) };
    let cache = RedisCache::start(config).unwrap();
    cache.wait_up().await;
    (server, Arc::new(cache))
}

#[tokio::test]
async fn cache_memory() {
    cache_suite(&MemoryCache::new(MemoryConfig::default()), async || {}).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cache_redis() {
    let (_process, cache) = redis().await;
    cache_suite(cache.as_ref(), async || cache.drain(DRAIN_TIMEOUT).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cache_tiers() {
    let (_process, redis) = redis().await;
    let memory = Arc::new(MemoryCache::new(MemoryConfig::default()));
    let tiers = TieredCache::new(vec![memory, redis.clone()]);
    cache_suite(&tiers, async || redis.drain(DRAIN_TIMEOUT).await).await;
}
