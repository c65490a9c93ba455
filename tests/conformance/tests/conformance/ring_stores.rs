//! The store suite for etcd and Consul, and their failures. `members` tests whole rings.

mod members;

use std::{collections::BTreeMap, time::Duration};

use anyhow::Result;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use serde_json::json;
use skald_certificates::{Authority, Issued};
use skald_conformance::ring_store::store_suite;
use skald_ring_store::{Consul, ConsulConfig, Etcd, EtcdConfig, Revision, Store};
use skald_testkit::{
    cluster::own_socket,
    ring_stores::{self as servers, KeyValueServer},
    until,
};

const PREFIX: &str = "collectors/";

/// A heartbeat period with which no request or watch times out during a test.
const SLOW: Duration = Duration::from_secs(10);

fn etcd_config(endpoints: &[String], heartbeat_period: Duration) -> EtcdConfig<'_> {
    EtcdConfig { endpoints, login: None, prefix: PREFIX, tls: None, heartbeat_period }
}

fn consul(server: &dyn KeyValueServer, token: &str, heartbeat_period: Duration) -> Result<Consul> {
    let host = server.address().to_string();
    Ok(Consul::new(ConsulConfig { host: &host, token, prefix: PREFIX, tls: None, heartbeat_period })?)
}

fn client(server: &dyn KeyValueServer, period: Duration) -> Result<Box<dyn Store>> {
    Ok(match server.name() {
        "etcd" => Box::new(Etcd::new(etcd_config(&[server.address().to_string()], period))?),
        _ => Box::new(consul(server, servers::Consul::TOKEN, period)?),
    })
}

/// Client settings that trust `authority` and present `identity`.
pub(crate) fn tls(authority: &Authority, identity: &Issued) -> Result<rustls::ClientConfig> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.pem.as_bytes())?)?;
    let chain = vec![CertificateDer::from_pem_slice(identity.cert.as_bytes())?];
    let builder = rustls::ClientConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into());
    let builder = builder.with_safe_default_protocol_versions()?.with_root_certificates(roots);
    let mut config = builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(identity.key.as_bytes())?)?;
    // As in `skald-tls`. Memcached rejects a resumed session if it verifies clients.
    config.resumption = rustls::client::Resumption::disabled();
    Ok(config)
}

/// Runs the suite beside Loki's keys and the closest neighbours of Skald's.
async fn suite_beside_other_keys(server: &dyn KeyValueServer) -> Result<()> {
    let others = ["ring", "distributor", "skald", "skald.", "skald0"].map(|key| format!("{PREFIX}{key}"));
    let others: BTreeMap<_, _> = others.into_iter().map(|key| (key, b"foreign".to_vec())).collect();
    for (key, value) in &others {
        server.put(key, value).await?;
    }
    store_suite(client(server, SLOW)?.as_ref()).await;
    let mut entries = server.entries().await?;
    assert!(entries.remove("collectors/skald/race").is_some(), "{entries:?}");
    assert_eq!(entries, others);
    Ok(())
}

#[tokio::test]
async fn store_etcd() -> Result<()> {
    suite_beside_other_keys(&servers::Etcd::start(&[]).await?).await
}

#[tokio::test]
async fn store_consul() -> Result<()> {
    suite_beside_other_keys(&servers::Consul::start().await?).await
}

#[tokio::test]
async fn consul_reports_a_missing_permission_as_an_error() -> Result<()> {
    let server = servers::Consul::start().await?;
    for (token, expect) in [("", "Permission denied"), ("7e57c0de-0000-4000-8000-00000000dead", "ACL not found")] {
        let error = consul(&server, token, SLOW)?.put("k", b"v", Revision::ABSENT).await.unwrap_err().to_string();
        assert!(error.contains(expect) && error.contains(&server.address().to_string()), "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn etcd_ends_a_compacted_watch() -> Result<()> {
    let server = servers::Etcd::start(&[]).await?;
    // The watch would otherwise last for hours.
    let store = client(&server, Duration::from_secs(3600))?;
    let listing = store.list().await?;
    store.put("a", b"1", Revision::ABSENT).await?;
    let Some(Revision(revision)) = store.put("b", b"2", Revision::ABSENT).await? else { panic!("a conflict") };
    server.call("kv/compaction", json!({"revision": revision, "physical": true})).await?;
    let report = |changes| panic!("a watch with a gap reported {changes:?}");
    tokio::time::timeout(Duration::from_secs(120), store.watch(listing, &report)).await??;
    assert_eq!(store.list().await?.entries.len(), 2);
    Ok(())
}

#[tokio::test]
async fn etcd_logs_in_whenever_it_must() -> Result<()> {
    let server = servers::Etcd::start(&["--bcrypt-cost=4", "--auth-token-ttl=1"]).await?;
    let endpoints = [server.address().to_string()];
    let with = |login| Etcd::new(EtcdConfig { login, ..etcd_config(&endpoints, SLOW) });
    let store = with(Some(("skald", "skald")))?;
    store.list().await?;
    server.require_login("skald", "collectors/skald").await?;
    store_suite(&store).await;

    // Tokens expire in the order of their last use. Any valid use would renew one, so each is tried only once.
    let mut age = Duration::from_secs(2);
    until("a newer token has expired", async || {
        let login = server.call("auth/authenticate", json!({"name": "root", "password": "root"})).await?;
        tokio::time::sleep(age).await;
        age *= 2;
        let used = server.call_with_token(login["token"].as_str().unwrap(), "auth/user/list", json!({})).await;
        Ok(used.is_err_and(|error| error.to_string().contains("invalid auth token")))
    })
    .await?;
    assert!(store.put("later", b"v", Revision::ABSENT).await?.is_some());

    for (login, expect) in [(Some(("skald", "hunter2")), "invalid user ID or password"), (None, "user name is empty")] {
        let error = with(login)?.list().await.unwrap_err().to_string();
        assert!(error.contains(expect) && !error.contains("hunter2"), "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn etcd_skips_dead_and_silent_members() -> Result<()> {
    let cluster = servers::Etcd::cluster(3, &[]).await?;
    let mut endpoints = vec![own_socket(2379)?.to_string()];
    endpoints.extend(cluster.iter().map(|member| format!("http://{}/", member.address())));
    let store = Etcd::new(etcd_config(&endpoints, Duration::from_secs(2)))?;
    store.put("k", b"v", Revision::ABSENT).await?;
    let used = cluster.iter().find(|member| member.address().to_string() == store.endpoint()).expect("a live member");
    used.daemon.pause()?;
    // The paused member may have been the leader, so the first attempt can meet an election.
    until("another member responds", async || Ok(store.get("k").await.is_ok_and(|entry| entry.is_some()))).await?;
    assert_ne!(store.endpoint(), used.address().to_string());
    Ok(())
}

#[tokio::test]
async fn etcd_with_client_certificates() -> Result<()> {
    let (authority, stranger, folder) = (Authority::new("etcd")?, Authority::new("other")?, tempfile::tempdir()?);
    let ca = folder.path().join("ca.crt");
    std::fs::write(&ca, &authority.pem)?;
    let (cert, key) = authority.issue(&["etcd.test"])?.write(folder.path())?;
    let files = [("cert", cert), ("key", key), ("trusted-ca", ca)];
    let [cert_flag, key_flag, ca_flag] =
        files.each_ref().map(|(name, path)| format!("--{name}-file={}", path.display()));
    let mut server = servers::Etcd::start(&[&cert_flag, &key_flag, &ca_flag, "--client-cert-auth"]).await?;
    let endpoints = [server.address().to_string()];
    let with = |tls| Etcd::new(EtcdConfig { tls: Some(tls), ..etcd_config(&endpoints, SLOW) });
    let identity = authority.issue(&["skald"])?;
    let error = with(tls(&authority, &identity)?)?.list().await.unwrap_err().to_string();
    assert!(error.contains("not valid for name"), "{error}");

    authority.issue(&[&server.address().ip().to_string()])?.write(folder.path())?;
    server.restart_empty().await?;
    store_suite(&with(tls(&authority, &identity)?)?).await;
    assert!(with(tls(&authority, &stranger.issue(&["skald"])?)?)?.list().await.is_err());
    Ok(())
}
