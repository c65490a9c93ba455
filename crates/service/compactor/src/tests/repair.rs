//! Repairs of buckets that compactors have written, and go on with.

use std::{assert_matches, time::Duration};

use skald_blob::BlobStore;
use skald_catalog::{Action, CatalogError, CommitId, Extent, GRACE, LossRecord, LossState, LossSubject, Step};
use skald_limits::Period;
use skald_model::{TenantId, Timestamp, Writer};

use super::{
    cluster::NOW_MS,
    deletion::delete_api,
    site::{HARMS, Harm, ROOT_COPY, Site},
    sizes::{days_ago, four_days},
};

fn rows_given_up(steps: &[Step]) -> Option<u64> {
    steps.iter().flat_map(Step::given_up).map(|extent| extent.rows).sum()
}

#[tokio::test]
async fn a_lost_catalog_is_not_taken_for_an_empty_one_and_is_rebuilt() {
    let mut site = Site::new();
    site.write([1_000_000_001, 1_000_000_002]).await;
    site.settle().await;
    for at in 1_000_000_003..1_000_000_006 {
        site.write([at]).await;
        site.round().await;
    }
    let running = site.round().await;
    let query = "query=%7Bapp%3D%22x%22%7D%7C%3D%22line2%22&start=0000000001&end=1700000000";
    assert_eq!(delete_api(&running, "POST", query).await.0, 204);
    site.written.retain(|row| !row.ends_with("line2"));
    let generation = running.run_now().await.unwrap().generation;
    assert_eq!(site.rows().await, site.written);
    site.write([7]).await;
    site.delete_all("cat/").await;
    site.delete_all(ROOT_COPY).await;

    let before = site.keys("").await;
    assert_matches!(site.cluster.catalog.newest_root().await, Err(CatalogError::Lost { .. }));
    for compactor in [&running, &site.cluster.compactor()] {
        let error = compactor.run_now().await.unwrap_err();
        assert!(error.to_string().contains("skaldctl bucket repair"), "{error}");
        site.pass(GRACE);
    }
    assert_eq!(site.keys("").await, before);

    let steps = site.repair(0).await;
    assert_matches!(&steps[..], [Step { action: Action::Rebuild, .. }]);
    assert_eq!(site.verify().await.losses, []);
    assert!(running.run_now().await.unwrap().generation > generation);
    site.settle().await;
    assert_eq!(site.rows().await, site.written);
    assert_eq!(site.keys("log/").await, [""; 0]);
    assert_eq!(site.keys("seg/").await.len(), site.cluster.objects().await.len());
}

#[tokio::test]
async fn folded_objects_without_a_root_are_a_loss_unless_their_first_commit_may_follow() {
    // source of the object | another object in the bucket | whether the catalog is lost
    let cases = [
        ("a", "log/a/00000000000000000001", false),
        ("a", "log/a/00000000000000000002", true),
        ("import-1", "rules/t", false),
        ("import-1", "import/loki/1/import-1-1", true),
        ("restore-1", "rules/t", true),
    ];
    for (source, other, is_lost) in cases {
        let site = Site::new();
        site.cluster.flush(source, 1, &[("t", "x", 1, 1, "line".to_owned())]).await;
        let body = site.store.get(&site.keys("log/").await[0]).await.unwrap();
        site.delete_all("log/").await;
        site.store.put("seg/0/20270115/FIRST", body.clone()).await.unwrap();
        site.store.put(other, body).await.unwrap();
        let found = site.cluster.catalog.newest_root().await;
        assert_eq!(matches!(found, Err(CatalogError::Lost { .. })), is_lost, "{source} {other}: {found:?}");
    }
}

#[tokio::test]
async fn only_the_unreadable_page_is_given_up() {
    let site = Site::new();
    // Each long line fills a page.
    let mut lines: Vec<_> = (0..3).map(|at| ("t", "x", at, 1, "x".repeat(1 << 20))).collect();
    lines.push(("u", "x", 1, 1, "other".to_owned()));
    site.cluster.flush("a", 1, &lines).await;
    site.settle().await;
    let all = site.rows().await;
    site.harm(&site.keys("seg/").await[0], Harm::Flip).await;
    assert_eq!(rows_given_up(&site.repair(0).await), Some(1));
    assert!(site.rows().await == all[1..]);
    assert_eq!(site.states().await, [LossState::GivenUp]);
    assert_eq!(site.repair(0).await, []);
}

#[tokio::test]
async fn a_folded_object_is_given_up_only_without_a_copy() {
    for (harm, has_copy) in HARMS.into_iter().flat_map(|harm| [(harm, false), (harm, true)]) {
        let mut site = Site::new();
        site.write([1, 2]).await;
        site.round().await;
        if !has_copy {
            site.settle().await;
            site.written.clear();
        }
        site.harm(&site.keys("seg/").await[0], harm).await;
        assert_eq!(rows_given_up(&site.repair(0).await), Some(if has_copy { 0 } else { 2 }), "{harm:?}");
        site.round().await;
        assert_eq!(site.rows().await, site.written, "{harm:?}");
        assert_eq!(site.verify().await.losses, [], "{harm:?}");
    }
}

#[tokio::test]
async fn an_object_that_changes_after_the_plan_loses_no_further_rows() {
    let site = Site::new();
    site.cluster.flush("a", 1, &[("t", "x", 1, 1, "one".to_owned()), ("u", "x", 1, 1, "two".to_owned())]).await;
    site.settle().await;
    let key = site.keys("seg/").await.remove(0);
    let intact = site.store.get(&key).await.unwrap();
    site.harm(&key, Harm::Flip).await;
    let repair = site.repairer(0);
    let steps = repair.plan(&site.verify().await).await.unwrap();
    site.harm(&key, Harm::Delete).await;
    assert_matches!(repair.apply(&steps[0]).await, Err(CatalogError::Unplanned { .. }));
    site.store.put(&key, intact).await.unwrap();
    repair.apply(&steps[0]).await.unwrap();
    assert_eq!(site.rows().await, ["t x 1 one", "u x 1 two"]);
    assert_eq!(site.states().await, [LossState::Healed]);
}

#[tokio::test]
async fn a_gap_is_given_up_unless_replicas_cover_it() {
    // missing objects | whether a compactor finds them first
    for (missing, is_recorded) in [(1, false), (2, false), (1, true), (2, true)] {
        let mut site = Site::new();
        site.cluster.ring.replication_factor = 1;
        for at in 0..4 {
            site.write([at]).await;
        }
        site.store.delete(&site.keys("log/").await[1..=missing]).await.unwrap();
        site.written.drain(1..=missing);
        let with_replicas = site.repairer(1).plan(&site.verify().await).await.unwrap();
        assert_matches!(&with_replicas[..], [Step { action: Action::Refer(_), .. }]);
        if is_recorded {
            site.round().await;
        }
        assert_eq!(rows_given_up(&site.repair(0).await), None, "outlines have no numbers of rows");
        assert_eq!(site.verify().await.losses, [], "{missing} {is_recorded}");
        site.round().await;
        assert_eq!(site.rows().await, site.written, "{missing} {is_recorded}");
        assert_eq!(site.verify().await.losses, [], "{missing} {is_recorded}");
    }
}

#[tokio::test]
async fn an_object_at_a_collected_position_is_taken_in() {
    let mut site = Site::new();
    let compactor = site.cluster.compactor();
    for at in 0..3 {
        site.write([at]).await;
        compactor.run_now().await.unwrap();
        site.pass(GRACE);
    }
    site.cluster.flush("a", 1, &[("t", "x", 9, 1, "unread".to_owned())]).await;
    site.written.push("t x 9 unread".to_owned());
    assert_eq!(site.verify().await.unread, ["log/a/00000000000000000001"]);
    site.repair(0).await;
    site.round().await;
    assert_eq!(site.rows().await, site.written);
    assert_eq!(site.repair(0).await, []);
}

#[tokio::test]
async fn given_up_losses_stay_in_the_root_until_they_are_dismissed() {
    let mut site = Site::new();
    site.write([1]).await;
    site.round().await;
    let (catalog, now) = (&site.cluster.catalog, Timestamp::from_millis(NOW_MS as i64));
    let last_week = now.earlier_by(Duration::from_hours(7 * 24));
    for number in 0..120 {
        let tenant = TenantId::new(if number == 0 { "first" } else { "t" }).ok();
        let extent = Extent { tenant, from: Timestamp(number), through: Timestamp(number), rows: Some(1) };
        let subject = LossSubject::Object(format!("seg/0/{number}"));
        let loss = LossRecord::new(subject, "gone", LossState::GivenUp, vec![extent], last_week.saturating_add(number));
        catalog.report_loss(&loss, CommitId(number as u128)).await.unwrap();
    }
    site.round().await;
    let losses = site.cluster.content().await.root().losses.clone();
    let extents = Vec::from_iter(losses.iter().filter(|loss| loss.warns()).flat_map(|loss| &loss.extents));
    let rows: Option<u64> = extents.iter().map(|extent| extent.rows).sum();
    assert_eq!((losses.len(), extents.len(), rows), (100, 101, Some(120)), "the oldest are merged by tenant");

    catalog.dismiss_losses(&losses, CommitId(0), now).await.unwrap();
    site.round().await;
    assert_eq!(site.cluster.content().await.root().losses.len(), 1, "the merged one is not a day old");
    assert_eq!(site.verify().await.history.iter().filter(|loss| loss.is_dismissed).count(), 100);
}

#[tokio::test]
async fn a_loss_of_unknown_tenants_ends_when_retention_has_passed() {
    let (site, _) = four_days().await;
    let found_at = Timestamp(days_ago(40));
    let loss = LossRecord::of_missing_log(Writer::new("gone").unwrap(), found_at, found_at);
    site.cluster.catalog.report_loss(&loss, CommitId(1)).await.unwrap();
    for (retention_days, losses) in [(0, 1), (40, 1), (38, 0)] {
        site.cluster.limits.lock().retention_period = Period::days(retention_days);
        let compactor = site.cluster.compactor();
        // The first round reads the bucket's time.
        for _ in 0..2 {
            compactor.run_now().await.unwrap();
        }
        assert_eq!(site.cluster.content().await.root().losses.len(), losses, "{retention_days}");
    }
}
