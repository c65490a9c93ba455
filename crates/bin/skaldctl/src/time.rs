//! Time ranges and the formatting of timestamps.

use jiff::{Timestamp, ZonedDateTime, tz::TimeZone};

/// A half-open time range, in nanoseconds since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Range {
    /// Start, inclusive.
    pub(crate) start: i64,
    /// End, exclusive.
    pub(crate) end: i64,
}

/// RFC 3339 with milliseconds: a fixed width, for people.
pub(crate) fn rfc3339_millis(nanos: i64, zone: &TimeZone) -> String {
    with_offset(nanos, zone, "%Y-%m-%dT%H:%M:%S%.3f")
}

/// RFC 3339 with full precision, for programs.
pub(crate) fn rfc3339_nanos(nanos: i64, zone: &TimeZone) -> String {
    with_offset(nanos, zone, "%Y-%m-%dT%H:%M:%S%.f")
}

/// Formats with `pattern`, and appends the UTC offset as in RFC 3339.
pub(crate) fn with_offset(nanos: i64, zone: &TimeZone, pattern: &str) -> String {
    let zoned = zoned(nanos, zone);
    let offset = if zoned.offset().is_zero() { "Z".to_owned() } else { zoned.strftime("%:z").to_string() };
    format!("{}{offset}", zoned.strftime(pattern))
}

/// Date and time in whole seconds, for file names.
pub(crate) fn compact(nanos: i64, zone: &TimeZone) -> String {
    zoned(nanos, zone).strftime("%Y%m%dT%H%M%S").to_string()
}

/// A timestamp in `zone`.
pub(crate) fn zoned(nanos: i64, zone: &TimeZone) -> ZonedDateTime {
    let timestamp = Timestamp::from_nanosecond(nanos.into());
    timestamp.expect("the calendar is wider than 64 bits of nanoseconds").to_zoned_datetime(zone.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000_000_000_000;

    #[test]
    fn printed_instants() {
        let cases = [
            ("UTC", NOW, "2023-11-14T22:13:20.000Z", "2023-11-14T22:13:20Z"),
            ("UTC", NOW + 120_000_000, "2023-11-14T22:13:20.120Z", "2023-11-14T22:13:20.12Z"),
            ("Europe/Oslo", NOW + 1, "2023-11-14T23:13:20.000+01:00", "2023-11-14T23:13:20.000000001+01:00"),
            ("UTC", -1, "1969-12-31T23:59:59.999Z", "1969-12-31T23:59:59.999999999Z"),
            ("UTC", i64::MAX, "2262-04-11T23:47:16.854Z", "2262-04-11T23:47:16.854775807Z"),
        ];
        for (zone, nanos, millis, full) in cases {
            let zone = TimeZone::get(zone).unwrap();
            assert_eq!(rfc3339_millis(nanos, &zone), millis);
            assert_eq!(rfc3339_nanos(nanos, &zone), full);
        }
    }
}
