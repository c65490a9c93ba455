//! The time by which lines are too old. Agents do not repeat such lines, so a clock that jumps must not decide it.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_model::Timestamp;
use skald_retention::TrustedTime;
use tokio::time::Instant;

/// Pushes within this time share one check of the clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Tells the time independently of this process's clock, if it can. That reveals a clock that was wrong from the start.
pub type TimeWitness = Arc<dyn Fn() -> Option<Timestamp> + Send + Sync>;

/// Checks the wall clock against its earlier readings and the witnesses.
pub(crate) struct AgeClock(Mutex<State>);

struct State {
    time: TrustedTime,
    checked_at: Instant,
    witnesses: Vec<TimeWitness>,
    /// The result of the last check: the reading, and the trusted time if that is earlier.
    verdict: Option<(Timestamp, Option<Timestamp>)>,
}

impl AgeClock {
    pub(crate) fn new(now: Timestamp) -> Self {
        let time = TrustedTime::new(now);
        Self(Mutex::new(State { time, checked_at: Instant::now(), witnesses: Vec::new(), verdict: None }))
    }

    pub(crate) fn add_witness(&self, witness: TimeWitness) {
        let mut state = self.0.lock();
        state.witnesses.push(witness);
        state.verdict = None;
    }

    /// Returns `now`, or an earlier time while that reading of the wall clock is in doubt.
    pub(crate) fn trusted(&self, now: Timestamp) -> Timestamp {
        let mut state = self.0.lock();
        let is_current = |&(reading, _): &(Timestamp, _)| {
            (reading.earlier_by(CHECK_INTERVAL)..reading.later_by(CHECK_INTERVAL)).contains(&now)
        };
        let earlier = match state.verdict.filter(is_current) {
            Some((_, earlier)) => earlier,
            None => state.check(now),
        };
        earlier.unwrap_or(now)
    }
}

impl State {
    fn check(&mut self, now: Timestamp) -> Option<Timestamp> {
        let checked_before = std::mem::replace(&mut self.checked_at, Instant::now());
        let passed = self.checked_at.saturating_duration_since(checked_before);
        self.time.advance(passed, passed);
        self.time.observe(now);
        let witnessed = self.witnesses.iter().filter_map(|witness| witness());
        let contrary = witnessed.filter(|time| time.later_by(TrustedTime::TOLERANCE) < now);
        let trusted = contrary.fold(self.time.trusted(), Timestamp::min);
        let earlier = (trusted < now).then_some(trusted);
        let was_trusted = self.verdict.is_none_or(|(_, earlier)| earlier.is_none());
        if earlier.is_some() && was_trusted {
            let seconds = (now.as_millis() - trusted.as_millis()) / 1000;
            tracing::warn!(
                seconds,
                "this distributor's clock has jumped ahead or is ahead of other clocks; using the earlier time to \
                 reject old lines: check the node's time synchronisation"
            );
        }
        self.verdict = Some((now, earlier));
        earlier
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const YEAR: Duration = Duration::from_hours(365 * 24);
    const START: Timestamp = Timestamp::from_secs(1_800_000_000);

    #[tokio::test(start_paused = true)]
    async fn age_is_judged_by_the_time_before_a_jump_until_that_has_held() {
        let clock = AgeClock::new(START);
        assert_eq!(clock.trusted(START.later_by(YEAR)), START);
        let almost = TrustedTime::HOLD - CHECK_INTERVAL;
        advance(almost).await;
        assert_eq!(clock.trusted(START.later_by(YEAR + almost)), START.later_by(almost));
        advance(CHECK_INTERVAL).await;
        let now = START.later_by(YEAR + TrustedTime::HOLD);
        assert_eq!(clock.trusted(now), now);
        assert_eq!(clock.trusted(START), START, "a step back is followed at once");
    }

    #[tokio::test(start_paused = true)]
    async fn a_witness_reveals_a_clock_that_was_ahead_from_the_start() {
        let now = START.later_by(YEAR);
        let slightly_behind = now.earlier_by(Duration::from_mins(1));
        for (witnessed, expect) in
            [(None, now), (Some(START), START), (Some(slightly_behind), now), (Some(Timestamp::MAX), now)]
        {
            let clock = AgeClock::new(now);
            clock.add_witness(Arc::new(move || witnessed));
            assert_eq!(clock.trusted(now), expect, "{witnessed:?}");
        }
    }
}
