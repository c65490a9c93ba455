//! The timestamps of headers: the [usual formats](formats), and two that only syslog has.
//!
//! - `03/01/2026:12:00:00`, as from NetScaler.
//! - Seconds since 1970 with a fraction, as from Meraki.

use skald_timestamps::{
    Time,
    formats::{self, year},
};

use super::{tokens::number, zone};

/// Parses a timestamp in any format. It must be followed by a space, a colon, or the end of the input.
pub(super) fn any(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (mut time, mut rest) =
        formats::date_time(input).or_else(|| formats::unix(input)).or_else(|| netscaler(input))?;
    // The zone and the year may follow in either order.
    while let Some(after) = rest.strip_prefix(b" ") {
        if let Some((year, after)) = year(after).filter(|(_, after)| time.year.is_none() && is_end(after)) {
            (time.year, rest) = (Some(year), after);
        } else if let Some((zone, after)) = zone::parse(after).filter(|(_, after)| is_end(after)) {
            time.set_zone(zone);
            rest = after;
        } else {
            break;
        }
    }
    is_end(rest).then_some((time, rest))
}

fn is_end(input: &[u8]) -> bool {
    matches!(input, [] | [b' ' | b':', ..])
}

fn netscaler(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (month, rest) = number(input, 2..=2)?;
    let (day, rest) = number(rest.strip_prefix(b"/")?, 2..=2)?;
    let (year, rest) = year(rest.strip_prefix(b"/")?)?;
    let (clock, rest) = formats::clock(rest.strip_prefix(b":")?)?;
    Some((Time { year: Some(year), month, day, clock, ..Time::default() }, rest))
}
