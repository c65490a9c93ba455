//! Streams tasks: the matching streams with their rows and bytes, or their labels.

use std::{collections::BTreeMap, sync::Arc};

use skald_model::{DEMOTED_VALUE, Labels};
use skald_planner::Size;
use skald_server::TimeSlice;
use skald_wire::{
    labels_to_bytes, pb, stream_hash,
    task::{Listing, StreamsTask},
};

use super::{counts::counts, filtered_streams, run_phases};
use crate::{
    cpu::Compute,
    error::Failure,
    snapshot::{Attempt, FoundStreams, Scope, Snapshot, StreamList},
};

/// A compiled streams task.
struct StreamsQuery {
    scope: Scope,
    task: StreamsTask,
}

/// Runs a streams task.
pub(crate) async fn streams(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<pb::StreamsOutcome, Failure> {
    if !task.selector.ends_with('}') && has_filters(attempt, task).await? {
        return filtered(attempt, task).await;
    }
    if matches!(task.listing, Listing::Counts | Listing::Totals) {
        return counts(attempt, task).await;
    }
    run_phases(attempt, task.clone(), compile, read, finish).await
}

/// Returns whether the selector of `task` has filters on metadata, and no other stage.
async fn has_filters(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<bool, Failure> {
    let selector = task.selector.clone();
    let job = attempt.compute(move |_, _| {
        let log = skald_logql::parse_log_task(&selector)?;
        Ok(!log.stages.is_empty() && log.leading_filters().count() == log.stages.len())
    });
    job.await
}

/// Lists the streams with lines that pass the filters of `task`.
async fn filtered(attempt: &Arc<Attempt>, task: &StreamsTask) -> Result<pb::StreamsOutcome, Failure> {
    let (sizes, listing) = (filtered_streams::sizes(attempt, task).await?, task.listing.clone());
    let job = attempt.compute(move |attempt, time_slice| {
        if listing == Listing::Totals {
            let mut totals = pb::StreamTotals::default();
            for (labels, size) in &sizes {
                totals.hashes.push(stream_hash(labels.iter()));
                (totals.rows, totals.bytes) = (totals.rows + size.rows, totals.bytes + size.bytes);
            }
            let totals = (!sizes.is_empty()).then_some(totals);
            return Ok(pb::StreamsOutcome { totals, chunks: sizes.len() as u64, ..Default::default() });
        }
        let mut found = FoundStreams::new(&listing);
        for (labels, size) in sizes {
            found.add(&labels, None, size);
        }
        finish(attempt, found, time_slice)
    });
    job.await
}

fn compile(attempt: &Attempt, task: StreamsTask) -> Result<Option<StreamsQuery>, Failure> {
    let matchers = skald_logql::parse_matchers_allow_empty(&task.selector)?;
    let scope = Scope::of_streams(attempt, matchers, task.range).using_labels(task.listing.labels_used());
    Ok(Some(StreamsQuery { scope: scope.with_windows(), task }))
}

async fn read(attempt: Arc<Attempt>, StreamsQuery { scope, task }: StreamsQuery) -> Result<FoundStreams, Failure> {
    let snapshot = Snapshot::open(&attempt, scope, StreamList::new(task.listing, task.range)).await?;
    snapshot.streams(task.divisible).await
}

fn finish(_: &Attempt, found: FoundStreams, _: &TimeSlice) -> Result<pb::StreamsOutcome, Failure> {
    let (uses, chunks, by) = match found {
        FoundStreams::Labels { name, texts, may_be_metadata } => {
            let mut labels = texts.into_sorted();
            // Values beyond the limit of a listing arrive as the placeholder.
            let count = labels.len();
            labels.retain(|text| name.is_empty() || text != DEMOTED_VALUE);
            let is_cut = labels.len() < count;
            return Ok(pb::StreamsOutcome { labels, is_cut, has_all_values: !may_be_metadata, ..Default::default() });
        }
        FoundStreams::AllValues(all) => {
            let values = all
                .by_name
                .into_iter()
                .map(|(name, values)| pb::ValuesOfLabel { name, values: Vec::from_iter(values) });
            return Ok(pb::StreamsOutcome { values: values.collect(), ..Default::default() });
        }
        FoundStreams::Sizes { uses, chunks, by } => (uses, chunks, by),
    };
    let sizes = uses.into_iter().map(|(labels, usage)| (labels, usage.total()));
    let message = |(labels, size): (Labels, Size)| pb::StreamUse {
        labels: labels_to_bytes(&labels),
        rows: size.rows,
        bytes: size.bytes,
    };
    let streams = match by {
        Some(by) => summed(sizes, &by).into_iter().map(message).collect(),
        None => sizes.map(message).collect(),
    };
    Ok(pb::StreamsOutcome { streams, chunks, ..Default::default() })
}

fn summed(sizes: impl Iterator<Item = (Labels, Size)>, by: &[Arc<str>]) -> BTreeMap<Labels, Size> {
    let mut sums: BTreeMap<Labels, Size> = BTreeMap::new();
    for (labels, size) in sizes {
        let kept = labels.iter().filter(|(name, _)| by.iter().any(|kept| **kept == **name));
        *sums.entry(Labels::from_pairs(kept)).or_default() += size;
    }
    sums
}
