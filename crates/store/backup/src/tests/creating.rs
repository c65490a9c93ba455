use std::{assert_matches, collections::HashSet};

use skald_blob::{BlobStore, FaultPlan, NOT_SERVED};
use skald_catalog::{Change, Extent, LossRecord, LossState, LossSubject};
use skald_model::{Timestamp, Writer};

use super::site::{Damage, Site, before_request, clear_events, is_killed_at};
use crate::{Policy, Reuse, prune};

/// A site with the rows `a1 a2 a3 b1`, and the keys of its folded and its first flushed object.
async fn site() -> (Site, [String; 2]) {
    let site = Site::new();
    let keys = [site.cluster.rewrite("a1 b1").await, site.cluster.flush("x", 1, "a2").await];
    site.cluster.flush("x", 2, "a3").await;
    (site, keys)
}

#[tokio::test(start_paused = true)]
async fn only_new_objects_are_copied() {
    let (site, _) = site().await;
    let first = site.create().await;
    assert_eq!(first.copied_bytes, first.manifest.bytes());
    assert_eq!(site.create().await.copied_bytes, 0);
    let key = site.cluster.flush("x", 3, "a4").await;
    let third = site.create().await;
    assert_eq!(third.copied_bytes, site.cluster.store.head(&key).await.unwrap().size);
    // A bucket that was put back may reuse the key.
    site.cluster.flush("x", 3, "a5").await;
    let fourth = site.create().await;
    for (backup, rows) in [(first, "a1 a2 a3 b1"), (third, "a1 a2 a3 a4 b1"), (fourth, "a1 a2 a3 a5 b1")] {
        assert_eq!(site.restored(&backup.id).await.rows().await, rows);
    }
}

#[tokio::test(start_paused = true)]
async fn a_fold_and_a_collection_at_any_moment_lose_nothing() {
    for request in 0.. {
        let (site, _) = site().await;
        let cluster = site.cluster.clone();
        before_request(
            &site.cluster.store,
            request,
            |_, _| true,
            async move { _ = cluster.rewrite("a1 a2 a3 b1").await },
        );
        let backup = site.create().await;
        clear_events(&site.cluster.store);
        assert_eq!(backup.manifest.faults, [], "{request}");
        assert_eq!(site.restored(&backup.id).await.rows().await, "a1 a2 a3 b1", "{request}");
        if site.cluster.content().await.root().generation == 1 {
            break;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_create_leaves_no_broken_backup_and_is_continued() {
    for request in 0.. {
        let (site, _) = site().await;
        if !is_killed_at(&site.store, request, site.create()).await {
            break;
        }
        let copied: u64 = site.repository.copies().await.unwrap().values().flatten().map(|copy| copy.size).sum();
        for id in site.repository.ids().await.unwrap() {
            assert_eq!(site.restored(&id).await.rows().await, "a1 a2 a3 b1", "{request}");
        }
        let backup = site.create().await;
        assert_eq!(backup.copied_bytes, backup.manifest.bytes() - copied, "{request}");
        assert_eq!(site.restored(&backup.id).await.rows().await, "a1 a2 a3 b1", "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn transient_errors_are_no_damage() {
    let (site, _) = site().await;
    site.store.set_plan(FaultPlan { rejected: 150, ..FaultPlan::default() });
    site.cluster.store.set_plan(FaultPlan { rejected: 150, ..FaultPlan::default() });
    let backup = site.create().await;
    assert_eq!(backup.manifest.faults, []);
    assert_eq!(site.restored(&backup.id).await.rows().await, "a1 a2 a3 b1");
}

#[tokio::test(start_paused = true)]
async fn damage_in_the_bucket_is_reported_unless_an_earlier_copy_exists() {
    for damage in Damage::ALL {
        for object in 0..2 {
            let (site, keys) = site().await;
            let key = &keys[object];
            let intact = site.cluster.store.get(key).await.unwrap();
            damage.apply(&site.cluster.store, key).await;
            let faults = site.create().await.manifest.faults;
            assert_matches!(&faults[..], [fault] if fault.key == *key, "{damage:?} {faults:?}");

            site.cluster.store.put(key, intact).await.unwrap();
            site.create().await;
            damage.apply(&site.cluster.store, key).await;
            assert_eq!(site.restored(&site.create().await.id).await.rows().await, "a1 a2 a3 b1", "{damage:?} {key}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn damage_in_the_repository_is_found_and_replaced() {
    for (damage, reuse) in Damage::ALL.into_iter().zip([Reuse::Listed, Reuse::Listed, Reuse::Verified, Reuse::Verified])
    {
        let (site, [key, _]) = site().await;
        let manifest = site.create().await.manifest;
        damage.apply(&site.store, &manifest.objects[&key].key()).await;
        assert_eq!(site.repository.verify(&manifest, &mut HashSet::new()).await.unwrap()[0].key, key);
        site.try_create(reuse).await.unwrap();
        assert_eq!(site.repository.verify(&manifest, &mut HashSet::new()).await.unwrap(), [], "{damage:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn wrong_buckets_are_refused() {
    let empty = Site::new().try_create(Reuse::Listed).await.unwrap_err().to_string();
    assert!(empty.contains("is empty"), "{empty}");
    for (key, expect) in [("writers/x", "is a cluster's bucket"), ("backup/cluster", "of another cluster")] {
        let (site, _) = site().await;
        site.cluster.name().await;
        site.store.put(key, "other".into()).await.unwrap();
        let error = site.try_create(Reuse::Listed).await.unwrap_err().to_string();
        assert!(error.contains(expect), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_group_that_is_not_served_keeps_no_row_from_a_backup() {
    let (site, _) = site().await;
    site.cluster.store.put("rules/a/n/g", "group".into()).await.unwrap();
    Damage::NotServed.apply(&site.cluster.store, "rules/a/n/g").await;
    let backup = site.create().await;
    assert_eq!(backup.manifest.faults[0].key, "rules/a/n/g");
    assert_eq!(site.restored(&backup.id).await.rows().await, "a1 a2 a3 b1");
}

#[tokio::test(start_paused = true)]
async fn the_last_backup_of_an_object_that_a_fold_has_passed_is_not_pruned() {
    let (site, [_, key]) = site().await;
    let complete = site.create().await;
    let loss = LossRecord::new(
        LossSubject::Object(key.clone()),
        NOT_SERVED,
        LossState::Open,
        vec![Extent::UNKNOWN],
        Timestamp(0),
    );
    let consumed = [(Writer::new("x").unwrap(), 1)].into_iter().collect();
    site.cluster.commit(Change { consumed, losses: vec![loss], ..Change::default() }).await;
    assert_eq!(site.create().await.manifest.faults[0].key, key);
    prune(&site.repository, &Policy::Keep { last: 1, since: Timestamp::MAX }, false, 1).await.unwrap();
    assert_eq!(site.restored(&complete.id).await.rows().await, "a1 a2 a3 b1");
}
