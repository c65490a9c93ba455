//! The timestamps that a tenant accepts. The distributor rejects entries by them, and decoders guess no others.

use skald_limits::Limits;
use skald_model::Timestamp;

use crate::params::other_unit;

/// The timestamps that one push may have.
#[derive(Clone, Copy, Debug)]
pub struct AcceptedTimes {
    /// [`Timestamp::MIN`] without a limit on age.
    pub oldest: Timestamp,
    /// The end of the grace period.
    pub newest: Timestamp,
    /// The time near which a timestamp in another unit would be. `None` if the unit is certain.
    present: Option<Timestamp>,
}

/// The reason why a timestamp is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeFault {
    /// It is beyond the limit on age.
    TooOld,
    /// It is in 1970, because its number is in this unit instead of nanoseconds.
    OtherUnit(&'static str),
    /// It is beyond the grace period.
    TooNew,
}

impl AcceptedTimes {
    /// A timestamp in another unit is in the first weeks of 1970.
    pub const YEAR_1971: Timestamp = Timestamp::from_secs(365 * 24 * 3600);

    /// All timestamps, for callers that reject none.
    pub const ANY: Self = Self::between(Timestamp::MIN, Timestamp::MAX);

    /// Accepts every timestamp from `oldest` to `newest`.
    pub const fn between(oldest: Timestamp, newest: Timestamp) -> Self {
        Self { oldest, newest, present: None }
    }

    /// Returns the timestamps that `limits` accept at `now`. Age is judged by the `trusted` time.
    pub fn new(limits: &Limits, now: Timestamp, trusted: Timestamp) -> Self {
        let oldest = match limits.reject_old_samples && !limits.reject_old_samples_max_age.is_zero() {
            true => trusted.saturating_sub(limits.reject_old_samples_max_age.as_nanos()),
            false => Timestamp::MIN,
        };
        Self { oldest, newest: now.saturating_add(limits.creation_grace_period.as_nanos()), present: Some(now) }
    }

    /// Takes no timestamp for one in another unit.
    #[must_use]
    pub fn with_certain_unit(self) -> Self {
        Self { present: None, ..self }
    }

    /// Checks the timestamp of an entry.
    ///
    /// # Errors
    /// If it is not accepted. Another unit is named before the age, since no limit would make it right.
    #[inline]
    pub fn check(&self, timestamp: Timestamp) -> Result<(), TimeFault> {
        if timestamp < Self::YEAR_1971
            && let Some(present) = self.present
            && let Some(unit) = other_unit(timestamp.as_nanos(), present.as_nanos())
        {
            Err(TimeFault::OtherUnit(unit))
        } else if timestamp < self.oldest {
            Err(TimeFault::TooOld)
        } else if timestamp > self.newest {
            Err(TimeFault::TooNew)
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use skald_limits::Period;

    use super::*;

    const NOW: Timestamp = Timestamp::from_secs(1_700_000_000);
    const DAY_NS: i64 = 86_400_000_000_000;

    #[test]
    fn another_unit_is_named_whatever_the_limits() {
        let unlimited = Limits { reject_old_samples: false, ..Limits::default() };
        let century = Period::days(36_500);
        for limits in [
            Limits::default(),
            Limits { reject_old_samples_max_age: Period::days(0), ..Limits::default() },
            Limits { reject_old_samples_max_age: century, ..Limits::default() },
            Limits { creation_grace_period: century, ..unlimited.clone() },
            unlimited,
        ] {
            let accepted = AcceptedTimes::new(&limits, NOW, NOW);
            for meant in (-30..9000).step_by(37).map(|days| NOW.as_nanos() - days * DAY_NS) {
                for (unit, factor) in [("seconds", 1_000_000_000), ("milliseconds", 1_000_000), ("microseconds", 1000)]
                {
                    let sent = Timestamp(meant / factor);
                    assert_eq!(accepted.check(sent), Err(TimeFault::OtherUnit(unit)), "{sent}");
                    let by_age = if sent < accepted.oldest { Err(TimeFault::TooOld) } else { Ok(()) };
                    assert_eq!(accepted.with_certain_unit().check(sent), by_age, "{sent}");
                }
            }
        }
    }

    #[test]
    fn other_early_times_are_judged_by_their_age() {
        let unlimited = Limits { reject_old_samples: false, ..Limits::default() };
        for nanos in [i64::MIN, -5, 0, 1, 60_000_000_000, DAY_NS, 50 * DAY_NS, 400 * DAY_NS, NOW.as_nanos() / 2] {
            let check = |limits: &Limits| AcceptedTimes::new(limits, NOW, NOW).check(Timestamp(nanos));
            assert_eq!(check(&unlimited), Ok(()), "{nanos}");
            assert_eq!(check(&Limits::default()), Err(TimeFault::TooOld), "{nanos}");
        }
    }
}
