//! Runs every suite for every implementation, in one binary.
// Tests report failures by panicking.
#![cfg(test)]

mod blob_azure;
mod blob_crash;
mod blob_gcs;
mod blob_probe;
mod blob_s3;
mod blob_s3_refusals;
mod blob_s3_tls;
mod caches;
mod gcs_server;
mod memcached;
mod ring_stores;

use std::sync::Arc;

use bytes::Bytes;
use skald_blob::{BlobStore, FaultStore, FilesystemStore, MemoryStore, MeteredStore, PrefixedStore, StoreConfig, open};
use skald_conformance::blob::blob_suite;

#[tokio::test]
async fn blob_memory() {
    blob_suite(&MemoryStore::new()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_filesystem() {
    let directory = tempfile::tempdir().unwrap();
    let config = StoreConfig::Filesystem { directory: directory.path().join("data") };
    blob_suite(open(&config).unwrap().as_ref()).await;
    // Reopening finds the same objects and leaves nothing under `tmp`.
    let again = open(&config).unwrap();
    assert!(!again.list("", None, 10).await.unwrap().is_empty());
    let left: Vec<_> = std::fs::read_dir(directory.path().join("data/tmp")).unwrap().collect();
    assert!(left.is_empty(), "{left:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_wrappers_change_nothing() {
    let memory = Arc::new(MemoryStore::new());
    blob_suite(&MeteredStore::new(Arc::new(FaultStore::new(memory, 1)))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_below_a_prefix() {
    let directory = tempfile::tempdir().unwrap();
    let bucket = open(&StoreConfig::Filesystem { directory: directory.path().to_owned() }).unwrap();
    let neighbours = ["a/a/1", "a/b-1/1", "a/b0", "z"];
    for key in neighbours {
        bucket.create(key, Bytes::new()).await.unwrap();
    }
    blob_suite(&PrefixedStore::new(bucket.clone(), "a/b").unwrap()).await;
    let listed = bucket.list("", None, usize::MAX).await.unwrap();
    let outside: Vec<_> = listed.iter().map(|meta| &meta.key).filter(|key| !key.starts_with("a/b/")).collect();
    assert_eq!(outside, neighbours);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_stores_on_one_directory_are_one_store() {
    let directory = tempfile::tempdir().unwrap();
    let open = || FilesystemStore::open(Arc::new(skald_disk::RealDisk), directory.path()).unwrap();
    let stores = [open(), open()];
    for round in 0..50 {
        let key = format!("race/{round}");
        let creates = (0..8).map(|i| stores[i % 2].create(&key, Bytes::from(vec![0; i])));
        let results = futures::future::join_all(creates).await;
        assert_eq!(results.iter().filter(|r| r.is_ok()).count(), 1, "{results:?}");
    }
}
