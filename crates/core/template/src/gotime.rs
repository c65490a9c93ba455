//! Times with a zone and calendar arithmetic, modelled on Go's `time.Time`.

pub(crate) mod format;
mod layout;
pub(crate) mod parse;
mod zone;

use skald_model::calendar::{civil_from_days, days_from_civil};

pub(crate) use zone::Zone;

/// Seconds from the epoch to the first instant of year 1, Go's zero time.
const ZERO_SECONDS: i64 = -62_135_596_800;
const DAY_SECONDS: i64 = 86_400;

pub(crate) const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// An instant and the zone in which it is displayed.
#[derive(Clone, Debug)]
pub(crate) struct Time {
    /// Seconds since the epoch.
    pub(crate) seconds: i64,
    pub(crate) nanos: u32,
    pub(crate) zone: Zone,
}

/// Calendar date and wall-clock time in a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Civil {
    pub(crate) year: i64,
    /// January is 1.
    pub(crate) month: u8,
    pub(crate) day: u8,
    pub(crate) hour: u8,
    pub(crate) minute: u8,
    pub(crate) second: u8,
    /// Sunday is 0.
    pub(crate) weekday: u8,
    /// 1 January is 1.
    pub(crate) year_day: u16,
}

impl PartialEq for Time {
    fn eq(&self, other: &Self) -> bool {
        (self.seconds, self.nanos, &self.zone) == (other.seconds, other.nanos, &other.zone)
    }
}

impl Time {
    /// Creates a UTC time from seconds and nanoseconds since the epoch.
    pub(crate) fn unix(seconds: i64, nanos: u32) -> Self {
        Self { seconds, nanos, zone: Zone::Utc }
    }

    /// Creates a UTC time from nanoseconds since the epoch.
    pub(crate) fn utc(nanos: i64) -> Self {
        Self::unix(nanos.div_euclid(1_000_000_000), nanos.rem_euclid(1_000_000_000) as u32)
    }

    /// Returns Go's zero time.
    pub(crate) fn zero() -> Self {
        Self::unix(ZERO_SECONDS, 0)
    }

    /// Returns the same instant in another zone.
    pub(crate) fn in_zone(&self, zone: Zone) -> Self {
        Self { zone, ..*self }
    }

    /// Returns the time since the epoch in units of `1 / per_second` seconds. Wraps on overflow, as in Go.
    pub(crate) fn unix_scaled(&self, per_second: i64) -> i64 {
        self.seconds.wrapping_mul(per_second).wrapping_add(i64::from(self.nanos) / (1_000_000_000 / per_second))
    }

    pub(crate) fn plus(&self, nanos: i64) -> Self {
        let sum = i64::from(self.nanos) + nanos.rem_euclid(1_000_000_000);
        let seconds = self.seconds.saturating_add(nanos.div_euclid(1_000_000_000)).saturating_add(sum / 1_000_000_000);
        Self { seconds, nanos: (sum % 1_000_000_000) as u32, zone: self.zone.clone() }
    }

    /// Adds calendar years, months and days. Returns `None` if the result is far out of range.
    pub(crate) fn plus_date(&self, years: i64, months: i64, days: i64) -> Option<Self> {
        let civil = self.civil();
        let month = i64::from(civil.month) - 1 + months;
        let year = civil.year.checked_add(years)?.checked_add(month.div_euclid(12))?;
        if year.unsigned_abs() > 1_000_000 || days.unsigned_abs() > 1_000_000_000 {
            return None;
        }
        let day = days_from_civil(year, month.rem_euclid(12) + 1, civil.day.into()) + days;
        let clock = i64::from(civil.hour) * 3600 + i64::from(civil.minute) * 60 + i64::from(civil.second);
        let seconds = self.zone.unix(day * DAY_SECONDS + clock);
        Some(Self { seconds, nanos: self.nanos, zone: self.zone.clone() })
    }

    /// Returns the date and wall-clock time in the time's zone.
    pub(crate) fn civil(&self) -> Civil {
        let local = self.seconds.saturating_add(i64::from(self.zone.at(self.seconds).offset));
        let days = local.div_euclid(DAY_SECONDS);
        let clock = local.rem_euclid(DAY_SECONDS);
        let (year, month, day) = civil_from_days(days);
        Civil {
            year,
            month: month as u8,
            day: day as u8,
            hour: (clock / 3600) as u8,
            minute: (clock / 60 % 60) as u8,
            second: (clock % 60) as u8,
            weekday: (days + 4).rem_euclid(7) as u8,
            year_day: (days - days_from_civil(year, 1, 1) + 1) as u16,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calendar() {
        let civil = Time::utc(1_661_486_015_300_000_000).civil();
        assert_eq!((civil.year, civil.month, civil.day, civil.weekday, civil.year_day), (2022, 8, 26, 5, 238));
        assert_eq!(Time::zero().civil().year, 1);
    }

    #[test]
    fn dates_overflow_into_the_next_month() {
        let january = Time::unix(1_706_659_200, 0); // 2024-01-31
        let civil = january.plus_date(0, 1, 0).unwrap().civil();
        assert_eq!((civil.year, civil.month, civil.day), (2024, 3, 2));
        assert!(january.plus_date(i64::MAX, 0, 0).is_none());
    }
}
