//! The period by which rows may be removed.
//!
//! A `retention_period` below a day may be a mistyped unit, such as `3m` for three months. Queries hide rows by it at
//! once, but it removes them only once it has held for [`HeldPeriod::HOLD`] of running. Any other period holds at once.

use std::time::Duration;

use skald_limits::Period;

use crate::Keep;

/// Periods below this are short.
const DAY: Period = Period::days(1);

/// Returns true if `period` must hold before it removes rows.
pub fn is_short(period: Period) -> bool {
    !period.is_zero() && period < DAY
}

/// The last `retention_period` of a tenant that has held, and the progress of the next. The default stands for an unknown
/// past, in which everything was kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldPeriod {
    /// Zero means forever, as in limits.
    held: Period,
    /// A short period that has not held yet, or zero.
    pending: Period,
    /// Running time of `pending`.
    age: Duration,
}

impl HeldPeriod {
    /// Running time for which a short period must hold.
    pub const HOLD: Duration = Duration::from_secs(24 * 3600);

    /// Continues from the output of [`Self::parts`].
    pub fn from_parts((held, pending, age): (Duration, Duration, Duration)) -> Self {
        Self { held: Period(held), pending: Period(pending), age }
    }

    /// The period that has held, the pending one, and its running time.
    pub fn parts(self) -> (Duration, Duration, Duration) {
        (self.held.0, self.pending.0, self.age)
    }

    /// The period by which rows may be removed while `configured` is set. It is never shorter than that.
    pub fn for_removal(self, configured: Period) -> Keep {
        let wanted = Keep::from_period(configured.0);
        if is_short(configured) { wanted.max(Keep::from_period(self.held.0)) } else { wanted }
    }

    /// Returns true if rows that `configured` hides may not be removed yet.
    pub fn delays(self, configured: Period) -> bool {
        self.for_removal(configured) != Keep::from_period(configured.0)
    }

    /// The state after `running`, at the end of which `configured` is set. Time counts only for an unchanged period.
    #[must_use]
    pub fn after(self, running: Duration, configured: Period) -> Self {
        let age = if self.pending == configured { self.age.saturating_add(running) } else { Duration::ZERO };
        if self.delays(configured) && age < Self::HOLD {
            Self { held: self.held, pending: configured, age }
        } else {
            Self { held: configured, ..Self::default() }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_period_removes_only_once_it_has_held() {
        let period = |text: &str| text.parse::<Period>().unwrap();
        // periods with their hours of running | period of removal
        let cases: [(&[(&str, u64)], &str); 13] = [
            (&[("3m", 23)], "0"),
            (&[("3m", 24)], "3m"),
            (&[("90d", 0), ("3m", 23)], "90d"),
            (&[("90d", 99), ("24h", 0)], "24h"),
            (&[("90d", 99), ("23h59m", 0)], "90d"),
            (&[("90d", 0), ("3m", 12), ("3m", 12)], "3m"),
            (&[("90d", 0), ("3m", 23), ("4m", 23)], "90d"),
            (&[("90d", 0), ("3m", 23), ("90d", 0), ("3m", 23)], "90d"),
            (&[("7d", 0), ("0", 0), ("3m", 1)], "0"),
            (&[("6h", 24), ("6m", 23)], "6h"),
            (&[("6m", 24), ("6h", 0)], "6h"),
            (&[("6m", 24), ("6h", 0), ("6m", 0)], "6h"),
            (&[("3m", 24), ("90d", 0), ("3m", 0)], "90d"),
        ];
        for (steps, expect) in cases {
            let mut state = HeldPeriod::default();
            let mut configured = Period::ZERO;
            for &(text, hours) in steps {
                configured = period(text);
                // A process that has not recorded the change yet decides alike.
                let unrecorded = state.for_removal(configured);
                state = HeldPeriod::from_parts(state.parts()).after(Duration::ZERO, configured);
                assert_eq!(state.for_removal(configured), unrecorded, "{steps:?}");
                state = state.after(Period::hours(hours).0, configured);
            }
            assert_eq!(state.for_removal(configured), Keep::from_period(period(expect).0), "{steps:?}");
        }
    }

    #[test]
    fn the_time_before_a_change_does_not_count() {
        let short = Period::minutes(3);
        assert!(HeldPeriod::default().after(HeldPeriod::HOLD, short).delays(short));
    }
}
