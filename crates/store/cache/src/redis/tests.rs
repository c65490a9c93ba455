//! Tests against a real `redis-server`, which the test command installs: healthy, killed, paused and with corrupt
//! values.

mod failover;
mod operators;
mod servers;

use super::*;
use servers::{Server, free_port, until};

/// A running server responds within this time, even on a busy machine.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

fn config(port: u16) -> RedisConfig {
    let servers = RedisServers::Nodes { urls: vec![format!("redis://127.0.0.1:{port}")] };
    RedisConfig { get_timeout: RESPONSE_TIMEOUT, put_timeout: RESPONSE_TIMEOUT, ..RedisConfig::new(servers) }
}

async fn start(port: u16) -> RedisCache {
    let cache = RedisCache::start(config(port)).unwrap();
    cache.wait_up().await;
    cache
}

/// Long enough for any machine; only a failing test waits for it.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn values_come_back_and_foreign_ones_do_not() {
    let server = Server::start(None);
    let cache = start(server.port).await;
    let large = Bytes::from(vec![7; 1_000_000]);
    let table = [("a", Bytes::from_static(b"1")), ("b", Bytes::new()), ("c", large)];
    for (key, value) in &table {
        cache.put(key, value.clone()).await;
    }
    cache.put("too large", vec![0; (2 << 20) + 1].into()).await;
    cache.drain(DRAIN_TIMEOUT).await;
    for (key, value) in &table {
        assert_eq!(cache.get(key).await.as_ref(), Some(value), "{key}");
    }
    let keys: Vec<String> = (0..100).map(|i| if i % 2 == 0 { "a".to_owned() } else { format!("no {i}") }).collect();
    for (i, value) in cache.get_many(&keys).await.into_iter().enumerate() {
        assert_eq!(value.is_some(), i % 2 == 0, "{i}");
    }

    let mut client = server.client().await;
    let foreign: Vec<u8> = redis::cmd("GET").arg("skald/a").query_async(&mut client).await.unwrap();
    redis::cmd("SET").arg("skald/moved").arg(&foreign).query_async::<()>(&mut client).await.unwrap();
    redis::cmd("SET").arg("skald/other").arg("text").query_async::<()>(&mut client).await.unwrap();
    redis::cmd("APPEND").arg("skald/a").arg("x").query_async::<()>(&mut client).await.unwrap();
    redis::cmd("LPUSH").arg("skald/list").arg("x").query_async::<()>(&mut client).await.unwrap();
    for key in ["moved", "other", "a", "list"] {
        assert_eq!(cache.get(key).await, None, "{key}");
    }
    let ttl: i64 = redis::cmd("PTTL").arg("skald/b").query_async(&mut client).await.unwrap();
    assert!(ttl > 0, "entries expire");
    let stats = &cache.stats()[0];
    assert_eq!((stats.puts, stats.drops, stats.errors, stats.size_bytes), (3, 1, 3, 0));
}

#[tokio::test]
async fn a_killed_server_costs_nothing_and_is_used_again_after_its_restart() {
    let mut server = Server::start(None);
    let cache = start(server.port).await;
    cache.put("k", Bytes::from_static(b"v")).await;
    cache.drain(DRAIN_TIMEOUT).await;
    assert!(cache.get("k").await.is_some());

    server.kill();
    // The first few requests detect the failure. No more are sent after that.
    while cache.is_up() {
        assert_eq!(cache.get("k").await, None);
    }
    let errors = cache.stats()[0].errors;
    for _ in 0..10_000 {
        assert_eq!(cache.get("k").await, None);
        cache.put("k", Bytes::from_static(b"v")).await;
    }
    let stats = &cache.stats()[0];
    assert_eq!(stats.errors, errors, "no request was made while it was down");
    assert_eq!(stats.drops, 10_000);

    let restarted = Server::start(Some(server.port));
    cache.wait_up().await;
    cache.put("k", Bytes::from_static(b"new")).await;
    cache.drain(DRAIN_TIMEOUT).await;
    assert_eq!(cache.get("k").await.as_deref(), Some(&b"new"[..]));
    drop(restarted);
}

#[tokio::test]
async fn a_paused_server_is_given_up_after_a_few_timeouts() {
    let server = Server::start(None);
    // The test waits for three of these.
    let get_timeout = Duration::from_millis(500);
    let cache = RedisCache::start(RedisConfig { get_timeout, ..config(server.port) }).unwrap();
    cache.wait_up().await;
    cache.put("k", Bytes::from_static(b"v")).await;
    cache.drain(DRAIN_TIMEOUT).await;
    server.signal("-STOP");
    let mut requests = 0;
    while cache.is_up() {
        assert_eq!(cache.get("k").await, None);
        requests += 1;
    }
    assert!((1..=3).contains(&requests), "{requests} requests waited for their timeout");
    server.signal("-CONT");
    until("the value is found again", async || cache.get("k").await.is_some()).await;
}

#[tokio::test]
async fn a_server_that_was_never_there_is_a_miss() {
    let cache = RedisCache::start(config(free_port())).unwrap();
    assert_eq!(cache.get("k").await, None);
    assert_eq!(cache.get_many(&["a".to_owned(), "b".to_owned()]).await, [None, None]);
    cache.put("k", Bytes::new()).await;
    assert_eq!(cache.stats()[0].drops, 1);
}

#[tokio::test]
async fn invalid_configurations_are_rejected() {
    let bad = "not a url".to_owned();
    let table = [
        RedisServers::Sentinel { urls: vec![bad.clone()], master: "m".into() },
        RedisServers::Nodes { urls: vec![bad] },
        RedisServers::Nodes { urls: vec![] },
    ];
    for servers in table {
        assert!(RedisCache::start(RedisConfig::new(servers.clone())).is_err(), "{servers:?}");
    }
    let plain = RedisConfig { cluster_authorities: Some(Vec::new()), ..config(1) };
    assert!(RedisCache::start(plain).is_err(), "certificates for a server without TLS");
    let secret = Some("hunter2".to_owned());
    let secret = RedisConfig { password: secret.clone(), sentinel_password: secret, ..config(1) };
    assert!(!format!("{secret:?}").contains("hunter2"));
}
