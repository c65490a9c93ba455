//! Names and values of labels of what is in memory, without listing the streams that have them.

use skald_memtable::Memtable;
use skald_model::{LabelTexts, Labels, Timestamp};
use skald_wire::pb;

use super::{Wanted, streams};
use crate::{
    flush_file::FileError,
    tables::{Held, Snapshot},
};

/// Labels of streams with wanted rows, and those streams of which only the caller knows whether they may be seen. Blocks
/// and works.
pub(crate) fn labels(
    snapshot: &Snapshot,
    wanted: Wanted,
    labels: &pb::LabelsWanted,
) -> Result<(Vec<String>, Vec<pb::StreamInfo>), FileError> {
    let seen_from = Timestamp(labels.seen_from_ns);
    let matches = |labels: &Labels| wanted.matches(labels);
    let from = wanted.from.max(seen_from);
    let mut texts = LabelTexts::of(&labels.name);
    let mut add = |memtable: &Memtable| memtable.labels(&wanted.tenant, &matches, from, wanted.to, &mut texts);
    let mut filed = Vec::new();
    add(&snapshot.active);
    for frozen in snapshot.frozen.iter().filter(|_| from < wanted.to) {
        match frozen.held() {
            Held::Memory(memtable) => add(&memtable),
            Held::File(file) => filed.extend(file.streams(&wanted.tenant, from, wanted.to)?),
        }
    }
    for stream in filed.iter().filter(|stream| matches(&stream.labels)) {
        texts.add(&stream.labels);
    }
    let unsure = match wanted.from < seen_from {
        true => streams(snapshot, &Wanted { to: wanted.to.min(seen_from), ..wanted })?,
        false => Vec::new(),
    };
    Ok((texts.into_sorted(), unsure))
}
