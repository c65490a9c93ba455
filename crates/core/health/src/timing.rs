//! The delays of the health model.

use std::time::Duration;

/// A short heartbeat timeout makes neither the network nor a busy peer faster.
const PROBE_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// The delays. Their comments give the values for the default heartbeat timeout of a minute.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Interval between decisions, and between probes that confirm a first failure: 1 s.
    pub tick: Duration,
    /// Interval between reports, and between other probes: 5 s.
    pub period: Duration,
    /// Interval between the probes of a process whose calls give no reason for one: 15 s.
    pub idle_period: Duration,
    /// A probe counts as failed from this time until it gets an answer: 3 s.
    pub probe_timeout: Duration,
    /// Time for which all probes must fail: 7.5 s.
    pub failure: Duration,
    /// The same for Kafka, where a rebalance of the group passes for a failure: 1 min.
    pub rebalance: Duration,
    /// Time for which all probes must pass again: 10 s. It doubles with each relapse.
    pub recovery: Duration,
    /// Limit of that doubling: 2 min.
    pub recovery_max: Duration,
    /// A failure within this time after a recovery is a relapse: 5 min.
    pub relapse: Duration,
    /// Time for which a process keeps suspecting the bucket after a probe has failed, was slow or needed retries: 1 min.
    pub suspicion: Duration,
    /// An ingester without a heartbeat for this long is not heard: 20 s.
    pub silence: Duration,
    /// Silence after which even ingesters that answer do not count, because the ring is about to drop them: 50 s.
    pub silence_max: Duration,
    /// Silence of all other processes after which a process is cut off, and age at which a report is ignored: 30 s.
    pub isolation: Duration,
    /// Time within which the next report of a running process arrives: 7.5 s.
    pub heard: Duration,
    /// Time that a process may be away for a restart, and then unready, before `/status` calls that a fault: 1 min.
    pub restart: Duration,
    /// The same for an ingester that replays its WAL: 5 min.
    pub replay: Duration,
}

impl Timing {
    /// The delays for this heartbeat timeout.
    pub fn new(timeout: Duration) -> Self {
        Self {
            tick: timeout / 60,
            period: timeout / 12,
            idle_period: timeout / 4,
            probe_timeout: (timeout / 20).max(PROBE_TIMEOUT_MIN),
            failure: timeout / 8,
            rebalance: timeout,
            recovery: timeout / 6,
            recovery_max: timeout * 2,
            relapse: timeout * 5,
            suspicion: timeout,
            silence: timeout / 3,
            silence_max: timeout * 5 / 6,
            isolation: timeout / 2,
            heard: timeout / 8,
            restart: timeout,
            replay: timeout * 5,
        }
    }

    /// Time after which a probe is given up: 11.5 s. One that takes this long makes its dependency fail on its own.
    pub fn probe_time_max(&self) -> Duration {
        self.probe_timeout + self.failure + self.tick
    }
}
