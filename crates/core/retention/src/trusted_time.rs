//! The time by which something may be destroyed or refused for good.
//!
//! Every reading of a clock is advanced by the time that has passed since, and counts for [`TrustedTime::HOLD`] of
//! running after the clock has left it. The trusted time is the earliest of these readings. So a step back is followed
//! at once, and each jump forward once it has held.

use std::time::Duration;

use skald_model::Timestamp;

/// Readings that are closer than this are kept as one. Clocks drift, and a bucket's may count whole seconds.
const JITTER: Duration = Duration::from_mins(1);

/// Limit on the earlier readings. Further jumps are followed together with the last one.
const READINGS_MAX: usize = 32;

/// An earlier reading of a clock, continued as if the clock had not jumped forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The reading, advanced by the time that has passed since.
    pub time: Timestamp,
    /// Running time since the clock has left it.
    pub age: Duration,
}

/// The recent readings of one clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustedTime {
    latest: Timestamp,
    /// Before `latest`, by ascending time and descending age.
    earlier: Vec<Reading>,
    /// The highest trusted time of the last [`Self::HOLD`].
    peak: Reading,
}

impl TrustedTime {
    /// Running time for which a jump forward must hold.
    pub const HOLD: Duration = Duration::from_hours(2);

    /// Sum of the jumps within [`Self::HOLD`] that are followed at once. Restarts look like small jumps.
    pub const TOLERANCE: Duration = Duration::from_mins(15);

    /// Begins with a reading that nothing contradicts.
    pub fn new(now: Timestamp) -> Self {
        Self { latest: now, earlier: Vec::new(), peak: Reading { time: now, age: Duration::ZERO } }
    }

    /// Continues from the output of [`Self::parts`].
    pub fn from_parts(latest: Timestamp, earlier: Vec<Reading>, peak: Reading) -> Self {
        let mut time = Self { latest, earlier, peak };
        time.normalise();
        time
    }

    /// The latest reading, the earlier ones and the peak.
    pub fn parts(&self) -> (Timestamp, &[Reading], Reading) {
        (self.latest, &self.earlier, self.peak)
    }

    /// Lets time pass by a monotonic clock. `running` is the part of it in which the machine was not suspended.
    pub fn advance(&mut self, passed: Duration, running: Duration) {
        self.latest = self.latest.later_by(passed);
        for reading in self.earlier.iter_mut().chain([&mut self.peak]) {
            reading.time = reading.time.later_by(passed);
            reading.age = reading.age.saturating_add(running);
        }
        self.normalise();
    }

    /// Adds a reading of the clock.
    ///
    /// Call [`Self::advance`] first.
    pub fn observe(&mut self, now: Timestamp) {
        self.earlier.push(Reading { time: self.latest, age: Duration::ZERO });
        self.latest = now;
        self.normalise();
    }

    /// Adds the readings of another process, which are advanced to the same moment.
    pub fn merge(&mut self, other: &Self) {
        self.earlier.extend(&other.earlier);
        self.earlier.push(Reading { time: other.latest, age: Duration::ZERO });
        self.normalise();
    }

    /// The latest reading.
    pub fn latest(&self) -> Timestamp {
        self.latest
    }

    /// The latest reading, or an earlier time while a jump has not held.
    pub fn trusted(&self) -> Timestamp {
        let Some(earliest) = self.earlier.first() else { return self.latest };
        let limit = earliest.time.later_by(Self::TOLERANCE);
        let times = self.earlier.iter().map(|reading| reading.time).chain([self.latest]);
        times.filter(|&time| time <= limit).fold(earliest.time, Timestamp::max)
    }

    /// The trusted time, or the one before a recent step back.
    pub fn peak(&self) -> Timestamp {
        self.peak.time
    }

    fn normalise(&mut self) {
        let mut readings = std::mem::take(&mut self.earlier);
        readings.retain(|reading| reading.age < Self::HOLD && reading.time < self.latest);
        readings.sort_unstable_by_key(|reading| (reading.time, reading.age));
        for reading in readings {
            let is_full = self.earlier.len() == READINGS_MAX;
            match self.earlier.last_mut() {
                // An earlier time counts for at least as long.
                Some(last) if last.age <= reading.age => {}
                Some(last) if is_full || reading.time < last.time.later_by(JITTER) => last.age = reading.age,
                _ => self.earlier.push(reading),
            }
        }
        let trusted = self.trusted();
        let has_held = self.peak.age >= Self::HOLD && trusted == self.latest;
        if has_held || self.peak.time <= trusted.later_by(Self::TOLERANCE) {
            self.peak = Reading { time: trusted, age: Duration::ZERO };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60;
    const YEAR: i64 = 365 * DAY;

    fn minutes(count: i64) -> Duration {
        Duration::from_secs(count as u64 * 60)
    }

    /// Moves the clock by each first number of minutes, and then runs for the second with a reading every minute.
    fn after(steps: &[(i64, i64)]) -> TrustedTime {
        let mut time = TrustedTime::new(Timestamp::from_secs(50 * YEAR * 60));
        for &(jump, running) in steps {
            // A restart in between changes nothing.
            let (latest, earlier, peak) = time.parts();
            time = TrustedTime::from_parts(latest, earlier.to_vec(), peak);
            time.observe(Timestamp(time.latest().0 + Timestamp::from_secs(jump * 60).0));
            run(&mut time, running);
        }
        time
    }

    fn run(time: &mut TrustedTime, count: i64) {
        for _ in 0..count {
            time.advance(minutes(1), minutes(1));
            time.observe(time.latest());
        }
    }

    fn minutes_before_latest(time: &TrustedTime, at: Timestamp) -> i64 {
        (time.latest().as_millis() - at.as_millis()) / 60_000
    }

    fn doubt(time: &TrustedTime) -> i64 {
        minutes_before_latest(time, time.trusted())
    }

    #[test]
    fn a_jump_forward_is_followed_once_it_has_held_and_a_step_back_at_once() {
        // jumps and running times | minutes in doubt
        let cases: [(&[(i64, i64)], i64); 12] = [
            (&[(0, 500)], 0),
            (&[(15, 0)], 0),
            (&[(16, 0)], 16),
            (&[(10, 1), (10, 1), (10, 1)], 20),
            (&[(10, 120), (10, 120), (10, 0)], 0),
            (&[(YEAR, 119)], YEAR),
            (&[(YEAR, 60), (0, 59), (0, 1)], 0),
            (&[(YEAR, 119), (-YEAR, 0)], 0),
            (&[(YEAR, 119), (-YEAR, 1), (YEAR, 119)], YEAR),
            (&[(30 * DAY, 100), (YEAR, 20)], YEAR),
            (&[(-YEAR, 0)], 0),
            (&[(-YEAR, 1), (YEAR, 119)], YEAR),
        ];
        for (steps, expect) in cases {
            assert_eq!(doubt(&after(steps)), expect, "{steps:?}");
        }
    }

    #[test]
    fn daily_gaps_keep_the_trusted_time_a_bounded_way_behind() {
        // minutes of running a day | most days in doubt
        for (running, days_max) in [(50, 2), (5, 23), (1, 240)] {
            for days in [300, 400, 500] {
                let time = after(&vec![(DAY, running); days]);
                assert!((DAY..=days_max * DAY).contains(&doubt(&time)), "{running} {days}: {}", doubt(&time));
                assert!(time.parts().1.len() <= READINGS_MAX);
            }
        }
    }

    #[test]
    fn drift_is_no_jump() {
        let mut time = after(&[]);
        for _ in 0..10 * DAY {
            time.advance(minutes(1), minutes(1));
            time.observe(time.latest().later_by(Duration::from_secs(1)));
            assert_eq!(time.trusted(), time.latest());
        }
    }

    #[test]
    fn a_jump_does_not_hold_while_the_machine_sleeps() {
        let mut time = after(&[(YEAR, 3)]);
        time.advance(minutes(DAY), minutes(1));
        assert_eq!(doubt(&time), YEAR);
    }

    #[test]
    fn a_peer_holds_a_jump_back_unless_it_sees_it_too() {
        for (jump_of_peer, expect) in [(0, YEAR), (YEAR, 0)] {
            let mut own = after(&[(YEAR, 0)]);
            let mut peer = after(&[(jump_of_peer, 0)]);
            for _ in 0..25 {
                run(&mut own, 5);
                run(&mut peer, 5);
                own.merge(&peer);
                peer.merge(&own);
            }
            assert_eq!((doubt(&own), doubt(&peer)), (expect, 0));
        }
    }

    #[test]
    fn the_peak_outlasts_a_short_step_back() {
        // jumps and running times | minutes from the peak to the latest reading
        let cases: [(&[(i64, i64)], i64); 4] =
            [(&[(YEAR, 119)], YEAR), (&[(-YEAR, 119)], -YEAR), (&[(-YEAR, 120)], 0), (&[(-YEAR, 100), (YEAR, 100)], 0)];
        for (steps, expect) in cases {
            let time = after(steps);
            assert_eq!(minutes_before_latest(&time, time.peak()), expect, "{steps:?}");
        }
    }
}
