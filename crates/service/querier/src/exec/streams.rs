//! Streams tasks: the matching streams with their rows and bytes, for labels, series and statistics.
//!
//! The set of streams is exact. Rows and bytes are estimates, as in Loki. A stream's rows in a section are scaled by
//! the fraction of its time span that the range covers. Unfolded rows may be duplicated across flushed objects and
//! memtables, so only the largest replica is added to the folded rows.
//!
//! Streams with demoted labels are `restored` from their rows. Where they are not, these labels are left out.

mod labels;
mod restored;
mod usage;

use std::{collections::BTreeMap, sync::Arc};

use skald_logql::{Matcher, demoted};
use skald_model::{Labels, StreamRange, Timestamp};
use skald_retention::Visible;
use skald_ring::Instance;
use skald_server::TimeSlice;
use skald_wire::{labels_from_bytes, labels_to_bytes, pb, task::StreamsTask};

use restored::Restored;
pub(super) use usage::Size;
use usage::Usage;

use super::selector;
use crate::{
    attempt::Attempt,
    counters::add,
    cpu::on_thread,
    error::Failure,
    ingesters,
    section::{self, Selected},
};

/// The streams found so far.
struct Found {
    visible: Visible,
    from: i64,
    to: i64,
    uses: BTreeMap<Labels, Usage>,
}

impl Found {
    /// Adds a stream's rows from one source: `size` between the timestamps `min` and `max`. `replica` is `None` for
    /// rows without duplicates. Returns whether the rows overlap the range.
    fn add(&mut self, replica: Option<&str>, labels: Labels, size: Size, min: i64, max: i64) -> bool {
        let from = self.from.max(self.visible.since(&labels).0);
        if min >= self.to || max < from {
            return false;
        }
        let size = share(size, min, max, from, self.to);
        self.uses.entry(demoted::without(labels)).or_default().add(replica, size);
        true
    }
}

/// Ingester responses and sections that may have rows of a selection.
struct Sources {
    from: i64,
    to: i64,
    visible: Visible,
    in_memory: Vec<(Arc<Instance>, pb::StreamsResponse)>,
    /// The sections, with the streams that are listed as they are stored.
    sections: Vec<Selected>,
    /// The other streams of the sections.
    restored: Restored,
}

/// Runs a streams task.
pub(crate) async fn streams(attempt: &Attempt, task: &StreamsTask) -> Result<pb::StreamsOutcome, Failure> {
    let sources = load_sources(attempt, task).await?;
    match task.listing.label_name().map(str::to_owned) {
        Some(name) => on_thread(&attempt.workers, move |time_slice| labels::list(sources, &name, time_slice)).await,
        None => on_thread(&attempt.workers, move |time_slice| list_streams(sources, time_slice)).await,
    }
}

async fn load_sources(attempt: &Attempt, task: &StreamsTask) -> Result<Sources, Failure> {
    let text = task.selector.clone();
    let matchers: Vec<Matcher> =
        on_thread(&attempt.workers, move |_| Ok(skald_logql::parse_matchers_allow_empty(&text)?)).await?;
    let (Timestamp(from), Timestamp(to)) = task.range.half_open();
    let visible = attempt.visible()?;
    let seen_from_ns = visible.all_retained_since().0;
    let selection = pb::Selection {
        tenant: attempt.tenant.as_str().to_owned(),
        matchers: selector(&matchers),
        from_ns: from,
        to_ns: to,
        labels: task.listing.label_name().map(|name| pb::LabelsRequest { name: name.to_owned(), seen_from_ns }),
    };
    let responses = ingesters::streams(&attempt.cluster, &attempt.counters, &attempt.tenant, &selection).await?;
    let range = (from.max(visible.earliest().0), to);
    let refs = section::entries(attempt.view(range, &matchers, &responses.need).await?.sections)?;
    let sections = attempt.load_sections(refs, &matchers, &StreamRange::all()).await?;
    add(&attempt.counters.sections, sections.len() as u64);
    let select = move |time_slice: &TimeSlice| {
        Ok((section::select(sections, &matchers, &StreamRange::all(), time_slice)?, matchers))
    };
    let (sections, matchers) = on_thread(&attempt.workers, select).await?;
    let (sections, restored) = restored::read(attempt, task, matchers, sections).await?;
    Ok(Sources { from, to, visible, in_memory: responses.by_ingester, sections, restored })
}

fn list_streams(all: Sources, time_slice: &TimeSlice) -> Result<pb::StreamsOutcome, Failure> {
    let Sources { from, to, visible, in_memory, sections, restored } = all;
    let mut found = Found { visible, from, to, uses: BTreeMap::new() };
    for (labels, usage) in restored.uses {
        found.uses.entry(demoted::without(labels)).or_default().merge(usage);
    }
    let mut chunks = 0;
    for (instance, pb::StreamsResponse { streams, .. }) in in_memory {
        // An ingester's memory and its flushed objects form one replica.
        let replica = instance.writer.as_ref().map_or_else(|| instance.id.clone(), ToString::to_string);
        let mut any = false;
        for stream in streams {
            let size = Size { rows: stream.rows, bytes: stream.bytes };
            let labels = labels_from_bytes(&stream.labels)?;
            any |= found.add(Some(&replica), labels, size, stream.min_ns, stream.max_ns);
        }
        chunks += u64::from(any);
    }
    for (number, selected) in sections.iter().enumerate() {
        time_slice.check()?;
        let replica = selected.section.replica();
        let mut any = restored.sections.contains(&number);
        for stream in selected.streams() {
            let size = Size { rows: stream.rows, bytes: stream.raw_bytes };
            any |= found.add(replica.as_deref(), stream.labels.clone(), size, stream.tmin.0, stream.tmax.0);
        }
        chunks += u64::from(any);
    }
    let streams = found.uses.iter().map(|(labels, stream)| {
        let Size { rows, bytes } = stream.total();
        pb::StreamUse { labels: labels_to_bytes(labels), rows, bytes }
    });
    Ok(pb::StreamsOutcome { streams: streams.collect(), chunks, labels: Vec::new() })
}

/// Returns the part of `size` in `from..to`, assuming an even spread over `min..=max`. It has at least one row.
pub(super) fn share(size: Size, min: i64, max: i64, from: i64, to: i64) -> Size {
    if from <= min && max < to {
        return size;
    }
    let whole = (i128::from(max) - i128::from(min) + 1) as f64;
    let part = (i128::from(max.min(to - 1)) - i128::from(min.max(from)) + 1) as f64;
    let scale = |count: u64| (count as f64 * part / whole).round() as u64;
    Size { rows: scale(size.rows).max(1), bytes: scale(size.bytes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_of_a_stream() {
        // (min, max, from, to) → rows of 100
        let table = [
            ((0, 99, 0, 100), 100),
            ((0, 99, -5, 500), 100),
            ((0, 99, 50, 100), 50),
            ((0, 99, 99, 200), 1),
            ((0, 99, 0, 1), 1),
            ((0, 0, 0, 1), 100),
        ];
        for ((min, max, from, to), rows) in table {
            let whole = Size { rows: 100, bytes: 1000 };
            let expect = Size { rows, bytes: rows * 10 };
            assert_eq!(share(whole, min, max, from, to), expect, "{min} {max} {from} {to}");
        }
    }
}
