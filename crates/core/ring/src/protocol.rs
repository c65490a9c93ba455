//! Versions of the protocol between processes, which members announce in their records.

use crate::{INDEX_GATEWAY_RING, INGESTER_RING, Record, RingConfig, Rings, State};

/// The version of this release.
pub const PROTOCOL: u32 = 3;

/// The oldest version beside which this release can run. Skald 1.4.0 announces it, but so does 1.3.0, which therefore
/// cannot be refused here.
const PEERS_FROM: u32 = 3;

/// A running member beside which this release cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this process refuses to join: the {ring} {id} runs Skald {version}, and a rolling upgrade must come from 1.4.0 \
     or later. Upgrade all processes to 1.4.0 first, or stop them all before you start this version"
)]
pub struct OldMember {
    ring: String,
    id: String,
    version: String,
}

impl Rings {
    /// Checks that the process `own_id` can run beside the other members.
    ///
    /// Records outlast their processes in the bucket, Consul and etcd. So that an upgrade with a stop of all processes
    /// works, only those with a recent heartbeat count, and none that is on its way out or that this process replaces.
    ///
    /// # Errors
    /// The first running member that is too old.
    pub fn check_protocols(&self, own_id: &str, now_ms: u64, config: &RingConfig) -> Result<(), OldMember> {
        let timeout_ms = config.heartbeat_timeout.as_millis() as u64;
        let is_running = |Record { instance, seen_ms, .. }: &Record| {
            let has_heartbeat = !instance.is_restored() && now_ms.saturating_sub(*seen_ms) <= timeout_ms;
            has_heartbeat && !matches!(instance.state, State::Leaving | State::Left) && instance.id != own_id
        };
        for ring in self.names() {
            let mut running = self.records(ring).filter(|record| is_running(record)).map(|record| &record.instance);
            if let Some(old) = running.find(|it| it.protocol < PEERS_FROM) {
                return Err(OldMember { ring: ring.to_owned(), id: old.id.clone(), version: old.version.clone() });
            }
        }
        Ok(())
    }

    /// Whether compactors may delete the delete records and SEALs that archives replace. A copy of the rings without a
    /// gateway or an ingester proves nothing, since its process may be cut off from the others.
    pub fn supports_archives(&self) -> bool {
        let has_member = |ring| self.records(ring).any(|record| record.instance.state != State::Left);
        !self.awaits_restore() && has_member(INGESTER_RING) && has_member(INDEX_GATEWAY_RING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DISTRIBUTOR_RING, Instance};

    #[test]
    fn only_another_running_member_of_an_old_protocol_is_refused() {
        let config = RingConfig::default();
        let timeout_ms = config.heartbeat_timeout.as_millis() as u64;
        for case @ (ring, id, state, protocol, silence_ms, is_refused) in [
            (INGESTER_RING, "other", State::Active, 1, timeout_ms, true),
            (DISTRIBUTOR_RING, "other", State::Pending, 0, 0, true),
            (INGESTER_RING, "other", State::Active, 2, 0, true),
            (INGESTER_RING, "other", State::Active, 3, 0, false),
            (INGESTER_RING, "other", State::Active, PROTOCOL + 1, 0, false),
            (INGESTER_RING, "other", State::Active, 1, timeout_ms + 1, false),
            (INGESTER_RING, "other", State::Leaving, 1, 0, false),
            (INGESTER_RING, "other", State::Left, 1, 0, false),
            (INGESTER_RING, "own", State::Active, 1, 0, false),
        ] {
            let mut rings = Rings::new();
            rings.update(ring, Instance { state, protocol, ..Instance::new(ring, id, "a:1") }, 1).unwrap();
            assert_eq!(rings.check_protocols("own", 1 + silence_ms, &config).is_err(), is_refused, "{case:?}");
        }
    }

    #[test]
    fn a_stored_record_of_an_old_protocol_is_no_running_member() {
        let mut rings = Rings::new();
        let old = Instance { protocol: 1, ..Instance::new(INGESTER_RING, "other", "a:1") };
        rings.restore(INGESTER_RING, old.to_stored(), 1);
        assert_eq!(rings.check_protocols("own", 1, &RingConfig::default()), Ok(()));
    }

    #[test]
    fn archives_need_a_complete_ring() {
        for (members, awaits_restore, expect) in [
            (&[INGESTER_RING, INDEX_GATEWAY_RING][..], false, true),
            (&[INGESTER_RING, INDEX_GATEWAY_RING], true, false),
            (&[INGESTER_RING], false, false),
            (&[INDEX_GATEWAY_RING], false, false),
        ] {
            let mut rings = Rings::new();
            rings.set_awaits_restore(awaits_restore);
            for &ring in members {
                rings.update(ring, Instance { state: State::Active, ..Instance::new(ring, "a", "a:1") }, 1).unwrap();
            }
            assert_eq!(rings.supports_archives(), expect, "{members:?} {awaits_restore}");
        }
    }
}
