//! One row for each process that runs, or that should run.

use std::time::Duration;

use skald_ring::State;

use super::{Description, Member, Observations, ProcessStatus, Roles, fault::Fault};
use crate::{Dependency, Timing};

/// Limit on a cause, which may quote a whole response of the object store.
const CAUSE_CHARS_MAX: usize = 300;

/// Stands for the cause where only gossip tells of a process.
const UNKNOWN_CAUSE: &str = "its own /status has the cause";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    NotReady,
    Starting,
    Stopping,
    /// An ingester that has stopped with unflushed lines, and is expected back.
    Stopped,
    /// It has just missed its heartbeats.
    Silent,
    Unreachable,
}

pub(super) struct Row<'a> {
    pub(super) member: &'a Member,
    pub(super) readiness: Readiness,
    /// Each with its cause, in the order of their ranks.
    pub(super) faults: Vec<(Fault, String)>,
    remarks: Vec<String>,
}

pub(super) fn of<'a>(observations: &'a Observations, timing: &Timing) -> Vec<Row<'a>> {
    let all = &observations.members;
    let current = all.iter().filter(|(member, description)| {
        // Two processes that both answer may share the name of their host.
        let is_superseded = description.is_none() && all.iter().any(|(other, _)| succeeds(other, member));
        !member.has_left && !is_superseded
    });
    let mut rows: Vec<_> =
        current.map(|(member, description)| Row::new(member, description.as_ref(), timing)).collect();
    remove_replaced(&mut rows, observations);
    for row in &mut rows {
        row.add_avoidance(observations, timing);
        row.faults.sort_by_key(|(fault, _)| fault.rank());
    }
    rows.sort_by(|a, b| (a.faults.is_empty(), a.name()).cmp(&(b.faults.is_empty(), b.name())));
    rows
}

/// Whether `later` is another run of the process `earlier`. Its clock may have been corrected in between, so the run that
/// was heard last is the later one.
fn succeeds(later: &Member, earlier: &Member) -> bool {
    later.name.is_some()
        && later.name == earlier.name
        && later.roles.overlaps(earlier.roles)
        && (later.silence, earlier.started_ms()) < (earlier.silence, later.started_ms())
}

/// A Deployment replaces a crashed pod with one of another name. Each new name makes up for one process without a WAL.
fn remove_replaced(rows: &mut Vec<Row<'_>>, observations: &Observations) {
    let is_new_name = |member: &Member| !observations.members.iter().any(|(other, _)| succeeds(member, other));
    let running = rows.iter().filter(|row| row.readiness != Readiness::Unreachable).map(|row| row.member);
    let mut newcomers: Vec<_> = running.filter(|member| is_new_name(member)).collect();
    newcomers.sort_by_key(|member| member.started_ms());
    rows.sort_by_key(|row| row.member.heartbeat_ms);
    rows.retain(|row| {
        let lost = row.member;
        if row.readiness != Readiness::Unreachable || lost.roles.overlaps(Roles::INGESTER) {
            return true;
        }
        let replaces = |new: &&Member| new.roles == lost.roles && new.started_ms() > lost.heartbeat_ms;
        newcomers.iter().position(replaces).map(|position| newcomers.remove(position)).is_none()
    });
}

impl<'a> Row<'a> {
    fn new(member: &'a Member, description: Option<&Description>, timing: &Timing) -> Self {
        let mut row = Self { member, readiness: Readiness::Ready, faults: Vec::new(), remarks: Vec::new() };
        match description {
            Some(description) => row.add_description(description, timing),
            None if member.ingester == Some(State::Leaving) && member.silence <= timing.restart => {
                let is_heard = member.silence <= timing.period * 2;
                row.readiness = if is_heard { Readiness::Stopping } else { Readiness::Stopped };
            }
            None if member.silence > timing.isolation => {
                row.readiness = Readiness::Unreachable;
                let cause = match member.ingester {
                    _ if member.instance.is_restored() => "it has not come back since the cluster restarted".to_owned(),
                    Some(State::Leaving) => format!("it stopped {} ago, and has not come back", age(member.silence)),
                    _ => format!("no heartbeat for {}", age(member.silence)),
                };
                row.faults.push((Fault::Unreachable, cause));
            }
            None if member.silence > timing.idle_period => {
                row.readiness = Readiness::Silent;
                row.remarks.push(format!("no heartbeat for {}", age(member.silence)));
            }
            None => row.add_report(timing),
        }
        row
    }

    fn add_description(&mut self, description: &Description, timing: &Timing) {
        for (name, cause) in &description.failures {
            match Dependency::ALL.into_iter().find(|dependency| dependency.name() == name) {
                Some(dependency) => self.faults.push((Fault::Dependency(dependency), one_line(cause))),
                // A newer version knows more dependencies.
                None => self.remarks.push(format!("{name} fails: {}", one_line(cause))),
            }
        }
        match &description.unready {
            _ if description.is_stopping => self.readiness = Readiness::Stopping,
            Some(reason) => self.set_unready(one_line(reason), timing),
            None => {}
        }
        self.faults.extend(description.rejected_files.as_deref().map(|files| (Fault::RejectedFiles, one_line(files))));
    }

    /// Uses what gossip has brought, for a process that starts, has version 1.4, or does not answer this one.
    fn add_report(&mut self, timing: &Timing) {
        let Some(report) = self.member.report else {
            return self.set_unready("it is still starting".to_owned(), timing);
        };
        let failing = Dependency::ALL.into_iter().filter(|dependency| report.failing.contains(*dependency));
        self.faults.extend(failing.map(|dependency| (Fault::Dependency(dependency), UNKNOWN_CAUSE.to_owned())));
        if !report.is_ready {
            self.set_unready(UNKNOWN_CAUSE.to_owned(), timing);
        }
        if self.member.instance.process.is_some() {
            self.remarks
                .push(format!("did not answer this page; its last heartbeat was {} ago", age(self.member.silence)));
        }
    }

    fn set_unready(&mut self, reason: String, timing: &Timing) {
        let replays_wal = matches!(self.member.ingester, Some(State::Pending | State::Joining));
        let start_time_max = if replays_wal { timing.replay } else { timing.restart };
        self.readiness = Readiness::NotReady;
        // A failing dependency is the reason already.
        if !self.faults.is_empty() {
            return;
        }
        if self.member.uptime() <= start_time_max {
            self.readiness = Readiness::Starting;
            self.remarks.push(reason);
        } else {
            self.faults.push((Fault::NotReady, reason));
        }
    }

    fn add_avoidance(&mut self, observations: &Observations, timing: &Timing) {
        if !self.member.roles.overlaps(Roles::QUERIER) || self.readiness != Readiness::Ready {
            return;
        }
        let avoidances = observations.members.iter().flat_map(|(scheduler, description)| {
            let avoided = description.iter().flat_map(|description| &description.avoided);
            avoided
                .filter(|(name, _)| Some(name) == self.member.name.as_ref())
                .map(move |(_, has_failed)| (*has_failed, scheduler))
        });
        let Some((has_failed, scheduler)) = avoidances.max_by_key(|(has_failed, _)| *has_failed) else { return };
        let scheduler = scheduler.name.as_deref().unwrap_or("a scheduler");
        // A querier is late under load, and is avoided under its name for a moment after a restart.
        if has_failed && self.member.uptime() > timing.isolation {
            self.faults.push((Fault::Avoided, format!("avoided by {scheduler}")));
        } else {
            self.remarks.push(format!("{scheduler} prefers other queriers until this one answers its probes in time"));
        }
    }

    pub(super) fn name(&self) -> &str {
        self.member.name.as_deref().unwrap_or("unknown")
    }

    pub(super) fn cause(&self, fault: Fault) -> Option<&str> {
        self.faults.iter().find(|(own, _)| *own == fault).map(|(_, cause)| cause.as_str())
    }

    pub(super) fn status(&self) -> ProcessStatus {
        let faults = self.faults.iter().map(|(fault, cause)| format!("{} ({cause})", fault.predicate()));
        let readiness = match self.readiness {
            Readiness::Ready => "ready",
            Readiness::NotReady => "not ready",
            Readiness::Starting => "starting",
            Readiness::Stopping => "stopping",
            Readiness::Stopped => "stopped",
            Readiness::Silent => "silent",
            Readiness::Unreachable => "unreachable",
        };
        ProcessStatus {
            name: self.name().to_owned(),
            roles: self.member.roles.names().map(str::to_owned).collect(),
            zone: self.member.instance.zone.clone(),
            version: self.member.instance.version.clone(),
            readiness: readiness.to_owned(),
            is_failing: !self.faults.is_empty(),
            problems: faults.chain(self.remarks.iter().cloned()).collect(),
        }
    }
}

fn age(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

/// Fits `text` into a sentence.
pub(super) fn one_line(text: &str) -> String {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    match line.char_indices().nth(CAUSE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.trim_end_matches('.').to_owned(),
    }
}
