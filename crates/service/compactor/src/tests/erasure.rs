//! The labels of erased streams, in usage and in the catalog.

use std::{sync::Arc, time::Duration};

use skald_catalog::keys;
use skald_limits::Period;
use skald_model::{Labels, TenantId};
use skald_usage::{DAY_HOURS, Grouping, HOUR_NS, INCREMENT_ID_MIN, Meter, Report, Table};

use super::{
    cluster::NOW_MS,
    deletion::delete_api,
    site::{PAGES, Site},
};
use crate::Compactor;

const DAY_NS: i64 = DAY_HOURS * HOUR_NS;
const TODAY: i64 = NOW_MS as i64 * 1_000_000 / DAY_NS;
const HOUR: Duration = Duration::from_hours(1);

/// Stores an increment in which each of `senders` has sent a byte, and a byte was read of each of `read`.
async fn record(site: &Site, ago: i64, number: u64, senders: &[&str], read: &[&str]) {
    let meter = Meter::new(1 << 30);
    for tenant in ["t", "other"].map(|name| TenantId::new(name).unwrap()) {
        meter.received(&tenant, senders.iter().map(|app| (Labels::from_pairs([("app", *app)]), 1)));
        read.iter().for_each(|app| meter.read(&tenant, &format!("{{app=`{app}`}}"), 1));
    }
    let key = keys::usage_key((TODAY - ago) as u32, INCREMENT_ID_MIN + number);
    site.cluster.catalog.store().put(&key, meter.take().encode().into()).await.unwrap();
}

/// The apps in all objects of a day, each once for every byte, with `-` for a demoted one.
async fn apps(site: &Site, tenant: &str, ago: i64) -> String {
    let mut report = Report::new(Grouping { hours: 0..1 << 30, step_hours: None, by: vec!["app".into()] }, [].into());
    for key in site.keys(&keys::usage_prefix((TODAY - ago) as u32)).await {
        let encoded = site.cluster.catalog.store().get(&key).await.unwrap();
        let table = Table::decode(&encoded, |id| id.as_str() == tenant).unwrap();
        report.add_day(0, &table, || Ok::<_, ()>(())).unwrap();
    }
    let mut apps = Vec::new();
    for row in report.finish(100).rows {
        let bytes = row.bytes.received + row.bytes.read.unwrap();
        apps.extend(vec![row.labels["app"].replace("__demoted__", "-"); bytes as usize]);
    }
    apps.sort();
    apps.join(" ")
}

/// Requests the deletion of `query` from the start of one day to that of another.
async fn delete(compactor: &Arc<Compactor>, query: &str, days_ago: [i64; 2]) -> String {
    let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let [start, end] = days_ago.map(|ago| (TODAY - ago) * 86_400);
    let (_, id, body) = delete_api(compactor, "POST", &format!("query={query}&start={start}&end={end}")).await;
    id.expect(&body)
}

/// The queues of one round run side by side, so only the second is sure to see a processed request.
async fn process(compactor: &Compactor) {
    compactor.run_now().await.unwrap();
    compactor.run_now().await.unwrap();
}

/// Three apps have sent five days ago, `late` an old line. Two of them were read three days ago.
async fn three_apps() -> Site {
    let site = Site::new();
    let line = |app, ago: i64, text: &str| ("t", app, (TODAY - ago) * DAY_NS + 12 * HOUR_NS, 1, text.to_owned());
    let lines = [line("ann", 5, "secret"), line("bob", 5, "secret"), line("bob", 5, "open"), line("late", 20, "open")];
    site.cluster.flush("a", 1, &lines).await;
    record(&site, 5, 0, &["ann", "bob", "late"], &[]).await;
    record(&site, 3, 0, &[], &["ann", "bob"]).await;
    site
}

#[tokio::test]
async fn a_value_goes_with_its_last_line() {
    for (query, days_ago, received, read) in [
        ("{app=`ann`}", [30, 0], "- bob late", "- bob"),
        ("{app=`ann`}", [30, 6], "ann bob late", "ann bob"),
        ("{app=~`.+`} |= `secret`", [5, 4], "- bob late", "- bob"),
        ("{app=~`.+`}", [20, 19], "- ann bob", "ann bob"),
        ("{app=~`.+`}", [30, 0], "- - -", "- -"),
    ] {
        let site = three_apps().await;
        let compactor = site.round().await;
        delete(&compactor, query, days_ago).await;
        process(&compactor).await;
        assert_eq!([apps(&site, "t", 5).await, apps(&site, "t", 3).await], [received, read], "{query} {days_ago:?}");
        assert_eq!(apps(&site, "other", 5).await, "ann bob late");
        let objects = site.keys(keys::USAGE_PREFIX).await;
        site.round().await;
        assert_eq!(site.keys(keys::USAGE_PREFIX).await, objects, "a restart writes nothing");
    }
}

#[tokio::test]
async fn only_processed_requests_count_and_also_for_restored_counts() {
    let mut site = three_apps().await;
    site.cluster.cancel_period = HOUR;
    // These have no lines, so any request that counts erases them.
    record(&site, 8, 0, &["ann", "bob"], &[]).await;
    let compactor = site.round().await;
    delete(&compactor, "{app=`ann`}", [30, 0]).await;
    let cancelled = delete(&compactor, "{app=`bob`}", [30, 0]).await;
    process(&compactor).await;
    assert_eq!(delete_api(&compactor, "DELETE", &format!("request_id={cancelled}")).await.0, 204);
    for (filter_only, expected) in [(Some("t"), "ann bob"), (None, "- bob")] {
        *site.cluster.filter_only.lock() = filter_only;
        site.pass(2 * HOUR);
        process(&compactor).await;
        assert_eq!(apps(&site, "t", 8).await, expected);
    }
    record(&site, 8, 1, &["ann"], &[]).await;
    process(&compactor).await;
    assert_eq!(apps(&site, "t", 8).await, "- - bob");
}

#[tokio::test]
async fn an_expired_stream_goes_only_by_a_request_for_all_its_lines() {
    let site = three_apps().await;
    site.cluster.limits.lock().retention_period = Period::days(2);
    let compactor = site.round().await;
    for (query, expected) in [("{app=~`.+`} |= `secret`", "ann bob late"), ("{app=`ann`}", "- bob late")] {
        delete(&compactor, query, [30, 0]).await;
        process(&compactor).await;
        assert_eq!(apps(&site, "t", 5).await, expected, "{query}");
    }
}

#[tokio::test]
async fn the_open_day_follows_within_a_day() {
    let site = Site::new();
    let until_midnight = Duration::from_nanos(((TODAY + 1) * DAY_NS) as u64) - Duration::from_millis(NOW_MS);
    site.pass(until_midnight + HOUR);
    site.cluster.flush("a", 1, &[("t", "ann", TODAY * DAY_NS, 1, "secret".to_owned())]).await;
    record(&site, -1, 0, &["ann"], &[]).await;
    let compactor = site.round().await;
    delete(&compactor, "{app=`ann`}", [1, -1]).await;
    // At midnight, a gateway may still overwrite the increment.
    for (time, expected) in [(Duration::ZERO, "ann"), (23 * HOUR, "ann"), (HOUR * 3 / 4, "-")] {
        site.pass(time);
        process(&compactor).await;
        assert_eq!(apps(&site, "t", -1).await, expected);
    }
}

#[tokio::test]
async fn the_pages_of_the_catalog_lose_an_erased_stream() {
    let site = Site::new();
    // Its entry is too large for a root.
    let app: &str = "ann-".repeat(10_000).leak();
    site.cluster.flush("a", 1, &[("t", app, (TODAY - 5) * DAY_NS, 1, "secret".to_owned())]).await;
    let compactor = site.round().await;
    assert_eq!(site.keys(PAGES).await.len(), 1);
    delete(&compactor, "{app=~`a.+`}", [30, 0]).await;
    process(&compactor).await;
    for _ in 0..4 {
        site.pass(HOUR);
        compactor.run_now().await.unwrap();
    }
    for key in site.keys("").await {
        let body = site.cluster.catalog.store().get(&key).await.unwrap();
        assert!(!key.starts_with(PAGES) && !String::from_utf8_lossy(&body).contains("ann-"), "{key}");
    }
}

#[tokio::test]
async fn a_table_that_is_not_served_holds_up_only_its_own_day() {
    for number in [0, 1] {
        let site = three_apps().await;
        let compactor = site.round().await;
        record(&site, 5, number, &["ann"], &[]).await;
        let key = keys::usage_key((TODAY - 5) as u32, INCREMENT_ID_MIN + number);
        site.refuse(&key);
        delete(&compactor, "{app=`ann`}", [30, 0]).await;
        process(&compactor).await;
        assert_eq!(apps(&site, "t", 3).await, "- bob");
        site.store.set_read_error(&key, None);
        process(&compactor).await;
        assert_eq!(apps(&site, "t", 5).await, ["-", "- - bob late"][number as usize]);
    }
}
