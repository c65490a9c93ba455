//! The consequences of faults for users.

use std::{collections::BTreeSet, ptr};

use skald_ring::RingConfig;

use super::{
    Roles,
    fault::Fault,
    rows::{Readiness, Row},
};
use crate::Dependency;

const PUSHES_FAIL: &str = "pushes fail";
const PUSHES_CAN_FAIL: &str = "pushes can fail";
const QUERIES_FAIL: &str = "queries fail";
const OLD_QUERIES_FAIL: &str = "queries of flushed lines fail";
const BOTH_CAN_FAIL: &str = "pushes and queries can fail";

/// Some or all of the faults of a cluster.
pub(super) struct Damage<'a> {
    pub(super) ring: &'a RingConfig,
    /// All processes.
    pub(super) rows: &'a [Row<'a>],
    /// The processes whose faults count. The others are taken to be healthy.
    pub(super) faulty: &'a [&'a Row<'a>],
    pub(super) missing_roles: Roles,
    /// The number of ingesters that the replication factor needs beyond those with a row.
    pub(super) missing_ingesters: usize,
}

/// Clauses such as "queries fail". Empty if other processes make up for the faults.
#[derive(PartialEq, Eq)]
pub(super) struct Consequences(pub(super) Vec<&'static str>);

impl Consequences {
    pub(super) fn fail_requests(&self) -> bool {
        let failures = [PUSHES_FAIL, PUSHES_CAN_FAIL, QUERIES_FAIL, OLD_QUERIES_FAIL, BOTH_CAN_FAIL];
        self.0.iter().any(|text| failures.contains(text))
    }
}

impl Damage<'_> {
    pub(super) fn consequences(&self) -> Consequences {
        let expected = self.rows.iter().fold(self.missing_roles, |all, row| all | row.member.roles);
        let of_roles = expected.each().filter(|role| *role != Roles::INGESTER).filter_map(|role| self.of_role(role));
        let mut texts: Vec<_> = self.of_ingesters().into_iter().chain(of_roles).collect();
        if texts.contains(&QUERIES_FAIL) {
            texts.retain(|text| *text != OLD_QUERIES_FAIL);
        }
        if texts.contains(&PUSHES_FAIL) {
            texts.retain(|text| *text != PUSHES_CAN_FAIL);
        }
        let cannot_flush = |row: &&Row<'_>| {
            row.member.roles.overlaps(Roles::INGESTER)
                && row.cause(Fault::Dependency(Dependency::BucketWrites)).or(row.cause(Fault::Flushes)).is_some()
        };
        if self.faulty.iter().any(cannot_flush) && !texts.contains(&PUSHES_FAIL) {
            texts.push("new lines stay in the WAL until its disk is full");
        }
        if texts.contains(&BOTH_CAN_FAIL) {
            texts.retain(|text| ![PUSHES_FAIL, QUERIES_FAIL, OLD_QUERIES_FAIL].contains(text));
        }
        let mut seen = BTreeSet::new();
        texts.retain(|text| seen.insert(*text));
        Consequences(texts)
    }

    /// The consequence if no process does the work of `role`.
    fn of_role(&self, role: Roles) -> Option<&'static str> {
        let runners = self.rows.iter().filter(|row| row.member.roles.overlaps(role));
        let is_faulty = |row: &Row<'_>| self.faulty.iter().any(|faulty| ptr::eq(*faulty, row));
        if !runners.clone().all(|row| is_stopped(row, role) && is_faulty(row)) {
            return None;
        }
        let is_only = |dependencies: &[Dependency]| {
            let is_listed = |fault: Fault| dependencies.iter().any(|listed| fault == Fault::Dependency(*listed));
            let has_no_other =
                |row: &Row<'_>| row.faults.iter().all(|(fault, _)| is_listed(*fault) || !fault.stops().overlaps(role));
            runners.clone().any(|row| row.readiness == Readiness::Ready && has_no_other(row))
        };
        Some(match role {
            Roles::DISTRIBUTOR => PUSHES_FAIL,
            Roles::COMPACTOR => "compaction waits",
            Roles::RULER if is_only(&[Dependency::BucketReads]) => "rules that read flushed lines fail",
            Roles::RULER if is_only(&[Dependency::Receivers, Dependency::Relay]) => "alerts are not delivered",
            Roles::RULER => "rules are not evaluated",
            Roles::KAFKA => "records wait in Kafka",
            _ if is_only(&[Dependency::BucketReads]) => OLD_QUERIES_FAIL,
            _ => QUERIES_FAIL,
        })
    }

    /// The consequence if more ingesters or zones fail than replication tolerates.
    fn of_ingesters(&self) -> Option<&'static str> {
        let ring = self.ring;
        let exceeds_tolerance = |is_lost: &dyn Fn(&Row<'_>) -> bool| {
            let lost = self.faulty.iter().filter(|row| row.member.roles.overlaps(Roles::INGESTER) && is_lost(row));
            let domains = lost.map(|row| if ring.zone_awareness { &row.member.instance.zone } else { row.name() });
            domains.collect::<BTreeSet<&str>>().len() + self.missing_ingesters
                > ring.replication_factor.saturating_sub(ring.quorum())
        };
        let is_down = |row: &Row<'_>| {
            [Fault::Unreachable, Fault::CrashLoop, Fault::NotReady].into_iter().any(|fault| row.cause(fault).is_some())
        };
        if self.missing_roles.overlaps(Roles::INGESTER) || exceeds_tolerance(&is_down) {
            return Some(BOTH_CAN_FAIL);
        }
        exceeds_tolerance(&|row| is_stopped(row, Roles::INGESTER)).then_some(PUSHES_CAN_FAIL)
    }
}

/// The consequence of `fault` in processes with these `roles`, if no role has stopped altogether.
pub(super) fn mild_consequence(fault: Fault, roles: Roles) -> &'static str {
    let has_ingester = fault == Fault::TooFewIngesters || roles.overlaps(Roles::INGESTER);
    match fault {
        Fault::Dependency(Dependency::Clock) => "whatever depends on the current time may be early or late",
        Fault::RejectedFiles => "the last valid version stays in effect",
        _ if has_ingester && fault.stops().overlaps(Roles::INGESTER) => {
            "some lines have fewer replicas, which users do not notice yet"
        }
        _ => "other processes do the work, and users should notice little",
    }
}

fn is_stopped(row: &Row<'_>, role: Roles) -> bool {
    // A load balancer sends no request to an unready process.
    let gets_no_request = row.readiness == Readiness::NotReady && role.overlaps(Roles::DISTRIBUTOR | Roles::FRONTEND);
    gets_no_request || row.faults.iter().any(|(fault, _)| fault.stops().overlaps(role))
}
