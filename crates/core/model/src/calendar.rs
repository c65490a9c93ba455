//! The proleptic Gregorian calendar. Months and days of the month count from 1, and the epoch is 1970-01-01.
//!
//! `jiff` ends at the year 9999, but Go's times in templates and the numbers in a segment's columns do not. These
//! functions cover every day that an `i64` of seconds can reach. For anything else, use `jiff`.
//!
//! The arithmetic is Howard Hinnant's. Its years begin in March, so that the leap day comes last.

/// The English names of the months.
pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// The calendar repeats after an era.
const ERA_YEARS: i64 = 400;
const ERA_DAYS: i64 = 146_097;

/// Days from 0000-03-01, which begins an era, to the epoch.
const EPOCH_DAYS: i64 = 719_468;

/// Converts days since the epoch to year, month and day.
#[inline]
pub fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let era = (days + EPOCH_DAYS).div_euclid(ERA_DAYS);
    let day_of_era = (days + EPOCH_DAYS).rem_euclid(ERA_DAYS);
    // Without the leap days, every year has 365 days.
    let leap_days = day_of_era / 1460 - day_of_era / 36_524 + day_of_era / (ERA_DAYS - 1);
    let year_of_era = (day_of_era - leap_days) / 365;
    let day_of_year = day_of_era - days_before_year(year_of_era);
    let month_from_march = (5 * day_of_year + 2) / 153;
    let day = day_of_year - days_before_month(month_from_march) + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    (era * ERA_YEARS + year_of_era + i64::from(month <= 2), month, day)
}

/// Converts a date to days since the epoch. `month` must be 1 to 12. A day outside the month carries over into other
/// months.
#[inline]
pub fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year_from_march = year - i64::from(month <= 2);
    let month_from_march = if month > 2 { month - 3 } else { month + 9 };
    let era = year_from_march.div_euclid(ERA_YEARS);
    let year_of_era = year_from_march.rem_euclid(ERA_YEARS);
    era * ERA_DAYS + days_before_year(year_of_era) + days_before_month(month_from_march) + day - 1 - EPOCH_DAYS
}

/// Like [`days_from_civil`], but returns `None` if the date does not exist.
#[inline]
pub fn checked_days_from_civil(year: i64, month: i64, day: i64) -> Option<i64> {
    let exists = (1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day);
    exists.then(|| days_from_civil(year, month, day))
}

#[inline]
fn days_in_month(year: i64, month: i64) -> i64 {
    match month {
        2 => 28 + i64::from(is_leap_year(year)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

#[inline]
fn is_leap_year(year: i64) -> bool {
    year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
}

#[inline]
fn days_before_year(year_of_era: i64) -> i64 {
    365 * year_of_era + year_of_era / 4 - year_of_era / 100
}

/// From March on, the lengths 31, 30, 31, 30, 31 repeat, which makes 153 days in five months.
#[inline]
fn days_before_month(month_from_march: i64) -> i64 {
    (153 * month_from_march + 2) / 5
}

#[cfg(test)]
mod tests {
    use jiff::civil::{Date, date};
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn a_whole_era_and_distant_years_agree_with_jiff() {
        for year in (1800..=2200).chain([-9999, -400, -100, -4, -1, 0, 1, 9999]) {
            for month in 0..=13 {
                for day in 0..=32 {
                    let valid = Date::new(year, month, day).ok();
                    let expect = valid.map(|valid| valid.duration_since(date(1970, 1, 1)).as_hours() / 24);
                    let days = checked_days_from_civil(year.into(), month.into(), day.into());
                    assert_eq!(days, expect, "{year}-{month}-{day}");
                    if let Some(days) = days {
                        assert_eq!(civil_from_days(days), (year.into(), month.into(), day.into()));
                    }
                }
            }
        }
    }

    #[test]
    fn days_carry_over_into_other_months() {
        for (day, expect) in [(0, (2023, 12, 31)), (60, (2024, 2, 29)), (367, (2025, 1, 1))] {
            assert_eq!(civil_from_days(days_from_civil(2024, 1, day)), expect);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_day_converts_both_ways(seconds in prop_oneof![Just(i64::MIN), Just(i64::MAX), any::<i64>()]) {
            let days = seconds.div_euclid(86_400);
            let (year, month, day) = civil_from_days(days);
            prop_assert_eq!(checked_days_from_civil(year, month, day), Some(days));
        }
    }
}
