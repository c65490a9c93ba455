//! The GCS store against the emulator and, because that lacks conditional writes, against a mock server that follows
//! Google's documentation.

use std::{assert_matches, sync::Arc};

use bytes::Bytes;
use futures::future::try_join_all;
use skald_blob::{BlobError, BlobStore, GcsConfig, GcsLogin, GcsStore, ProbeResult, StoreTls, probe_create_only};
use skald_conformance::blob::{blob_suite, blob_suite_without_conditions};
use skald_testkit::emulators::{BUCKET, Emulator};

use crate::gcs_server::{self, Bucket, Fault};

fn store(endpoint: String) -> GcsStore {
    GcsStore::new(&GcsConfig { bucket: BUCKET.into(), endpoint, login: GcsLogin::Anonymous, tls: StoreTls::default() })
        .unwrap()
}

async fn server() -> (GcsStore, Arc<Bucket>) {
    let (address, bucket) = gcs_server::start().await;
    (store(format!("http://{address}")), bucket)
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_gcs_emulator() {
    let emulator = Emulator::google().await.unwrap();
    let store = store(emulator.url());
    blob_suite_without_conditions(&store).await;
    // Once the emulator supports conditional writes like the real service, run the whole suite against it.
    assert_eq!(probe_create_only(&store).await, ProbeResult::Ignored);
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_gcs() {
    let (store, bucket) = server().await;
    blob_suite(&store).await;
    assert_eq!(store.head("reads/object").await.unwrap().modified_ms, 1_767_323_045_678);
    // More keys than one page holds.
    let keys: Vec<String> = (0..1100).map(|i| format!("pages/{i:05}")).collect();
    for chunk in keys.chunks(50) {
        try_join_all(chunk.iter().map(|key| store.put(key, Bytes::from_static(b"x")))).await.unwrap();
    }
    let before = bucket.callers.lock().len();
    let found = store.list("pages/", Some("pages/00009"), 1085).await.unwrap();
    assert_eq!(found.iter().map(|m| &m.key).collect::<Vec<_>>(), keys[10..1095].iter().collect::<Vec<_>>());
    assert_eq!(bucket.callers.lock().len() - before, 2);
    store.delete(&keys).await.unwrap();
    assert!(store.list("pages/", None, 1).await.unwrap().is_empty());
    assert!(bucket.callers.lock().iter().all(String::is_empty), "credentials went over plain HTTP");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_create_on_gcs_reports_ambiguous_outcomes() {
    let (store, bucket) = server().await;
    // (faults, requests, outcome, whether the object exists)
    let table = [
        (vec![], 1, "ok", true),
        (vec![Fault::Reject(429)], 2, "ok", true),
        (vec![Fault::Hang], 2, "ok", true),
        (vec![Fault::Reject(503)], 1, "ambiguous", false),
        (vec![Fault::FailAfter(502)], 1, "ambiguous", true),
        (vec![Fault::FailAfter(429)], 2, "ambiguous", true),
        (vec![Fault::Reject(403)], 1, "denied", false),
        (vec![Fault::Reject(429); 7], 7, "throttled", false),
    ];
    for (i, (faults, requests, outcome, exists)) in table.into_iter().enumerate() {
        let (key, before) = (format!("create/{i}"), bucket.callers.lock().len());
        bucket.faults.lock().extend(&faults);
        let result = store.create(&key, Bytes::from_static(b"body")).await;
        let name = match &result {
            Ok(()) => "ok",
            Err(BlobError::Ambiguous { .. }) => "ambiguous",
            Err(BlobError::Denied { .. }) => "denied",
            Err(BlobError::Throttled { .. }) => "throttled",
            Err(_) => "other",
        };
        assert_eq!(name, outcome, "{faults:?}: {result:?}");
        assert_eq!(bucket.callers.lock().len() - before, requests, "{faults:?}");
        assert_eq!(bucket.objects.lock().contains_key(&key), exists, "{faults:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_and_overwrites_on_gcs_are_repeated() {
    let (store, bucket) = server().await;
    for fault in [Fault::Reject(503), Fault::FailAfter(500), Fault::Reject(429)] {
        bucket.faults.lock().extend([fault; 2]);
        store.put("k", Bytes::from_static(b"body")).await.unwrap();
        bucket.faults.lock().extend([fault; 2]);
        assert_eq!(store.get("k").await.unwrap(), Bytes::from_static(b"body"), "{fault:?}");
    }
    bucket.faults.lock().push_back(Fault::Hang);
    assert_eq!(store.get_suffix("k", 2).await.unwrap(), (Bytes::from_static(b"dy"), 4));
    bucket.faults.lock().extend([Fault::Reject(503); 11]);
    let error = store.head("k").await.unwrap_err();
    assert!(error.is_transient(), "{error}");
    bucket.faults.lock().clear();
    bucket.faults.lock().push_back(Fault::Reject(403));
    let error = store.list("", None, 1).await.unwrap_err();
    assert_matches!(error, BlobError::Denied { .. }, "{error}");
}
