//! Time zones: UTC, fixed offsets as texts carry them, and those of the database compiled in.

use std::rc::Rc;

use jiff::{
    Timestamp,
    tz::{TimeZone, TimeZoneDatabase},
};

/// How far from UTC a zone may be believed to be, in seconds.
const OFFSET_MAX: i32 = 25 * 3600;

/// Where a clock stands.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Zone {
    Utc,
    Fixed { name: Rc<str>, offset: i32 },
    Named(Rc<TimeZone>),
}

/// What a zone's clock shows at an instant.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Offset {
    /// Seconds east of UTC.
    pub(super) offset: i32,
    /// `CEST`; may be empty.
    pub(super) name: Rc<str>,
}

impl Zone {
    /// A zone by its name in the database; `None` if there is none.
    pub(crate) fn load(name: &str) -> Option<Self> {
        if matches!(name, "" | "UTC" | "Local") {
            return Some(Self::Utc);
        }
        TimeZoneDatabase::bundled().get(name).ok().map(|zone| Self::Named(Rc::new(zone)))
    }

    /// A zone that a text names by its offset.
    pub(super) fn fixed(name: &str, offset: i32) -> Self {
        Self::Fixed { name: name.into(), offset: offset.clamp(-OFFSET_MAX, OFFSET_MAX) }
    }

    /// What the zone's clock shows at an instant, in seconds since the epoch.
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

    /// The instant at which the zone's clock shows `local` (seconds as if it were UTC). Where a clock
    /// is put back there are two, where it is put forward none: then it is one that is near.
    pub(super) fn unix(&self, local: i64) -> i64 {
        let guess = i64::from(self.at(local).offset);
        let offset = i64::from(self.at(local.saturating_sub(guess)).offset);
        local.saturating_sub(if offset == guess { guess } else { offset })
    }

    /// The offset that the abbreviation `name` means in this zone at about `local`.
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
        // Beyond what the database knows.
        berlin.at(i64::MAX);
        berlin.at(i64::MIN);
    }
}
