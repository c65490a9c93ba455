//! Timestamps as senders write them, and their conversion to an instant.

use std::ops::RangeInclusive;

use jiff::{
    civil::{self, Date},
    tz::{Offset, TimeZone, TimeZoneDatabase},
};
use skald_model::Timestamp;

use crate::zone::Zone;

/// How far from the time of receipt a clock that is not set may be, and still be believed.
const UNSET_CLOCK_NS_MAX: u64 = 15 * 60 * 1_000_000_000;

/// How far ahead a stored record without a year may be, because of its zone or its clock.
const AHEAD_NS_MAX: i64 = 24 * 3600 * 1_000_000_000;

/// The timestamp of a record, which may lack the year and the time zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time<'a> {
    /// The year.
    pub year: Option<i16>,
    /// The month, from 1.
    pub month: i8,
    /// The day of the month, from 1.
    pub day: i8,
    /// The time of day.
    pub clock: civil::Time,
    /// The offset from UTC.
    pub offset: Option<Offset>,
    /// A name such as `Europe/Berlin`.
    pub zone_name: Option<&'a str>,
    /// Whether it names a zone with several meanings, such as `CST`.
    pub has_ambiguous_zone: bool,
    /// Whether the device says that its clock is not set.
    pub is_unset: bool,
}

impl<'a> Time<'a> {
    /// Creates the time of an instant, in UTC.
    pub fn from_unix_nanos(nanos: i64) -> Option<Self> {
        let utc = Offset::UTC.to_datetime(jiff::Timestamp::from_nanosecond(nanos.into()).ok()?);
        let (year, offset) = (Some(utc.year()), Some(Offset::UTC));
        Some(Self { year, month: utc.month(), day: utc.day(), clock: utc.time(), offset, ..Self::default() })
    }

    /// Adds a zone that follows the clock.
    pub fn set_zone(&mut self, zone: Zone<'a>) {
        match zone {
            // Go prints an offset and then an abbreviation.
            _ if self.offset.is_some() => {}
            Zone::Offset(offset) => self.offset = Some(offset),
            Zone::Named(name) => self.zone_name = Some(name),
            Zone::Ambiguous => self.has_ambiguous_zone = true,
        }
    }

    /// Returns whether the timestamp says in which zone it is.
    pub fn has_zone(&self) -> bool {
        self.offset.is_some() || self.named_zone().is_some()
    }

    /// Converts the timestamp of a message that has just been sent to an instant. Returns `None` if there is no such
    /// date or the clock is wrong.
    ///
    /// A timestamp without a zone is read in `zone`. If the year is missing, or the end of daylight saving time
    /// makes the hour ambiguous, the instant closest to `now` is chosen.
    pub fn resolve(&self, zone: &TimeZone, now: Timestamp) -> Option<Timestamp> {
        let distance = |instant: &Timestamp| instant.as_nanos().abs_diff(now.as_nanos());
        let instants = self.years(now)?.flat_map(|year| self.instants(year, zone));
        let closest = instants.flatten().min_by_key(distance)?;
        (!self.is_unset || distance(&closest) <= UNSET_CLOCK_NS_MAX).then_some(closest)
    }

    /// Like [`Time::resolve`], for a record of any age. A missing year is the latest in which the time is at most a day
    /// ahead, and an ambiguous hour is the first.
    pub fn resolve_past(&self, zone: &TimeZone, now: Timestamp) -> Option<Timestamp> {
        let mut instants = self.years(now)?.rev().filter_map(|year| self.instants(year, zone)[0]);
        instants.find(|instant| self.year.is_some() || *instant <= now.saturating_add(AHEAD_NS_MAX))
    }

    fn years(&self, now: Timestamp) -> Option<RangeInclusive<i16>> {
        if let Some(year) = self.year {
            return Some(year..=year);
        }
        let year = Self::from_unix_nanos(now.as_nanos())?.year?;
        Some(year - 1..=year + 1)
    }

    /// Returns the instants that the timestamp may mean in `year`, the usual one first.
    fn instants(&self, year: i16, zone: &TimeZone) -> [Option<Timestamp>; 2] {
        let Ok(date) = Date::new(year, self.month, self.day) else { return [None; 2] };
        let local = date.to_datetime(self.clock);
        let instants = match self.offset {
            Some(offset) => [offset.to_timestamp(local).ok(), None],
            None => {
                let ambiguous = self.named_zone().as_ref().unwrap_or(zone).to_ambiguous_timestamp(local);
                [ambiguous.compatible().ok(), ambiguous.later().ok()]
            }
        };
        instants.map(|instant| from_jiff(instant?))
    }

    fn named_zone(&self) -> Option<TimeZone> {
        TimeZoneDatabase::bundled().get(self.zone_name?).ok()
    }
}

pub(crate) fn from_jiff(instant: jiff::Timestamp) -> Option<Timestamp> {
    i64::try_from(instant.as_nanosecond()).ok().map(Timestamp)
}
