//! The course of one round: which job runs next, and what a failure means. No I/O.

use std::collections::BTreeSet;

use crate::{error::CompactError, summary::FoldSummary};

/// The jobs that take turns until no work is left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Job {
    Heal,
    Fold,
    Cut,
    Expire,
    Delete,
    Review,
    Merge,
    Summarise,
    WindowFilters,
}

/// A task that runs some of the jobs, one at a time. No queue waits for the jobs of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobQueue {
    /// Follows the logs.
    Fold,
    /// Rewrites folded sections.
    Merge,
    /// Scrubs, collects garbage and tidies up.
    Collect,
}

impl JobQueue {
    /// Most urgent first. Damage blocks the other jobs.
    pub(crate) fn jobs(self) -> &'static [Job] {
        match self {
            Self::Fold => &[Job::Heal, Job::Fold, Job::Review],
            Self::Merge => {
                &[Job::Heal, Job::Cut, Job::Expire, Job::Delete, Job::Merge, Job::Summarise, Job::WindowFilters]
            }
            Self::Collect => &[],
        }
    }
}

/// The work that a round takes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// What is due of this compactor's share.
    Due,
    /// All of its share.
    Share,
    /// Everything, whoever owns it.
    All,
    /// Everything, and the merges that otherwise wait for further folds.
    Final,
}

impl Scope {
    /// Whether the round does not wait for work to become due.
    pub(crate) fn is_forced(self) -> bool {
        self != Self::Due
    }
}

/// A round in progress. A job that fails sits out the rest of it, and the others go on.
#[derive(Default)]
pub(crate) struct Round {
    pub(crate) total: FoldSummary,
    stopped: BTreeSet<Job>,
    failed: BTreeSet<Job>,
    /// Whether the time is up, so that each job gets only one more turn.
    is_ending: bool,
    /// The objects on which jobs have failed.
    blamed: BTreeSet<String>,
    errors: Vec<CompactError>,
}

impl Round {
    pub(crate) fn may_run(&self, job: Job) -> bool {
        !self.stopped.contains(&job) && !self.failed.contains(&job)
    }

    /// Notes that `job` gets a turn.
    pub(crate) fn begin_turn(&mut self, job: Job) {
        if self.is_ending {
            self.stop(job);
        }
    }

    /// Leaves one more turn to each job, so that endless urgent work starves none of the others.
    pub(crate) fn begin_last_turns(&mut self) {
        self.is_ending = true;
    }

    /// Goes on after the last turns, with all jobs that have not failed.
    pub(crate) fn resume(&mut self) {
        self.is_ending = false;
        self.stopped.clear();
    }

    pub(crate) fn stop(&mut self, job: Job) {
        self.stopped.insert(job);
    }

    /// Notes the outcome of a step, and returns whether it succeeded.
    pub(crate) fn check<T>(&mut self, outcome: Result<T, impl Into<CompactError>>) -> bool {
        outcome.map_err(|error| self.errors.push(error.into())).is_ok()
    }

    /// Adds the outcome of another round.
    pub(crate) fn add(&mut self, outcome: Result<FoldSummary, CompactError>) {
        match outcome {
            Ok(summary) => self.total.add(&summary),
            Err(error) => self.errors.push(error),
        }
    }

    /// Notes that `job` has failed. Returns the object to blame, if the job may try again without it.
    pub(crate) fn fail(&mut self, job: Job, error: CompactError) -> Option<String> {
        if let Some(object) = error.unreadable_object()
            && self.blamed.insert(object.to_owned())
        {
            tracing::warn!(
                ?job, %error,
                "a compaction job cannot read an object; the compactor will check it for damage, and try to recover it"
            );
            return Some(object.to_owned());
        }
        // Healing goes on with its next object, unless the bucket is at fault.
        if job != Job::Heal || error.is_transient() {
            self.failed.insert(job);
        }
        self.errors.push(error);
        None
    }

    /// Whether a write has failed for lack of space.
    pub(crate) fn found_bucket_full(&self) -> bool {
        self.errors.iter().any(CompactError::is_full)
    }

    /// The work done, or the first error. Logs the other errors.
    pub(crate) fn finish(self) -> Result<FoldSummary, CompactError> {
        let mut errors = self.errors.into_iter();
        let first = errors.next();
        errors.for_each(|error| {
            tracing::warn!(
                %error,
                "another job of this compaction cycle failed; it will be retried"
            )
        });
        first.map_or(Ok(self.total), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The job that gets the next turn if all have work without end.
    fn turn(round: &mut Round) -> Option<Job> {
        let job = JobQueue::Merge.jobs().iter().copied().find(|&job| round.may_run(job))?;
        round.begin_turn(job);
        Some(job)
    }

    #[test]
    fn every_job_gets_a_turn_before_the_round_ends() {
        let mut round = Round::default();
        assert_eq!([turn(&mut round), turn(&mut round)], [Some(Job::Heal); 2]);
        round.begin_last_turns();
        assert_eq!(std::iter::from_fn(|| turn(&mut round)).collect::<Vec<_>>(), JobQueue::Merge.jobs());
        round.fail(Job::Delete, CompactError::Stopping);
        round.resume();
        assert!(round.may_run(Job::Expire) && !round.may_run(Job::Delete));
    }
}
