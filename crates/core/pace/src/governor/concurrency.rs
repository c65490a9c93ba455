//! The adaptive concurrency limit: the number of requests that may be under way.
//!
//! Each *round* takes as many reads as ran at once. If they were quick and all permits were taken, the limit doubles. If they
//! were slow, it is halved on trial. That shortens the answers of a store that queues, or of a full link. A store that is
//! only slow answers no sooner, and gets its limit back.

use std::time::Duration;

use super::Read;

/// A cold query often runs in a new process, so the limit begins high.
const FIRST: usize = 128;
const MIN: usize = 8;
/// Each request takes a connection.
const MAX: usize = 512;

/// Reads are slow above twice this latency, or twice that of the idle store. A shorter queue harms nobody.
const TOLERATED_MIN: Duration = Duration::from_millis(400);
/// Differences of latency up to this factor are chance.
const NOISE: f64 = 1.25;
/// Time for which a failed trial is not repeated.
const TRIAL_PAUSE: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(super) struct ConcurrencyLimit {
    limit: usize,
    round: Round,
    /// The state before the halving that this round tries.
    trial: Option<Trial>,
    fastest: Duration,
    /// The latency that a trial could not shorten, and the time of that trial.
    unavoidable: Option<(Duration, Duration)>,
}

#[derive(Debug, Default)]
struct Round {
    began_at: Duration,
    running_max: usize,
    latencies: Vec<Duration>,
}

#[derive(Debug)]
struct Trial {
    limit: usize,
    latency: Duration,
}

impl ConcurrencyLimit {
    pub(super) fn new() -> Self {
        Self { limit: FIRST, round: Round::default(), trial: None, fastest: Duration::MAX, unavoidable: None }
    }

    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    pub(super) fn is_lowered(&self) -> bool {
        self.limit < FIRST || self.trial.is_some()
    }

    /// Goes back to the first limit, which bounds the refusals of the next burst.
    pub(super) fn forget_growth(&mut self) {
        self.limit = self.limit.min(FIRST);
        self.round.running_max = 0;
    }

    pub(super) fn start(&mut self, running: usize) {
        self.round.running_max = self.round.running_max.max(running.min(self.limit));
    }

    pub(super) fn observe(&mut self, read: Read, now: Duration) {
        self.fastest = self.fastest.min(read.latency());
        if read.started_at < self.round.began_at {
            return;
        }
        self.round.latencies.push(read.latency());
        if self.round.latencies.len() < self.round.running_max.max(MIN) {
            return;
        }
        let round = std::mem::replace(&mut self.round, Round { began_at: now, ..Round::default() });
        // The first reads of a burst meet no queue yet.
        let last = &round.latencies[round.latencies.len() * 3 / 4..];
        let latency = last.iter().sum::<Duration>() / last.len() as u32;
        self.adapt(latency, round.running_max, now);
    }

    fn adapt(&mut self, latency: Duration, running_max: usize, now: Duration) {
        if let Some(before) = self.trial.take()
            && latency.mul_f64(NOISE) > before.latency
        {
            self.limit = before.limit;
            self.unavoidable = Some((before.latency, now));
            return;
        }
        self.unavoidable.take_if(|(_, tried_at)| now > *tried_at + TRIAL_PAUSE);
        let tolerated = self.unavoidable.map_or(self.fastest, |(latency, _)| latency).max(TOLERATED_MIN);
        if latency > 2 * tolerated && running_max > MIN {
            self.trial = Some(Trial { limit: self.limit, latency });
            self.limit = (running_max / 2).max(MIN);
        } else if latency <= tolerated.mul_f64(NOISE) && (running_max == self.limit || self.limit < FIRST) {
            self.limit = (2 * self.limit).min(MAX);
        }
    }
}
