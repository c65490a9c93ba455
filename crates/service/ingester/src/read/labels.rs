//! Label names and values of unflushed rows, collected without listing their streams.

use skald_logql::demoted::{self, Listing};
use skald_memtable::Memtable;
use skald_model::{LabelTexts, Labels, Timestamp};
use skald_wire::pb;

use super::{RowSelector, restored::Split, streams};
use crate::{
    flush_file::FileError,
    tables::{Backing, Snapshot},
};

/// Returns the label names or values of streams with selected rows from `seen_from_ns` on. Streams with earlier rows
/// are returned in full, because only the caller knows whether those rows are visible. Blocking and CPU-bound.
pub(crate) fn labels(
    snapshot: &Snapshot,
    selector: RowSelector,
    labels: &pb::LabelsRequest,
) -> Result<pb::StreamsResponse, FileError> {
    let seen_from = Timestamp(labels.seen_from_ns);
    let rule = Listing::new(Some(&labels.name));
    let split = Split::new(&selector, |labels| rule.needs_rows(&selector.matchers, labels));
    let matches = |labels: &Labels| split.is_listed_as_stored(labels);
    let from = selector.from.max(seen_from);
    let mut texts = LabelTexts::of(&labels.name);
    let lacks_label = |stream: &Labels| {
        !labels.name.is_empty() && stream.get(&labels.name).is_none() && demoted::may_match(&selector.matchers, stream)
    };
    let mut of_unlabelled = LabelTexts::of("");
    let mut add = |memtable: &Memtable| {
        memtable.labels(&selector.tenant, &matches, from, selector.to, &mut texts);
        if !labels.name.is_empty() {
            memtable.labels(&selector.tenant, &lacks_label, from, selector.to, &mut of_unlabelled);
        }
    };
    let mut flushed_streams = Vec::new();
    add(&snapshot.active);
    add(&snapshot.standby);
    for frozen in snapshot.frozen.iter().filter(|_| from < selector.to) {
        match frozen.backing() {
            Backing::Memory(memtable) => add(&memtable),
            Backing::File(file) => flushed_streams.extend(file.streams(&selector.tenant, from, selector.to)?),
        }
    }
    for stream in flushed_streams.iter().filter(|stream| matches(&stream.labels)) {
        texts.add(&stream.labels);
    }
    let all_have_label =
        of_unlabelled.into_sorted().is_empty() && !flushed_streams.iter().any(|stream| lacks_label(&stream.labels));
    let mut listing = Listing::new(Some(&labels.name));
    split.restore(snapshot, from, |stored, stream| texts.add(&listing.entry(stored, stream.labels)))?;
    let unverified = match selector.from < seen_from {
        true => streams(snapshot, &RowSelector { to: selector.to.min(seen_from), ..selector })?,
        false => Vec::new(),
    };
    let all_have_label = all_have_label && unverified.is_empty();
    Ok(pb::StreamsResponse { labels: texts.into_sorted(), streams: unverified, all_have_label, ..Default::default() })
}
