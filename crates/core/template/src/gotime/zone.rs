//! Time zones: UTC, fixed offsets from parsed times, and the zones of the bundled database.

use std::rc::Rc;

use jiff::{
    Timestamp,
    tz::{TimeZone, TimeZoneDatabase},
};

/// Maximum offset from UTC, in seconds.
const OFFSET_MAX: i32 = 25 * 3600;

/// A time zone.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Zone {
    Utc,
    Fixed { name: Rc<str>, offset: i32 },
    Named(Rc<TimeZone>),
}

/// A zone's offset and abbreviation at an instant.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Offset {
    /// Seconds east of UTC.
    pub(super) offset: i32,
    /// Abbreviation such as `CEST`. May be empty.
    pub(super) name: Rc<str>,
}

impl Zone {
    /// Looks up a zone in the database.
    pub(crate) fn load(name: &str) -> Option<Self> {
        if matches!(name, "" | "UTC" | "Local") {
            return Some(Self::Utc);
        }
        TimeZoneDatabase::bundled().get(name).ok().map(|zone| Self::Named(Rc::new(zone)))
    }

    /// Creates a zone with a fixed offset.
    pub(super) fn fixed(name: &str, offset: i32) -> Self {
        Self::Fixed { name: name.into(), offset: offset.clamp(-OFFSET_MAX, OFFSET_MAX) }
    }

    /// Returns the offset in effect at `seconds` since the epoch.
    pub(super) fn at(&self, seconds: i64) -> Offset {
        match self {
            Self::Utc => Offset { offset: 0, name: "UTC".into() },
            Self::Fixed { name, offset } => Offset { offset: *offset, name: Rc::clone(name) },
            Self::Named(zone) => {
                let clamped = seconds.clamp(Timestamp::MIN.as_second(), Timestamp::MAX.as_second());
                let timestamp = Timestamp::from_second(clamped).unwrap_or_default();
                let info = zone.to_offset_info(timestamp);
                Offset { offset: info.offset().seconds(), name: info.abbreviation().into() }
            }
        }
    }

    /// Converts the wall-clock time `local` (seconds, as if it were UTC) to seconds since the epoch. If a clock change
    /// repeats or skips that time, returns a nearby instant.
    pub(super) fn unix(&self, local: i64) -> i64 {
        let guess = i64::from(self.at(local).offset);
        let offset = i64::from(self.at(local.saturating_sub(guess)).offset);
        local.saturating_sub(if offset == guess { guess } else { offset })
    }

    /// Returns the offset of the abbreviation `name` in this zone around the time `local`.
    pub(super) fn named_offset(&self, name: &str, local: i64) -> Option<i32> {
        let half_year = 182 * 86_400;
        [0, half_year, -half_year].into_iter().find_map(|shift| {
            let found = self.at(local.saturating_add(shift));
            (*found.name == *name).then_some(found.offset)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database() {
        let berlin = Zone::load("Europe/Berlin").unwrap();
        assert_eq!(berlin.at(1_661_486_015), Offset { offset: 7200, name: "CEST".into() });
        assert_eq!(berlin.at(1_640_995_200), Offset { offset: 3600, name: "CET".into() });
        assert_eq!(berlin.unix(1_661_486_015), 1_661_486_015 - 7200);
        assert_eq!(Zone::load("Nowhere/Else"), None);
        assert_eq!(Zone::load(""), Some(Zone::Utc));
        // Outside the range of the database.
        berlin.at(i64::MAX);
        berlin.at(i64::MIN);
    }
}
