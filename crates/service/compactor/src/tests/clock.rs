//! A bucket whose clock jumps.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use axum::{body::Body, http::Request};
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{GRACE, keys};
use skald_limits::{ByteSize, Period};
use skald_model::Timestamp;
use tower::ServiceExt;

use super::{
    sharing::metric,
    site::{Harm, ROOT_COPY, Site},
    sizes::{days_ago, four_days, preview, stored},
};
use crate::Compactor;

const DAY_S: i64 = 86_400;
const YEAR_S: i64 = 365 * DAY_S;

/// Four days of rows that are kept for a month.
async fn month() -> Site {
    let (site, _) = four_days().await;
    site.cluster.limits.lock().retention_period = Period::days(31);
    site
}

fn set_error(site: &Site, seconds: i64) {
    site.clock_error.store(seconds, Ordering::Relaxed);
}

/// Runs `compactor` for some `minutes`, with a round at the start and after every ten.
async fn run(site: &Site, compactor: &Compactor, minutes: u64) {
    compactor.run_now().await.unwrap();
    for _ in 0..minutes / 10 {
        site.pass(Duration::from_mins(10));
        tokio::time::advance(Duration::from_mins(10)).await;
        compactor.run_now().await.unwrap();
    }
}

async fn request_delete(compactor: &Compactor) {
    let request = Request::post("/loki/api/v1/delete?query=%7Bapp%3D%22x%22%7D&start=1700000000&end=1760000000");
    let request = request.header("X-Scope-OrgID", "t");
    let response = compactor.router().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(response.status(), 204);
}

#[tokio::test(start_paused = true)]
async fn a_jump_removes_nothing_until_it_has_held_and_says_so() {
    for is_restart in [false, true] {
        let site = month().await;
        let mut registry = Registry::default();
        let compactor = site.cluster.start("c", true, &mut registry);
        if !is_restart {
            compactor.run_now().await.unwrap();
        }
        set_error(&site, YEAR_S);
        run(&site, &compactor, 110).await;
        assert_eq!(site.rows().await, site.written);
        assert_eq!(metric(&registry, "clock_doubt_seconds") / 60, YEAR_S as u64 / 60);
        assert!(preview(&compactor).await["warning"].to_string().contains("jumped"));
        run(&site, &compactor, 10).await;
        assert_eq!(site.rows().await, [""; 0]);
        assert_eq!(metric(&registry, "clock_doubt_seconds"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_jump_is_harmless_unless_it_would_remove_rows() {
    // retention is enabled, days kept, days of the jump, a request is pending | harmless
    for case @ (is_enabled, kept, jump, has_request, expect) in [
        (false, 31, 365, false, 1),
        (true, 0, 365, false, 1),
        (true, 31, 27, false, 1),
        (true, 31, 28, false, 0),
        (true, 0, 1, true, 0),
    ] {
        let (mut site, _) = four_days().await;
        site.cluster.limits.lock().retention_period = Period::days(kept);
        site.cluster.cancel_period = Period::days(1).0;
        if has_request {
            request_delete(&site.cluster.compactor()).await;
        }
        set_error(&site, jump * DAY_S);
        let mut registry = Registry::default();
        site.cluster.start("c", is_enabled, &mut registry).run_now().await.unwrap();
        assert!(metric(&registry, "clock_doubt_seconds") > 0, "{case:?}");
        assert_eq!(metric(&registry, "clock_doubt_harmless"), expect, "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn running_time_is_summed_over_kills_and_further_gaps() {
    let site = month().await;
    for (day, rows) in [(40, 4), (41, 4), (42, 0)] {
        set_error(&site, day * DAY_S);
        run(&site, &site.cluster.compactor(), 50).await;
        assert_eq!(site.rows().await.len(), rows, "day {day}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_alone_holds_nothing() {
    let site = month().await;
    site.pass(Duration::from_mins(10));
    site.cluster.limits.lock().retention_period = Period(Duration::from_secs(3 * DAY_S as u64 + 300));
    site.round().await;
    assert_eq!(site.rows().await, site.written[1..]);
}

#[tokio::test(start_paused = true)]
async fn a_bucket_without_a_readable_record_is_judged_by_its_last_reading() {
    for harm in [Harm::Delete, Harm::Flip] {
        let site = month().await;
        site.harm(keys::TIME_KEY, harm).await;
        set_error(&site, YEAR_S);
        site.store.put("cluster/other", "written earlier in the same start".into()).await.unwrap();
        run(&site, &site.cluster.compactor(), 60).await;
        assert_eq!(site.rows().await, site.written, "{harm:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn rows_that_arrive_after_a_correction_stay() {
    let mut site = Site::new();
    site.cluster.limits.lock().retention_period = Period::days(31);
    // Nothing contradicts the clock of the very first start.
    set_error(&site, YEAR_S);
    let compactor = site.round().await;
    set_error(&site, 0);
    site.write([days_ago(0)]).await;
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn a_compactor_with_the_true_time_holds_back_one_without() {
    let site = month().await;
    let (right, wrong) = (site.round().await, site.round().await);
    for _ in 0..20 {
        set_error(&site, 0);
        run(&site, &right, 10).await;
        set_error(&site, YEAR_S);
        wrong.run_now().await.unwrap();
    }
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn folds_garbage_collection_and_sizes_go_on_in_doubt() {
    let mut site = month().await;
    site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await * 5 / 8);
    site.record_settings().await;
    set_error(&site, YEAR_S);
    site.round().await;
    assert_eq!(site.rows().await, site.written[2..], "hidden rows still count");
    assert_eq!(site.keys("log/").await, [""; 0]);
    let root = site.cluster.content().await.root().clone();
    assert!(root.orphan_floor < Timestamp(days_ago(-1)) && root.orphan_floor > Timestamp(days_ago(1)));

    site.cluster.limits.lock().retention_size = ByteSize(0);
    site.write([days_ago(0) + 1]).await;
    site.round().await;
    assert_eq!(site.rows().await, site.written[2..]);
}

#[tokio::test(start_paused = true)]
async fn sizes_go_on_after_a_clock_was_briefly_behind() {
    let site = month().await;
    set_error(&site, -YEAR_S);
    let compactor = site.round().await;
    set_error(&site, 0);
    site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await * 5 / 8);
    site.record_settings().await;
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written[2..]);
}

#[tokio::test(start_paused = true)]
async fn a_cutoff_in_the_future_removes_nothing_and_is_lifted() {
    let mut site = Site::new();
    set_error(&site, YEAR_S);
    site.cluster.limits.lock().retention_size = ByteSize(1);
    site.write([days_ago(-363), days_ago(-364)]).await;
    let compactor = site.round().await;
    assert_eq!(site.cluster.content().await.root().cutoffs.len(), 1);

    set_error(&site, 0);
    site.cluster.limits.lock().retention_size = ByteSize(1 << 30);
    site.write([days_ago(0)]).await;
    run(&site, &compactor, 120).await;
    assert!(site.rows().await.contains(&site.written[0]));
    assert_eq!(site.cluster.content().await.root().cutoffs.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_full_bucket_loses_no_pack_to_a_jump() {
    let mut site = month().await;
    set_error(&site, YEAR_S);
    let compactor = site.round().await;
    site.write([days_ago(0) + 1]).await;
    let packs = site.keys("seg/").await;
    site.store.set_full(true);
    compactor.run_now().await.unwrap_err();
    assert_eq!(site.keys("seg/").await, packs);
}

/// A site with one old row, and compactors with a cancel period of three hours.
async fn deletable() -> (Site, Arc<Compactor>) {
    let mut site = Site::new();
    site.cluster.cancel_period = Duration::from_hours(3);
    site.write([Timestamp::from_secs(1_750_000_000).0]).await;
    let compactor = site.round().await;
    (site, compactor)
}

#[tokio::test(start_paused = true)]
async fn a_wrong_clock_neither_shortens_a_cancel_period_nor_prolongs_it() {
    // error of the clock at the request, and for the hour after it
    for (at_request, afterwards) in [(0, YEAR_S), (YEAR_S, 0), (-YEAR_S, 0)] {
        let (site, compactor) = deletable().await;
        set_error(&site, at_request);
        request_delete(&compactor).await;
        set_error(&site, afterwards);
        run(&site, &compactor, 60).await;
        set_error(&site, 0);
        let compactor = site.cluster.compactor();
        run(&site, &compactor, 110).await;
        assert_eq!(site.rows().await, site.written, "{at_request} {afterwards}");
        run(&site, &compactor, 20).await;
        assert_eq!(site.rows().await, [""; 0], "{at_request} {afterwards}");
        assert!(!site.cluster.content().await.root().deletes[0].is_pending());
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_root_is_recovered_below_a_floor_in_the_future() {
    let mut site = Site::new();
    set_error(&site, YEAR_S);
    site.write([days_ago(2)]).await;
    site.settle().await;
    site.pass(GRACE);
    set_error(&site, 0);
    site.write([days_ago(1)]).await;
    site.round().await;
    let root = site.cluster.content().await.root().clone();
    assert!(root.orphan_floor > Timestamp(days_ago(-300)));
    site.harm(&keys::root_key(0, root.generation), Harm::Flip).await;
    site.delete_all(ROOT_COPY).await;
    site.store.delete(&site.keys("log/").await).await.unwrap();
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn orphans_go_after_a_month_off() {
    const ORPHAN: &str = "seg/0/20270115/ORPHAN";
    let mut site = Site::new();
    site.write([days_ago(0)]).await;
    site.settle().await;
    let compactor = site.round().await;
    site.pass(Duration::from_secs(1));
    site.store.put(ORPHAN, "output of a killed job".into()).await.unwrap();
    compactor.shutdown().await;
    set_error(&site, 30 * DAY_S);
    // No collection runs before the jump has held.
    let compactor = site.cluster.compactor();
    preview(&compactor).await;
    site.pass(GRACE);
    tokio::time::advance(GRACE).await;
    compactor.run_now().await.unwrap();
    assert!(site.store.head(ORPHAN).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn garbage_that_is_dated_in_the_future_goes_after_the_grace_period() {
    let mut site = Site::new();
    set_error(&site, YEAR_S);
    site.write([days_ago(0)]).await;
    let compactor = site.round().await;
    set_error(&site, 0);
    run(&site, &compactor, 110).await;
    assert_eq!(site.keys("log/").await.len(), 1);
    run(&site, &compactor, 10).await;
    assert_eq!(site.keys("log/").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_doubt_outlasts_a_record_that_is_not_served() {
    let site = month().await;
    set_error(&site, YEAR_S);
    site.round().await;
    site.refuse(keys::TIME_KEY);
    let compactor = site.cluster.compactor();
    run(&site, &compactor, 60).await;
    assert_eq!(site.rows().await, site.written);
    run(&site, &compactor, 70).await;
    assert_eq!(site.rows().await, [""; 0]);
}
