//! Changes of the retention settings, any of which may be a mistake.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    http::{Request, StatusCode},
};
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::keys;
use skald_limits::{ByteSize, DeletionMode, Limits, Period, StreamRetention};
use skald_model::TenantId;
use skald_retention::RETENTION_DELAY;
use skald_ring::PROTOCOL;
use tower::ServiceExt;

use super::{
    cluster::NOW_MS,
    deletion::delete_api,
    sharing::rings,
    site::{HARMS, Site},
    sizes::{days_ago, four_days, preview, stored},
};
use crate::Compactor;

const SLIP: Period = Period::minutes(3);

fn set_period(site: &Site, period: Period) {
    site.cluster.limits.lock().retention_period = period;
}

fn rule(app: &str, period: Period) -> Vec<StreamRetention> {
    vec![StreamRetention { selector: format!("{{app=\"{app}\"}}"), priority: 1, period }]
}

/// Lets the current settings hold, and gives all later ones the shipped delay.
pub(super) async fn begin_delays(site: &mut Site) {
    site.round().await;
    site.cluster.config.retention_delay = RETENTION_DELAY;
}

/// Four days of rows that were kept for `period`, before the slip.
async fn after_slip(period: Period) -> Site {
    let (mut site, _) = four_days().await;
    set_period(&site, period);
    begin_delays(&mut site).await;
    set_period(&site, SLIP);
    site
}

async fn pass(site: &Site, hours: u64) {
    let time = Duration::from_hours(hours);
    site.pass(time);
    tokio::time::advance(time).await;
}

/// Runs `compactor` for some `hours`, with a round before and after.
async fn run(site: &Site, compactor: &Compactor, hours: u64) {
    compactor.run_now().await.unwrap();
    pass(site, hours).await;
    compactor.run_now().await.unwrap();
}

async fn apply(compactor: &Compactor, changes: &str) -> StatusCode {
    let request = Request::post(format!("/compactor/retention?changes={changes}")).body(Body::empty()).unwrap();
    compactor.router().oneshot(request).await.unwrap().status()
}

async fn pending_id(compactor: &Compactor) -> String {
    preview(compactor).await["tenants"][0]["pending"][0]["change"].as_str().unwrap().to_owned()
}

/// Starts the only compactor of the ring. Any other would clear the series of the alert in its next round.
fn leader(site: &Site, registry: &mut Registry) -> Arc<Compactor> {
    site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL])));
    site.cluster.start("m0", true, registry)
}

/// The series from which the alert fires.
fn alerts(registry: &Registry) -> Vec<String> {
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, registry).unwrap();
    let series =
        text.lines().filter_map(|line| line.strip_prefix("skald_compactor_retention_removal_timestamp_seconds"));
    series.map(str::to_owned).collect()
}

async fn hidden_before(site: &Site) -> Option<i64> {
    site.cluster.content().await.root().hidden_before(&TenantId::new("t").unwrap()).map(|time| time.0)
}

#[tokio::test(start_paused = true)]
async fn the_previous_period_decides_for_a_day_in_folds_merges_and_expiry() {
    let mut site = after_slip(Period::hours(3 * 24 + 12)).await;
    site.write([days_ago(1) + 1]).await;
    let compactor = site.cluster.compactor();
    assert_eq!(compactor.run_now().await.unwrap().merges, 1);
    assert_eq!(site.rows().await, site.written);
    run(&site, &compactor, 23).await;
    assert_eq!(site.rows().await, site.written[1..]);
    run(&site, &compactor, 1).await;
    assert_eq!(site.rows().await, [""; 0]);

    site.write([days_ago(0)]).await;
    site.round().await;
    assert_eq!(site.rows().await, [""; 0], "the period still holds after a restart");
}

#[tokio::test(start_paused = true)]
async fn every_shortening_is_announced_and_removes_after_a_day_unless_it_is_undone() {
    let right = Limits {
        retention_period: Period::days(2),
        retention_stream: rule("x", Period::days(90)),
        ..Limits::default()
    };
    let changes: [fn(&mut Limits); 5] = [
        |limits| limits.retention_stream.clear(),
        |limits| limits.retention_stream = rule("y", Period::days(90)),
        |limits| limits.retention_stream[0].period = Period::days(2),
        |limits| limits.retention_stream.extend(rule("x", Period::days(2))),
        |limits| limits.retention_size = ByteSize(1),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        for is_undone in [true, false] {
            let (mut site, _) = four_days().await;
            *site.cluster.limits.lock() = right.clone();
            begin_delays(&mut site).await;
            let mut registry = Registry::default();
            let compactor = leader(&site, &mut registry);
            change(&mut site.cluster.limits.lock());
            run(&site, &compactor, 23).await;
            assert_eq!(site.rows().await, site.written, "{number}");
            // The fixture has spent four seconds.
            let (id, at) = (pending_id(&compactor).await, NOW_MS / 1000 + 4 + 86_400);
            assert_eq!(alerts(&registry), [format!("{{tenant=\"t\",change=\"{id}\"}} {at}")], "{number}");
            assert_eq!(preview(&compactor).await["tenants"][0]["pending"][0]["removal_at"], at);
            assert_eq!(compactor.peer_api().pending_retention().await.unwrap()[0].id, id);

            if is_undone {
                *site.cluster.limits.lock() = right.clone();
                compactor.run_now().await.unwrap();
                assert_eq!((alerts(&registry).len(), hidden_before(&site).await), (0, None), "{number}");
            }
            run(&site, &compactor, 1).await;
            assert_eq!(site.rows().await == site.written, is_undone, "{number}");
            assert_eq!(alerts(&registry), [""; 0], "{number}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn neither_restarts_nor_further_edits_change_the_delay() {
    let site = after_slip(Period::days(90)).await;
    for (minutes, rows) in [(3, 4), (4, 4), (5, 4), (6, 0)] {
        set_period(&site, Period::minutes(minutes));
        let compactor = site.round().await;
        assert_eq!(site.rows().await.len(), rows);
        pass(&site, 8).await;
        compactor.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_mistake_that_is_made_during_a_downtime_gets_its_whole_day() {
    let site = after_slip(Period::days(90)).await;
    pass(&site, 72).await;
    let compactor = site.cluster.compactor();
    run(&site, &compactor, 23).await;
    assert_eq!(site.rows().await, site.written);
    run(&site, &compactor, 1).await;
    assert_eq!(site.rows().await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_jump_of_the_clock_ends_no_delay_before_it_has_held() {
    let site = after_slip(Period::days(90)).await;
    let compactor = site.round().await;
    site.clock_error.store(2 * 86_400, std::sync::atomic::Ordering::Relaxed);
    run(&site, &compactor, 1).await;
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn an_override_follows_the_default_and_its_removal_is_a_change_too() {
    for (default, before, after) in [(Period::hours(84), None, Some(SLIP)), (SLIP, Some(Period::hours(84)), None)] {
        let (mut site, _) = four_days().await;
        site.cluster.config.retention_delay = RETENTION_DELAY;
        set_period(&site, default);
        *site.cluster.own_period.lock() = before;
        let compactor = site.cluster.compactor();
        run(&site, &compactor, 24).await;
        *site.cluster.own_period.lock() = after;
        run(&site, &compactor, 23).await;
        assert_eq!(site.rows().await, site.written[2..], "{default}");
        run(&site, &compactor, 1).await;
        assert_eq!(site.rows().await, [""; 0], "{default}");
    }
}

#[tokio::test(start_paused = true)]
async fn everything_stays_for_a_day_without_a_record_and_only_turning_retention_on_alerts() {
    for harm in HARMS.map(Some).into_iter().chain([None]) {
        let site = after_slip(Period::hours(73)).await;
        match harm {
            Some(harm) => site.harm(keys::RETENTION_KEY, harm).await,
            None => run(&site, &site.cluster.compactor_with(false), 30).await,
        }
        let mut registry = Registry::default();
        let compactor = leader(&site, &mut registry);
        run(&site, &compactor, 23).await;
        assert_eq!(site.rows().await, site.written, "{harm:?}");
        assert_eq!(alerts(&registry).is_empty(), harm.is_some());
        assert_eq!(
            preview(&compactor).await["tenants"][0]["pending"][0]["cause"],
            if harm.is_some() { "unrecorded" } else { "changed" }
        );
        run(&site, &compactor, 1).await;
        assert_eq!(site.rows().await, [""; 0], "{harm:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_bucket_waits_for_the_change_although_it_cannot_record_it() {
    let mut site = after_slip(Period::days(90)).await;
    site.write([days_ago(0) + 1]).await;
    site.store.set_full(true);
    let compactor = site.cluster.compactor();
    for (hours, objects) in [(0, 4), (23, 4), (1, 0)] {
        pass(&site, hours).await;
        compactor.run_now().await.unwrap_err();
        assert_eq!(site.keys("seg/").await.len(), objects, "{hours}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_named_change_is_applied_in_all_compactors_also_in_a_full_bucket() {
    for (is_full, is_size) in [(false, false), (false, true), (true, false), (true, true)] {
        let site = after_slip(Period::days(90)).await;
        set_period(&site, Period::hours(if is_size { 90 * 24 } else { 12 }));
        site.cluster.limits.lock().retention_size = ByteSize(is_size.into());
        site.store.set_full(is_full);
        site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL; 2])));
        let [asked, other] = ["m0", "m1"].map(|id| site.cluster.start(id, true, &mut Registry::default()));
        let _ = other.run_now().await;
        let id = pending_id(&asked).await;
        assert_eq!(apply(&asked, "").await, StatusCode::BAD_REQUEST);
        assert_eq!(apply(&asked, &format!("{id},3f9a0c11d2e4")).await, StatusCode::CONFLICT);
        assert_eq!(pending_id(&other).await, id);
        assert_eq!(site.rows().await, site.written);
        for _ in 0..2 {
            assert_eq!(apply(&asked, &id).await, StatusCode::NO_CONTENT);
        }
        asked.shutdown().await;
        assert_eq!(other.run_now().await.is_err(), is_full);
        if is_full {
            assert_eq!(site.keys("seg/").await.len(), 1);
            site.store.set_full(false);
            other.run_now().await.unwrap();
        }
        site.round().await;
        assert_eq!(site.rows().await, site.written[3..], "{is_full} {is_size}");
        assert!(preview(&site.cluster.compactor()).await["tenants"][0]["pending"].is_null());
    }
}

#[tokio::test(start_paused = true)]
async fn the_id_of_a_change_applies_no_later_mistake() {
    let site = after_slip(Period::days(90)).await;
    set_period(&site, Period::days(2));
    let compactor = site.round().await;
    let id = pending_id(&compactor).await;
    set_period(&site, SLIP);
    assert_eq!(apply(&compactor, &id).await, StatusCode::CONFLICT);
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test]
async fn a_pending_size_only_hides_while_the_earlier_one_keeps_cutting() {
    let (mut site, bytes) = four_days().await;
    let set_eighths = |site: &Site, eighths| site.cluster.limits.lock().retention_size = ByteSize(bytes * eighths / 8);
    set_eighths(&site, 9);
    begin_delays(&mut site).await;
    let compactor = site.cluster.compactor();
    // eighths of the rows that the size holds | days of the newest hidden row
    for (eighths, hidden) in [(3, Some(1)), (7, Some(3)), (9, None), (3, Some(1))] {
        set_eighths(&site, eighths);
        compactor.run_now().await.unwrap();
        assert_eq!(hidden_before(&site).await, hidden.map(|days| days_ago(days) + 1), "{eighths}");
        assert!(site.cluster.content().await.root().cutoffs.is_empty(), "release 1.4 would remove by them");
        assert_eq!(site.rows().await, site.written);
    }
    site.write([days_ago(0) + 5000]).await;
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written[1..]);
}

#[tokio::test]
async fn waiting_rows_count_towards_no_size() {
    // The rule may be older than the sections, as after an upgrade, or newer.
    for is_rule_new in [false, true] {
        let mut site = Site::new();
        if !is_rule_new {
            site.cluster.limits.lock().retention_stream = rule("debug", Period::days(2));
        }
        site.cluster.flush("a", 1, &[("t", "audit", days_ago(9), 1, "a".into())]).await;
        site.round().await;
        site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await * 3 / 2);
        begin_delays(&mut site).await;
        site.cluster.limits.lock().retention_stream = rule("debug", Period::days(2));
        if !is_rule_new {
            site.store.delete(&[keys::RETENTION_KEY.to_owned()]).await.unwrap();
        }
        site.cluster.flush("a", 2, &[("t", "debug", days_ago(3), 1, "d".into())]).await;
        site.round().await;
        assert_eq!((site.rows().await.len(), hidden_before(&site).await), (2, None), "{is_rule_new}");
    }
}

#[tokio::test]
async fn a_rule_that_matches_no_row_alerts_nobody_and_suspends_no_size() {
    for is_size_pending in [false, true] {
        let (mut site, bytes) = four_days().await;
        let size = ByteSize(bytes * 5 / 8);
        let retention_stream = rule("debug", Period::hours(1));
        let changed = Limits { retention_size: size, retention_stream, ..Limits::default() };
        *site.cluster.limits.lock() = changed.clone();
        assert_eq!(preview(&site.cluster.compactor_with(false)).await["tenants"][0]["goes"]["lines"], 2);

        let retention_size = if is_size_pending { ByteSize(0) } else { size };
        *site.cluster.limits.lock() = Limits { retention_size, ..Limits::default() };
        site.record_settings().await;
        site.cluster.config.retention_delay = RETENTION_DELAY;
        *site.cluster.limits.lock() = changed;
        let mut registry = Registry::default();
        leader(&site, &mut registry).run_now().await.unwrap();
        assert_eq!(hidden_before(&site).await, Some(days_ago(2) + 1), "{is_size_pending}");
        assert_eq!(site.rows().await, site.written[if is_size_pending { 0 } else { 2 }..]);
        assert_eq!(alerts(&registry).len(), usize::from(is_size_pending));
    }
}

#[tokio::test]
async fn rows_whose_delay_has_just_ended_count_towards_no_size() {
    let mut site = Site::new();
    site.cluster.flush("a", 1, &[("t", "audit", days_ago(9), 1, "a".into())]).await;
    site.round().await;
    site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await * 3 / 2);
    begin_delays(&mut site).await;
    site.cluster.limits.lock().retention_stream = rule("debug", Period::days(2));
    site.cluster.flush("a", 2, &[("t", "debug", days_ago(3), 1, "d".into())]).await;
    let compactor = site.round().await;
    assert_eq!(apply(&compactor, &pending_id(&compactor).await).await, StatusCode::NO_CONTENT);
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, [format!("t audit {} a", days_ago(9))]);
}

#[tokio::test]
async fn the_return_from_a_longer_period_alerts_only_if_that_has_gathered_old_rows() {
    for (days, cause) in [(2, "undone"), (30, "changed")] {
        let mut site = Site::new();
        set_period(&site, Period::hours(36));
        begin_delays(&mut site).await;
        set_period(&site, Period::days(365));
        site.write([days_ago(days)]).await;
        site.round().await;
        set_period(&site, Period::hours(36));
        let mut registry = Registry::default();
        let compactor = leader(&site, &mut registry);
        compactor.run_now().await.unwrap();
        assert_eq!(preview(&compactor).await["tenants"][0]["pending"][0]["cause"], cause);
        assert_eq!(alerts(&registry).is_empty(), cause == "undone");
        assert_eq!(site.rows().await, site.written);
    }
}

#[tokio::test(start_paused = true)]
async fn requests_that_only_hid_rows_remove_them_a_day_after_the_mode_changes() {
    let (mut site, _) = four_days().await;
    site.cluster.limits.lock().deletion_mode = DeletionMode::FilterOnly;
    begin_delays(&mut site).await;
    let mut registry = Registry::default();
    let compactor = leader(&site, &mut registry);
    assert_eq!(delete_api(&compactor, "POST", "start=1000000000&query={app=%22x%22}").await.0, 204);
    site.cluster.limits.lock().deletion_mode = DeletionMode::FilterAndDelete;
    run(&site, &compactor, 23).await;
    assert_eq!((site.rows().await, alerts(&registry).len()), (site.written.clone(), 1));
    run(&site, &compactor, 1).await;
    assert_eq!(site.rows().await, [""; 0]);
}
