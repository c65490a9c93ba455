//! The processes that the rings know. A process has a health report, and a record in the ring of some of its roles. Either
//! may be missing: an ingester that replays its WAL reports nothing yet, and a report of version 1.4 has no name.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_ring::{HEALTH_RING, INGESTER_RING, Incarnation, Instance, Record, Rings, State};

use super::one_line;
use crate::{
    Report, Timing, Work,
    roles::{ROLES, Roles},
};

/// One run of a process.
#[derive(Clone, Debug)]
pub struct Member {
    /// A record with its incarnation, zone and version, and with its address unless that is unknown.
    pub instance: Arc<Instance>,
    pub(super) name: Option<String>,
    pub(super) roles: Roles,
    pub(super) report: Option<Report>,
    /// Its state in the ring of ingesters.
    pub(super) ingester: Option<State>,
    /// The time since any of its records changed.
    pub(super) silence: Duration,
    /// Its last heartbeat, by its own clock.
    pub(super) heartbeat_ms: u64,
    /// True if it has stopped in order, or was forgotten. An ingester with unflushed lines stays.
    pub(super) has_left: bool,
    /// True if it has not answered before and after a heartbeat that says it is ready.
    pub is_port_unreachable: bool,
}

impl Member {
    /// All runs that `rings` know. `own` is the health record of the caller, which a process without peers does not publish.
    pub fn all(rings: &Rings, own: Instance, now_ms: u64) -> Vec<Self> {
        let mut runs: BTreeMap<(Option<Incarnation>, &str), Vec<(&str, &Record)>> = BTreeMap::new();
        for ring in [HEALTH_RING].into_iter().chain(ROLES.iter().filter_map(|(_, ring)| *ring)) {
            for record in rings.records(ring) {
                // A record from the bucket may have no incarnation.
                let id = if record.instance.incarnation.is_some() { "" } else { &record.instance.id };
                runs.entry((record.instance.incarnation, id)).or_default().push((ring, record));
            }
        }
        let of_own = runs.remove(&(own.incarnation, "")).unwrap_or_default();
        let mut own = Self::of_record(HEALTH_RING, Arc::new(own), Duration::ZERO);
        own.ingester = of_own.iter().find(|(ring, _)| *ring == INGESTER_RING).map(|(_, record)| record.instance.state);
        own.heartbeat_ms = now_ms;
        let others = runs.into_values().filter_map(|records| Self::of_records(&records, now_ms));
        others.chain([own]).collect()
    }

    /// Returns true if the process has not left, and its address is known.
    pub fn can_be_asked(&self) -> bool {
        !self.has_left && !self.instance.addr.is_empty()
    }

    /// Returns true if the last report is recent, shows a ready process, and is of a version that answers.
    pub fn should_answer(&self, timing: &Timing) -> bool {
        let is_ready = self.report.is_some_and(|report| report.is_ready);
        is_ready && !self.has_left && self.instance.process.is_some() && self.silence <= timing.heard
    }

    /// Returns true if a heartbeat has arrived within `time`.
    pub fn was_heard_within(&self, time: Duration) -> bool {
        self.silence <= time
    }

    fn of_record(ring: &str, instance: Arc<Instance>, silence: Duration) -> Self {
        let is_report = ring == HEALTH_RING;
        let (name, roles) = match &instance.process {
            Some(process) => (Some(one_line(&process.name)), Roles(process.roles)),
            None if is_report => (None, Roles::default()),
            None => {
                let roles = ROLES.iter().filter(|(_, own)| *own == Some(ring)).map(|(name, _)| *name);
                (Some(one_line(&instance.id)), Roles::named(roles))
            }
        };
        Self {
            name,
            roles,
            report: is_report.then(|| Report::from_token(instance.token)),
            ingester: (ring == INGESTER_RING).then_some(instance.state),
            silence,
            heartbeat_ms: instance.heartbeat_ms,
            has_left: instance.state == State::Left,
            is_port_unreachable: false,
            instance,
        }
    }

    /// Joins the records of one run, of which the health report comes first.
    fn of_records(records: &[(&str, &Record)], now_ms: u64) -> Option<Self> {
        let parts = records.iter().map(|(ring, record)| {
            // Another member has written the tombstone of a forgotten one.
            let heard_ms = if record.instance.forgotten { 0 } else { record.seen_ms };
            let silence = Duration::from_millis(now_ms.saturating_sub(heard_ms));
            Self::of_record(ring, Arc::clone(&record.instance), silence)
        });
        let mut member = parts.reduce(|all, part| Self {
            instance: if all.instance.addr.is_empty() { part.instance } else { all.instance },
            name: all.name.or(part.name),
            roles: all.roles | part.roles,
            ingester: all.ingester.or(part.ingester),
            silence: all.silence.min(part.silence),
            heartbeat_ms: all.heartbeat_ms.max(part.heartbeat_ms),
            has_left: all.has_left || part.has_left,
            ..all
        })?;
        if let Some(state) = member.ingester {
            member.has_left = state == State::Left;
        }
        let is_unnamed = records.iter().all(|(_, record)| record.instance.process.is_none());
        if is_unnamed && let Some(report) = member.report {
            // Version 1.4 shows the roles without a ring by their work. A scheduler has a querier's work only beside one.
            for (work, role) in [(Work::Tasks, Roles::QUERIER), (Work::Queries, Roles::FRONTEND)] {
                if report.works & work.bit() != 0 {
                    member.roles = member.roles | role;
                }
            }
        }
        Some(member)
    }

    pub(super) fn started_ms(&self) -> u64 {
        self.instance.incarnation.map_or(0, |run| run.started_ms)
    }

    /// The time for which it had run at its last heartbeat.
    pub(super) fn uptime(&self) -> Duration {
        Duration::from_millis(self.heartbeat_ms.saturating_sub(self.started_ms()))
    }
}
