//! OneRootPerGen, ConsumedIsMonotone and StepOnlyWhenYoung: the roots form one chain without gaps, their consumed
//! positions never decrease, and no gateway serves a root that may be garbage-collected.

use std::sync::Arc;

use skald_catalog::{Content, Root};
use skald_model::Writer;

use super::Violations;
use crate::settings::GRACE;

/// Every root that took effect, with the time at which it did, starting with the genesis.
pub(super) struct Roots(Vec<(Arc<Content>, i64)>);

impl Default for Roots {
    fn default() -> Self {
        Self(vec![(Arc::new(Content::genesis(0)), i64::MIN)])
    }
}

impl Roots {
    pub(super) fn newest(&self) -> &Arc<Content> {
        self.0.last().map(|(content, _)| content).expect("the genesis is never taken away")
    }

    /// Checks whether `root` is the next in the chain. `replaced` means that it overwrote another root.
    pub(super) fn follows(&self, root: &Root, replaced: bool, violations: &mut Violations) -> bool {
        let newest = self.newest().root();
        let generation = root.generation;
        if replaced {
            violations.add("OneRootPerGen", || format!("root {generation} is written over another one"));
            return false;
        }
        if generation <= newest.generation {
            // A delayed create that reused a garbage-collected generation. No reader may follow it.
            return false;
        }
        if generation != newest.generation + 1 || root.parent != newest.commit {
            let before = newest.generation;
            violations.add("OneRootPerGen", || format!("root {generation} does not follow root {before}"));
            return false;
        }
        if !root.consumed.covers(&newest.consumed) || !root.ended.is_superset(&newest.ended) {
            violations.add("ConsumedIsMonotone", || format!("falls at generation {generation}"));
        }
        true
    }

    pub(super) fn push(&mut self, content: Arc<Content>, now_ms: i64) {
        self.0.push((content, now_ms));
    }

    /// Time at which a root got its successor, or `None` while it is the newest.
    pub(super) fn superseded_at(&self, generation: u64) -> Option<i64> {
        self.0.get(generation as usize + 1).map(|&(_, at)| at)
    }

    /// Whether readers may still hold views of a root.
    pub(super) fn is_kept(&self, generation: u64, now_ms: i64) -> bool {
        self.superseded_at(generation).is_none_or(|at| now_ms - at < GRACE.as_millis() as i64)
    }

    /// Whether a root that readers may hold has yet to consume a position of a log.
    pub(super) fn needs_log(&self, writer: &Writer, seq: u64, now_ms: i64) -> bool {
        let before = self.0.partition_point(|(content, _)| content.root().consumed.get(writer) < seq);
        self.is_kept(before as u64 - 1, now_ms)
    }

    pub(super) fn served_from(&self, generation: u64, now_ms: i64, violations: &mut Violations) {
        if !self.is_kept(generation, now_ms) {
            violations.add("StepOnlyWhenYoung", || format!("an answer stands on root {generation}, which is expired"));
        }
    }
}
