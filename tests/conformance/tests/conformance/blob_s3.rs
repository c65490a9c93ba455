//! The S3 store against the test kit's server: the conformance suite, and error reporting under faults.

use std::assert_matches;

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore, ProbeResult, S3Config, S3Store, probe_create_only};
use skald_conformance::blob::blob_suite;
use skald_testkit::{
    cluster::own_address,
    s3::{ACCESS_KEY_ID, S3Server, SECRET_ACCESS_KEY, Verdict},
};

async fn server() -> (S3Server, S3Config) {
    // Use a unique address, so that no other test binds it while the server is down.
    let server = S3Server::start((own_address(), 9000).into()).await.unwrap();
    let config = S3Config {
        bucket: "logs".into(),
        endpoint: Some(server.endpoint.clone()),
        region: Some("us-east-1".into()),
        access_key_id: Some(ACCESS_KEY_ID.into()),
        secret_access_key: Some(SECRET_ACCESS_KEY.into()),
        path_style: true,
        allow_http: true,
        ..S3Config::default()
    };
    (server, config)
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_s3() {
    let (server, config) = server().await;
    let store = S3Store::new(&config).unwrap();
    blob_suite(&store).await;
    // More keys than one page holds.
    let keys: Vec<String> = (0..1100).map(|i| format!("pages/{i:05}")).collect();
    for chunk in keys.chunks(50) {
        let puts = chunk.iter().map(|key| store.put(key, Bytes::from_static(b"x")));
        futures::future::try_join_all(puts).await.unwrap();
    }
    let before = server.handle.counts().of("GET");
    let found = store.list("pages/", Some("pages/00009"), 1085).await.unwrap();
    assert_eq!(found.iter().map(|m| &m.key).collect::<Vec<_>>(), keys[10..1095].iter().collect::<Vec<_>>());
    assert_eq!(server.handle.counts().of("GET") - before, 2);
    store.delete(&keys).await.unwrap();
    assert!(store.list("pages/", None, 1).await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_create_is_sent_once_and_reports_ambiguous_outcomes() {
    let (server, config) = server().await;
    let store = S3Store::new(&config).unwrap();
    // (fault, requests, outcome, whether the object exists)
    let table = [
        (Verdict::Serve, 1, "ok", true),
        (Verdict::DropResponse, 1, "ambiguous", true),
        (Verdict::DropRequest, 1, "ambiguous", false),
        (Verdict::FailAfter, 1, "ambiguous", true),
        (Verdict::Reject, 2, "ok", true),
    ];
    for (i, (fault, requests, outcome, exists)) in table.into_iter().enumerate() {
        let key = format!("create/{i}");
        let before = server.handle.counts().of("PUT");
        server.handle.fail_next(u64::from(fault != Verdict::Serve), fault);
        let result = store.create(&key, Bytes::from_static(b"body")).await;
        let name = match &result {
            Ok(()) => "ok",
            Err(BlobError::Ambiguous { .. }) => "ambiguous",
            Err(_) => "other",
        };
        assert_eq!(name, outcome, "{fault:?}: {result:?}");
        assert_eq!(server.handle.counts().of("PUT") - before, requests, "{fault:?}");
        assert_eq!(server.handle.object("logs", &key).is_some(), exists, "{fault:?}");
    }
    server.handle.fail_all();
    let error = store.create("create/down", Bytes::from_static(b"body")).await.unwrap_err();
    assert_matches!(error, BlobError::Throttled { .. }, "{error}");
    server.handle.heal();
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_and_overwrites_are_repeated() {
    let (server, config) = server().await;
    let store = S3Store::new(&config).unwrap();
    for fault in [Verdict::Reject, Verdict::FailAfter] {
        server.handle.fail_next(2, fault);
        store.put("k", Bytes::from_static(b"body")).await.unwrap();
        server.handle.fail_next(2, fault);
        assert_eq!(store.get("k").await.unwrap(), Bytes::from_static(b"body"), "{fault:?}");
    }
    server.handle.fail_all();
    let error = store.get("k").await.unwrap_err();
    assert!(error.is_transient(), "{error}");
    let error = store.head("k").await.unwrap_err();
    assert!(error.is_transient(), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_read_is_hedged() {
    let (server, config) = server().await;
    let store = S3Store::new(&config).unwrap();
    store.put("k", Bytes::from_static(b"body")).await.unwrap();
    let start = std::time::Instant::now();
    for _ in 0..2 {
        server.handle.fail_next(1, Verdict::Hang);
        assert_eq!(store.get_suffix("k", 2).await.unwrap(), (Bytes::from_static(b"dy"), 4));
        server.handle.fail_next(1, Verdict::Hang);
        assert_eq!(store.list("", None, 9).await.unwrap().len(), 1);
    }
    let took = start.elapsed();
    assert!(took < std::time::Duration::from_secs(4 * 4), "{took:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_write_is_hedged() {
    // (length, fault, whether the create can tell that it wrote the object). The long body stalls halfway.
    let cases = [(4, Verdict::Hang, true), (12 << 20, Verdict::Hang, true), (4, Verdict::HangAfter, false)];
    let creates = cases.map(|(len, fault, is_sure)| async move {
        let (server, config) = server().await;
        let body: Bytes = (0..len).map(|i| (i % 251) as u8).collect();
        server.handle.fail_next(1, fault);
        match S3Store::new(&config).unwrap().create("k", body.clone()).await {
            Ok(()) if is_sure => {}
            Err(BlobError::Ambiguous { .. }) if !is_sure => {}
            other => panic!("{len} bytes, {fault:?}: {other:?}"),
        }
        assert!(server.handle.object("logs", "k") == Some(body), "{len} bytes, {fault:?}");
        assert_eq!(server.handle.counts().of("PUT"), 2);
    });
    let others = async {
        let (server, config) = server().await;
        let store = S3Store::new(&config).unwrap();
        server.handle.fail_next(1, Verdict::Hang);
        store.put("k", Bytes::from_static(b"body")).await.unwrap();
        server.handle.fail_next(1, Verdict::Hang);
        store.delete(&["k".to_owned()]).await.unwrap();
        assert_eq!(server.handle.objects("logs"), []);
    };
    let all = futures::future::join(futures::future::join_all(creates), others);
    tokio::time::timeout(std::time::Duration::from_secs(14), all).await.expect("before any request's timeout");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_secrets_and_dead_servers_give_different_errors() {
    let (server, config) = server().await;
    let wrong = S3Store::new(&S3Config { secret_access_key: Some("wrong".into()), ..config.clone() }).unwrap();
    let errors = [
        wrong.create("k", Bytes::from_static(b"x")).await.unwrap_err(),
        wrong.put("k", Bytes::from_static(b"x")).await.unwrap_err(),
        wrong.get("k").await.unwrap_err(),
        wrong.list("", None, 1).await.unwrap_err(),
    ];
    for error in errors {
        assert_matches!(error, BlobError::Denied { .. }, "{error}");
        assert!(!error.to_string().contains("wrong"), "{error}");
    }
    drop(server);
    let store = S3Store::new(&config).unwrap();
    let error = store.create("k", Bytes::from_static(b"x")).await.unwrap_err();
    assert_matches!(error, BlobError::Unavailable { .. }, "{error}");
    assert!(!error.to_string().contains("X-Amz-Signature"), "{error}");
    let found = probe_create_only(&store).await;
    assert_matches!(found, ProbeResult::Unreachable(BlobError::Unavailable { .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_comes_back_with_its_objects() {
    let (server, config) = server().await;
    let store = S3Store::new(&config).unwrap();
    store.create("k", Bytes::from_static(b"x")).await.unwrap();
    let (address, handle) = (server.address(), server.handle.clone());
    drop(server);
    let server = loop {
        // The port is free once the aborted task has been dropped.
        match S3Server::restart(address, handle.clone()).await {
            Ok(server) => break server,
            Err(_) => tokio::task::yield_now().await,
        }
    };
    assert_eq!(store.get("k").await.unwrap(), Bytes::from_static(b"x"));
    assert_eq!(server.handle.objects("logs"), [("k".to_owned(), 1)]);
}
