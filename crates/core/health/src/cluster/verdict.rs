//! The one sentence: what fails, in which process, what users notice, and the section of the runbooks.

use std::borrow::Borrow;

use skald_ring::State;

use super::{
    ClusterState, ClusterStatus, Member, Observations, Roles,
    consequences::{Consequences, Damage, mild_consequence},
    fault::{CAUSES_FIRST, Fault},
    one_line,
    rows::{Readiness, Row},
};
use crate::{Dependency, Timing};

/// Number of processes that the sentence names.
const NAMED_MAX: usize = 3;

/// A fault that the cluster has.
struct Finding<'a> {
    fault: Fault,
    /// The fault, with the names of its processes.
    text: String,
    affected: Vec<&'a Row<'a>>,
    /// The consequences if all other processes were healthy.
    own: Consequences,
}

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
    let (state, verdict, runbook) = match cluster.cut_off().or_else(|| cluster.main_fault()) {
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
        let own = own.first()?;
        if !is_alone {
            return None;
        }
        let text = format!(
            "{}, which serves this page, reaches no other process, so either it is cut off from the network, or pushes and \
             queries fail",
            own.name()
        );
        Some((text, Fault::Dependency(Dependency::Gossip).runbook(own.member.roles)))
    }

    /// Faults may be unrelated, like a crashed compactor and an outage of the bucket. So the first one that makes pushes or
    /// queries fail is named, and otherwise the first one.
    fn main_fault(&self) -> Option<(String, &'static str)> {
        let found = CAUSES_FIRST.into_iter().filter_map(|fault| self.finding(fault));
        let Finding { fault, text, affected, own } = found.min_by_key(|finding| !finding.own.fail_requests())?;
        let roles = affected.iter().fold(Roles::default(), |all, row| all | row.member.roles);
        if fault == Fault::TooFewZones {
            return Some((text, fault.runbook(roles)));
        }
        let all = self.consequences(&Vec::from_iter(self.rows), self.overdue, self.lacks_ingesters);
        let others = if all == own { "" } else { ", and there are further faults" };
        let consequences = if all.0.is_empty() { mild_consequence(fault, roles).to_owned() } else { list(all.0) };
        Some((format!("{text}{others}, so {consequences}"), fault.runbook(roles)))
    }

    /// Returns `None` unless the cluster has this fault.
    fn finding(&self, fault: Fault) -> Option<Finding<'_>> {
        let affected: Vec<_> = self.rows.iter().filter(|row| row.cause(fault).is_some()).collect();
        let text = match fault {
            Fault::TooFewZones => one_line(self.observations.zone_problem.as_deref()?),
            Fault::TooFewIngesters if self.lacks_ingesters => {
                let last = left_ingesters(self.observations).min_by_key(|member| member.silence);
                let since =
                    last.and_then(|it| it.name.as_ref()).map_or_else(String::new, |name| format!(" since {name} left"));
                let needed = self.observations.ring.replication_factor;
                let running = needed - self.missing_ingesters;
                format!("The ring has {running} of the {needed} ingesters that common.replication_factor needs{since}")
            }
            Fault::MissingRole if self.overdue != Roles::default() => {
                format!("No process runs the {}", list(self.overdue.names().collect()))
            }
            _ => {
                let first = affected.first()?;
                let cause = match affected.iter().all(|row| row.cause(fault) == first.cause(fault)) {
                    true => first.cause(fault)?.to_owned(),
                    false => format!("{}: {}", first.name(), first.cause(fault)?),
                };
                format!("{} {} ({cause})", names(&affected), fault.predicate())
            }
        };
        let overdue = if fault == Fault::MissingRole { self.overdue } else { Roles::default() };
        let is_of_ingesters =
            fault == Fault::TooFewIngesters || affected.iter().any(|row| row.member.roles.overlaps(Roles::INGESTER));
        let own = self.consequences(&affected, overdue, self.lacks_ingesters && is_of_ingesters);
        Some(Finding { fault, text, affected, own })
    }

    fn consequences(&self, faulty: &[&Row<'_>], missing_roles: Roles, lacks_ingesters: bool) -> Consequences {
        let missing_ingesters = if lacks_ingesters { self.missing_ingesters } else { 0 };
        Damage { ring: &self.observations.ring, rows: self.rows, faulty, missing_roles, missing_ingesters }
            .consequences()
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
            texts.push(format!("no process runs the {} at the moment", list(self.missing.names().collect())));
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

fn names(rows: &[&Row<'_>]) -> String {
    let name = |row: &&Row<'_>| match &row.member.name {
        Some(name) => name.clone(),
        None => format!("a {} of an older version", row.member.roles.names().next().unwrap_or("process")),
    };
    let more = (rows.len() > NAMED_MAX).then(|| format!("{} more", rows.len() - NAMED_MAX));
    list(rows.iter().take(NAMED_MAX).map(name).chain(more).collect())
}

/// `a, b and c`
fn list<T: Borrow<str>>(mut items: Vec<T>) -> String {
    match items.pop() {
        Some(last) if !items.is_empty() => format!("{} and {}", items.join(", "), last.borrow()),
        Some(only) => only.borrow().to_owned(),
        None => String::new(),
    }
}
