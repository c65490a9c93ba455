//! Streams tasks whose selector has filters on metadata. No index tells which streams have lines that pass them, so
//! those lines are counted by stream, as for a volume.

use std::{collections::BTreeMap, sync::Arc};

use skald_model::{Labels, StreamRange};
use skald_planner::Size;
use skald_wire::{
    labels_from_bytes, pb,
    task::{LeafTask, Listing, MetricTask, StreamsTask},
};

use super::metric::leaf;
use crate::{cpu::Compute, error::Failure, snapshot::Attempt};

/// Returns the streams with lines that pass the filters, and the sizes of these lines. Bytes leave out metadata, and are
/// counted only if the listing has sizes.
pub(super) async fn sizes(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<BTreeMap<Labels, Size>, Failure> {
    let rows = by_stream(attempt, task, "count_over_time").await?;
    let has_sizes = matches!(task.listing, Listing::Counts | Listing::Totals | Listing::Sums(_));
    let bytes = if has_sizes { by_stream(attempt, task, "bytes_over_time").await? } else { Vec::new() };
    let job = attempt.compute(move |_, _| {
        let mut sizes = BTreeMap::<Labels, Size>::new();
        for series in rows {
            sizes.entry(labels_from_bytes(&series.labels)?).or_default().rows = total(&series);
        }
        for series in bytes {
            sizes.entry(labels_from_bytes(&series.labels)?).or_default().bytes = total(&series);
        }
        Ok(sizes)
    });
    job.await
}

async fn by_stream(
    attempt: &Arc<Attempt>,
    task: &StreamsTask,
    function: &str,
) -> Result<Vec<pb::MetricSeries>, Failure> {
    let (from, to) = task.range;
    let query = format!("{function}({}\n[{}ns])", task.selector, to.0.saturating_sub(from.0).max(1));
    // A window includes its end.
    let at = to.0.saturating_sub(1);
    let metric = MetricTask { without_metadata: true, divisible: task.divisible, ..MetricTask::new(query, at, at, 0) };
    Ok(leaf(attempt, &LeafTask { metric, streams: StreamRange::all(), kept: None }).await?.series)
}

fn total(series: &pb::MetricSeries) -> u64 {
    series.values.iter().sum::<f64>() as u64
}
