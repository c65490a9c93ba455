//! Versions of the protocol between processes, which members announce in their records.

use crate::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Rings, State};

/// The version of this release. Releases before 0.4 announce 0, and pass on the versions of others.
pub const PROTOCOL: u32 = 2;

/// The first version with frames.
const FRAMES_FROM: u32 = 1;

/// The first version that reads archives of delete requests, and knows retired logs.
const ARCHIVES_FROM: u32 = 2;

impl Rings {
    /// Whether distributors may send frames. Ingesters must store them, and gateways and compactors must know that the
    /// copies of a flushed object are in write-ahead logs. A silent member counts, because it may return as it was.
    pub fn supports_frames(&self) -> bool {
        self.catalog_users_have(FRAMES_FROM)
    }

    /// Whether compactors may delete the delete records and SEALs that archives replace. A copy of the rings without a
    /// gateway or an ingester proves nothing, since its process may be cut off from the others.
    pub fn supports_archives(&self) -> bool {
        let has_member = |ring| self.records(ring).any(|record| record.instance.state != State::Left);
        let is_complete = !self.awaits_restore() && has_member(INGESTER_RING) && has_member(INDEX_GATEWAY_RING);
        is_complete && self.catalog_users_have(ARCHIVES_FROM)
    }

    fn catalog_users_have(&self, protocol: u32) -> bool {
        let mut records = [INGESTER_RING, INDEX_GATEWAY_RING, COMPACTOR_RING].into_iter().flat_map(|r| self.records(r));
        records.all(|record| record.instance.state == State::Left || record.instance.protocol >= protocol)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DISTRIBUTOR_RING, Instance};

    #[test]
    fn frames_need_every_ingester_gateway_and_compactor() {
        for (ring, state, protocol, expect) in [
            (INGESTER_RING, State::Active, PROTOCOL, true),
            (INGESTER_RING, State::Active, 0, false),
            (INGESTER_RING, State::Leaving, 0, false),
            (INGESTER_RING, State::Left, 0, true),
            (INDEX_GATEWAY_RING, State::Active, 0, false),
            (COMPACTOR_RING, State::Pending, 0, false),
            (DISTRIBUTOR_RING, State::Active, 0, true),
        ] {
            let mut rings = Rings::new();
            rings.update(ring, Instance { state, protocol, ..Instance::new(ring, "a", "a:1") }, 1).unwrap();
            assert_eq!(rings.supports_frames(), expect, "{ring} {state:?} {protocol}");
        }
    }

    #[test]
    fn archives_need_a_complete_ring_without_earlier_releases() {
        // the versions of an ingester, a gateway and a compactor | whether the stored records are awaited
        for (protocols, awaits_restore, expect) in [
            ([Some(2), Some(2), Some(2)], false, true),
            ([Some(2), Some(2), Some(2)], true, false),
            ([Some(1), Some(2), Some(2)], false, false),
            ([Some(2), Some(1), Some(2)], false, false),
            ([Some(2), Some(2), Some(1)], false, false),
            ([None, Some(2), Some(2)], false, false),
            ([Some(2), None, Some(2)], false, false),
        ] {
            let mut rings = Rings::new();
            rings.set_awaits_restore(awaits_restore);
            for (ring, protocol) in [INGESTER_RING, INDEX_GATEWAY_RING, COMPACTOR_RING].into_iter().zip(protocols) {
                let Some(protocol) = protocol else { continue };
                let instance = Instance { state: State::Active, protocol, ..Instance::new(ring, "a", "a:1") };
                rings.update(ring, instance, 1).unwrap();
            }
            assert_eq!(rings.supports_archives(), expect, "{protocols:?} {awaits_restore}");
        }
    }
}
