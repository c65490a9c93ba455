//! A retention period below a day, which may be a mistake.

use std::time::Duration;

use skald_catalog::keys;
use skald_limits::{ByteSize, Period};

use super::{
    site::{HARMS, Site},
    sizes::{days_ago, four_days},
};
use crate::Compactor;

const SLIP: Period = Period::minutes(3);

fn set_period(site: &Site, period: Period) {
    site.cluster.limits.lock().retention_period = period;
}

/// Four days of rows that were kept for `period`, before the slip.
async fn after_slip(period: Period) -> Site {
    let (site, _) = four_days().await;
    set_period(&site, period);
    site.round().await;
    set_period(&site, SLIP);
    site
}

async fn pass(site: &Site, hours: u64) {
    let time = Duration::from_secs(hours * 3600);
    site.pass(time);
    tokio::time::advance(time).await;
}

/// Runs `compactor` for some `hours`, with a round before and after.
async fn run(site: &Site, compactor: &Compactor, hours: u64) {
    compactor.run_now().await.unwrap();
    pass(site, hours).await;
    compactor.run_now().await.unwrap();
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
async fn running_time_is_summed_over_restarts_without_the_pauses() {
    let site = after_slip(Period::days(90)).await;
    for rows in [4, 4, 4, 0] {
        let compactor = site.round().await;
        assert_eq!(site.rows().await.len(), rows);
        pass(&site, 8).await;
        compactor.shutdown().await;
        pass(&site, 48).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_sleeping_machine_does_not_run() {
    let site = after_slip(Period::days(90)).await;
    let compactor = site.round().await;
    site.pass(Period::days(2).0);
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn compactors_that_run_together_count_each_hour_once() {
    let site = after_slip(Period::days(90)).await;
    let compactors = [site.round().await, site.round().await];
    for rows in [4, 4, 0] {
        pass(&site, 8).await;
        for compactor in &compactors {
            compactor.run_now().await.unwrap();
        }
        assert_eq!(site.rows().await.len(), rows);
    }
}

#[tokio::test(start_paused = true)]
async fn an_override_follows_the_default_and_its_removal_is_a_change_too() {
    for (default, before, after) in [(Period::hours(84), None, Some(SLIP)), (SLIP, Some(Period::hours(84)), None)] {
        let (site, _) = four_days().await;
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
async fn everything_stays_without_a_readable_record_or_after_retention_was_off() {
    for harm in HARMS.map(Some).into_iter().chain([None]) {
        let site = after_slip(Period::hours(73)).await;
        match harm {
            Some(harm) => site.harm(keys::PERIODS_KEY, harm).await,
            None => run(&site, &site.cluster.compactor_with(false), 30).await,
        }
        run(&site, &site.cluster.compactor(), 23).await;
        assert_eq!(site.rows().await, site.written, "{harm:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_bucket_waits_for_the_period_although_it_cannot_record_it() {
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

#[tokio::test]
async fn hidden_rows_count_towards_a_size() {
    let (site, bytes) = four_days().await;
    set_period(&site, SLIP);
    site.cluster.limits.lock().retention_size = ByteSize(bytes * 5 / 8);
    site.round().await;
    assert_eq!(site.rows().await, site.written[2..]);
}
