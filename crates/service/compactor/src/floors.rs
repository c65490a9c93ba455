//! Derives the tenants' floors from the roots that this compactor sees, whoever has committed them. No I/O.

use skald_catalog::{Cutoffs, Root};
use skald_ring::{Floors, floor_slot};

/// The floors of all roots seen so far.
#[derive(Default)]
pub(crate) struct FloorTracker {
    pub(crate) floors: Floors,
    /// The newest root seen, and the times before which its cutoffs hide rows.
    generation: u64,
    cutoffs: Cutoffs,
}

impl FloorTracker {
    /// Takes note of `root`. Returns the slots that it raises, with their floors.
    pub(crate) fn observe(&mut self, root: &Root) -> Vec<(u32, u64)> {
        if root.generation <= self.generation {
            return Vec::new();
        }
        // A request's number is the generation that added it. A cutoff has none, so the first root seen with it counts.
        let deletes = root.deletes.iter().map(|request| (&request.tenant, request.number));
        let tenants = root.cutoffs.keys().chain(root.pending_cutoffs.keys());
        let cutoffs: Cutoffs =
            tenants.filter_map(|tenant| Some((tenant.clone(), root.hidden_before(tenant)?))).collect();
        let changed = cutoffs.iter().filter(|&(tenant, cutoff)| self.cutoffs.get(tenant) != Some(cutoff));
        let mut raised = Vec::new();
        for (tenant, generation) in deletes.chain(changed.map(|(tenant, _)| (tenant, root.generation))) {
            let slot = floor_slot(tenant.as_str());
            if self.floors.raise(slot, generation) {
                raised.push((slot, generation));
            }
        }
        self.generation = root.generation;
        self.cutoffs = cutoffs;
        raised
    }
}

#[cfg(test)]
mod tests {
    use skald_catalog::DeleteRequest;
    use skald_model::{TenantId, Timestamp};

    use super::*;

    #[test]
    fn only_new_requests_and_cutoffs_raise_a_floor() {
        let tenant = |name| TenantId::new(name).unwrap();
        let mut tracker = FloorTracker::default();
        // The generation, the number of a request of `a`, the cutoff of `b`, and then the floors of `a`, `b` and `c`.
        for (generation, request, cutoff, expect) in [
            (1, None, None, [0, 0, 0]),
            (4, Some(2), None, [2, 0, 0]),
            (5, Some(2), Some(100), [2, 5, 0]),
            (3, Some(2), Some(50), [2, 5, 0]),
            (6, None, Some(100), [2, 5, 0]),
            (8, Some(7), Some(200), [7, 8, 0]),
        ] {
            let mut root = Root { generation, ..Root::genesis(0) };
            root.cutoffs.extend(cutoff.map(|at| (tenant("b"), Timestamp(at))));
            root.deletes.extend(request.map(|number| DeleteRequest {
                number,
                tenant: tenant("a"),
                query: "{}".into(),
                from: Timestamp(0),
                through: Timestamp(1),
                created_at: Timestamp(1),
                sections: 0,
                rows: 0,
                finished_at: None,
            }));
            let mut announced = tracker.floors.clone();
            for (slot, floor) in tracker.observe(&root) {
                assert!(announced.raise(slot, floor));
            }
            assert_eq!(announced, tracker.floors);
            assert_eq!(["a", "b", "c"].map(|name| announced.of(name)), expect, "{generation}");
        }
    }
}
