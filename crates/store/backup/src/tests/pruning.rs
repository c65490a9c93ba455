use std::time::Duration;

use skald_model::Timestamp;
use tokio::{sync::oneshot, time::sleep};

use super::{
    cluster::unique,
    site::{Damage, Site, before_request, clear_events, is_killed_at},
};
use crate::{Policy, Pruned, prune, repository::manifest_key};

const NEWEST: Policy = Policy::Keep { last: 1, since: Timestamp::MAX };

async fn pruned(site: &Site, policy: &Policy) -> Pruned {
    prune(&site.repository, policy, false, unique()).await.unwrap()
}

/// A site with backups of `a1`, `a2` and `a3`, taken at these seconds.
async fn site() -> (Site, Vec<String>) {
    let site = Site::new();
    let mut ids = Vec::new();
    for rows in ["a1", "a2", "a3"] {
        site.cluster.rewrite(rows).await;
        ids.push(site.create().await.id);
    }
    (site, ids)
}

#[tokio::test(start_paused = true)]
async fn exactly_the_copies_of_kept_backups_stay() {
    for (last, since, expect) in [(0, 9, "a3"), (2, 9, "a2 a3"), (1, 2, "a2 a3"), (3, 2, "a1 a2 a3")] {
        let (site, _) = site().await;
        let policy = Policy::Keep { last, since: Timestamp::from_secs(since) };
        let forecast = prune(&site.repository, &policy, true, unique()).await.unwrap();
        let done = pruned(&site, &policy).await;
        assert_eq!((forecast.removed, forecast.freed_bytes), (done.removed, done.freed_bytes));
        let mut kept = Vec::new();
        for id in site.repository.ids().await.unwrap() {
            kept.push(site.restored(&id).await.rows().await);
        }
        assert_eq!(kept.join(" "), expect);
        assert_eq!(site.repository.copies().await.unwrap().values().flatten().count(), 2 * kept.len());
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_complete_backup_stays() {
    let (site, ids) = site().await;
    Damage::Missing.apply(&site.cluster.store, &site.cluster.rewrite("a4").await).await;
    let incomplete = site.create().await.id;
    pruned(&site, &NEWEST).await;
    assert_eq!(site.repository.ids().await.unwrap(), [ids[2].clone(), incomplete]);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_manifest_is_removed_only_by_name() {
    let (site, ids) = site().await;
    Damage::Flipped.apply(&site.store, &manifest_key(&ids[2])).await;
    assert!(prune(&site.repository, &NEWEST, false, unique()).await.is_err());
    pruned(&site, &Policy::Remove(vec![ids[2].clone()])).await;
    assert_eq!(site.repository.ids().await.unwrap(), ids[..2]);
}

#[tokio::test(start_paused = true)]
async fn a_prune_at_any_moment_of_a_create_leaves_it_whole() {
    for is_stalled in [false, true] {
        for request in 0.. {
            let (site, ids) = site().await;
            let (reached, wait) = oneshot::channel();
            before_request(&site.store, request, |_, _| true, async move {
                reached.send(()).unwrap();
                sleep(Duration::from_secs(60)).await;
            });
            let mut create = Box::pin(site.create());
            tokio::select! {
                _ = &mut create => break,
                _ = wait => clear_events(&site.store),
            }
            // The create relies on the copies of these backups.
            let all = Policy::Remove(ids);
            let backup = if is_stalled {
                assert!(!pruned(&site, &all).await.is_postponed, "its lease expires");
                create.await
            } else {
                tokio::join!(create, pruned(&site, &all)).0
            };
            assert_eq!(site.restored(&backup.id).await.rows().await, "a3", "{is_stalled} {request}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_prune_blocks_nothing_for_good() {
    for request in 0.. {
        let (site, _) = site().await;
        if !is_killed_at(&site.store, request, pruned(&site, &NEWEST)).await {
            break;
        }
        let backup = site.create().await;
        pruned(&site, &NEWEST).await;
        assert_eq!(site.repository.copies().await.unwrap().values().flatten().count(), 2, "{request}");
        assert_eq!(site.restored(&backup.id).await.rows().await, "a3", "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_manifest_larger_than_an_object_is_stored_in_parts_that_stay_with_it() {
    let mut site = Site::new();
    site.repository.manifest_bytes_max = 64;
    site.cluster.rewrite("a1").await;
    let old = site.create().await.id;
    let (_, old_parts) = site.repository.manifest_and_parts(&old).await.unwrap();
    site.cluster.rewrite("a2").await;
    let new = site.create().await;

    assert_eq!(pruned(&site, &NEWEST).await.removed, [old]);
    let (manifest, parts) = site.repository.manifest_and_parts(&new.id).await.unwrap();
    assert_eq!(manifest, new.manifest);
    assert!(parts.len() > 1 && parts.iter().all(|part| part.size <= 64), "{parts:?}");
    assert_eq!(site.restored(&new.id).await.rows().await, "a2");
    assert!(site.repository.read(&old_parts[0]).await.is_err());

    Damage::Flipped.apply(&site.store, &parts[0].key()).await;
    let error = site.repository.manifest(&new.id).await.unwrap_err().to_string();
    assert!(error.ends_with("is damaged"), "{error}");
}
