//! Metrics of the memory budget.

use prometheus_client::{
    collector::Collector as Collect,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{counter::ConstCounter, gauge::ConstGauge},
};
use skald_memory::{Memory, Part};

/// Reads the budget at every scrape.
#[derive(Debug)]
pub(super) struct Collector(pub(super) Memory);

impl Collect for Collector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Self(memory) = self;
        let gauge = |bytes: u64| ConstGauge::new(i64::try_from(bytes).unwrap_or(i64::MAX));
        let limit = gauge(memory.limit());
        let help = "Memory that the process may use (common.memory_limit)";
        limit.encode(encoder.encode_descriptor("skald_memory_limit_bytes", help, None, limit.metric_type())?)?;
        let help = "Memory in use by part; other is caches and untracked memory";
        let mut used = encoder.encode_descriptor("skald_memory_used_bytes", help, None, limit.metric_type())?;
        let parts = Part::ALL.into_iter().map(|part| (part.name(), memory.reserved(part)));
        for (part, bytes) in parts.chain([("other", memory.uncounted())]) {
            gauge(bytes).encode(used.encode_family(&[("part", part)])?)?;
        }
        let ended = ConstCounter::new(memory.queries_ended());
        let help = "Queries ended because memory ran out and they held the most";
        ended.encode(encoder.encode_descriptor("skald_memory_queries_ended", help, None, ended.metric_type())?)
    }
}
