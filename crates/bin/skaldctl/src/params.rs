//! Encoding of values in requests.

use std::time::Duration;

use jiff::tz::TimeZone;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::time::rfc3339_nanos;

/// A timestamp as a parameter. The server reads integers of up to ten digits as seconds, and warns of those that look like
/// milliseconds or microseconds. So the first months of 1970 are sent as RFC 3339.
pub(crate) fn nanos_param(nanos: i64) -> String {
    const UNMISTAKABLE_MIN: u64 = 10_u64.pow(16);
    if nanos.unsigned_abs() >= UNMISTAKABLE_MIN { nanos.to_string() } else { rfc3339_nanos(nanos, &TimeZone::UTC) }
}

/// A step or interval as a parameter, in seconds.
pub(crate) fn seconds(duration: Duration) -> String {
    duration.as_secs_f64().to_string()
}

/// Percent-encodes `name` so that it stays a single segment of a path.
pub(crate) fn path_segment(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_').remove(b'-');
    utf8_percent_encode(name, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_are_never_taken_for_another_unit() {
        let cases = [
            (1_700_000_000_000_000_000, "1700000000000000000"),
            (1_800_000_000_000, "1970-01-01T00:30:00Z"),
            (1_000_000_000, "1970-01-01T00:00:01Z"),
            (0, "1970-01-01T00:00:00Z"),
        ];
        for (nanos, text) in cases {
            assert_eq!(nanos_param(nanos), text);
        }
    }

    #[test]
    fn names_stay_one_path_segment() {
        for (name, expect) in [("app", "app"), ("../x?y", "%2E%2E%2Fx%3Fy"), ("é", "%C3%A9")] {
            assert_eq!(path_segment(name), expect);
        }
    }
}
