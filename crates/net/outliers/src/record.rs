//! What a caller knows of one peer, and which peers it prefers. Pure.

use std::time::Duration;

use skald_health::Status;
use tokio::time::Instant;

/// Pause between the probes of a peer that answers, and of one that does not.
pub(crate) const PROBE_PAUSE: Duration = Duration::from_secs(1);
const FAILED_PAUSE: Duration = Duration::from_secs(2);

/// The pause grows to this while probes stay late, so that they do not add to an overload.
const LATE_PAUSE_MAX: Duration = Duration::from_secs(10);

/// Pause between the probes of a working peer. Large queries keep it under suspicion all the time.
const SUSPECTED_PAUSE: Duration = Duration::from_secs(5);

/// Probes that an ejected peer must pass in a row. Each relapse doubles them, so that a bad link stays out.
const PASSES_MIN: u32 = 3;
const PASSES_MAX: u32 = 24;

/// Time within which a failure is a relapse, and for which a peer that has gone may return to its record.
pub(crate) const MEMORY: Duration = Duration::from_mins(1);

/// Returns the worst status at which one of these peers gets calls.
///
/// Overload makes probes late too. So degraded peers are ejected only while they do not outnumber the working ones.
pub(crate) fn worst_used(peers: impl Iterator<Item = Status> + Clone) -> Status {
    let count = |status| peers.clone().filter(|other| *other == status).count();
    match (count(Status::Working), count(Status::Degraded)) {
        (0, 0) => Status::Failing,
        (working, degraded) if degraded > working => Status::Degraded,
        _ => Status::Working,
    }
}

#[derive(Debug)]
pub(crate) struct Record {
    status: Status,
    is_suspected: bool,
    /// Whether a call has failed since the last probe.
    has_failed_call: bool,
    passes: u32,
    passes_needed: u32,
    judged_at: Option<Instant>,
    /// Time since which it has passed no probe.
    bad_since: Option<Instant>,
    restored_at: Option<Instant>,
    changed_at: Instant,
}

impl Record {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            status: Status::Working,
            is_suspected: false,
            has_failed_call: false,
            passes: 0,
            passes_needed: PASSES_MIN,
            judged_at: None,
            bad_since: None,
            restored_at: None,
            changed_at: now,
        }
    }

    pub(crate) fn status(&self) -> Status {
        self.status
    }

    pub(crate) fn suspect(&mut self, now: Instant) {
        self.is_suspected = true;
        self.changed_at = now;
    }

    pub(crate) fn note_failed_call(&mut self, now: Instant) {
        self.suspect(now);
        self.has_failed_call = true;
    }

    /// Whether more speaks against the peer than a suspicion.
    pub(crate) fn has_evidence(&self) -> bool {
        self.has_failed_call || self.status != Status::Working
    }

    /// Applies the `result` of a probe, or a failure that needs no probe.
    pub(crate) fn judge(&mut self, result: Status, now: Instant) {
        self.is_suspected = false;
        self.has_failed_call = false;
        self.judged_at = Some(now);
        self.changed_at = now;
        match (self.status, result) {
            (Status::Working, Status::Working) => {}
            (_, Status::Working) => self.pass(now),
            _ => self.eject(result, now),
        }
    }

    fn pass(&mut self, now: Instant) {
        self.bad_since = None;
        self.passes += 1;
        self.status = Status::Degraded;
        if self.passes >= self.passes_needed {
            self.status = Status::Working;
            self.restored_at = Some(now);
        }
    }

    fn eject(&mut self, status: Status, now: Instant) {
        let doubled = PASSES_MAX.min(2 * self.passes_needed);
        self.passes_needed = match self.status {
            Status::Working if self.restored_at.is_none_or(|at| now - at >= MEMORY) => PASSES_MIN,
            // A peer that is slow only under load is needed back soon.
            Status::Working if status == Status::Degraded => self.passes_needed,
            _ if self.passes > 0 => doubled,
            _ => self.passes_needed,
        };
        self.bad_since.get_or_insert(now);
        self.passes = 0;
        self.status = status;
    }

    pub(crate) fn is_probe_due(&self, now: Instant) -> bool {
        let pause = match self.status {
            Status::Working if !self.is_suspected => return false,
            Status::Working => SUSPECTED_PAUSE,
            Status::Degraded => {
                self.bad_since.map_or(PROBE_PAUSE, |since| ((now - since) / 2).clamp(PROBE_PAUSE, LATE_PAUSE_MAX))
            }
            Status::Failing => FAILED_PAUSE,
        };
        self.judged_at.is_none_or(|at| now - at >= pause)
    }

    pub(crate) fn is_expired(&self, now: Instant) -> bool {
        now - self.changed_at >= MEMORY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statuses(letters: &str) -> impl Iterator<Item = Status> + Clone {
        letters.chars().map(|letter| match letter {
            'g' => Status::Working,
            'd' => Status::Degraded,
            _ => Status::Failing,
        })
    }

    #[test]
    fn a_peer_is_ejected_only_for_better_ones() {
        for (peers, used) in [("gf", "g"), ("gfff", "g"), ("gd", "g"), ("gddf", "gdd"), ("df", "d"), ("ff", "ff")] {
            let worst = worst_used(statuses(peers));
            assert!(statuses(peers).filter(|status| *status <= worst).eq(statuses(used)), "{peers}");
        }
    }

    #[test]
    fn relapses_lengthen_an_ejection() {
        let long_ago = format!("fgf{}f", "g".repeat(70));
        // The results of one probe a second, and the passes that restore the peer after them.
        for (results, expect) in [
            ("gg", 0),
            ("d", 3),
            ("dffff", 3),
            ("fg", 2),
            ("fggd", 6),
            ("fgggf", 6),
            ("dgggd", 3),
            ("fgfgfgfgfgf", PASSES_MAX),
            (&long_ago, 3),
        ] {
            let mut now = Instant::now();
            let mut record = Record::new(now);
            for result in statuses(results) {
                now += PROBE_PAUSE;
                record.judge(result, now);
            }
            let mut passes = 0;
            while record.status() != Status::Working {
                record.judge(Status::Working, now);
                passes += 1;
            }
            assert_eq!(passes, expect, "{results}");
        }
    }
}
