//! Whether a process is in touch with enough ingesters.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skald_ring::{INGESTER_RING, Instance, RingConfig, Rings, State};

/// The ingesters that have taken writes, at one moment.
#[derive(Debug)]
pub struct Replicas {
    /// Each with the time since its last heartbeat.
    members: Vec<(Arc<Instance>, Duration)>,
    config: RingConfig,
}

impl Replicas {
    /// The ingesters in `rings`. Those that are known only from the bucket are left to the checks at startup.
    pub fn new(rings: &Rings, now_ms: u64, config: RingConfig) -> Self {
        let counts = |it: &Instance| it.state != State::Left && it.registered_ms != 0 && !it.is_restored();
        let records = rings.records(INGESTER_RING).filter(|record| counts(&record.instance));
        let members =
            records.map(|it| (Arc::clone(&it.instance), Duration::from_millis(now_ms.saturating_sub(it.seen_ms))));
        Self { members: members.collect(), config }
    }

    /// Their records.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.members.iter().map(|(instance, _)| &**instance)
    }

    /// The ids of those without a heartbeat for longer than `limit`.
    pub fn silent(&self, limit: Duration) -> BTreeSet<&str> {
        self.members.iter().filter(|(_, silence)| *silence > limit).map(|(instance, _)| instance.id.as_str()).collect()
    }

    /// Whether the ingesters other than the `missing` ones are too few for any write, or the smaller side of a partition.
    pub fn lack_quorum_without(&self, missing: &BTreeSet<&str>) -> bool {
        let present = self.domains(|id| !missing.contains(id));
        // Without replication, each side of a partition serves its own streams.
        let is_minority = self.config.quorum() > 1 && present * 2 < self.domains(|_| true);
        !missing.is_empty() && (present < self.config.quorum() || is_minority)
    }

    /// Whether the dependency fails if calls to the `unreachable` ingesters do. Those that are also `silent` are dead
    /// for all processes. On their own they do not count, or they would hide that one process reaches no ingester at all.
    pub fn fail_without(&self, unreachable: &BTreeSet<&str>, silent: &BTreeSet<&str>) -> bool {
        let fails_reads = self.domains(|id| unreachable.contains(id)) > self.config.tolerated_failures();
        self.lack_quorum_without(unreachable) || (fails_reads && !unreachable.is_subset(silent))
    }

    /// The number of failure domains with an included ingester: zones, or else ingesters.
    fn domains(&self, is_included: impl Fn(&str) -> bool) -> usize {
        let included = self.instances().filter(|it| is_included(&it.id));
        included.map(|it| if self.config.zone_awareness { &it.zone } else { &it.id }).collect::<BTreeSet<_>>().len()
    }
}
