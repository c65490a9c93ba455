//! Finds the time that a line states.

use jiff::{fmt::strtime::BrokenDownTime, tz::TimeZone};
use skald_http_formats::push::json_fields;
use skald_model::Timestamp;
use skald_timestamps::{FIELDS, Time, exact, formats, in_fields, in_line, of_value, word_starts};

/// A time in the user's format that begins later in a line is probably part of its message.
const START_BYTES_MAX: usize = 80;

/// Reads times in one way.
pub(crate) struct Times {
    /// The user's format, which replaces the usual ones.
    format: Option<String>,
    fields: Vec<String>,
    has_own_field: bool,
    /// The zone of times without one.
    zone: TimeZone,
    now: Timestamp,
}

impl Times {
    pub(crate) fn new(format: Option<&str>, field: Option<&str>, zone: TimeZone, now: Timestamp) -> Self {
        Self {
            format: format.map(str::to_owned),
            fields: field.map_or_else(|| FIELDS.map(str::to_owned).into(), |field| vec![field.to_owned()]),
            has_own_field: field.is_some(),
            zone,
            now,
        }
    }

    /// Returns the time of `line` in nanoseconds since the epoch.
    pub(crate) fn find(&self, line: &str) -> Option<i64> {
        let json = line.starts_with('{').then(|| json_fields(line.as_bytes(), &self.fields).ok()).flatten();
        let time = match json {
            Some(values) => self.of_fields(|field| values[field].as_deref()),
            None if self.has_own_field => self.of_logfmt(line),
            None => self.of_text(line).or_else(|| self.of_logfmt(line)),
        };
        time.map(Timestamp::as_nanos)
    }

    fn of_fields<'v>(&self, value_of: impl Fn(usize) -> Option<&'v str>) -> Option<Timestamp> {
        match self.has_own_field {
            true => self.of_value(value_of(0)?),
            false => in_fields(value_of, |_, value| self.of_value(value)).map(|(_, time)| time),
        }
    }

    /// Each value reaches to the end of the line, because an unquoted time may have spaces.
    fn of_logfmt(&self, line: &str) -> Option<Timestamp> {
        // The other usual names, such as `date`, may be part of a message.
        let searched = if self.has_own_field { 1 } else { skald_timestamps::CERTAIN_FIELDS };
        self.of_fields(|field| {
            let name = self.fields[..searched].get(field)?.as_str();
            let value = word_starts(line).find_map(|start| line[start..].strip_prefix(name)?.strip_prefix('='))?;
            Some(value.trim_start_matches('"'))
        })
    }

    fn of_text(&self, line: &str) -> Option<Timestamp> {
        match &self.format {
            Some(format) => {
                let mut starts = word_starts(line).take_while(|&start| start <= START_BYTES_MAX);
                starts.find_map(|start| self.in_format(format, &line[start..]))
            }
            None => in_line(line).find_map(|time| time.resolve_past(&self.zone, self.now)),
        }
    }

    fn of_value(&self, value: &str) -> Option<Timestamp> {
        let written = match &self.format {
            Some(format) => self.in_format(format, value),
            None => of_value(value, Some(&self.zone), self.now)
                .or_else(|| formats::with_zone(value.as_bytes())?.0.resolve_past(&self.zone, self.now)),
        };
        written.or_else(|| exact(value.split([' ', '"']).next()?))
    }

    /// Reads the time at the start of `text`. A fraction and a zone may follow what `format` describes.
    fn in_format(&self, format: &str, text: &str) -> Option<Timestamp> {
        let (parsed, len) = BrokenDownTime::parse_prefix(format, text).ok()?;
        let rest = text.as_bytes().get(len..)?;
        let (nanos, rest) = formats::fraction(rest).unwrap_or((0, rest));
        let instant = match parsed.to_timestamp() {
            Ok(instant) => Timestamp(i64::try_from(instant.as_nanosecond()).ok()?),
            Err(_) => {
                let (offset, rest) = skald_timestamps::scan::optional(rest, skald_timestamps::zone::offset);
                let (time, _) = formats::suffixes(Time { offset, ..local_time(&parsed)? }, rest, false);
                time.resolve_past(&self.zone, self.now)?
            }
        };
        Some(instant.saturating_add(nanos.into()))
    }
}

/// Converts a parsed time without an offset. It may lack the year and the clock.
fn local_time(parsed: &BrokenDownTime) -> Option<Time<'static>> {
    let (month, day) = match parsed.to_date() {
        Ok(date) => (date.month(), date.day()),
        Err(_) => (parsed.month()?, parsed.day()?),
    };
    let year = parsed.to_date().ok().map(|date| date.year()).or(parsed.year());
    Some(Time { year, month, day, clock: parsed.to_time().ok()?, ..Time::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_lines() {
        // (format, field, line, milliseconds after 2023-11-14T22:13:20Z)
        for (format, field, line, expect) in [
            (None, None, "2023-11-14T22:13:20.5Z up", Some(500)),
            (None, None, "\x1b[32m2023-11-14 23:13:20 up", Some(0)),
            (None, None, "INFO [2023-11-14 23:13:20,123] up", Some(123)),
            (None, None, "ts=2023-11-15T03:43:20+05:30", Some(0)),
            (None, None, "2023-11-14 22:13:20 UTC [7] LOG", Some(0)),
            (None, None, "2023-11-15 00:13:20+02 up", Some(0)),
            (None, None, "2023/11/14 23:13:20 - up", Some(0)),
            (None, None, "::1 - - [14/Nov/2023:17:13:20 -0500] GET", Some(0)),
            (None, None, "[Tue Nov 14 23:13:20.250000 2023] [core]", Some(250)),
            (None, None, "Nov 14 23:13:20 host app: up", Some(0)),
            (None, None, r#"{"due":"2030-01-01T00:00:00Z","time":1700000000007}"#, Some(7)),
            (None, Some("a.t"), r#"{"a":{"t":"2023-11-14 23:13:20"}}"#, Some(0)),
            (None, Some("t"), "at=2030-01-01T00:00:00Z t=1700000001 up", Some(1000)),
            (Some("%d.%m.%Y %H:%M:%S"), None, "ü 14.11.2023 23:13:20,5 up", Some(500)),
            (None, None, "1:M 14 Nov 2023 23:13:20.123 * Ready", Some(123)),
            (None, None, "2023-11-14 17:13:20 EST up", Some(0)),
            (None, None, "level=info ts=1700000000.25 msg=up", Some(250)),
            (None, None, r#"{"__REALTIME_TIMESTAMP":"1700000000007000","MESSAGE":"up"}"#, Some(7)),
            (Some("%m/%d %H:%M:%S"), None, "11/14 17:13:20 EST up", Some(0)),
            (Some("%d.%m.%Y"), None, "15.11.2023 up", Some(2_800_000)),
            (None, None, "01/02/2023 23:13:20 up", None),
            (None, None, "01/02/23 23:13:20 up", None),
            (None, None, "\tat main", None),
        ] {
            let times =
                Times::new(format, field, TimeZone::fixed(jiff::tz::offset(1)), Timestamp::from_secs(1_704_412_800));
            assert_eq!(times.find(line).map(|nanos| nanos / 1_000_000 - 1_700_000_000_000), expect, "{line}");
        }
    }
}
