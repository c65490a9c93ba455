//! One row for each process that runs, or that should run.

use std::time::Duration;

use skald_ring::State;

use super::{Description, Member, Observations, ProcessStatus, Roles, fault::Fault, one_line};
use crate::{Dependency, Timing};

/// The number of recent crashes under one name that make a crash loop.
const CRASHES_MIN: usize = 3;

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
    remove_replaced(&mut rows, observations, timing);
    for row in &mut rows {
        row.add_avoidance(observations, timing);
        row.add_crashes(observations, timing);
    }
    // Peers notice the loss of a process before its silence is long enough to be a fault of its own.
    let has_symptoms = rows.iter().any(|row| !row.faults.is_empty());
    for row in &mut rows {
        if has_symptoms && row.readiness == Readiness::Silent {
            row.readiness = Readiness::Unreachable;
            row.faults.extend(row.remarks.drain(..).take(1).map(|silence| (Fault::Unreachable, silence)));
        }
        row.faults.sort_by_key(|(fault, _)| fault.rank());
    }
    rows.sort_by(|a, b| (a.faults.is_empty(), a.name()).cmp(&(b.faults.is_empty(), b.name())));
    rows
}

/// Returns true if `later` is another run of the process `earlier`. The clock may have been corrected in between, so the
/// run that was heard last is the later one.
fn succeeds(later: &Member, earlier: &Member) -> bool {
    later.name.is_some()
        && later.name == earlier.name
        && later.roles.overlaps(earlier.roles)
        && (later.silence, earlier.started_ms()) < (earlier.silence, later.started_ms())
}

/// A Deployment replaces a crashed pod with one of another name. Each new name makes up for one process without a WAL.
fn remove_replaced(rows: &mut Vec<Row<'_>>, observations: &Observations, timing: &Timing) {
    let members = || observations.members.iter().map(|(member, _)| member);
    let is_first_run = |member: &&Member| !members().any(|other| succeeds(member, other));
    let mut newcomers: Vec<_> = members().filter(is_first_run).collect();
    newcomers.sort_by_key(|member| member.started_ms());
    rows.sort_by_key(|row| row.member.heartbeat_ms);
    let restart_ms = timing.restart.as_millis() as u64;
    rows.retain(|row| {
        let lost = row.member;
        let is_lost = matches!(row.readiness, Readiness::Silent | Readiness::Unreachable) && !lost.is_port_unreachable;
        if !is_lost || lost.roles.overlaps(Roles::INGESTER) {
            return true;
        }
        // A rollout starts the new pod shortly before it ends the old one. Two that started together are peers.
        let overlap_ms = if lost.uptime() > timing.restart * 2 { restart_ms } else { 0 };
        let replaces = |new: &&Member| {
            new.roles == lost.roles
                && new.name != lost.name
                && new.started_ms().saturating_add(overlap_ms) > lost.heartbeat_ms
        };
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
            None if member.is_port_unreachable => {
                row.readiness = Readiness::Unreachable;
                let cause = format!(
                    "its heartbeats arrive, but its gRPC port {} does not answer",
                    one_line(&member.instance.addr)
                );
                row.faults.push((Fault::Unreachable, cause));
            }
            // Version 1.4 never answers, so only a longer silence means anything.
            None if member.silence
                > if member.instance.process.is_some() { timing.heard } else { timing.idle_period } =>
            {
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
        // A failing bucket or WAL disk is the reason already.
        let reasons = [Dependency::BucketReads, Dependency::BucketWrites, Dependency::WalDisk];
        if let Some(error) = &description.flush_failure
            && reasons.into_iter().all(|reason| self.cause(Fault::Dependency(reason)).is_none())
        {
            self.faults.push((Fault::Flushes, one_line(error)));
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
        // The report does not say why, or for how long. A process that stops has closed its ports, and looks the same.
        if !report.is_ready {
            self.readiness = Readiness::NotReady;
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

    fn add_crashes(&mut self, observations: &Observations, timing: &Timing) {
        let earlier =
            observations.members.iter().filter(|(run, answer)| answer.is_none() && succeeds(self.member, run));
        let crashes = earlier.filter(|(run, _)| !run.has_left && run.silence <= timing.replay).count();
        if crashes >= CRASHES_MIN && self.member.uptime() <= timing.restart {
            self.faults.push((Fault::CrashLoop, format!("{crashes} crashes within {}", age(timing.replay))));
        }
    }

    fn add_avoidance(&mut self, observations: &Observations, timing: &Timing) {
        if !self.member.roles.overlaps(Roles::QUERIER)
            || !matches!(self.readiness, Readiness::Ready | Readiness::Silent)
        {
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
            zone: one_line(&self.member.instance.zone),
            version: one_line(&self.member.instance.version),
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
