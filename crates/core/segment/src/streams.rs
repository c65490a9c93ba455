//! The streams table of a section: the label set and row count of each stream.
//!
//! The label sets of a section share their names, and most values recur. So each name, each value and each list of
//! names (a schema) is stored once. A stream then has a schema and one code per label, which selects the previous value
//! of that name, the next new value, or an earlier value by number.

use std::sync::Arc;

use hashbrown::HashMap;
use skald_model::{
    Labels, LabelsBuilder, Stretch, Timestamp,
    varint::{self, Reader},
};

use crate::{error::Fault, format::LABEL_BYTES_MAX, hasher::BuildSliceHasher, labels::LabelTable};

/// One stream of a section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamMeta {
    /// Labels of the stream.
    pub labels: Labels,
    /// Number of rows.
    pub rows: u64,
    /// Number of rows of all streams before it.
    pub first_row: u64,
    /// Earliest timestamp.
    pub tmin: Timestamp,
    /// Latest timestamp.
    pub tmax: Timestamp,
    /// Bytes of lines and metadata values.
    pub raw_bytes: u64,
}

impl StreamMeta {
    /// The times from the first row through the last.
    pub fn times(&self) -> Stretch {
        (self.tmin, self.tmax.next())
    }
}

/// Same value as in the last stream that had this name.
const CODE_SAME: u64 = 0;
/// The first value that no code has referenced yet.
const CODE_NEXT: u64 = 1;
/// Codes from here on are a value's number plus this offset.
const CODE_NUMBERED: u64 = 2;

/// Appends the table.
pub(crate) fn encode_streams(out: &mut Vec<u8>, streams: &[StreamMeta]) {
    let mut dictionary = Dictionary::default();
    let [mut schemas, mut codes, mut rows, mut times, mut raw] = [const { Vec::new() }; 5];
    let mut last_tmin = 0i64;
    for stream in streams {
        dictionary.put(&stream.labels, &mut schemas, &mut codes);
        varint::put_u64(&mut rows, stream.rows);
        varint::put_i64(&mut times, stream.tmin.0.wrapping_sub(last_tmin));
        varint::put_u64(&mut times, stream.tmax.0.wrapping_sub(stream.tmin.0) as u64);
        varint::put_u64(&mut raw, stream.raw_bytes);
        last_tmin = stream.tmin.0;
    }
    for texts in [&dictionary.names, &dictionary.values] {
        varint::put_u64(out, texts.list.len() as u64);
        texts.list.iter().for_each(|text| varint::put_bytes(out, text.as_bytes()));
    }
    varint::put_u64(out, dictionary.schemas.len() as u64);
    for schema in &dictionary.schemas {
        varint::put_u64(out, schema.len() as u64);
        schema.iter().for_each(|&name| varint::put_u64(out, name.into()));
    }
    varint::put_u64(out, streams.len() as u64);
    for column in [schemas, codes, rows, times, raw] {
        varint::put_bytes(out, &column);
    }
}

/// Interned texts, in order of first appearance.
#[derive(Default)]
struct Texts<'a> {
    list: Vec<&'a str>,
    numbers: HashMap<&'a str, u32, BuildSliceHasher>,
}

impl<'a> Texts<'a> {
    /// Returns the number of `text`, and whether it is new.
    fn number(&mut self, text: &'a str) -> (u32, bool) {
        let next = self.list.len() as u32;
        let number = *self.numbers.entry(text).or_insert(next);
        if number == next {
            self.list.push(text);
        }
        (number, number == next)
    }
}

#[derive(Default)]
struct Dictionary<'a> {
    names: Texts<'a>,
    values: Texts<'a>,
    schemas: Vec<Vec<u32>>,
    schema_numbers: HashMap<Vec<u32>, u32>,
    /// The last value of each name.
    last: Vec<Option<u32>>,
    schema: Vec<u32>,
}

impl<'a> Dictionary<'a> {
    fn put(&mut self, labels: &'a Labels, schemas: &mut Vec<u8>, codes: &mut Vec<u8>) {
        self.schema.clear();
        for (name, value) in labels.iter() {
            let (name, new) = self.names.number(name);
            if new {
                self.last.push(None);
            }
            self.schema.push(name);
            let last = &mut self.last[name as usize];
            if last.is_some_and(|last| self.values.list[last as usize] == value) {
                varint::put_u64(codes, CODE_SAME);
                continue;
            }
            let (value, new) = self.values.number(value);
            varint::put_u64(codes, if new { CODE_NEXT } else { CODE_NUMBERED + u64::from(value) });
            *last = Some(value);
        }
        let number = match self.schema_numbers.get(&self.schema) {
            Some(&number) => number,
            None => {
                let number = self.schemas.len() as u32;
                self.schemas.push(self.schema.clone());
                self.schema_numbers.insert(self.schema.clone(), number);
                number
            }
        };
        varint::put_u64(schemas, number.into());
    }
}

/// Decodes the output of [`encode_streams`].
pub(crate) fn decode_streams(bytes: &[u8]) -> Result<(Vec<StreamMeta>, LabelTable), Fault> {
    let (streams, mut labels) = streams(&mut Reader::new(bytes)).ok_or(Fault::Malformed("streams table"))?;
    labels.find_demoted();
    if streams.windows(2).all(|w| w[0].labels < w[1].labels) {
        Ok((streams, labels))
    } else {
        Err(Fault::Malformed("streams are not sorted"))
    }
}

fn streams(reader: &mut Reader<'_>) -> Option<(Vec<StreamMeta>, LabelTable)> {
    let names = take_texts(reader)?;
    let values = take_texts(reader)?;
    let mut schemas = Vec::new();
    for _ in 0..reader.count()? {
        let schema = (0..reader.count()?).map(|_| reader.usize().filter(|&name| name < names.len()));
        schemas.push(schema.collect::<Option<Vec<_>>>()?);
    }
    let count = reader.count()?;
    // The columns are stored one after another, and read side by side.
    let mut of_schema = Reader::new(reader.bytes()?);
    let mut codes = Reader::new(reader.bytes()?);
    let mut rows = Reader::new(reader.bytes()?);
    let mut times = Reader::new(reader.bytes()?);
    let mut raw = Reader::new(reader.bytes()?);
    let mut last: Vec<Option<usize>> = vec![None; names.len()];
    let mut values_seen = 0;
    let mut label_bytes = 0;
    let mut builder = LabelsBuilder::new();
    let mut table = LabelTable { names: to_shared(&names), values: to_shared(&values), ..LabelTable::default() };
    let mut streams = Vec::with_capacity(count);
    let mut first_row = 0u64;
    let mut last_tmin = 0i64;
    for _ in 0..count {
        builder.clear();
        for &name in schemas.get(of_schema.usize()?)? {
            let value = match codes.u64()? {
                CODE_SAME => last[name]?,
                CODE_NEXT => {
                    values_seen += 1;
                    values_seen - 1
                }
                code => usize::try_from(code - CODE_NUMBERED).ok()?,
            };
            last[name] = Some(value);
            table.pairs.push((name as u32, value as u32));
            let value = *values.get(value)?;
            // A code of one byte can repeat a long value, so a small table could expand without bound.
            label_bytes += names[name].len() + value.len();
            if label_bytes > LABEL_BYTES_MAX {
                return None;
            }
            builder.push(names[name], value);
        }
        table.ends.push(table.pairs.len());
        let tmin = last_tmin.wrapping_add(times.i64()?);
        let tmax = tmin.wrapping_add(times.u64()? as i64);
        let rows = rows.u64().filter(|&rows| rows > 0)?;
        streams.push(StreamMeta {
            labels: builder.build(),
            rows,
            first_row,
            tmin: Timestamp(tmin),
            tmax: Timestamp(tmax),
            raw_bytes: raw.u64()?,
        });
        first_row = first_row.checked_add(rows)?;
        last_tmin = tmin;
    }
    let whole = [&of_schema, &codes, &rows, &times, &raw].iter().all(|r| r.remaining() == 0);
    (whole && reader.remaining() == 0).then_some((streams, table))
}

fn take_texts<'a>(reader: &mut Reader<'a>) -> Option<Vec<&'a str>> {
    (0..reader.count()?).map(|_| reader.str()).collect()
}

fn to_shared(texts: &[&str]) -> Vec<Arc<str>> {
    texts.iter().map(|&text| Arc::from(text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(labels: &[&[(&str, &str)]]) -> Vec<StreamMeta> {
        let mut sorted: Vec<_> = labels.iter().map(|pairs| Labels::from_pairs(pairs.iter().copied())).collect();
        sorted.sort();
        let stream = |(i, labels): (usize, Labels)| StreamMeta {
            labels,
            rows: 2,
            first_row: 2 * i as u64,
            tmin: Timestamp(i as i64 * -50),
            tmax: Timestamp(i64::MAX),
            raw_bytes: 10,
        };
        sorted.into_iter().enumerate().map(stream).collect()
    }

    #[test]
    fn round_trips() {
        let cases: &[&[&[(&str, &str)]]] = &[
            &[],
            &[&[]],
            &[&[("a", "x"), ("b", "x")], &[("a", "x"), ("b", "y")], &[("a", "y"), ("b", "x")], &[("b", "a")]],
            &[&[("service_name", "s"), ("a", "1")], &[("service_name", "s"), ("a", "2")], &[("service_name", "r")]],
        ];
        for case in cases {
            let streams = table(case);
            let mut out = Vec::new();
            encode_streams(&mut out, &streams);
            assert_eq!(decode_streams(&out).unwrap().0, streams);
        }
    }

    #[test]
    fn selection_tests_each_value_once() {
        let sets: &[&[(&str, &str)]] =
            &[&[], &[("a", "x"), ("b", "x")], &[("a", "x"), ("b", "y")], &[("a", "y"), ("b", "x")], &[("b", "a")]];
        let streams = table(sets);
        let mut out = Vec::new();
        encode_streams(&mut out, &streams);
        let (_, labels) = decode_streams(&out).unwrap();
        for (name, selected, expect) in [
            ("", [true; 5], "a b"),
            ("", [true, false, false, false, true], "b"),
            ("a", [true; 5], "x y"),
            ("a", [true, false, false, true, true], "y"),
            ("a", [false; 5], ""),
            ("c", [true; 5], ""),
        ] {
            let mut texts = labels.texts_of(&selected, name);
            texts.sort_unstable();
            assert_eq!(texts.join(" "), expect, "{name} {selected:?}");
        }
        for (name, target) in [("a", "x"), ("a", ""), ("b", "x"), ("b", "a"), ("c", ""), ("c", "x")] {
            let tested = std::cell::RefCell::new(Vec::new());
            let test = |value: &str| {
                tested.borrow_mut().push(value.to_owned());
                value == target
            };
            let also = |value: &str| value != "y";
            let expected: Vec<bool> = streams
                .iter()
                .map(|s| s.labels.get(name).unwrap_or("") == target && s.labels.get("b") != Some("y"))
                .collect();
            assert_eq!(labels.select(&[(name, &test), ("b", &also)]), expected, "{name}={target}");
            let mut once = tested.borrow().clone();
            once.sort();
            once.dedup();
            assert_eq!(once.len(), tested.borrow().len(), "{name}: {tested:?}");
        }
    }

    #[test]
    fn hostile_bytes_never_panic() {
        let mut out = Vec::new();
        encode_streams(&mut out, &table(&[&[("a", "x"), ("b", "x")], &[("a", "x"), ("b", "y")], &[("c", "z")]]));
        for at in 0..out.len() {
            for value in 0..=255 {
                let mut hostile = out.clone();
                hostile[at] = value;
                let _ = decode_streams(&hostile);
            }
            assert!(decode_streams(&out[..at]).is_err(), "cut at {at}");
        }
    }
}
