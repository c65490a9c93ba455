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

    /// Whether the ingesters other than the `missing` ones are too few even for reads, or the smaller side of a partition.
    pub fn lack_quorum_without(&self, missing: &BTreeSet<&str>) -> bool {
        let is_present = |it: &Instance| !missing.contains(it.id.as_str());
        // With an even replication factor, reads need one replica less than writes.
        let are_too_few = self.domains(is_present) + self.config.tolerated_failures() < self.config.replication_factor;
        // Without replication, each side of a partition serves its own streams. Pushes miss no read-only ingester.
        let is_minority = self.config.quorum() > 1
            && self.domains(|it| it.has_place() && is_present(it)) * 2 < self.domains(Instance::has_place);
        !missing.is_empty() && (are_too_few || is_minority)
    }

    /// Whether the dependency fails if calls to the `unreachable` ingesters do. Those that are also `silent` are dead
    /// for all processes. On their own they do not count, or they would hide that one process reaches no ingester at all.
    pub fn fail_without(&self, unreachable: &BTreeSet<&str>, silent: &BTreeSet<&str>) -> bool {
        let is_unreachable = |it: &Instance| unreachable.contains(it.id.as_str());
        let fails_reads = self.domains(is_unreachable) > self.config.tolerated_failures();
        let fails_writes = self.domains(|it| !is_unreachable(it)) < self.config.quorum();
        self.lack_quorum_without(unreachable) || ((fails_reads || fails_writes) && !unreachable.is_subset(silent))
    }

    /// The number of zones that the replication factor needs beyond those with ingesters. Without any ingester it is 0,
    /// because zones are not the cause then.
    pub fn missing_zones(&self) -> usize {
        match self.domains(Instance::has_place) {
            zones @ 1.. if self.config.zone_awareness => self.config.replication_factor.saturating_sub(zones),
            _ => 0,
        }
    }

    /// The number of failure domains with an included ingester: zones, or else ingesters.
    fn domains(&self, is_included: impl Fn(&Instance) -> bool) -> usize {
        let included = self.instances().filter(|it| is_included(it));
        included.map(|it| if self.config.zone_awareness { &it.zone } else { &it.id }).collect::<BTreeSet<_>>().len()
    }
}
