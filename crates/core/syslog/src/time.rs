//! Timestamps as senders write them, and their conversion to an instant.

use jiff::{
    civil::{self, Date},
    tz::{Offset, TimeZone},
};
use skald_model::Timestamp;

/// The timestamp of a message, which may lack the year and the time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time {
    pub(crate) year: Option<i16>,
    pub(crate) month: i8,
    pub(crate) day: i8,
    pub(crate) clock: civil::Time,
    pub(crate) offset: Option<Offset>,
}

impl Time {
    pub(crate) fn from_unix_nanos(nanos: i64) -> Option<Self> {
        let utc = Offset::UTC.to_datetime(jiff::Timestamp::from_nanosecond(nanos.into()).ok()?);
        let (year, offset) = (Some(utc.year()), Some(Offset::UTC));
        Some(Self { year, month: utc.month(), day: utc.day(), clock: utc.time(), offset })
    }

    /// Converts the timestamp to an instant, or returns `None` if there is no such date.
    ///
    /// A timestamp without an offset is read in `zone`. If the year is missing, or the end of daylight saving time
    /// makes the hour ambiguous, the instant closest to `now` is chosen.
    pub fn resolve(&self, zone: &TimeZone, now: Timestamp) -> Option<Timestamp> {
        let years = match self.year {
            Some(year) => year..=year,
            None => {
                let year = Self::from_unix_nanos(now.as_nanos())?.year?;
                year - 1..=year + 1
            }
        };
        let dates = years.filter_map(|year| Date::new(year, self.month, self.day).ok());
        let instants = dates.map(|date| date.to_datetime(self.clock)).flat_map(|local| match self.offset {
            Some(offset) => [offset.to_timestamp(local).ok(), None],
            None => {
                let ambiguous = zone.to_ambiguous_timestamp(local);
                [ambiguous.earlier().ok(), ambiguous.later().ok()]
            }
        });
        let nanos = instants.flatten().filter_map(|instant| i64::try_from(instant.as_nanosecond()).ok());
        nanos.min_by_key(|nanos| nanos.abs_diff(now.as_nanos())).map(Timestamp)
    }
}
