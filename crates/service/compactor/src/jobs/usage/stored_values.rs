//! Finds out from the indexes of a tenant's sections which label values still have lines.

use std::{
    cmp::Reverse,
    collections::HashMap,
    hash::{BuildHasher, RandomState},
};

use skald_model::{TenantId, Timestamp};
use skald_segment::SectionIndex;
use skald_usage::LabelValues;

use crate::{
    error::CompactError,
    indexes::{INDEX_READS_MAX, map_sections},
    jobs::context::Context,
};

/// Label values of one tenant, and the times of their lines.
#[derive(Default)]
pub(super) struct StoredValues {
    hasher: RandomState,
    /// By the hash of name and value.
    values: HashMap<u64, Value>,
    /// The latest time that was asked for.
    end: Option<Timestamp>,
}

struct Value {
    /// The earliest time that was asked for. A line before it answers all questions.
    end: Timestamp,
    /// The time of the oldest line found.
    oldest: Timestamp,
}

impl StoredValues {
    /// Adds the question which of `values` have a line before `end`.
    pub(super) fn ask_for(&mut self, values: &LabelValues, end: Timestamp) {
        self.end = self.end.max(Some(end));
        for label in values.iter() {
            let value = self.values.entry(self.hasher.hash_one(label)).or_insert(Value { end, oldest: Timestamp::MAX });
            value.end = value.end.min(end);
        }
    }

    /// Reads indexes, newest first, until all questions are answered. A damaged section has no lines.
    pub(super) async fn look_up(&mut self, context: &Context, tenant: &TenantId) -> Result<(), CompactError> {
        let Some(end) = self.end else { return Ok(()) };
        let sections = context.state.view().sections(tenant, Timestamp::MIN..end);
        let mut sections: Vec<_> = sections.iter().map(|found| (found.object, found.section)).collect();
        sections.sort_by_key(|(_, section)| Reverse(section.tmin));
        let store = context.state.catalog().store();
        for chunk in sections.chunks(INDEX_READS_MAX) {
            let found = map_sections(store, context.rewriter.memory(), chunk, |_, index| Ok(self.find(index))).await?;
            for (hash, time) in found.into_iter().flatten().flatten() {
                self.values.entry(hash).and_modify(|value| value.oldest = value.oldest.min(time));
            }
            if self.values.values().all(|value| value.oldest < value.end) {
                break;
            }
        }
        Ok(())
    }

    /// Answers a question that was asked before the lookup.
    pub(super) fn has_line_before(&self, label: (&str, &str), end: Timestamp) -> bool {
        self.values.get(&self.hasher.hash_one(label)).is_some_and(|value| value.oldest < end)
    }

    /// Returns the time of the oldest line in a section for each of the values that it has.
    fn find(&self, index: &SectionIndex) -> HashMap<u64, Timestamp> {
        let mut found = HashMap::new();
        for stream in index.streams().iter() {
            let labels = stream.labels();
            let hashes = labels.iter().map(|label| self.hasher.hash_one(label));
            for hash in hashes.filter(|hash| self.values.contains_key(hash)) {
                let oldest = found.entry(hash).or_insert(stream.tmin);
                *oldest = stream.tmin.min(*oldest);
            }
        }
        found
    }
}
