//! Failover of a master behind Sentinel and of a cluster node. Until it completes, every call is an immediate miss.
//! Afterwards the cache is used again. So it is after a failover that moves an address, and closes no connection.

use std::sync::{
    Arc,
    atomic::{AtomicU16, Ordering::Relaxed},
};

use tokio::net::{TcpListener, TcpStream};

use super::{
    servers::{Server, free_port, text, until},
    *,
};
use crate::health::FAILURES_MAX;

/// A cache whose timeouts are much shorter than a failover, so that the link goes down first.
fn start(servers: RedisServers) -> RedisCache {
    let (get_timeout, put_timeout) = (Duration::from_millis(500), Duration::from_secs(2));
    RedisCache::start(RedisConfig { get_timeout, put_timeout, ..RedisConfig::new(servers) }).unwrap()
}

/// Enough keys for every node of a cluster to own some.
fn keys() -> Vec<String> {
    (0..48).map(|i| format!("key/{i}")).collect()
}

/// Whether all values that are put can be read back.
async fn works(cache: &RedisCache) -> bool {
    let keys = keys();
    for key in &keys {
        cache.put(key, Bytes::from(key.clone())).await;
    }
    cache.drain(DRAIN_TIMEOUT).await;
    let found = cache.get_many(&keys).await;
    found.iter().zip(&keys).all(|(value, key)| value.as_ref().is_some_and(|found| found.value == key.as_bytes()))
}

/// Reads until the link goes down.
async fn read_until_down(cache: &RedisCache) {
    let (mut requests, mut last) = (0, Vec::new());
    while cache.is_up() {
        last = cache.get_many(&keys()).await;
        requests += 1;
    }
    assert!(last.iter().all(Option::is_none));
    assert!(requests <= FAILURES_MAX, "{requests} requests waited for servers that are gone");
}

/// Forwards each new connection to the current `port`, as a managed service does. Returns its own port.
async fn proxy(port: Arc<AtomicU16>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut server = TcpStream::connect(("127.0.0.1", port.load(Relaxed))).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    own
}

#[tokio::test(flavor = "multi_thread")]
async fn a_demoted_primary_serves_reads_until_its_address_moves() {
    let (old, new) = (Server::start(None), Server::start(None));
    for server in [&old, &new] {
        server.wait_for_response(&["PING"], &["PONG"]).await;
    }
    let target = Arc::new(AtomicU16::new(old.port));
    let cache = super::start(proxy(Arc::clone(&target)).await).await;
    assert!(works(&cache).await);

    // Nothing listens on that port, so the replica keeps its values.
    old.command(&["REPLICAOF", "127.0.0.1", &free_port().to_string()]).await.unwrap();
    // Every query reads before it writes.
    let query = async || {
        let found = cache.get("key/0").await;
        cache.put("new", Bytes::from_static(b"v")).await;
        cache.drain(DRAIN_TIMEOUT).await;
        found
    };
    for _ in 0..FAILURES_MAX * 10 {
        assert!(query().await.is_some());
    }
    let problem = cache.problem().unwrap();
    assert!(problem.starts_with("it refuses new values") && problem.contains("read only replica"), "{problem}");

    target.store(new.port, Relaxed);
    until("the new primary gets values", async || {
        query().await;
        new.command(&["EXISTS", "skald/new"]).await == Some(redis::Value::Int(1))
    })
    .await;
    assert_eq!(cache.problem(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_replica_that_sentinel_promotes_is_used() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().to_str().unwrap();
    let quick = ["--repl-diskless-sync-delay", "0", "--dir", dir];
    let mut master = Server::start_with(free_port(), &quick);
    master.wait_for_response(&["PING"], &["PONG"]).await;
    let replica_of = format!("127.0.0.1 {}", master.port);
    let replica = Server::start_with(free_port(), &[&quick[..], &["--replicaof", &replica_of]].concat());
    master.wait_for_response(&["INFO", "replication"], &["connected_slaves:1", "state=online"]).await;

    let (port, file) = (free_port(), folder.path().join("sentinel.conf"));
    let settings = format!(
        "port {port}\nbind 127.0.0.1\ndir {dir}\nsentinel monitor skald 127.0.0.1 {} 1\n\
         sentinel down-after-milliseconds skald 3000\nsentinel failover-timeout skald 3000\n",
        master.port
    );
    std::fs::write(&file, settings).unwrap();
    let sentinel = Server::spawn(port, &[file.to_str().unwrap(), "--sentinel"]);
    let seen = replica.port.to_string();
    sentinel.wait_for_response(&["SENTINEL", "REPLICAS", "skald"], &[&seen, "master-link-status ok"]).await;

    let servers = RedisServers::Sentinel { urls: vec![sentinel.url()], master: "skald".to_owned() };
    let cache = start(servers);
    until("the master is used", async || works(&cache).await).await;

    master.kill();
    read_until_down(&cache).await;
    until("the promoted replica is used", async || works(&cache).await).await;
    let role = replica.command(&["INFO", "replication"]).await.map(|response| text(&response)).unwrap();
    assert!(role.contains("role:master"), "{role}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_used_again_once_a_replica_has_taken_over() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().to_str().unwrap();
    let mut buses = Vec::new();
    let mut nodes: Vec<Server> = (0..4)
        .map(|_| {
            let (port, bus) = (free_port(), free_port().to_string());
            let file = format!("nodes-{port}.conf");
            let node = Server::start_with(
                port,
                &[
                    &["--cluster-enabled", "yes", "--cluster-config-file", &file, "--cluster-port", &bus][..],
                    &["--cluster-node-timeout", "3000", "--repl-diskless-sync-delay", "0", "--dir", dir],
                ]
                .concat(),
            );
            buses.push(bus);
            node
        })
        .collect();
    for (node, slots) in nodes.iter().zip([Some((0, 5460)), Some((5461, 10922)), Some((10923, 16383)), None]) {
        node.wait_for_response(&["PING"], &["PONG"]).await;
        if let Some((first, last)) = slots {
            let (first, last) = (first.to_string(), last.to_string());
            node.command(&["CLUSTER", "ADDSLOTSRANGE", &first, &last]).await.unwrap();
        }
    }
    for i in 1..4 {
        let port = nodes[i].port.to_string();
        nodes[0].command(&["CLUSTER", "MEET", "127.0.0.1", &port, &buses[i]]).await.unwrap();
    }
    for node in &nodes {
        let whole = ["cluster_state:ok", "cluster_slots_ok:16384", "cluster_known_nodes:4"];
        node.wait_for_response(&["CLUSTER", "INFO"], &whole).await;
    }
    let id = text(&nodes[0].command(&["CLUSTER", "MYID"]).await.unwrap());
    until("the fourth node is a replica", async || nodes[3].command(&["CLUSTER", "REPLICATE", &id]).await.is_some())
        .await;
    nodes[3].wait_for_response(&["INFO", "replication"], &["role:slave", "master_link_status:up"]).await;
    for node in &nodes {
        node.wait_for_response(&["CLUSTER", "NODES"], &[&format!("slave {id}")]).await;
    }

    let urls = nodes[..2].iter().map(Server::url).collect();
    let cache = start(RedisServers::Nodes { urls });
    until("the cluster is used", async || works(&cache).await).await;

    nodes[0].kill();
    read_until_down(&cache).await;
    until("the cluster is used again", async || works(&cache).await).await;
    nodes[3].wait_for_response(&["INFO", "replication"], &["role:master"]).await;
}
