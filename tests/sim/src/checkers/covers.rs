//! VectorCovers and ViewIsMonotone: each response of a gateway covers the requested positions, and neither its
//! generation nor its covered positions are lower than in the previous response.

use std::{collections::HashMap, sync::Arc};

use skald_index_gateway::IndexGateway;
use skald_model::CommitVector;

use super::Violations;

/// The last response of each gateway.
#[derive(Default)]
pub(crate) struct Covers {
    /// Per gateway number: the instance, its generation and the positions it covered.
    last: HashMap<usize, (Arc<IndexGateway>, u64, CommitVector)>,
    pub(super) violations: Violations,
}

impl Covers {
    /// Records that gateway `i` restarted with empty memory.
    pub(crate) fn restarted(&mut self, i: usize) {
        self.last.remove(&i);
    }

    /// Checks a response of gateway `i`. A gateway's responses arrive here in the order in which it made them.
    pub(crate) fn answered(
        &mut self,
        i: usize,
        gateway: &Arc<IndexGateway>,
        need: &CommitVector,
        generation: u64,
        covers: &CommitVector,
    ) {
        if !covers.covers(need) {
            self.violations.add("VectorCovers", || format!("gateway {i} covers {covers:?} where {need:?} was needed"));
        }
        if let Some((instance, before, covered)) = self.last.get(&i)
            && Arc::ptr_eq(instance, gateway)
            && (generation < *before || !covers.covers(covered))
        {
            self.violations.add("ViewIsMonotone", || {
                format!("gateway {i} went from root {before} and {covered:?} to {generation} and {covers:?}")
            });
        }
        self.last.insert(i, (gateway.clone(), generation, covers.clone()));
    }
}
