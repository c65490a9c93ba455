//! Production setups: logins, TLS, full servers, and clusters behind one address.

use std::{assert_matches, path::Path, process::Command};

use skald_tls::{ClientFiles, Source};

use super::{
    servers::{Server, free_port, until},
    *,
};
use crate::health::FAILURES_MAX;

/// Creates a self-signed certificate for 127.0.0.1. Returns it and the server arguments that use it.
fn make_certificate(folder: &Path, constraints: &str) -> (Vec<u8>, Vec<String>) {
    let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    let (certificate, key) = (path("certificate.pem"), path("key.pem"));
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"])
        .args(["-config", "/dev/null", "-subj", "/CN=redis", "-addext", "subjectAltName=IP:127.0.0.1"])
        .args(["-addext", &format!("basicConstraints=critical,{constraints}"), "-keyout", &key, "-out", &certificate])
        .output()
        .expect("openssl cannot be started; `cargo xtask test` installs it");
    assert!(made.status.success(), "no certificate: {}", String::from_utf8_lossy(&made.stderr));
    let arguments = ["--tls-cert-file", &certificate, "--tls-key-file", &key, "--tls-ca-cert-file", &certificate];
    let rest = ["--tls-auth-clients", "no", "--tls-replication", "yes"];
    let arguments = arguments.iter().chain(&rest).map(|word| (*word).to_owned()).collect();
    (std::fs::read(&certificate).unwrap(), arguments)
}

/// Starts a TLS-only server with additional arguments.
fn start_with_tls((authorities, certificate): &(Vec<u8>, Vec<String>), arguments: &[&str]) -> Server {
    let port = free_port();
    let text = port.to_string();
    let mut words = vec!["--bind", "127.0.0.1", "--save", "", "--port", "0", "--tls-port", &text];
    words.extend(certificate.iter().map(String::as_str));
    words.extend(arguments);
    let mut server = Server::spawn(port, &words);
    server.authorities = Some(authorities.clone());
    server
}

/// The TLS configuration of a client that trusts the certificate `pem`.
fn trusting(pem: &[u8]) -> Option<Arc<rustls::ClientConfig>> {
    let certificate = Source::Text("ca".to_owned(), String::from_utf8(pem.to_vec()).unwrap());
    let files = ClientFiles { ca: Some(certificate), ..ClientFiles::trusting("ca", "") };
    Some(Arc::new(files.load().unwrap().config(&[])))
}

async fn works(cache: &RedisCache) -> bool {
    cache.put("k", Bytes::from_static(b"v")).await;
    cache.drain(DRAIN_TIMEOUT).await;
    cache.get("k").await.as_deref() == Some(&b"v"[..])
}

#[tokio::test(flavor = "multi_thread")]
async fn sentinel_master_is_reached_over_tls_with_its_own_login() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().to_str().unwrap();
    let made = make_certificate(folder.path(), "CA:TRUE");
    let master = start_with_tls(&made, &["--requirepass", "masters"]);
    let (port, file) = (free_port(), folder.path().join("sentinel.conf"));
    let tls: String = made.1.chunks(2).map(|pair| format!("{} {}\n", &pair[0][2..], pair[1])).collect();
    let settings = format!(
        "port 0\ntls-port {port}\nbind 127.0.0.1\ndir {dir}\n{tls}requirepass sentinels\n\
         sentinel monitor skald 127.0.0.1 {} 1\nsentinel auth-pass skald masters\n",
        master.port
    );
    std::fs::write(&file, settings).unwrap();
    let sentinel = Server::spawn(port, &[file.to_str().unwrap(), "--sentinel"]);

    let urls = vec![format!("rediss://127.0.0.1:{}", sentinel.port)];
    let right = RedisConfig {
        servers: RedisServers::Sentinel { urls, master: "skald".to_owned() },
        password: Some("masters".to_owned()),
        sentinel_password: Some("sentinels".to_owned()),
        tls: trusting(&made.0),
        ..config(0)
    };
    let cache = RedisCache::start(right.clone()).unwrap();
    until("the master is used", async || works(&cache).await).await;
    assert_eq!(cache.problem(), None);

    let table = [
        ("no password for the sentinel", RedisConfig { sentinel_password: None, ..right.clone() }, "login"),
        ("a wrong one for the master", RedisConfig { password: Some("x".into()), ..right.clone() }, "login"),
        ("an unknown authority", RedisConfig { tls: None, ..right }, "certificate"),
    ];
    for (description, wrong, expect) in table {
        let cache = RedisCache::start(wrong).unwrap();
        until(&format!("{description} is named"), async || cache.problem().is_some_and(|text| text.contains(expect)))
            .await;
        assert!(!cache.is_up(), "{description}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_the_usual_self_signed_certificate_is_used() {
    let folder = tempfile::tempdir().unwrap();
    let made = make_certificate(folder.path(), "CA:TRUE");
    let server = start_with_tls(&made, &[]);
    let servers = RedisServers::Nodes { urls: vec![server.url()] };
    let cache = RedisCache::start(RedisConfig { servers, tls: trusting(&made.0), ..config(0) }).unwrap();
    cache.wait_up().await;
    assert!(works(&cache).await, "{:?}", cache.problem());
}

#[tokio::test(flavor = "multi_thread")]
async fn one_address_may_be_a_cluster_behind_tls() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().to_str().unwrap();
    let made = make_certificate(folder.path(), "CA:FALSE");
    let mut nodes = Vec::new();
    for (first, last) in [("0", "8191"), ("8192", "16383")] {
        let (file, bus) = (format!("nodes-{first}.conf"), free_port().to_string());
        let cluster =
            ["--cluster-enabled", "yes", "--cluster-config-file", &file, "--cluster-port", &bus, "--dir", dir];
        let node = start_with_tls(&made, &[&cluster[..], &["--tls-cluster", "yes"]].concat());
        node.wait_for_response(&["CLUSTER", "ADDSLOTSRANGE", first, last], &["ok"]).await;
        nodes.push((node, bus));
    }
    let port = nodes[1].0.port.to_string();
    nodes[0].0.wait_for_response(&["CLUSTER", "MEET", "127.0.0.1", &port, &nodes[1].1], &["ok"]).await;
    for (node, _) in &nodes {
        node.wait_for_response(&["CLUSTER", "INFO"], &["cluster_state:ok", "cluster_known_nodes:2"]).await;
    }

    let servers = RedisServers::Nodes { urls: vec![nodes[0].0.url()] };
    let config = RedisConfig { servers, tls: trusting(&made.0), cluster_authorities: Some(made.0), ..config(0) };
    let cache = RedisCache::start(config).unwrap();
    cache.wait_up().await;
    // Enough keys for both nodes to own some.
    let keys: Vec<String> = (0..48).map(|i| format!("key/{i}")).collect();
    for key in &keys {
        cache.put(key, Bytes::from(key.clone())).await;
    }
    cache.drain(DRAIN_TIMEOUT).await;
    let found = cache.get_many(&keys).await;
    assert_eq!(found.iter().flatten().count(), keys.len(), "{:?}", cache.problem());
    for (node, _) in &nodes {
        let size = node.command(&["DBSIZE"]).await;
        assert_matches!(size, Some(redis::Value::Int(1..48)));
    }
}

#[tokio::test]
async fn a_full_server_is_still_read() {
    let server = Server::start_with(free_port(), &["--maxmemory-policy", "noeviction"]);
    let cache = start(server.port).await;
    cache.put("k", Bytes::from_static(b"v")).await;
    cache.drain(DRAIN_TIMEOUT).await;
    server.command(&["CONFIG", "SET", "maxmemory", "1"]).await.unwrap();
    for i in 0..FAILURES_MAX * 2 {
        cache.put(&format!("more/{i}"), Bytes::from_static(b"v")).await;
        cache.drain(DRAIN_TIMEOUT).await;
    }
    assert!(cache.is_up());
    assert_eq!(cache.get("k").await.as_deref(), Some(&b"v"[..]));
    let problem = cache.problem().unwrap();
    assert!(problem.starts_with("it refuses new values") && problem.contains("OOM"), "{problem}");
    assert_eq!(cache.stats()[0].errors, u64::from(FAILURES_MAX) * 2);

    server.command(&["CONFIG", "SET", "maxmemory", "0"]).await.unwrap();
    assert!(works(&cache).await);
    assert_eq!(cache.problem(), None);
}

#[tokio::test]
async fn wrong_login_is_reported_counted_and_logged_once() {
    let server = Server::start_with(free_port(), &["--requirepass", "right"]);
    let with = |password: Option<&str>| RedisConfig { password: password.map(str::to_owned), ..config(server.port) };
    until("the server answers", async || {
        let cache = RedisCache::start(with(Some("right"))).unwrap();
        cache.wait_up().await;
        works(&cache).await
    })
    .await;
    for wrong in [None, Some("wrong")] {
        let log = Log::default();
        let written = log.clone();
        let subscriber = tracing_subscriber::fmt().with_writer(move || written.clone()).finish();
        // The cache's tasks run on the thread of the test.
        let _guard = tracing::subscriber::set_default(subscriber);
        let cache = RedisCache::start(with(wrong)).unwrap();
        until("three tries have failed", async || cache.stats()[0].connect_errors >= 3).await;
        let problem = cache.problem().unwrap();
        assert!(problem.starts_with("it refuses the login"), "{problem}");
        assert!(!cache.is_up());
        assert_eq!(cache.get("k").await, None);
        let log = String::from_utf8(log.0.lock().clone()).unwrap();
        assert_eq!(log.matches("refuses the login").count(), 1, "{log}");
    }
}

#[tokio::test]
async fn a_user_needs_few_rights() {
    let server = Server::start(None);
    server.wait_for_response(&["PING"], &["PONG"]).await;
    let user = ["ACL", "SETUSER", "skald", "on", ">secret", "~skald/*", "-@all", "+ping", "+mget", "+set"];
    server.command(&user).await.unwrap();
    let login = |name: &str| Some(name.to_owned());
    let config = RedisConfig { username: login("skald"), password: login("secret"), ..config(server.port) };
    let cache = RedisCache::start(config).unwrap();
    cache.wait_up().await;
    assert!(works(&cache).await, "{:?}", cache.problem());
    assert_eq!(cache.problem(), None);
}

/// Captured log output.
#[derive(Clone, Default)]
struct Log(Arc<parking_lot::Mutex<Vec<u8>>>);

impl std::io::Write for Log {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
