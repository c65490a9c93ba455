//! The JSON push body: `{"streams":[{"stream":{..},"values":[["<ns>","<line>",{..}]]}]}`.
//!
//! The current and the legacy endpoint have the same structure with different names. An invalid value drops its entry,
//! or its stream if it is in the labels. [`PushBody::unread`] reports these to the client.

use std::{borrow::Cow, collections::BTreeMap};

use skald_model::Timestamp;

use super::{
    Allowance, Pair, PushBody, PushBodyError, PushEntry, PushStream, UnreadableEntries,
    reader::{Kind, Reader},
    unexpected::{UnexpectedMembers, truncated},
};

/// The parts that differ between the two endpoints' formats.
pub(super) trait Dialect {
    /// Names of a stream's members.
    const LABELS: &'static str;
    const ENTRIES: &'static str;
    /// An example body for error messages.
    const EXAMPLE: &'static str;

    fn labels<'a>(reader: &mut Reader<'a>) -> Result<Vec<Pair<'a>>, PushBodyError>;

    /// Reads an entry and its metadata into `stream`.
    fn entry<'a>(reader: &mut Reader<'a>, stream: &mut PushStream<'a>) -> Result<(), PushBodyError>;
}

/// Parses all readable entries.
///
/// # Errors
/// If the body is not JSON, or has no `streams`.
pub(super) fn parse<'a, F: Dialect>(bytes: &'a [u8], allowance: &'a Allowance) -> Result<PushBody<'a>, PushBodyError> {
    let nothing = |found_text: String| PushBodyError::NothingFound(format!("no streams to ingest: {found_text}"));
    let mut reader = Reader::new(bytes, allowance);
    let kind = reader.kind()?;
    if kind != Kind::Object {
        return Err(nothing(format!("expected {}, found {kind}", F::EXAMPLE)));
    }
    let (mut body, mut unexpected, mut found) = (PushBody::default(), UnexpectedMembers::default(), false);
    reader.members(|reader, name| {
        if name != "streams" {
            unexpected.add(&name);
            return reader.skip().map(drop);
        }
        found = true;
        let mut index = 0;
        match reader.kind()? {
            Kind::Null => reader.skip().map(drop),
            Kind::List => reader.items(|reader| {
                index += 1;
                stream::<F>(reader, index - 1, &mut body)
            }),
            kind => Err(nothing(format!("\"streams\" must be an array, as in {}, and is {kind}", F::EXAMPLE))),
        }
    })?;
    reader.end()?;
    match found {
        true => Ok(body),
        false => Err(nothing(unexpected.message(F::EXAMPLE))),
    }
}

/// Reads a stream into `body`, or records the failure.
fn stream<'a, F: Dialect>(reader: &mut Reader<'a>, index: usize, body: &mut PushBody<'a>) -> Result<(), PushBodyError> {
    if reader.kind()? == Kind::Null {
        return reader.skip().map(drop);
    }
    let (mut stream, mut unread) = (PushStream::default(), UnreadableEntries::default());
    match reader.read_or_skip(|reader| members::<F>(reader, index, &mut stream, &mut unread))? {
        Ok(()) => {
            body.unread.append(unread);
            reader.allowance.push(&mut body.streams, stream)?;
        }
        // A stream without labels is dropped with all its entries.
        Err(unreadable) => {
            let entries = (stream.entries.len() as u64 + unread.entries).max(1);
            body.unread.add(entries, || format!("streams[{index}]"), &unreadable);
        }
    }
    Ok(())
}

fn members<'a, F: Dialect>(
    reader: &mut Reader<'a>,
    stream_index: usize,
    stream: &mut PushStream<'a>,
    unread: &mut UnreadableEntries,
) -> Result<(), PushBodyError> {
    let (mut unexpected, mut found, mut labels) = (UnexpectedMembers::default(), false, None);
    reader.members(|reader, name| {
        if name == F::LABELS {
            // Defer an error in the labels, so that the entries after them are still counted.
            labels = Some(reader.read_or_skip(F::labels)?.map_err(|unreadable| unreadable.error));
            return Ok(());
        }
        if name != F::ENTRIES {
            unexpected.add(&name);
            return reader.skip().map(drop);
        }
        found = true;
        if reader.kind()? == Kind::Null {
            return reader.skip().map(drop);
        }
        let path = || format!("streams[{stream_index}].{}", F::ENTRIES);
        let mut index = 0;
        let list = reader.read_or_skip(|reader| {
            reader.items(|reader| {
                index += 1;
                entry::<F>(reader, || format!("{}[{}]", path(), index - 1), stream, unread)
            })
        })?;
        // The entries before the error are kept.
        if let Err(unreadable) = list {
            unread.add(1, path, &unreadable);
        }
        Ok(())
    })?;
    if !found || (labels.is_none() && !unexpected.is_empty()) {
        return Err(PushBodyError::Invalid(unexpected.message(&format!("{:?} and {:?}", F::LABELS, F::ENTRIES))));
    }
    stream.labels = labels.unwrap_or(Ok(Vec::new()))?;
    Ok(())
}

/// Reads an entry into `stream`, or records the failure.
fn entry<'a, F: Dialect>(
    reader: &mut Reader<'a>,
    path: impl FnOnce() -> String,
    stream: &mut PushStream<'a>,
    unread: &mut UnreadableEntries,
) -> Result<(), PushBodyError> {
    if reader.kind()? == Kind::Null {
        return reader.skip().map(drop);
    }
    let metadata = stream.metadata.len();
    if let Err(unreadable) = reader.read_or_skip(|reader| F::entry(reader, stream))? {
        stream.metadata.truncate(metadata);
        unread.add(1, path, &unreadable);
    }
    Ok(())
}

/// `/loki/api/v1/push`.
pub(super) struct V1;

impl Dialect for V1 {
    const LABELS: &'static str = "stream";
    const ENTRIES: &'static str = "values";
    const EXAMPLE: &'static str = r#"{"streams":[{"stream":{"app":"x"},"values":[["<Unix nanoseconds>","<line>"]]}]}"#;

    /// Values that are not strings are taken as their JSON text, because scripts send numbers. The last value of a repeated
    /// name wins, because Fluent Bit maps `a-b` and `a.b` to the same name.
    fn labels<'a>(reader: &mut Reader<'a>) -> Result<Vec<Pair<'a>>, PushBodyError> {
        match reader.kind()? {
            Kind::Null => reader.skip().map(|_| Vec::new()),
            Kind::Object => {
                let mut labels = BTreeMap::new();
                reader.members(|reader, name| {
                    // A pair is in the map, whose nodes are half full, and then in the list.
                    reader.allowance.reserve(3 * size_of::<Pair<'_>>())?;
                    labels.insert(name, reader.any_text()?);
                    Ok(())
                })?;
                Ok(labels.into_iter().collect())
            }
            kind => Err(PushBodyError::invalid(format!("the labels in \"stream\" must be an object, and are {kind}"))),
        }
    }

    fn entry<'a>(reader: &mut Reader<'a>, stream: &mut PushStream<'a>) -> Result<(), PushBodyError> {
        let kind = reader.kind()?;
        if kind != Kind::List {
            return Err(PushBodyError::invalid(format!(
                "an entry must be an array [\"<Unix nanoseconds>\", \"<line>\", {{optional metadata}}], and is {kind}"
            )));
        }
        let start = stream.metadata.len() as u32;
        let (mut timestamp, mut line, mut item) = (None, None, 0);
        reader.items(|reader| {
            item += 1;
            match item {
                1 => timestamp = Some(nanoseconds(reader)?),
                2 if reader.kind()? != Kind::Null => line = Some(reader.any_text()?),
                3 => metadata(reader, &mut stream.metadata)?,
                _ => drop(reader.skip()?),
            }
            Ok(())
        })?;
        let timestamp = timestamp.ok_or_else(|| PushBodyError::invalid("entry without timestamp"))?;
        let line = into_bytes(line.ok_or_else(|| PushBodyError::invalid("entry without line"))?);
        let metadata = start..stream.metadata.len() as u32;
        reader.allowance.push(&mut stream.entries, PushEntry { timestamp, line, metadata, shared: 0..0 })
    }
}

/// Reads a timestamp, which must be a string of nanoseconds. Other values are usually in another unit.
fn nanoseconds(reader: &mut Reader<'_>) -> Result<Timestamp, PushBodyError> {
    let kind = reader.kind()?;
    let text = reader.any_text()?;
    if let (Kind::Text, Ok(nanos)) = (kind, text.parse()) {
        return Ok(Timestamp(nanos));
    }
    let text = truncated(&text);
    let text = if kind == Kind::Text { format!("{text:?}") } else { text };
    Err(PushBodyError::invalid(format!(
        "timestamp {text} is not a string of Unix nanoseconds, such as \"1700000000000000000\""
    )))
}

fn metadata<'a>(reader: &mut Reader<'a>, out: &mut Vec<Pair<'a>>) -> Result<(), PushBodyError> {
    match reader.kind()? {
        Kind::Null => reader.skip().map(drop),
        Kind::Object => reader.members(|reader, name| {
            let value = reader.any_text()?;
            reader.allowance.push(out, (name, value))
        }),
        kind => Err(PushBodyError::invalid(format!("structured metadata must be an object, and is {kind}"))),
    }
}

/// Converts a line to bytes without copying.
pub(super) fn into_bytes(line: Cow<'_, str>) -> Cow<'_, [u8]> {
    match line {
        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The accepted entries of a body, and the message for the client.
    fn outcome(text: &[u8]) -> (String, String) {
        let body = match parse::<V1>(text, Allowance::unlimited()) {
            Ok(body) => body,
            Err(error) => return (String::new(), error.to_string()),
        };
        let mut out = Vec::new();
        for stream in &body.streams {
            out.extend(stream.labels.iter().map(|(n, v)| format!("{n}={v}")));
            for entry in &stream.entries {
                let metadata = stream.metadata_of(entry).map(|(n, v)| format!(" {n}={v}")).collect::<String>();
                out.push(format!("{}:{}{metadata}", entry.timestamp.0, String::from_utf8_lossy(&entry.line)));
            }
        }
        (out.join("; "), body.unread.to_string())
    }

    fn shape(body: PushBody<'_>) -> String {
        let stream = |s: &PushStream<'_>| {
            let labels: Vec<_> = s.labels.iter().map(|(n, v)| format!("{n}={v}")).collect();
            let entries = s.entries.iter().map(|e| {
                let meta: Vec<_> = s.metadata_of(e).map(|(n, v)| format!("{n}={v}")).collect();
                format!("{}:{}[{}]", e.timestamp, String::from_utf8_lossy(&e.line), meta.join(","))
            });
            format!("{{{}}} {}", labels.join(","), entries.collect::<Vec<_>>().join(" "))
        };
        body.streams.iter().map(stream).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn reads_well_formed_bodies() {
        let cases = [
            (r#"{"streams":[{"stream":{"a":"b"},"values":[["1","x"],["2","y",{"k":"v"}]]}]}"#, "{a=b} 1:x[] 2:y[k=v]"),
            (r#"{"streams":[{"values":[null,["1","x",null]],"stream":{"a":"b"},"more":[1]}],"z":{}}"#, "{a=b} 1:x[]"),
            (r#"{"streams":[null,{"stream":{"a":"b"},"values":null}]}"#, "{a=b} "),
            (r#"{"streams":[{"stream":{"a":"\u00e9"},"values":[["-5","t\"\n"]]}]}"#, "{a=é} -5:t\"\n[]"),
            (
                r#"{"streams":[{"stream":{"c":"x","b":-1.50,"a":true,"n":null,"o":{"p":[1]}},"values":[]}]}"#,
                r#"{a=true,b=-1.50,c=x,n=null,o={"p":[1]}} "#,
            ),
            (r#"{"streams":[{"stream":{"b":"1","a":"1","b":"2\u0021","a":"","b":3},"values":[]}]}"#, "{a=,b=3} "),
            (r#"{"streams":[]}"#, ""),
        ];
        for (text, expect) in cases {
            let body = parse::<V1>(text.as_bytes(), Allowance::unlimited());
            assert_eq!(shape(body.expect(text)), expect, "{text}");
        }
    }

    /// Values of any type are accepted where strings are expected.
    #[test]
    fn conversions() {
        for (value, expect) in [
            ("\"text\"", "text"),
            ("7", "7"),
            ("1.50", "1.50"),
            ("-0", "-0"),
            ("1e400", "1e400"),
            ("123456789012345678901234567890", "123456789012345678901234567890"),
            ("false", "false"),
            ("NaN", "NaN"),
            ("-Infinity", "-Infinity"),
            (r#"{"a": [1, "b"]}"#, r#"{"a": [1, "b"]}"#),
            ("[]", "[]"),
            (r#""\udc00""#, "\u{fffd}"),
        ] {
            let text =
                format!(r#"{{"streams":[{{"stream":{{"l":{value}}},"values":[["5",{value},{{"m":{value}}}]]}}]}}"#);
            let expect = format!("l={expect}; 5:{expect} m={expect}");
            assert_eq!(outcome(text.as_bytes()), (expect, String::new()), "{value}");
        }
        let nulls = br#"{"streams":[{"stream":{"l":null},"values":[["5","x",{"m":null}],["6","y",null]]}]}"#;
        assert_eq!(outcome(nulls).0, "l=null; 5:x m=null; 6:y");
    }

    #[test]
    fn an_error_drops_its_entry() {
        let time = |text: &str| {
            format!("timestamp {text} is not a string of Unix nanoseconds, such as \"1700000000000000000\"")
        };
        for (entry, error) in [
            (
                "5",
                "an entry must be an array [\"<Unix nanoseconds>\", \"<line>\", {optional metadata}], and is a number"
                    .into(),
            ),
            ("[]", "entry without timestamp".into()),
            (r#"["1"]"#, "entry without line".into()),
            (r#"["1",null]"#, "entry without line".into()),
            (r#"[1700000000,"x"]"#, time("1700000000")),
            (r#"["1.7e18","x"]"#, time("\"1.7e18\"")),
            (r#"["12 May","x"]"#, time("\"12 May\"")),
            (r#"["1","x",["a"]]"#, "structured metadata must be an object, and is an array".into()),
            (r#"["1","x",{"a":"b","c"}]"#, "malformed JSON: expected \":\" at byte 73".into()),
            (r#"["1","say "hi" to him"]"#, "malformed JSON: expected a JSON value at byte 63".to_owned()),
        ] {
            let text = format!(
                r#"{{"streams":[{{"stream":{{"a":"b"}},"values":[["3","x"],{entry},["4","y",{{"k":"v"}}]]}}]}}"#
            );
            let expect = ("a=b; 3:x; 4:y k=v".to_owned(), format!("streams[0].values[1]: {error}"));
            assert_eq!(outcome(text.as_bytes()), expect, "{entry}");
        }
    }

    #[test]
    fn an_error_in_the_labels_drops_their_stream() {
        let text = br#"{"streams":[{"stream":"app","values":[["1","x"],["2","y"]]},{"stream":{"a":"M\xfc"},"values":[["3","z"]]}]}"#;
        let (accepted, message) = outcome(text);
        assert_eq!(accepted, "a=M\\xfc; 3:z");
        assert_eq!(message, "streams[0]: the labels in \"stream\" must be an object, and are a string");
        assert_eq!(parse::<V1>(text, Allowance::unlimited()).map(|body| body.unread.entries), Ok(2));
    }

    #[test]
    fn other_formats_are_described() {
        for (text, part) in [
            ("{}", "no streams to ingest: expected {\"streams\":[{\"stream\":{\"app\":\"x\"}"),
            ("[]", "found an array"),
            ("7", "found a number"),
            (r#"{"streams":{}}"#, "\"streams\" must be an array"),
            (r#"{"stream":{"a":"b"},"values":[]}"#, "found an object with \"stream\", \"values\""),
            (r#"{"resourceSpans":[]}"#, "these are traces"),
            (r#"{"streams":[{"labels":"{}","entries":[]}]}"#, "this is the form of /api/prom/push"),
            (r#"{"streams":[{"tags":{"a":"b"},"values":[["1","x"]]}]}"#, "found an object with \"tags\""),
            (
                r#"{"streams":[{"stream":{"a":"b"},"value":[]}]}"#,
                "expected \"stream\" and \"values\", found an object with \"value\"",
            ),
            ("{\"streams\":[", "EOF while parsing JSON"),
        ] {
            let (accepted, message) = outcome(text.as_bytes());
            assert!(accepted.is_empty() && message.contains(part), "{text}: {accepted} {message}");
        }
        for text in [r#"{"streams":[]}"#, r#"{"streams":null}"#, r#"{"streams":[{"stream":{},"values":null}]}"#] {
            assert_eq!(outcome(text.as_bytes()), Default::default(), "{text}");
        }
    }
}
