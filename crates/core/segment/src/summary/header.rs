//! The block of a summary that says what it stands for.

use std::sync::Arc;

use skald_model::{
    TimeRange, TimeSet, Timestamp,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::object::entry::SectionEntry;

/// The identity and the times of a folded section.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SectionSpan {
    /// Hash of its place in the bucket and of its run.
    pub id: u64,
    /// From its first row to just after its last.
    pub times: TimeRange,
}

impl SectionSpan {
    /// Describes the section `entry` of `object`.
    pub fn of(object: &str, entry: &SectionEntry) -> Self {
        // A repair may move a section to another run, and so reveal that it has duplicates.
        let seed = xxh3_64_with_seed(&entry.run_id.to_le_bytes(), entry.data.start);
        Self { id: xxh3_64_with_seed(object.as_bytes(), seed), times: entry.times() }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Header {
    pub(super) sections: Vec<SectionSpan>,
    pub(super) inexact: TimeSet,
    pub(super) metadata_keys: Vec<Arc<str>>,
}

impl Header {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        varint::put_u64(&mut out, self.sections.len() as u64);
        for section in &self.sections {
            varint::put_u64(&mut out, section.id);
            put_time_range(&mut out, section.times);
        }
        varint::put_u64(&mut out, self.inexact.ranges().len() as u64);
        self.inexact.ranges().iter().for_each(|&range| put_time_range(&mut out, range));
        varint::put_u64(&mut out, self.metadata_keys.len() as u64);
        self.metadata_keys.iter().for_each(|key| varint::put_bytes(&mut out, key.as_bytes()));
        out
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let reader = &mut Reader::new(bytes);
        let sections: Vec<SectionSpan> = (0..reader.count()?)
            .map(|_| Some(SectionSpan { id: reader.u64()?, times: take_time_range(reader)? }))
            .collect::<Option<_>>()?;
        let inexact: Vec<TimeRange> = (0..reader.count()?).map(|_| take_time_range(reader)).collect::<Option<_>>()?;
        let metadata_keys = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<_>>()?;
        sections.is_sorted().then(|| Self { sections, inexact: TimeSet::union(inexact), metadata_keys })
    }
}

fn put_time_range(out: &mut Vec<u8>, (from, to): TimeRange) {
    varint::put_i64(out, from.0);
    varint::put_u64(out, to.0.abs_diff(from.0));
}

fn take_time_range(reader: &mut Reader<'_>) -> Option<TimeRange> {
    let from = reader.i64()?;
    Some((Timestamp(from), Timestamp(from.checked_add_unsigned(reader.u64()?)?)))
}
