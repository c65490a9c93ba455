//! Keeps a process from joining members that are too old for a rolling upgrade.
//!
//! Only a process that joins checks. Otherwise one old process that returns would stop a whole cluster.

use skald_gossip::Gossip;
use skald_ring::{OldMember, RingConfig};
use skald_server::Lifecycle;

use super::Shared;
use crate::store_check::FatalError;

impl Shared {
    /// Waits briefly for the peers, and fails if one is too old. A role calls it before it writes its ring record.
    pub(crate) async fn refuse_old_members(&self) -> Result<(), OldMember> {
        self.gossip.joined(self.join_wait()).await;
        check(&self.gossip, &self.identity.id, &self.ring)
    }

    /// Stops the process if one of the first peers that it meets is too old. This covers the roles that are in no ring,
    /// and peers that answer late.
    pub(crate) fn stop_beside_old_members(&self, lifecycle: &Lifecycle) {
        let (gossip, id) = (self.gossip.clone(), self.identity.id.clone());
        let checking = check_once_joined(gossip, id, self.ring, self.fatal_error.clone(), lifecycle.clone());
        tokio::spawn(lifecycle.shutdown_token().run_until_cancelled_owned(checking));
    }
}

async fn check_once_joined(
    gossip: Gossip,
    id: String,
    ring: RingConfig,
    fatal_error: FatalError,
    lifecycle: Lifecycle,
) {
    gossip.until_joined().await;
    if let Err(error) = check(&gossip, &id, &ring) {
        fatal_error.get_or_init(|| error.to_string());
        lifecycle.request_stop();
    }
}

fn check(gossip: &Gossip, id: &str, ring: &RingConfig) -> Result<(), OldMember> {
    gossip.snapshot().check_protocols(id, gossip.now_ms(), ring)
}

#[cfg(test)]
mod tests {
    use skald_ring::{INGESTER_RING, Instance, PROTOCOL};
    use skald_runtime::Clock;

    use super::*;

    #[tokio::test]
    async fn a_process_stops_beside_an_old_member_and_says_why() {
        let gossip = Gossip::in_process(Clock::fixed(1_000_000_000));
        let (fatal_error, lifecycle) = (FatalError::default(), Lifecycle::new());
        let meet = async |protocol, version: &str| {
            let peer = Instance { protocol, version: version.into(), ..Instance::new(INGESTER_RING, "a", "a:1") };
            gossip.update(INGESTER_RING, peer).unwrap();
            let ring = RingConfig::default();
            check_once_joined(gossip.clone(), "own".into(), ring, fatal_error.clone(), lifecycle.clone()).await;
        };
        meet(PROTOCOL, "1.4.0").await;
        assert_eq!(fatal_error.get(), None);

        meet(2, "1.2.0").await;
        lifecycle.stop_requested().await;
        let error = fatal_error.get().unwrap();
        assert!(error.contains("the ingester a runs Skald 1.2.0") && error.contains("to 1.4.0 first"), "{error}");
    }
}
