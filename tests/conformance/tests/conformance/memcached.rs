//! The Memcached tier against real servers: the cache suite, limits, failures and changing servers.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Result;
use bytes::Bytes;
use parking_lot::Mutex;
use skald_cache::{Cache, Discover, MemcachedCache, MemcachedConfig, MemcachedServer};
use skald_certificates::Authority;
use skald_conformance::cache::cache_suite;
use skald_testkit::{Memcached, until};

use crate::ring_stores::tls;

/// Timeout within which a running server responds, however busy the machine is.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// The servers behind the cache's one name. `None` makes the lookup fail.
type Records = Arc<Mutex<Option<Vec<SocketAddr>>>>;

fn addresses(servers: &[Memcached]) -> Option<Vec<SocketAddr>> {
    Some(servers.iter().map(|server| server.daemon.address()).collect())
}

fn config(servers: &[Memcached]) -> (MemcachedConfig, Records) {
    let records = Arc::new(Mutex::new(addresses(servers)));
    let current = Arc::clone(&records);
    let discover: Discover = Arc::new(move |_| {
        let server = |address: SocketAddr| MemcachedServer { host: address.ip().to_string(), port: address.port() };
        let found = current.lock().clone().map(|addresses| addresses.into_iter().map(server).collect());
        Box::pin(std::future::ready(found.ok_or_else(|| io::Error::other("no such name"))))
    });
    let config = MemcachedConfig {
        get_timeout: RESPONSE_TIMEOUT,
        put_timeout: RESPONSE_TIMEOUT,
        discovery_interval: Duration::from_millis(50),
        ..MemcachedConfig::new(vec!["dns+cache".to_owned()], discover)
    };
    (config, records)
}

async fn start(config: MemcachedConfig) -> Result<MemcachedCache> {
    let cache = MemcachedCache::start(config);
    until("all servers are up", async || Ok(cache.problem().is_none())).await?;
    Ok(cache)
}

async fn servers(count: usize) -> Result<Vec<Memcached>> {
    futures::future::try_join_all((0..count).map(|_| Memcached::start(&[]))).await
}

async fn has_problem(cache: &MemcachedCache, text: &str) -> Result<()> {
    until(&format!("'{text}' is reported"), async || Ok(cache.problem().is_some_and(|it| it.contains(text)))).await
}

/// Stores more keys than one request holds, each with its name as the value.
async fn fill(cache: &MemcachedCache) -> Vec<String> {
    let keys: Vec<String> = (0..300).map(|n| format!("page/t/{n}")).collect();
    for key in &keys {
        cache.put(key, key.clone().into()).await;
    }
    cache.drain(RESPONSE_TIMEOUT).await;
    keys
}

async fn hits(cache: &MemcachedCache, keys: &[String]) -> usize {
    let found = cache.get_many(keys).await;
    assert!(found.iter().zip(keys).all(|(found, key)| found.as_ref().is_none_or(|found| found.value == *key)));
    found.iter().flatten().count()
}

#[tokio::test]
async fn cache_memcached() -> Result<()> {
    let servers = servers(2).await?;
    let cache = start(config(&servers).0).await?;
    cache_suite(&cache, async || cache.drain(RESPONSE_TIMEOUT).await).await;
    Ok(())
}

#[tokio::test]
async fn cache_memcached_with_client_certificates() -> Result<()> {
    let (authority, folder) = (Authority::new("memcached")?, tempfile::tempdir()?);
    let ca = folder.path().join("ca.crt");
    std::fs::write(&ca, &authority.pem)?;
    let (cert, key) = authority.issue(&["other.test"])?.write(folder.path())?;
    let [ca, cert, key] = [&ca, &cert, &key].map(|path| path.display());
    let options = format!("ssl_chain_cert={cert},ssl_key={key},ssl_ca_cert={ca},ssl_verify_mode=2");
    let mut servers = [Memcached::start(&["-Z", "-o", &options]).await?];
    let tls = Some(Arc::new(tls(&authority, &authority.issue(&["skald"])?)?));
    let cache = MemcachedCache::start(MemcachedConfig { tls, ..config(&servers).0 });
    has_problem(&cache, "not valid for name").await?;

    authority.issue(&[&servers[0].daemon.address().ip().to_string()])?.write(folder.path())?;
    servers[0].daemon.restart().await?;
    until("the server is up", async || Ok(cache.problem().is_none())).await?;
    cache_suite(&cache, async || cache.drain(RESPONSE_TIMEOUT).await).await;

    // Commands and values end at many positions of a TLS record, and the longest read fills one.
    let entries: Vec<(String, Bytes)> = (0..200).map(|n| (format!("{n:0244}"), vec![7; n * 331].into())).collect();
    for (key, value) in &entries {
        cache.put(key, value.clone()).await;
    }
    cache.drain(RESPONSE_TIMEOUT).await;
    let (keys, values): (Vec<String>, Vec<Bytes>) = entries.into_iter().unzip();
    assert!(cache.get_many(&keys).await.into_iter().flatten().map(|found| found.value).eq(values));
    assert_eq!(cache.stats()[0].errors, 0);
    Ok(())
}

#[tokio::test]
async fn limits_and_foreign_values_cause_only_misses() -> Result<()> {
    const SERVER_LIMIT: usize = 1 << 20;
    let servers = servers(1).await?;
    servers[0].run("set page/t/1 0 0 4\r\nloki\r\nset skald/foreign 0 0 4\r\ntext").await?;
    let cache = start(config(&servers).0).await?;
    let long = "k".repeat(1000);
    // (key, size, whether it is sent, whether it is stored)
    for (key, bytes, is_sent, is_stored) in [
        ("page/t/1", 10, true, true),
        (&format!("{long}a"), 11, true, true),
        (&format!("{long}b"), 12, true, true),
        ("over ours", 2 << 20, false, false),
        ("large/1", SERVER_LIMIT, true, false),
        ("large/2", SERVER_LIMIT, false, false),
        ("large/3", SERVER_LIMIT - 1000, true, true),
    ] {
        let (value, before) = (Bytes::from(vec![7; bytes]), cache.stats().remove(0));
        assert_eq!(cache.get(key).await, None, "{key}");
        cache.put(key, value.clone()).await;
        cache.drain(RESPONSE_TIMEOUT).await;
        assert!(cache.get(key).await == is_stored.then_some(value), "{key}");
        let after = cache.stats().remove(0);
        assert_eq!(
            (after.puts - before.puts, after.drops - before.drops),
            (is_sent.into(), (!is_stored).into()),
            "{key}"
        );
    }
    assert_eq!((cache.stats()[0].errors, cache.problem()), (0, None));
    assert_eq!((cache.get("foreign").await, cache.stats()[0].errors), (None, 1));
    assert!(servers[0].run("get page/t/1").await?.contains("loki"));
    let ttl = servers[0].run("mg skald/page/t/1 t").await?;
    assert!(ttl.starts_with("HD t86"), "entries expire after a day: {ttl}");
    Ok(())
}

#[tokio::test]
async fn only_the_keys_of_a_changed_server_miss() -> Result<()> {
    let mut servers = servers(3).await?;
    let (config, records) = config(&servers);
    let cache = start(config).await?;
    let keys = fill(&cache).await;
    let shares = futures::future::try_join_all(servers.iter().map(Memcached::items)).await?;
    assert!(shares.iter().all(|share| *share > keys.len() / 6), "{shares:?}");
    assert_eq!(hits(&cache, &keys).await, keys.len());

    *records.lock() = None;
    has_problem(&cache, "dns+cache does not resolve").await?;
    assert_eq!(hits(&cache, &keys).await, keys.len());

    *records.lock() = addresses(&servers);
    servers[2].daemon.kill();
    assert_eq!(hits(&cache, &keys).await, keys.len() - shares[2]);
    has_problem(&cache, &format!("1 of 3 servers fail; {}", servers[2].address())).await?;

    *records.lock() = addresses(&servers[..2]);
    until("the dead server is removed", async || Ok(cache.problem().is_none())).await?;
    assert_eq!(hits(&cache, &keys).await, keys.len() - shares[2]);
    fill(&cache).await;
    assert_eq!(hits(&cache, &keys).await, keys.len());

    servers[2].daemon.restart().await?;
    *records.lock() = addresses(&servers);
    until("the server has its share again", async || {
        fill(&cache).await;
        Ok(servers[2].items().await? == shares[2])
    })
    .await
}

#[tokio::test]
async fn a_silent_server_is_skipped_after_a_few_timeouts() -> Result<()> {
    let (servers, get_timeout) = (servers(1).await?, Duration::from_millis(500));
    let cache = start(MemcachedConfig { get_timeout, ..config(&servers).0 }).await?;
    let keys = fill(&cache).await;
    servers[0].daemon.pause()?;
    // The signal takes effect a moment later.
    until("requests time out", async || Ok(hits(&cache, &keys).await == 0)).await?;
    has_problem(&cache, "1 of 1 servers fail").await?;
    let (before, start) = (cache.stats().remove(0), Instant::now());
    for key in &keys {
        assert_eq!(cache.get(key).await, None);
        cache.put(key, Bytes::new()).await;
    }
    assert!(start.elapsed() < get_timeout * 10, "{:?}", start.elapsed());
    assert_eq!(cache.stats()[0].drops - before.drops, keys.len() as u64);
    servers[0].daemon.resume()?;
    until("the values are found again", async || Ok(hits(&cache, &keys).await == keys.len())).await
}

#[tokio::test]
async fn writes_to_a_silent_server_are_bounded() -> Result<()> {
    let servers = servers(1).await?;
    let cache = start(config(&servers).0).await?;
    servers[0].daemon.pause()?;
    let value = Bytes::from(vec![7; 500_000]);
    for n in 0..200 {
        cache.put(&format!("page/t/{n}"), value.clone()).await;
        tokio::task::yield_now().await;
    }
    let stats = cache.stats().remove(0);
    assert!(stats.size_bytes <= 32 << 20 && stats.puts > 0 && stats.drops > 100, "{stats:?}");
    Ok(())
}
