//! Metrics of the memory budget.

use std::fmt;

use prometheus_client::metrics::gauge::ConstGauge;
use skald_memory::{Memory, Part};
use skald_server::Scrape;

/// Writes the state of the budget.
pub(super) fn collect(memory: &Memory, scrape: &mut Scrape<'_>) -> fmt::Result {
    scrape.gauge(
        "skald_memory_limit_bytes",
        "Memory that the process may use (common.memory_limit)",
        memory.limit(),
    )?;
    let help = "Memory in use by part; other is caches and untracked memory";
    let parts = Part::ALL.into_iter().map(|part| (part.name(), memory.reserved(part)));
    let used = parts.chain([("other", memory.uncounted())]).map(|(part, bytes)| (part, ConstGauge::new(bytes)));
    scrape.family("skald_memory_used_bytes", help, "part", used)?;
    let help = "Queries ended because memory ran out and they held the most";
    scrape.counter("skald_memory_queries_ended", help, memory.queries_ended())
}
