//! Merges of usage, and its retention.

use skald_catalog::keys;
use skald_limits::{ByteSize, Period};
use skald_model::{Labels, TenantId};
use skald_usage::{DAY_HOURS, Grouping, HOUR_NS, INCREMENT_ID_MIN, Meter, Report, Table};

use super::{
    site::Site,
    sizes::{days_ago, four_days},
};

const PODS: u64 = 300;

fn day(ago: i64) -> u32 {
    (days_ago(ago) / HOUR_NS / DAY_HOURS) as u32
}

/// Stores an increment in which each of [`PODS`] new pods has sent one byte.
async fn record(site: &Site, day: u32, number: u64) {
    let meter = Meter::new(1 << 30);
    let pod = |pod| Labels::from_pairs([("team", "shop"), ("pod", format!("{number}-{pod}").as_str())]);
    meter.received(&TenantId::new("t").unwrap(), (0..PODS).map(|number| (pod(number), 1)));
    let key = keys::usage_key(day, INCREMENT_ID_MIN + number);
    site.cluster.catalog.store().put(&key, meter.take().encode().into()).await.unwrap();
}

/// The number of objects of `day`, and the bytes and distinct pods in all of them.
async fn stored(site: &Site, day: u32) -> (usize, u64, usize) {
    let keys = site.keys(&keys::usage_prefix(day)).await;
    let mut report = Report::new(Grouping { hours: 0..1 << 30, step_hours: None, by: vec!["pod".into()] }, [].into());
    for key in &keys {
        let table = Table::decode(&site.cluster.catalog.store().get(key).await.unwrap(), |_| true).unwrap();
        report.add_day(day.into(), &table, || Ok::<_, ()>(())).unwrap();
    }
    let summary = report.finish(0);
    (keys.len(), summary.total.received, summary.omitted)
}

#[tokio::test]
async fn past_days_are_merged_once_and_lose_their_pods_with_their_lines() {
    let mut site = Site::new();
    for (ago, number) in [(0, 0), (0, 1), (5, 0), (5, 1)] {
        record(&site, day(ago), number).await;
    }
    let compactor = site.cluster.compactor_with(true);
    compactor.run_now().await.unwrap();
    assert_eq!(stored(&site, day(0)).await, (2, 600, 600));
    assert_eq!(stored(&site, day(5)).await, (1, 600, 600));

    // A restore brings back a merged increment, and one that is new.
    record(&site, day(5), 1).await;
    record(&site, day(5), 2).await;
    compactor.run_now().await.unwrap();
    assert_eq!(stored(&site, day(5)).await, (1, 900, 900));

    site.cluster.limits.lock().retention_period = Period::minutes(3);
    site.cluster.config.retention_delay = skald_retention::RETENTION_DELAY;
    site.round().await;
    assert_eq!(stored(&site, day(5)).await, (1, 900, 900), "the change is pending");
    site.cluster.limits.lock().retention_period = Period::ZERO;
    site.cluster.config.retention_delay = std::time::Duration::ZERO;
    let compactor = site.round().await;

    for (period, pods) in [(Period::days(6), 900), (Period::days(3), 1)] {
        site.cluster.limits.lock().retention_period = period;
        compactor.run_now().await.unwrap();
        assert_eq!(stored(&site, day(5)).await, (1, 900, pods), "{period}");
    }
}

#[tokio::test]
async fn a_size_limit_removes_the_pods_of_the_days_before_its_cutoff() {
    let (site, bytes) = four_days().await;
    record(&site, day(3), 0).await;
    record(&site, day(1), 0).await;
    site.cluster.limits.lock().retention_size = ByteSize(bytes * 5 / 8);
    let compactor = site.cluster.compactor_with(true);
    // The queues of one round run side by side, so only the second is sure to see the cutoff.
    compactor.run_now().await.unwrap();
    compactor.run_now().await.unwrap();
    assert_eq!(stored(&site, day(3)).await, (1, 300, 1));
    assert_eq!(stored(&site, day(1)).await, (1, 300, 300));
}

#[tokio::test]
async fn refusals_are_kept_for_today_and_yesterday() {
    let site = Site::new();
    let keys = [5, 2, 1, 0].map(|ago| keys::refusals_key(day(ago), INCREMENT_ID_MIN));
    for key in &keys {
        site.cluster.catalog.store().put(key, "table".into()).await.unwrap();
    }
    site.cluster.compactor_with(false).run_now().await.unwrap();
    assert_eq!(site.keys(keys::REFUSALS_PREFIX).await, keys[2..]);
}
