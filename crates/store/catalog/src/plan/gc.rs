//! Finds garbage: objects that no reader can need any more. No I/O.
//!
//! A root is kept while it is the newest or was superseded less than the grace period ago, because readers may hold
//! views of it. Objects that only older roots reference are garbage, and so are the flushed objects that the oldest
//! kept root has consumed.
//!
//! Every fold draws fresh keys, and every page carries the generation that wrote it. So an object that an expired root
//! references and no kept root does is garbage for good.
//!
//! Ages are measured by the bucket's clock, which stamps all objects. The caller must commit a root before deleting
//! orphans (`docs/format/catalog.md`, G1 to G3).

use std::{
    collections::{BTreeSet, HashSet},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};

use skald_model::{CommitVector, Writer};

use crate::{
    keys::{self, Shard},
    state::{Content, RootAge},
};

/// Grace period for superseded roots and the objects that only they reference. Much longer than a query runs.
///
/// It is not configurable: a reader that assumed a longer period than the compactor would find objects missing.
pub const GRACE: Duration = Duration::from_hours(2);

/// Returns the generation of the oldest root that must be kept: the newest one older than `grace`.
///
/// Returns `None` if there is none. Nothing is garbage then, because views of the empty bucket may be in use.
pub fn oldest_kept(roots: &[RootAge], now_ms: i64, grace: Duration) -> Option<u64> {
    let before = now_ms.saturating_sub(i64::try_from(grace.as_millis()).unwrap_or(i64::MAX));
    roots.iter().filter(|root| root.modified_ms <= before).map(|root| root.generation).max()
}

/// All that a series of roots references. Adding a root costs as much as it differs from the one before, and only the
/// last stays in memory.
#[derive(Debug, Default)]
pub struct References {
    segments: HashSet<Arc<str>>,
    pages: HashSet<u128>,
    /// Per log, the last flushed object that all of the roots have consumed.
    folded: CommitVector,
    last: Option<Content>,
}

impl References {
    /// The references of `roots`, in ascending order.
    pub fn of(roots: impl IntoIterator<Item = Content>) -> Self {
        let mut references = Self::default();
        roots.into_iter().for_each(|content| references.add(content));
        references
    }

    /// Adds the next root.
    pub fn add(&mut self, content: Content) {
        let last = self.last.take().unwrap_or_else(|| {
            self.folded = content.root().consumed.clone();
            Content::genesis(content.root().shard)
        });
        self.segments.extend(content.entries_beyond(&last).map(|entry| entry.object.clone()));
        self.pages.extend(content.root().pages.iter().map(|page| page.hash));
        self.folded =
            self.folded.iter().map(|(writer, seq)| (writer.clone(), seq.min(last_folded(&content, writer)))).collect();
        self.last = Some(content);
    }

    /// The root that was added last.
    pub fn last(&self) -> Option<&Content> {
        self.last.as_ref()
    }

    fn has_page(&self, key: &str) -> bool {
        keys::parse_page_key(key).is_some_and(|(_, hash)| self.pages.contains(&hash))
    }
}

/// Keys that may be deleted once a fence root, which no running job can have seen, is committed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Garbage {
    /// Folded objects.
    pub segments: BTreeSet<String>,
    /// Flushed objects, as sequence numbers per writer. Excludes SEALs.
    pub logs: Vec<(Writer, RangeInclusive<u64>)>,
    /// Pages of entries.
    pub pages: BTreeSet<String>,
    /// Keys within `logs` that must stay.
    spared: BTreeSet<String>,
}

impl Garbage {
    /// Finds the objects that the `expired` roots reference and the `kept` ones do not need. Adds the flushed objects
    /// above `collected` that all kept roots have consumed.
    pub fn find(shard: Shard, expired: &References, kept: &References, collected: &CommitVector) -> Self {
        let mut garbage = Self {
            segments: expired.segments.difference(&kept.segments).map(ToString::to_string).collect(),
            logs: kept.folded.iter().map(|(writer, seq)| (writer.clone(), collected.get(writer) + 1..=seq)).collect(),
            pages: expired.pages.difference(&kept.pages).map(|&hash| keys::page_key(shard, hash)).collect(),
            spared: BTreeSet::new(),
        };
        garbage.spare(kept);
        garbage
    }

    /// Adds the `listed` objects that no root of `kept` needs: the output of jobs that did not commit. They must be
    /// older than the grace period, and listed before the fence root is committed.
    pub fn add_orphans(&mut self, kept: &References, listed: impl IntoIterator<Item = String>, shard: Shard) {
        let pages_prefix = keys::pages_prefix(shard);
        for key in listed {
            if key.starts_with(&pages_prefix) {
                self.pages.insert(key);
            } else {
                self.segments.insert(key);
            }
        }
        self.spare(kept);
    }

    /// Takes out what the roots `kept` still need. A recovery can bring objects back into later roots, and an operator
    /// can put back an object whose loss is not settled.
    pub fn spare(&mut self, kept: &References) {
        self.segments.retain(|key| !kept.segments.contains(key.as_str()));
        self.pages.retain(|key| !kept.has_page(key));
        for (writer, span) in &mut self.logs {
            *span = *span.start()..=kept.folded.get(writer).min(*span.end());
        }
        self.logs.retain(|(_, span)| !span.is_empty());
        let losses = kept.last().into_iter().flat_map(|newest| &newest.root().losses);
        for key in losses.filter(|loss| !loss.state.is_settled()).filter_map(|loss| loss.subject.object()) {
            self.segments.remove(key);
            self.spared.insert(key.to_owned());
        }
    }

    /// Whether there is nothing to delete.
    pub fn is_empty(&self) -> bool {
        self.segments.is_empty() && self.logs.is_empty() && self.pages.is_empty()
    }

    /// All keys in the order of deletion: an object goes before the objects that reference it.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        let logs = self.logs.iter().flat_map(|(writer, span)| span.clone().map(|seq| keys::log_key(writer, seq)));
        let logs = logs.filter(|key| !self.spared.contains(key));
        let pages = self.pages.iter().filter_map(|key| keys::parse_page_key(key));
        let copies = pages.map(|(shard, hash)| keys::page_copy_key(shard, hash));
        self.segments.iter().cloned().chain(logs).chain(copies).chain(self.pages.iter().cloned())
    }

    /// Position up to which each log is deleted once all keys are.
    pub fn collected(&self) -> CommitVector {
        let mut collected = CommitVector::new();
        for (writer, span) in &self.logs {
            let deleted = span.clone().take_while(|&seq| !self.spared.contains(&keys::log_key(writer, seq)));
            collected.raise(writer, deleted.last().unwrap_or(0));
        }
        collected
    }
}

/// The last consumed position that is no SEAL. A SEAL tells a returning writer that its log has ended, and stays until
/// the log is retired.
fn last_folded(content: &Content, writer: &Writer) -> u64 {
    let root = content.root();
    root.consumed.get(writer).saturating_sub(root.ended.contains(writer).into())
}

#[cfg(test)]
mod tests;
