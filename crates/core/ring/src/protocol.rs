//! Versions of the protocol between processes, which members announce in their records.

use crate::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Rings, State};

/// The version of this release. Skald 0.6.1 announces 1, and stored records of earlier releases may have 0.
pub const PROTOCOL: u32 = 2;

/// The first version that reads archives of delete requests, and knows retired logs.
const ARCHIVES_FROM: u32 = 2;

impl Rings {
    /// Whether compactors may delete the delete records and SEALs that archives replace. A copy of the rings without a
    /// gateway or an ingester proves nothing, since its process may be cut off from the others.
    pub fn supports_archives(&self) -> bool {
        let has_member = |ring| self.records(ring).any(|record| record.instance.state != State::Left);
        let is_complete = !self.awaits_restore() && has_member(INGESTER_RING) && has_member(INDEX_GATEWAY_RING);
        // A silent member counts, because it may return as it was.
        let mut records = [INGESTER_RING, INDEX_GATEWAY_RING, COMPACTOR_RING].into_iter().flat_map(|r| self.records(r));
        is_complete
            && records.all(|record| record.instance.state == State::Left || record.instance.protocol >= ARCHIVES_FROM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Instance;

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
