use skald_blob::{BlobStore, Operation};
use skald_catalog::{DeleteChange, keys};
use skald_import::Destination;
use skald_limits::{Limits, LimitsTable, Period};
use skald_model::{TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    cluster::Cluster,
    site::{Damage, Site, before_request, is_killed_at},
};
use crate::{LineCounts, Selection, merge};

fn tenant_a(from: i64, to: i64) -> Selection {
    let times = (Timestamp::from_secs(from), Timestamp::from_secs(to));
    Selection { tenants: [TenantId::new("a").unwrap()].into(), times, ..Selection::default() }
}

/// The rows from `a10` to `b39` that pass `filter`.
fn rows(filter: impl Fn(&str) -> bool) -> String {
    let all = ["a", "b"].into_iter().flat_map(|tenant| (10..40).map(move |second| format!("{tenant}{second}")));
    all.filter(|row| filter(row)).collect::<Vec<_>>().join(" ")
}

fn draw(seed: u64, purpose: &str, row: &str) -> u64 {
    xxh3_64_with_seed(format!("{purpose}{row}").as_bytes(), seed) % 3
}

#[tokio::test(start_paused = true)]
async fn exactly_the_selected_rows_return_once_even_after_a_kill() {
    for seed in 0..24 {
        let site = Site::new();
        site.cluster.rewrite(&rows(|row| draw(seed, "folded", row) == 0)).await;
        for replica in ["x", "y"] {
            site.cluster.flush(replica, 1, &rows(|row| draw(seed, replica, row) == 0)).await;
        }
        let backed_up = site.cluster.rows().await;
        site.create().await;
        site.cluster.rewrite(&rows(|row| draw(seed, "live", row) == 0)).await;
        site.cluster.flush("x", 2, &rows(|row| draw(seed, "live", row) == 1)).await;

        let selection = tenant_a(15, 35);
        is_killed_at(&site.cluster.store, seed as usize * 3, site.merge(&selection)).await;
        assert_eq!(site.merge(&selection).await.faults, []);
        let expect =
            rows(|row| draw(seed, "live", row) < 2 || (backed_up.contains(row) && ("a15".."a35").contains(&row)));
        assert_eq!(site.cluster.rows().await, expect, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn deleted_and_expired_rows_are_left_out_and_counted() {
    let site = Site::new();
    site.cluster.rewrite("a1 a17 a20 a30 a77").await;
    let id = site.create().await.id;
    let request = site.cluster.request_delete("7").await;
    site.cluster.rewrite("a30").await;
    site.cluster.finish_delete(&request).await;
    site.cluster.change_deletes(DeleteChange::Forget(request.number)).await;

    let limits = LimitsTable::new(Limits { retention_period: Period::secs(90), ..Limits::default() });
    let retention_record = skald_retention::RetentionRecord::settled(&skald_retention::Configured::new(&limits, 0));
    let destination = Destination { limits, retention_record, ..site.cluster.destination() };
    let merged = merge(&site.repository, &id, &destination, &Selection::default()).await.unwrap();
    assert_eq!(merged.lines["a"], LineCounts { restored: 2, present: 1, deleted: 1, expired: 1 });
    assert!(merged.deletes.contains_key(&request.id()));
    assert_eq!(site.cluster.rows().await, "a20 a30 a77", "a77 arrived after the request had finished");

    site.merge(&Selection { undo: vec![request.api_id()], ..Selection::default() }).await;
    assert_eq!(site.cluster.rows().await, "a1 a17 a20 a30 a77");
    assert_eq!(site.cluster.requests_in_force().await, 0, "merges would remove the row again");
}

#[tokio::test(start_paused = true)]
async fn a_pending_period_leaves_no_row_out() {
    let site = Site::new();
    site.cluster.rewrite("a1 a30").await;
    let id = site.create().await.id;
    site.cluster.rewrite("a30").await;
    let limits = LimitsTable::new(Limits { retention_period: Period::secs(90), ..Limits::default() });
    let destination = Destination { limits, ..site.cluster.destination() };
    merge(&site.repository, &id, &destination, &Selection::default()).await.unwrap();
    assert_eq!(site.cluster.rows().await, "a1 a30");
}

#[tokio::test(start_paused = true)]
async fn a_pending_request_is_left_to_the_compactor_unless_it_finishes_first() {
    for (finishes, expect) in [(false, "a1 a7"), (true, "a1")] {
        let site = Site::new();
        site.cluster.rewrite("a1 a7").await;
        site.create().await;
        site.cluster.rewrite("").await;
        let request = site.cluster.request_delete("7").await;
        let number = request.number;
        if finishes {
            let cluster = site.cluster.clone();
            let finish = async move { cluster.finish_delete(&request).await };
            before_request(&site.cluster.store, 0, |operation, _| operation == Operation::Put, finish);
        }
        site.merge(&Selection::default()).await;
        assert_eq!(site.cluster.rows().await, expect);
        assert!(site.cluster.content().await.entries().all(|entry| (entry.deletes >= number) == finishes));
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_own_cluster_inherits_the_requests_of_a_repository() {
    let site = Site::new();
    site.cluster.name().await;
    site.cluster.rewrite("a1 a7").await;
    site.cluster.request_delete("7").await;
    let id = site.create().await.id;
    for (is_own, rows) in [(true, "a1 a7"), (false, "a1")] {
        let target = Cluster::new();
        match is_own {
            true => target
                .store
                .put(keys::CLUSTER_KEY, site.cluster.store.get(keys::CLUSTER_KEY).await.unwrap())
                .await
                .unwrap(),
            false => target.name().await,
        }
        merge(&site.repository, &id, &target.destination(), &Selection::default()).await.unwrap();
        assert_eq!(target.rows().await, rows);
        assert_eq!(target.requests_in_force().await, usize::from(is_own));
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_object_is_cured_with_its_copy_or_its_rows() {
    for damage in Damage::ALL {
        for object in ["folded", "flushed", "merged since"] {
            let site = Site::new();
            let folded = site.cluster.rewrite("a1 b1").await;
            let flushed = site.cluster.flush("x", 1, "a2").await;
            site.cluster.flush("x", 2, "a3").await;
            site.create().await;
            let key = match object {
                "folded" => folded,
                "flushed" => flushed,
                _ => site.cluster.rewrite("a1 a2 a3 b1").await,
            };
            damage.apply(&site.cluster.store, &key).await;
            assert_eq!(site.merge(&Selection::default()).await.cured, [key].into(), "{damage:?} {object}");
            assert_eq!(site.cluster.rows().await, "a1 a2 a3 b1", "{damage:?} {object}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_section_stays_while_it_may_hold_more_than_was_restored() {
    for (has_newer_rows, selection) in [(true, tenant_a(0, 9)), (false, tenant_a(0, 2))] {
        let site = Site::new();
        site.cluster.flush("x", 1, "a1 a2").await;
        site.create().await;
        if has_newer_rows {
            site.cluster.flush("x", 2, "a3").await;
        }
        let key = site.cluster.rewrite(&site.cluster.rows().await).await;
        Damage::Missing.apply(&site.cluster.store, &key).await;
        assert_eq!(site.merge(&selection).await.faults[0].key, key);
        assert!(site.cluster.content().await.entries().any(|entry| *entry.object == key));
    }
}

#[tokio::test(start_paused = true)]
async fn only_missing_rule_groups_of_the_tenants_return() {
    let site = Site::new();
    let store = &site.cluster.store;
    site.cluster.rewrite("a1").await;
    let groups =
        ["rules/a=21/n/changed", "rules/a=21/n/gone", "rules/b/n/gone", "saved-searches/a=21/gone"].map(String::from);
    for key in &groups {
        store.put(key, "old".into()).await.unwrap();
    }
    site.create().await;
    store.delete(&groups).await.unwrap();
    store.put(&groups[0], "new".into()).await.unwrap();
    site.merge(&Selection { tenants: [TenantId::new("a!").unwrap()].into(), rules: true, ..Selection::default() })
        .await;
    assert_eq!(site.cluster.keys("rules/").await, groups[..2]);
    assert_eq!(site.cluster.keys("saved-searches/").await, groups[3..]);
    assert_eq!(store.get(&groups[0]).await.unwrap(), "new");
}

#[tokio::test(start_paused = true)]
async fn a_retry_under_other_labels_returns_once() {
    let site = Site::new();
    site.cluster.flush("x", 1, "a1 a1* a2 a3*").await;
    site.cluster.flush("x", 2, "a2*").await;
    site.create().await;
    site.cluster.rewrite("a3").await;
    site.merge(&Selection::default()).await;
    assert_eq!(site.cluster.rows().await, "a1 a2 a3");
}

#[tokio::test(start_paused = true)]
async fn other_rows_under_the_key_of_a_copy_are_not_overwritten_while_they_are_not_served() {
    let site = Site::new();
    site.cluster.flush("x", 1, "a1").await;
    site.create().await;
    let key = site.cluster.flush("x", 1, "a2 b3").await;
    Damage::NotServed.apply(&site.cluster.store, &key).await;
    site.merge(&Selection::default()).await;
    site.cluster.store.set_read_error(&key, None);
    assert_eq!(site.cluster.rows().await, "a1 a2 b3");
}
