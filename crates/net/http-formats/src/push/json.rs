//! The JSON push body: `{"streams":[{"stream":{..},"values":[["<ns>","<line>",{..}]]}]}`.
//!
//! This is the fast path for well-formed bodies, which nearly all are. On any error, the body is parsed again by
//! [`json_lenient`], which produces the client's error messages.

use std::{borrow::Cow, fmt, marker::PhantomData};

use serde::{
    Deserialize,
    de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor},
};
use serde_json::value::RawValue;
use skald_model::Timestamp;

use super::{Allowance, Pair, PushBody, PushBodyError, PushEntry, PushStream, json_lenient};

/// Limit on the memory of [`strict`] for each byte of a body. Streams with one empty line come closest.
const EXPANSION_MAX: usize = 16;

/// Streams with more labels are left to the lenient parser, since sorting them could exceed that limit.
const LABELS_MAX: usize = 256;

/// Streams of Kubernetes have up to about this many labels.
const USUAL_LABELS: usize = 12;

pub(super) fn parse<'a>(bytes: &'a [u8], allowance: &'a Allowance) -> Result<PushBody<'a>, PushBodyError> {
    match try_strict(EXPANSION_MAX * bytes.len(), allowance, || strict(bytes).ok()) {
        Some(body) => Ok(body),
        None => json_lenient::parse::<json_lenient::V1>(bytes, allowance),
    }
}

/// Runs a strict parser if the `bytes_max` of its worst case are free. Unlike the lenient ones, it cannot reserve memory
/// as it goes.
pub(super) fn try_strict<'a>(
    bytes_max: usize,
    allowance: &Allowance,
    parse: impl FnOnce() -> Option<PushBody<'a>>,
) -> Option<PushBody<'a>> {
    let before = allowance.used();
    if !allowance.reserve_if_free(bytes_max) {
        return None;
    }
    let body = parse();
    let streams = body.iter().flat_map(|body| &body.streams);
    allowance.settle(before + streams.map(PushStream::bytes).sum::<usize>());
    body
}

/// Parses a well-formed body.
fn strict(bytes: &[u8]) -> serde_json::Result<PushBody<'_>> {
    #[derive(Deserialize)]
    struct Body<'a> {
        #[serde(borrow)]
        streams: Vec<Option<Stream<'a>>>,
    }
    // Checking the whole text once is faster than checking each string.
    let text = str::from_utf8(bytes).map_err(<serde_json::Error as de::Error>::custom)?;
    let body: Body<'_> = serde_json::from_str(text)?;
    let streams = body.streams.into_iter().flatten().map(|s| s.0).collect();
    Ok(PushBody { streams, ..PushBody::default() })
}

/// A string that borrows from the body unless it holds escapes.
#[derive(Deserialize)]
pub(super) struct Text<'a>(#[serde(borrow)] pub(super) Cow<'a, str>);

struct Stream<'a>(PushStream<'a>);

impl<'de: 'a, 'a> Deserialize<'de> for Stream<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields<'a>(PhantomData<&'a ()>);

        impl<'de: 'a, 'a> Visitor<'de> for Fields<'a> {
            type Value = PushStream<'a>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a stream with \"stream\" and \"values\"")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut stream = PushStream::default();
                let (mut named, mut filled) = (false, false);
                while let Some(Text(key)) = map.next_key()? {
                    match &*key {
                        "stream" => {
                            stream.labels = map.next_value::<Option<Labels<'a>>>()?.unwrap_or_default().0;
                            named = true;
                        }
                        "values" => {
                            map.next_value_seed(Values(&mut stream))?;
                            filled = true;
                        }
                        _ => drop(map.next_value::<IgnoredAny>()?),
                    }
                }
                if named && filled { Ok(stream) } else { Err(de::Error::missing_field("stream or values")) }
            }
        }

        deserializer.deserialize_map(Fields(PhantomData)).map(Stream)
    }
}

/// A stream's labels. Non-string values are taken as their JSON text, because scripts send numbers. The last value of a
/// repeated name wins, because Fluent Bit maps `a-b` and `a.b` to the same name.
#[derive(Default)]
struct Labels<'a>(Vec<Pair<'a>>);

impl<'de: 'a, 'a> Deserialize<'de> for Labels<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Labels::default())
    }
}

impl<'de: 'a, 'a> Visitor<'de> for Labels<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of labels")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self, A::Error> {
        let Self(mut pairs) = self;
        pairs.reserve_exact(USUAL_LABELS);
        while let Some((Text(name), value)) = map.next_entry::<Text<'a>, &'a RawValue>()? {
            let value = value.get();
            let value = match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
                Some(content) if has_escape(content) => {
                    serde_json::from_str::<Text<'a>>(value).map_err(de::Error::custom)?.0
                }
                content => Cow::Borrowed(content.unwrap_or(value)),
            };
            pairs.push((name, value));
            if pairs.len() > LABELS_MAX {
                return Err(de::Error::custom("too many labels"));
            }
        }
        // The sort is stable, so the last value of a name then comes first, and stays.
        pairs.reverse();
        // Most names differ in their first byte, which is compared without a call.
        pairs.sort_by(|(a, _), (b, _)| a.as_bytes().first().cmp(&b.as_bytes().first()).then_with(|| a.cmp(b)));
        pairs.dedup_by(|a, b| a.0 == b.0);
        pairs.shrink_to_fit();
        Ok(Self(pairs))
    }
}

/// Unlike a search, this has no branches, and so is faster for short texts.
fn has_escape(text: &str) -> bool {
    text.bytes().fold(false, |found, byte| found | (byte == b'\\'))
}

/// Appends the pairs of an object whose values are strings.
struct PairsInto<'v, 'a>(&'v mut Vec<Pair<'a>>);

impl<'de: 'a, 'a> Visitor<'de> for PairsInto<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of strings")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some((Text(name), Text(value))) = map.next_entry::<Text<'a>, Text<'a>>()? {
            self.0.push((name, value));
        }
        Ok(())
    }
}

impl<'de: 'a, 'a> DeserializeSeed<'de> for PairsInto<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

/// The array of entries. `null` is skipped, both for the array and for an entry.
struct Values<'v, 'a>(&'v mut PushStream<'a>);

impl<'de: 'a, 'a> DeserializeSeed<'de> for Values<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_option(self)
    }
}

impl<'de: 'a, 'a> Visitor<'de> for Values<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of entries")
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        while seq.next_element_seed(Entry(self.0))?.is_some() {}
        Ok(())
    }
}

/// `["<ns>", "<line>"]` or `["<ns>", "<line>", {..}]`.
struct Entry<'v, 'a>(&'v mut PushStream<'a>);

impl<'de: 'a, 'a> DeserializeSeed<'de> for Entry<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_option(self)
    }
}

impl<'de: 'a, 'a> Visitor<'de> for Entry<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an entry: [\"<unix nanoseconds>\", \"<line>\", {optional metadata}]")
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        let missing = || de::Error::invalid_length(0, &self);
        let Text(time) = seq.next_element::<Text<'a>>()?.ok_or_else(missing)?;
        let nanos = time.parse().map_err(|_| de::Error::custom("timestamp"))?;
        let Text(line) = seq.next_element::<Text<'a>>()?.ok_or_else(missing)?;
        let start = self.0.metadata.len() as u32;
        if seq.next_element_seed(OptionalPairs(&mut self.0.metadata))?.is_some() {
            while seq.next_element::<IgnoredAny>()?.is_some() {}
        }
        let line = json_lenient::into_bytes(line);
        let metadata = start..self.0.metadata.len() as u32;
        self.0.entries.push(PushEntry { timestamp: Timestamp(nanos), line, metadata, shared: 0..0 });
        Ok(())
    }
}

/// An object of strings, or `null`.
struct OptionalPairs<'v, 'a>(&'v mut Vec<Pair<'a>>);

impl<'de: 'a, 'a> DeserializeSeed<'de> for OptionalPairs<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_option(self)
    }
}

impl<'de: 'a, 'a> Visitor<'de> for OptionalPairs<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of strings as structured metadata")
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        PairsInto(self.0).deserialize(deserializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert_eq!(shape(strict(text.as_bytes()).expect(text)), expect, "{text}");
            let lenient = json_lenient::parse::<json_lenient::V1>(text.as_bytes(), Allowance::unlimited());
            assert_eq!(shape(lenient.expect(text)), expect, "{text}");
        }
    }

    #[test]
    fn leaves_the_rest_to_the_lenient_reader() {
        for text in [
            "",
            "[]x",
            "{}",
            r#"{"streams":null}"#,
            r#"{"streams":{"a":"b"}}"#,
            r#"{"streams":[{"stream":{"a":"b"}}]}"#,
            r#"{"streams":[{"values":[["1","x"]]}]}"#,
            r#"{"streams":[{"stream":["a"],"values":[["1","x"]]}]}"#,
            r#"{"streams":[{"stream":{"a":"b"},"values":[[1,"x"]]}]}"#,
            r#"{"streams":[{"stream":{"a":"b"},"values":[["1",2]]}]}"#,
            r#"{"streams":[{"stream":{"a":"b"},"values":[["1"]]}]}"#,
            r#"{"streams":[{"stream":{"a":"b"},"values":[["1.5","x"]]}]}"#,
            r#"{"streams":[{"stream":{"a":"\ud800"},"values":[["1","x"]]}]}"#,
            r#"{"streams":[{"stream":{"a":"b"},"values":[["1","x",{"k":1}]]}]}"#,
        ] {
            assert!(strict(text.as_bytes()).is_err(), "{text}");
        }
    }
}
