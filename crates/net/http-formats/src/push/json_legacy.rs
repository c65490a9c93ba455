//! The JSON body of `/api/prom/push`:
//! `{"streams":[{"labels":"{a=\"b\"}","entries":[{"ts":"<RFC 3339>","line":"x"}]}]}`.

use skald_model::Timestamp;

use super::{
    Pair, PushBodyError, PushEntry, PushStream,
    json::{Dialect, into_bytes},
    label_text::stream_labels,
    reader::{Kind, Reader},
    unexpected::{UnexpectedMembers, truncated},
};

/// `/api/prom/push`.
pub(super) struct Legacy;

impl Dialect for Legacy {
    const LABELS: &'static str = "labels";
    const ENTRIES: &'static str = "entries";
    const EXAMPLE: &'static str =
        r#"{"streams":[{"labels":"{app=\"x\"}","entries":[{"ts":"<time in RFC 3339>","line":"<line>"}]}]}"#;

    fn labels<'a>(reader: &mut Reader<'a>) -> Result<Vec<Pair<'a>>, PushBodyError> {
        stream_labels(reader.text()?, reader.allowance)
    }

    fn entry<'a>(reader: &mut Reader<'a>, stream: &mut PushStream<'a>) -> Result<(), PushBodyError> {
        let (mut timestamp, mut line, mut unexpected) = (None, None, UnexpectedMembers::default());
        reader.members(|reader, name| {
            match &*name {
                "ts" | "timestamp" => timestamp = Some(time(reader)?),
                "line" if reader.kind()? != Kind::Null => line = Some(reader.any_text()?),
                _ => {
                    unexpected.add(&name);
                    reader.skip()?;
                }
            }
            Ok(())
        })?;
        let (Some(timestamp), Some(line)) = (timestamp, line) else {
            return Err(PushBodyError::Invalid(unexpected.message("\"ts\" and \"line\"")));
        };
        let entry = PushEntry { timestamp, line: into_bytes(line), metadata: 0..0, shared: 0..0 };
        reader.allowance.push(&mut stream.entries, entry)
    }
}

fn time(reader: &mut Reader<'_>) -> Result<Timestamp, PushBodyError> {
    let text = reader.any_text()?;
    instant(&text).ok_or_else(|| {
        let text = truncated(&text);
        PushBodyError::invalid(format!("timestamp {text:?} is not in RFC 3339, such as 2026-01-31T09:00:00.123456789Z"))
    })
}

/// Parses a strict RFC 3339 timestamp.
fn instant(text: &str) -> Option<Timestamp> {
    // `jiff` alone would also accept dates without dashes, a space instead of the T, and time zone names.
    let bytes = text.as_bytes();
    let separators = [(4, b'-'), (7, b'-'), (13, b':'), (16, b':')];
    let strict = matches!(bytes.get(10), Some(b'T' | b't'))
        && separators.iter().all(|&(i, b)| bytes.get(i) == Some(&b))
        && !bytes.contains(&b'[');
    let instant = strict.then(|| text.parse::<jiff::Timestamp>().ok())??;
    i64::try_from(instant.as_nanosecond()).ok().map(Timestamp)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::push::json::parse;

    #[test]
    fn instants() {
        let cases = [
            ("1970-01-01T00:00:00Z", Some(0)),
            ("2023-11-14T22:13:20Z", Some(1_700_000_000_000_000_000)),
            ("2023-11-14T23:13:20.000000001+01:00", Some(1_700_000_000_000_000_001)),
            ("2024-02-29T00:00:00Z", Some(1_709_164_800_000_000_000)),
            ("1969-12-31T23:59:59.5Z", Some(-500_000_000)),
            ("2023-02-29T00:00:00Z", None),
            ("2023-13-01T00:00:00Z", None),
            ("2023-01-01 00:00:00Z", None),
            ("2023-01-01T00:00:00", None),
            ("2023-01-01T00:00:00.Z", None),
            ("2023-01-01T00:00:00+01:00[Europe/Paris]", None),
            ("20230101T000000Z", None),
            ("9999-01-01T00:00:00Z", None),
            ("", None),
        ];
        for (text, nanos) in cases {
            assert_eq!(instant(text).map(|t| t.0), nanos, "{text}");
        }
    }

    fn shape(text: &str) -> String {
        let body = match parse::<Legacy>(text.as_bytes(), crate::push::Allowance::unlimited()) {
            Ok(body) => body,
            Err(error) => return error.to_string(),
        };
        let mut out = String::new();
        for stream in &body.streams {
            out += &format!("{:?}", stream.labels);
            stream
                .entries
                .iter()
                .for_each(|e| out += &format!(" {}:{}", e.timestamp.0, String::from_utf8_lossy(&e.line)));
        }
        out + &body.unread.to_string()
    }

    #[test]
    fn accepted_entries_and_messages() {
        let cases = [
            (
                r#"{"streams":[{"labels":"{a=\"b\"}","entries":[{"ts":"2020-01-01T00:00:00.5Z","line":"x"}]}]}"#,
                r#"[("a", "b")] 1577836800500000000:x"#,
            ),
            (
                r#"{"streams":[{"entries":[{"timestamp":"1970-01-01T00:00:00Z","line":7},{"ts":"yesterday","line":"y"}],"labels":"{a=`b`}"}]}"#,
                "[(\"a\", \"b\")] 0:7streams[0].entries[1]: timestamp \"yesterday\" is not in RFC 3339, such as 2026-01-31T09:00:00.123456789Z",
            ),
            (
                r#"{"streams":[{"labels":"{a}","entries":[{},{}]},{"labels":"{}","entries":[]}]}"#,
                r#"[]streams[0]: couldn't parse labels: 1:3: parse error: unexpected '}', expected "=""#,
            ),
            (
                r#"{"streams":[{"stream":{"a":"b"},"values":[["1","x"]]}]}"#,
                r#"streams[0]: expected "labels" and "entries", found an object with "stream", "values""#,
            ),
            (
                r#"{"entries":[]}"#,
                r#"no streams to ingest: expected {"streams":[{"labels":"{app=\"x\"}","entries":[{"ts":"<time in RFC 3339>","line":"<line>"}]}]}, found an object with "entries""#,
            ),
        ];
        for (text, expect) in cases {
            assert_eq!(shape(text), expect, "{text}");
        }
    }
}
