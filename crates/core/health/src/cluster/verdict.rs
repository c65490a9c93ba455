//! The one sentence: what fails, in which process, what users notice, and the section of the runbooks.

use std::collections::BTreeSet;

use skald_ring::State;

use super::{
    ClusterState, ClusterStatus, Member, Observations, Roles,
    fault::{CAUSES_FIRST, Fault},
    one_line,
    rows::{Readiness, Row},
};
use crate::{Dependency, Timing};

/// Number of processes that the sentence names.
const NAMED_MAX: usize = 3;

const PUSHES_FAIL: &str = "pushes fail";
const QUERIES_FAIL: &str = "queries fail";
const OLD_QUERIES_FAIL: &str = "queries of flushed lines fail";

struct Cluster<'a> {
    observations: &'a Observations,
    rows: &'a [Row<'a>],
    missing: Roles,
    /// The missing roles that no restart explains.
    overdue: Roles,
    /// The number of ingesters that the replication factor needs beyond those with a row.
    missing_ingesters: usize,
    /// False while a restart explains them.
    lacks_ingesters: bool,
}

pub(super) fn of(observations: &Observations, rows: &[Row<'_>], timing: &Timing) -> ClusterStatus {
    let present = rows.iter().fold(Roles::default(), |all, row| all | row.member.roles);
    let missing = Roles(Roles::REQUIRED.0 & !present.0);
    let members = || observations.members.iter().map(|(member, _)| member);
    // A new process may not have heard of all others yet.
    let is_new = members().any(|it| it.instance.incarnation == Some(observations.own) && it.uptime() <= timing.restart);
    // Once something fails anyway, a missing role is the likely cause.
    let has_symptoms = rows.iter().any(|row| !row.faults.is_empty());
    let recent = members().filter(|member| member.silence <= timing.restart && !has_symptoms);
    let restarting = recent.fold(Roles::default(), |all, member| all | member.roles);
    let overdue = if is_new { Roles::default() } else { Roles(missing.0 & !restarting.0) };
    let ingesters = rows.iter().filter(|row| row.member.roles.overlaps(Roles::INGESTER)).count();
    let missing_ingesters = observations.ring.replication_factor.saturating_sub(ingesters);
    let has_just_left = left_ingesters(observations).any(|member| member.silence <= timing.restart);
    let lacks_ingesters = missing_ingesters > 0 && !is_new && !has_just_left;
    let cluster = Cluster { observations, rows, missing, overdue, missing_ingesters, lacks_ingesters };
    let (state, verdict, runbook) = match cluster.cut_off().or_else(|| cluster.first_fault()) {
        Some((text, runbook)) => {
            (ClusterState::Failing, format!("{text}; see {runbook} in the runbooks."), Some(runbook))
        }
        None => match cluster.changes() {
            Some(changes) => (ClusterState::Changing, format!("Nothing fails so far, but {changes}."), None),
            None if rows.len() == 1 => {
                (ClusterState::Ok, "The server is ready, and reports no problem.".to_owned(), None)
            }
            None => {
                (ClusterState::Ok, format!("All {} processes are ready, and none reports a problem.", rows.len()), None)
            }
        },
    };
    ClusterStatus {
        state,
        verdict,
        runbook: runbook.map(str::to_owned),
        missing_roles: missing.names().map(str::to_owned).collect(),
        processes: rows.iter().map(Row::status).collect(),
    }
}

impl Cluster<'_> {
    /// If one process reaches none of many, the fault is more likely its own.
    fn cut_off(&self) -> Option<(String, &'static str)> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.rows.iter().partition(|row| row.member.instance.incarnation == Some(self.observations.own));
        let is_alone = others.len() > 2 && others.iter().all(|row| row.readiness == Readiness::Unreachable);
        let own = own.first().filter(|_| is_alone)?;
        let text = format!(
            "{}, which serves this page, reaches no other process, so either it is cut off from the network, or pushes and \
             queries fail",
            own.name()
        );
        Some((text, Fault::Dependency(Dependency::Gossip).runbook(own.member.roles)))
    }

    fn first_fault(&self) -> Option<(String, &'static str)> {
        CAUSES_FIRST.into_iter().find_map(|fault| {
            let affected: Vec<_> = self.rows.iter().filter(|row| row.cause(fault).is_some()).collect();
            let roles = affected.iter().fold(Roles::default(), |all, row| all | row.member.roles);
            let text = match fault {
                Fault::TooFewZones => one_line(self.observations.zone_problem.as_deref()?),
                Fault::TooFewIngesters if self.lacks_ingesters => {
                    let last = left_ingesters(self.observations).min_by_key(|member| member.silence);
                    let since = last.and_then(|it| it.name.as_ref()).map_or_else(String::new, |name| format!(" since {name} left"));
                    let (needed, consequences) = (self.observations.ring.replication_factor, self.consequences(fault, &[]));
                    let running = needed - self.missing_ingesters;
                    format!("The ring has {running} of the {needed} ingesters that common.replication_factor needs{since}, so {consequences}")
                }
                Fault::MissingRole if self.overdue != Roles::default() => {
                    let roles = list(self.overdue.names().map(str::to_owned).collect());
                    format!("No process runs the {roles}, so {}", self.consequences(fault, &[]))
                }
                _ => {
                    let first = affected.first()?;
                    let cause = match affected.iter().all(|row| row.cause(fault) == first.cause(fault)) {
                        true => first.cause(fault)?.to_owned(),
                        false => format!("{}: {}", first.name(), first.cause(fault)?),
                    };
                    let (names, consequences) = (names(&affected), self.consequences(fault, &affected));
                    format!("{names} {} ({cause}), so {consequences}", fault.predicate())
                }
            };
            Some((text, fault.runbook(roles)))
        })
    }

    /// What users notice of all faults together, and of `fault` in the `affected` processes.
    fn consequences(&self, fault: Fault, affected: &[&Row<'_>]) -> String {
        let mut texts: Vec<&str> = self.of_ingesters().into_iter().collect();
        let expected = self.rows.iter().fold(self.overdue, |all, row| all | row.member.roles);
        for role in expected.each().filter(|role| *role != Roles::INGESTER) {
            let runners = self.rows.iter().filter(|row| row.member.roles.overlaps(role));
            if !runners.clone().all(|row| is_stopped(row, role)) {
                continue;
            }
            let is_only = |dependencies: &[Dependency]| {
                let is_listed = |fault: Fault| dependencies.iter().any(|listed| fault == Fault::Dependency(*listed));
                let has_no_other = |row: &Row<'_>| {
                    row.faults.iter().all(|(fault, _)| is_listed(*fault) || !fault.stops().overlaps(role))
                };
                runners.clone().any(|row| row.readiness == Readiness::Ready && has_no_other(row))
            };
            texts.push(match role {
                Roles::DISTRIBUTOR => PUSHES_FAIL,
                Roles::COMPACTOR => "compaction waits",
                Roles::RULER if is_only(&[Dependency::BucketReads]) => "rules that read flushed lines fail",
                Roles::RULER if is_only(&[Dependency::Receivers, Dependency::Relay]) => "alerts are not delivered",
                Roles::RULER => "rules are not evaluated",
                Roles::KAFKA => "records wait in Kafka",
                _ if is_only(&[Dependency::BucketReads]) => OLD_QUERIES_FAIL,
                _ => QUERIES_FAIL,
            });
        }
        if texts.contains(&QUERIES_FAIL) {
            texts.retain(|text| *text != OLD_QUERIES_FAIL);
        }
        let cannot_flush = |row: &Row<'_>| {
            row.member.roles.overlaps(Roles::INGESTER)
                && row.cause(Fault::Dependency(Dependency::BucketWrites)).is_some()
        };
        if self.rows.iter().any(cannot_flush) && !texts.contains(&PUSHES_FAIL) {
            texts.push("new lines stay in the WAL until its disk is full");
        }
        if texts.contains(&"pushes and queries can fail") {
            texts.retain(|text| ![PUSHES_FAIL, QUERIES_FAIL, OLD_QUERIES_FAIL].contains(text));
        }
        let mut seen = BTreeSet::new();
        texts.retain(|text| seen.insert(*text));
        if !texts.is_empty() {
            return list(texts.into_iter().map(str::to_owned).collect());
        }
        let has_ingester =
            fault == Fault::TooFewIngesters || affected.iter().any(|row| row.member.roles.overlaps(Roles::INGESTER));
        match fault {
            Fault::Dependency(Dependency::Clock) => "whatever depends on the current time may be early or late",
            Fault::RejectedFiles => "the last valid version stays in effect",
            _ if has_ingester && fault.stops().overlaps(Roles::INGESTER) => {
                "some lines have fewer replicas, which users do not notice yet"
            }
            _ => "other processes do the work, and users should notice little",
        }
        .to_owned()
    }

    /// What users notice if more ingesters or zones fail than replication tolerates.
    fn of_ingesters(&self) -> Option<&'static str> {
        let ring = &self.observations.ring;
        let absent = if self.lacks_ingesters { self.missing_ingesters } else { 0 };
        let exceeds_tolerance = |is_lost: &dyn Fn(&Row<'_>) -> bool| {
            let lost = self.rows.iter().filter(|row| row.member.roles.overlaps(Roles::INGESTER) && is_lost(row));
            let domains = lost.map(|row| if ring.zone_awareness { &row.member.instance.zone } else { row.name() });
            domains.collect::<BTreeSet<&str>>().len() + absent > ring.replication_factor.saturating_sub(ring.quorum())
        };
        let is_down = |row: &Row<'_>| row.cause(Fault::Unreachable).or(row.cause(Fault::NotReady)).is_some();
        if self.overdue.overlaps(Roles::INGESTER) || exceeds_tolerance(&is_down) {
            return Some("pushes and queries can fail");
        }
        exceeds_tolerance(&|row| is_stopped(row, Roles::INGESTER)).then_some("pushes can fail")
    }

    /// Describes the processes that start or stop.
    fn changes(&self) -> Option<String> {
        let mut texts = Vec::new();
        for (readiness, word) in [
            (Readiness::Starting, "starting"),
            (Readiness::Stopping, "stopping"),
            (Readiness::Stopped, "stopped"),
            (Readiness::Silent, "silent"),
            (Readiness::NotReady, "not ready"),
        ] {
            let rows: Vec<_> = self.rows.iter().filter(|row| row.readiness == readiness).collect();
            if !rows.is_empty() {
                texts.push(format!("{} {} {word}", names(&rows), if rows.len() == 1 { "is" } else { "are" }));
            }
        }
        if self.missing != Roles::default() {
            texts.push(format!(
                "no process runs the {} at the moment",
                list(self.missing.names().map(str::to_owned).collect())
            ));
        }
        if self.missing_ingesters > 0 && !self.missing.overlaps(Roles::INGESTER) {
            texts.push("the ring has fewer ingesters than common.replication_factor at the moment".to_owned());
        }
        (!texts.is_empty()).then(|| texts.join(", and "))
    }
}

fn left_ingesters(observations: &Observations) -> impl Iterator<Item = &Member> {
    let members = observations.members.iter().map(|(member, _)| member);
    members.filter(|member| member.ingester == Some(State::Left))
}

fn is_stopped(row: &Row<'_>, role: Roles) -> bool {
    // A load balancer sends no request to an unready process.
    let gets_no_request = row.readiness == Readiness::NotReady && role.overlaps(Roles::DISTRIBUTOR | Roles::FRONTEND);
    gets_no_request || row.faults.iter().any(|(fault, _)| fault.stops().overlaps(role))
}

fn names(rows: &[&Row<'_>]) -> String {
    let name = |row: &&Row<'_>| match &row.member.name {
        Some(name) => name.clone(),
        None => format!("a {} of an older version", row.member.roles.names().next().unwrap_or("process")),
    };
    let more = (rows.len() > NAMED_MAX).then(|| format!("{} more", rows.len() - NAMED_MAX));
    list(rows.iter().take(NAMED_MAX).map(name).chain(more).collect())
}

/// `a, b and c`
fn list(mut items: Vec<String>) -> String {
    match items.pop() {
        Some(last) if !items.is_empty() => format!("{} and {last}", items.join(", ")),
        last => last.unwrap_or_default(),
    }
}
