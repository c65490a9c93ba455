//! The period in which a certificate is valid. `rustls` checks it in handshakes but does not expose it.

use std::ops::RangeInclusive;

use jiff::{Timestamp, civil::DateTime, tz::Offset};

/// DER tags.
const VERSION: u8 = 0xa0;
const UTC_TIME: u8 = 0x17;

/// The end of the [`period`] of the certificate `der`.
pub(crate) fn not_after(der: &[u8]) -> Option<Timestamp> {
    period(der).map(|period| *period.end())
}

/// The `validity` field of the certificate `der` (RFC 5280, section 4.1), or `None` if it is malformed.
pub(crate) fn period(mut der: &[u8]) -> Option<RangeInclusive<Timestamp>> {
    let (_, mut certificate) = take(&mut der)?;
    let (_, mut fields) = take(&mut certificate)?;
    // Skip the optional version, the serial number, the algorithm and the issuer.
    for _ in 0..3 + usize::from(fields.first() == Some(&VERSION)) {
        take(&mut fields)?;
    }
    let (_, mut validity) = take(&mut fields)?;
    Some(take_time(&mut validity)?..=take_time(&mut validity)?)
}

/// Consumes a time from the front of `der`.
fn take_time(der: &mut &[u8]) -> Option<Timestamp> {
    let (tag, time) = take(der)?;
    let time = std::str::from_utf8(time).ok()?;
    let century = match tag {
        UTC_TIME if time < "50" => "20",
        UTC_TIME => "19",
        _ => "",
    };
    let time = format!("{century}{time}");
    let (date, clock) = time.strip_suffix('Z')?.split_at_checked(8)?;
    let time: DateTime = format!("{date}T{clock}").parse().ok()?;
    // The last second of 9999 means "never", and is just beyond the largest timestamp.
    Some(Offset::UTC.to_timestamp(time).unwrap_or(Timestamp::MAX))
}

/// Consumes one element from the front of `der` and returns its tag and content.
fn take<'a>(der: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let (&[tag, first], rest) = der.split_first_chunk()?;
    let (length, rest) = match first {
        0..=0x7f => (usize::from(first), rest),
        0x81..=0x83 => {
            let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
            (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    *der = rest;
    Some((tag, content))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn element(tag: u8, content: &[u8]) -> Vec<u8> {
        [&[tag, u8::try_from(content.len()).unwrap()], content].concat()
    }

    #[test]
    fn both_forms_of_time_are_read() {
        for (tag, time, expect) in [
            (UTC_TIME, "491231235959Z", Some("2049-12-31T23:59:59Z".parse().unwrap())),
            (UTC_TIME, "500101000000Z", Some("1950-01-01T00:00:00Z".parse().unwrap())),
            (0x18, "20510203040506Z", Some("2051-02-03T04:05:06Z".parse().unwrap())),
            (0x18, "99991231235959Z", Some(Timestamp::MAX)),
            (0x18, "soon", None),
        ] {
            let validity = [element(UTC_TIME, b"200101000000Z"), element(tag, time.as_bytes())].concat();
            let fields = [element(2, &[1]), element(0x30, &[]), element(0x30, &[]), element(0x30, &validity)];
            let der = element(0x30, &element(0x30, &fields.concat()));
            assert_eq!(not_after(&der), expect, "{time}");
            assert!((0..der.len()).all(|cut| not_after(&der[..cut]).is_none()), "{time}");
        }
    }
}
