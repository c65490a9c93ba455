use skald_blob::BlobStore;
use skald_catalog::{Change, DeleteLedger, GRACE, keys};
use skald_model::{CommitVector, LogPosition, Timestamp, Writer};

use super::{
    cluster::Cluster,
    site::{Damage, Site, is_killed_at},
};
use crate::{restore, save_deletes};

#[tokio::test(start_paused = true)]
async fn a_whole_restore_has_pages_seals_rules_and_ledgers() {
    let site = Site::new();
    let cluster = &site.cluster;
    cluster.name().await;
    let tenants: Vec<_> =
        (1..150).flat_map(|length| ["a", "b", "c"].map(|letter| letter.repeat(length) + "1")).collect();
    cluster.rewrite(&tenants.join(" ")).await;
    assert!(!cluster.content().await.root().pages.is_empty());
    let writer = Writer::new("gone").unwrap();
    cluster.catalog.seal_log(&LogPosition { writer: writer.clone(), seq: 1 }).await.unwrap();
    cluster
        .commit(Change {
            consumed: [(writer.clone(), 1)].into_iter().collect(),
            ended: vec![writer],
            ..Change::default()
        })
        .await;
    cluster.flush("x", 1, "a2").await;
    cluster.request_delete("7").await;
    for key in ["rules/a/n/g", "rules-mutes/a/1", "rules-state/a/n/g", "import/loki/1/i-1", "losses/1", "ring/x.1"] {
        cluster.store.put(key, key.into()).await.unwrap();
    }

    let restored = site.restored(&site.create().await.id).await;
    assert_eq!(restored.content().await.root(), cluster.content().await.root());
    let left_out = ["ring/", "cat/0/r/", "cat/0/q/", "cluster/root/"];
    for key in cluster.keys("").await.iter().filter(|key| !left_out.iter().any(|prefix| key.starts_with(prefix))) {
        assert_eq!(restored.store.get(key).await, cluster.store.get(key).await, "{key}");
    }
    assert!(restored.keys("ring/").await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn archived_requests_and_retired_logs_outlast_a_restore() {
    let site = Site::new();
    let cluster = &site.cluster;
    cluster.rewrite("a1 a7").await;
    let older = site.create().await.id;
    for number in 0..16 {
        let request = cluster.request_delete(&number.to_string()).await;
        cluster.finish_delete(&request).await;
    }
    for _ in 0..2 {
        DeleteLedger::archive(&cluster.catalog, Timestamp::MAX, GRACE).await.unwrap();
    }
    assert_eq!(cluster.keys(keys::DELETES_PREFIX).await.len(), 2);
    let writer = Writer::new("gone").unwrap();
    let seal: CommitVector = [(writer.clone(), 1)].into_iter().collect();
    let ended = vec![writer.clone()];
    cluster.commit(Change { consumed: seal.clone(), collected: seal, ended, ..Change::default() }).await;

    let newer = site.create().await;
    assert!(newer.manifest.faults.is_empty(), "{:?}", newer.manifest.faults);
    assert!(site.restored(&newer.id).await.content().await.root().is_retired(&writer));
    assert_eq!(site.restored(&older).await.requests_in_force().await, 16);
}

#[tokio::test(start_paused = true)]
async fn a_killed_restore_is_marked_and_continued() {
    let site = Site::new();
    site.cluster.rewrite("a1").await;
    site.cluster.flush("x", 1, "a2").await;
    let other = site.create().await.id;
    let id = site.create().await.id;
    for request in 0.. {
        let target = Cluster::new();
        let destination = target.destination();
        let is_killed =
            is_killed_at(&target.store, request, restore(&site.repository, &id, &destination, &[], false)).await;
        if !target.keys("").await.is_empty() {
            let error = restore(&site.repository, &other, &destination, &[], false).await.unwrap_err().to_string();
            assert!(error.contains(if is_killed { "has not finished" } else { "needs an empty bucket" }), "{error}");
        }
        if !is_killed {
            break;
        }
        restore(&site.repository, &id, &destination, &[], false).await.unwrap();
        assert_eq!(target.rows().await, "a1 a2", "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn later_delete_requests_apply_unless_they_are_undone() {
    let site = Site::new();
    site.cluster.rewrite("a1").await;
    let id = site.create().await.id;
    let request = site.cluster.request_delete("1").await;
    site.cluster.finish_delete(&request).await;
    save_deletes(&site.cluster.catalog, &site.repository).await.unwrap();
    for (undo, in_force) in [(vec![request.api_id()], 0), (vec![request.id().to_string()], 0), (vec![], 1)] {
        let target = Cluster::new();
        let restored = restore(&site.repository, &id, &target.destination(), &undo, false).await.unwrap();
        assert_eq!(restored.deletes.len(), in_force);
        assert_eq!(target.requests_in_force().await, in_force);
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_copy_is_skipped_only_on_request() {
    let site = Site::new();
    site.cluster.flush("x", 1, "a1").await;
    let key = site.cluster.flush("x", 2, "a2").await;
    let backup = site.create().await;
    Damage::Flipped.apply(&site.store, &backup.manifest.objects[&key].key()).await;
    let target = Cluster::new();
    for skip in [false, true] {
        assert_eq!(restore(&site.repository, &backup.id, &target.destination(), &[], skip).await.is_ok(), skip);
        assert_eq!(target.store.head(keys::RESTORE_KEY).await.is_err(), skip);
    }
    assert_eq!(target.rows().await, "a1");
}
