//! Metrics of the rate and concurrency limits for the bucket's requests.

use std::fmt;

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::ConstGauge, histogram::Histogram},
    registry::Registry,
};
use skald_blob::{PaceEvent, Pacer};
use skald_config::StorageConfig;
use skald_pace::{Class, GovernorStatus};
use skald_server::{MetricRegistry, Scrape, duration_histogram};

/// Creates the pacer for `storage`, and exports its state and its events.
pub(crate) fn pacer(storage: &StorageConfig, registry: &mut Registry) -> Pacer {
    let waits: Family<[(&str, &str); 1], Histogram> = registry.add(
        "skald_bucket_wait_seconds",
        "Time that requests to the bucket waited for their start, by class",
        Family::new_with_constructor(duration_histogram as fn() -> Histogram),
    );
    let waits = Class::ALL.map(|class| waits.get_or_create_owned(&[("class", class.name())]));
    let throttled: Counter =
        registry.metric("skald_bucket_throttled_requests", "Requests that the bucket refused as too many");
    let hedged: Counter = registry.metric("skald_bucket_hedged_requests", "Slow requests that were sent a second time");
    let pacer = skald_storage::pacer(storage, move |event| match event {
        PaceEvent::Started(class, waited) => waits[class as usize].observe(waited.as_secs_f64()),
        PaceEvent::Throttled => _ = throttled.inc(),
        PaceEvent::Hedged => _ = hedged.inc(),
    });
    let watched = pacer.clone();
    registry.on_scrape(move |scrape| collect(&watched, scrape));
    pacer
}

fn collect(pacer: &Pacer, scrape: &mut Scrape<'_>) -> fmt::Result {
    let GovernorStatus { rate, concurrency, running, waiting, .. } = pacer.status();
    let rate = if rate.is_finite() { rate } else { 0.0 };
    let mut gauge = |name, help, value: f64| scrape.metric(name, help, ConstGauge::new(value));
    gauge("skald_bucket_rate_limit", "Requests to the bucket that may start each second, or 0 without a limit", rate)?;
    gauge("skald_bucket_concurrency_limit", "Limit on concurrent requests to the bucket", concurrency as f64)?;
    gauge("skald_bucket_running_requests", "In-flight requests to the bucket", running as f64)?;
    gauge("skald_bucket_waiting_requests", "Requests to the bucket that wait for their start", waiting as f64)
}
