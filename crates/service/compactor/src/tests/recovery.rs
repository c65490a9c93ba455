//! Damage to the catalog's own objects.

use std::assert_matches;

use bytes::Bytes;
use skald_blob::BlobStore;
use skald_catalog::{
    CatalogError, Change, CommitId, Content, GRACE, LogObject, LossState, Root, RootOutcome, encode_page, keys,
};
use skald_model::{LogPosition, Timestamp, Writer};

use super::{
    deletion::delete_api,
    site::{HARMS, Harm, PAGE_COPIES, PAGES, ROOT_COPY, ROOTS, Site},
};

const DAY: i64 = 86_400 * 1_000_000_000;

/// A catalog with a page, a dead section in a live object, a consumed SEAL and collected logs.
async fn paged() -> Site {
    let mut site = Site::new();
    site.write([0, DAY, 2 * DAY]).await;
    site.cluster.catalog.seal_log(&LogPosition { writer: Writer::new("gone").unwrap(), seq: 1 }).await.unwrap();
    site.cluster.catalog.register_writer(&Writer::new("gone").unwrap()).await.unwrap();
    site.round().await;
    site.write([DAY + 1]).await;
    site.round().await;
    let mut root = site.cluster.content().await.root().successor(CommitId(1 << 40), Timestamp(0), Change::default());
    let (page, bytes) = encode_page(root.generation, &std::mem::take(&mut root.added));
    site.store.put(&keys::page_key(0, page.hash), bytes).await.unwrap();
    root.pages.push(page);
    site.store.put(&keys::root_key(0, root.generation), root.encode()).await.unwrap();
    site.settle().await;
    site
}

/// Checks that commits and garbage collection go on, and leave each row once.
async fn assert_goes_on(site: &mut Site, case: &str) {
    site.write([5]).await;
    site.settle().await;
    site.settle().await;
    assert_eq!(site.rows().await, site.written, "{case}");
    assert_eq!(site.keys("log/a/").await, [""; 0], "{case}");
    let audit = site.verify().await;
    assert!(audit.losses.is_empty() && audit.orphans.is_empty() && audit.overlaps.is_empty(), "{case}: {audit:?}");
}

#[tokio::test]
async fn any_one_object_of_the_catalog_is_read_around_and_rewritten() {
    for prefix in [ROOTS, ROOT_COPY, PAGES, PAGE_COPIES, "log/gone/", "writers/"] {
        for harm in HARMS {
            let case = format!("{prefix} {harm:?}");
            let mut site = paged().await;
            let root = site.cluster.content().await.root().clone();
            let key = site.keys(prefix).await.remove(0);
            site.harm(&key, harm).await;
            assert_eq!(*site.cluster.content().await.root(), root, "{case}");
            let is_damage = harm != Harm::Delete || ![ROOT_COPY, PAGE_COPIES].contains(&prefix);
            let found: Vec<_> = site.verify().await.losses.into_iter().map(|loss| loss.key).collect();
            assert_eq!(found, Vec::from_iter(is_damage.then(|| key.clone())), "{case}");
            site.round().await;
            assert!(site.verify().await.losses.is_empty() && site.store.head(&key).await.is_ok(), "{case}");
            assert_eq!(site.states().await, Vec::from_iter(is_damage.then_some(LossState::Healed)), "{case}");
            assert_goes_on(&mut site, &case).await;
        }
    }
}

#[tokio::test]
async fn a_root_or_page_without_a_copy_is_recovered() {
    for (prefix, copies) in [(ROOTS, ROOT_COPY), (PAGES, PAGE_COPIES)] {
        for (harm, keeps_running) in HARMS.into_iter().flat_map(|harm| [(harm, false), (harm, true)]) {
            let case = format!("{prefix} {harm:?} {keeps_running}");
            let mut site = paged().await;
            site.write([3 * DAY]).await;
            let compactor = site.round().await;
            site.delete_all(copies).await;
            site.harm(&site.keys(prefix).await[0], harm).await;
            if keeps_running {
                compactor.run_now().await.unwrap();
                assert_eq!(site.verify().await.losses, [], "{case}");
            }
            assert_goes_on(&mut site, &case).await;
        }
    }
}

#[tokio::test]
async fn a_fallback_keeps_rows_that_no_log_has() {
    let mut site = paged().await;
    site.write([3 * DAY]).await;
    site.round().await;
    let fold = site.cluster.catalog.roots().await.unwrap();
    for age in &fold {
        let root = site.cluster.catalog.root(age.generation).await.unwrap().unwrap();
        if root.consumed.get(&Writer::new("a").unwrap()) == 3 {
            site.harm(&keys::root_key(0, age.generation), Harm::Flip).await;
        }
    }
    site.delete_all(ROOT_COPY).await;
    assert!(site.cluster.content().await.root().is_recovered());
    assert_eq!(site.rows().await, site.written, "the rows of an import would be in the folded object alone");
}

#[tokio::test]
async fn a_delete_request_survives_the_root_that_added_it() {
    for harm in HARMS {
        let mut site = paged().await;
        let query = "query=%7Bapp%3D%22x%22%7D%7C%3D%22line2%22&start=0000000001&end=1700000000";
        assert_eq!(delete_api(&site.cluster.compactor(), "POST", query).await.0, 204);
        site.written.retain(|row| !row.ends_with("line2"));
        site.delete_all(ROOT_COPY).await;
        site.harm(&site.keys(ROOTS).await[0], harm).await;
        assert_goes_on(&mut site, &format!("{harm:?}")).await;
    }
}

#[tokio::test]
async fn no_commit_takes_the_place_of_a_missing_root() {
    let mut site = Site::new();
    let behind = site.round().await;
    site.write([1]).await;
    site.round().await;
    site.delete_all(ROOTS).await;
    let genesis = Content::genesis(0);
    let outcome = site.cluster.catalog.commit(&genesis, CommitId(1 << 40), Timestamp(0), Change::default()).await;
    assert_matches!(outcome, Ok(RootOutcome::Lost));
    assert_eq!(behind.run_now().await.unwrap().folds, 0, "it follows the copy");
}

#[tokio::test]
async fn an_unreadable_older_root_does_not_stop_garbage_collection() {
    for (harm, index) in HARMS.into_iter().flat_map(|harm| [(harm, 1), (harm, 2), (harm, 4)]) {
        let mut site = Site::new();
        for at in 0..3 {
            site.write([at]).await;
            site.round().await;
        }
        site.harm(&site.keys(ROOTS).await[index], harm).await;
        assert_eq!(site.verify().await.losses.len(), usize::from(harm != Harm::Delete || index < 4));
        site.settle().await;
        assert_eq!(site.keys("log/").await, [""; 0], "{harm:?} {index}");
        assert_eq!(site.keys("seg/").await.len(), 1, "{harm:?} {index}");
        assert_eq!(site.rows().await, site.written);
    }
}

#[tokio::test]
async fn the_objects_of_an_unreadable_kept_root_stay() {
    let mut site = Site::new();
    for day in 0..2 {
        site.write([day * DAY]).await;
        site.round().await;
    }
    let second = site.cluster.objects().await;
    site.harm(&keys::root_key(0, 2), Harm::Flip).await;
    site.pass(GRACE);
    let base = site.cluster.content().await;
    let change = Change { removed: base.entries().map(|entry| entry.key()).collect(), ..Change::default() };
    site.cluster.catalog.commit(&base, CommitId(1 << 40), Timestamp(0), change).await.unwrap();
    site.round().await;
    assert_eq!(site.keys("seg/").await.len(), second.len(), "readers may still hold root 2");
    assert_eq!(site.keys("log/").await, ["log/a/00000000000000000002"]);
}

#[tokio::test]
async fn a_root_of_a_newer_release_is_no_damage() {
    let site = paged().await;
    let next = site.cluster.content().await.root().successor(CommitId(1 << 40), Timestamp(0), Change::default());
    let root = Root { unknown: vec![(63, Bytes::new())], ..next };
    site.store.put(&keys::root_key(0, root.generation), root.encode()).await.unwrap();
    let before = site.cluster.catalog.list_all("").await.unwrap();
    site.pass(GRACE);
    let error = site.cluster.compactor().run_now().await.unwrap_err();
    assert!(error.to_string().contains("newer release"), "{error}");
    assert_matches!(site.cluster.catalog.audit(GRACE).await, Err(CatalogError::Format { .. }));
    assert_eq!(site.cluster.catalog.list_all("").await.unwrap(), before);
}

#[tokio::test]
async fn the_copy_of_the_root_outlives_the_whole_prefix() {
    let mut site = paged().await;
    site.delete_all("cat/").await;
    assert_goes_on(&mut site, "cat/").await;
}

#[tokio::test]
async fn a_running_compactor_goes_on_from_a_bucket_that_was_put_back() {
    for keeps_copy in [false, true] {
        let mut site = paged().await;
        let expect = site.written.clone();
        let mut backup = Vec::new();
        for key in site.keys("").await {
            backup.push((site.store.get(&key).await.unwrap(), key));
        }
        site.write([1]).await;
        let compactor = site.round().await;
        compactor.run_now().await.unwrap();
        if keeps_copy {
            backup.push((site.store.get(&keys::root_copy_key(0)).await.unwrap(), keys::root_copy_key(0)));
        }
        site.delete_all("").await;
        for (body, key) in backup {
            site.store.put(&key, body).await.unwrap();
        }
        compactor.run_now().await.unwrap();
        site.settle().await;
        assert_eq!(site.rows().await, expect, "{keeps_copy}");
    }
}

#[tokio::test]
async fn logs_are_read_despite_a_lost_registration_or_a_damaged_seal() {
    let mut site = Site::new();
    site.write([1]).await;
    let writer = Writer::new("a").unwrap();
    let catalog = &site.cluster.catalog;
    catalog.seal_log(&LogPosition { writer: writer.clone(), seq: 2 }).await.unwrap();
    site.harm(&keys::log_key(&writer, 2), Harm::Cut).await;
    site.delete_all("writers/").await;
    assert_matches!(catalog.log_object(&writer, 2).await, Ok(Some(LogObject::Seal)));
    site.round().await;
    assert_eq!(site.rows().await, site.written);
    assert_eq!(catalog.writers().await.unwrap(), [writer]);
}
