//! What a process tells its peers, as a record in [`HEALTH_RING`].
//!
//! The report takes the place of the record's token, because older versions drop unknown fields when they pass a record on.

use skald_ring::{HEALTH_RING, Incarnation, Instance, PROTOCOL, Process, Rings, State};

use crate::{
    dependency::{Dependencies, Dependency, WORK_BITS},
    roles::Roles,
    timing::Timing,
};

const READY_BIT: u32 = 1 << WORK_BITS;
const WORKS_MASK: u32 = READY_BIT - 1;
const DEPENDENCIES_MASK: u32 = 0xfff;
const FAILING_SHIFT: u32 = 8;
const SUSPECTED_SHIFT: u32 = 20;

/// The health of one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    /// A bit for each kind of its work.
    pub(crate) works: u8,
    pub(crate) is_ready: bool,
    pub(crate) failing: Dependencies,
    /// Those whose last probe has failed, and the bucket for a while after any trouble with it.
    pub(crate) suspected: Dependencies,
}

/// The identity of the process behind a report, so that people can tell which one it is, and peers can ask it for causes.
#[derive(Clone, Debug, Default)]
pub struct ProcessIdentity {
    /// Its id in the rings of its roles.
    pub name: String,
    /// Its roles.
    pub roles: Roles,
    /// Its gRPC address.
    pub addr: String,
    /// Empty if none is configured.
    pub zone: String,
    /// Its release.
    pub version: String,
}

impl Report {
    /// Whether the process suspects `dependency`. Its peers then probe too, so that none looks healthier only because
    /// it is idle.
    pub const fn suspects(&self, dependency: Dependency) -> bool {
        self.suspected.contains(dependency)
    }

    /// The record of the process `own`. Its id is the incarnation, because processes of different roles may share a name.
    pub fn to_record(self, own: Incarnation, identity: &ProcessIdentity) -> Instance {
        let token = u32::from(self.works)
            | if self.is_ready { READY_BIT } else { 0 }
            | u32::from(self.failing.0) << FAILING_SHIFT
            | u32::from(self.suspected.0) << SUSPECTED_SHIFT;
        Instance {
            token,
            incarnation: Some(own),
            state: State::Active,
            protocol: PROTOCOL,
            zone: identity.zone.clone(),
            version: identity.version.clone(),
            process: Some(Process { name: identity.name.clone(), roles: identity.roles.0 }),
            ..Instance::new(HEALTH_RING, &own.to_string(), &identity.addr)
        }
    }

    /// The current reports of the processes other than `own`.
    pub fn of_peers(rings: &Rings, own: Incarnation, now_ms: u64, timing: &Timing) -> Vec<Self> {
        let age_ms_max = timing.isolation.as_millis() as u64;
        let current = rings.records(HEALTH_RING).filter(|record| now_ms.saturating_sub(record.seen_ms) <= age_ms_max);
        let running = current.map(|record| &record.instance).filter(|peer| peer.state == State::Active);
        running.filter(|peer| peer.incarnation != Some(own)).map(|peer| Self::from_token(peer.token)).collect()
    }

    pub(crate) fn from_token(token: u32) -> Self {
        let dependencies = |shift: u32| Dependencies(((token >> shift) & DEPENDENCIES_MASK) as u16);
        Self {
            works: (token & WORKS_MASK) as u8,
            is_ready: token & READY_BIT != 0,
            failing: dependencies(FAILING_SHIFT),
            suspected: dependencies(SUSPECTED_SHIFT),
        }
    }
}
