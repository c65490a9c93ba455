//! Wire encoding of entries, from querier to frontend.
//!
//! Layout: streams, name sets, the integers of each entry, all lines, all values.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{
    Labels,
    varint::{Reader, put_bytes, put_i64, put_u64},
};

use super::{LabelNames, LogEntries, Row};

/// Minimum encoded size of an entry: one byte per integer. Bounds the entry count that a buffer can claim.
const ROW_BYTES_MIN: usize = 5;

impl LogEntries {
    /// Encodes the entries for [`LogEntries::decode`].
    pub fn encode(&self) -> Vec<u8> {
        let (mut lines, mut values) = (0, 0);
        let (mut streams, mut names) = (Used::new(self.streams.len()), Used::new(self.names.len()));
        for row in &self.rows {
            lines += row.line_len as usize;
            values += row.values_len as usize;
            streams.add(row.stream);
            names.add(row.names);
        }
        /// Approximate encoded size of an entry's integers.
        const NUMBERS: usize = 24;
        let mut out = Vec::with_capacity(lines + values + self.rows.len() * NUMBERS);
        put_u64(&mut out, streams.order.len() as u64);
        streams.order.iter().for_each(|stream| self.streams[*stream as usize].encode(&mut out));
        put_u64(&mut out, names.order.len() as u64);
        for set in &names.order {
            let LabelNames { texts, metadata } = &self.names[*set as usize];
            put_u64(&mut out, *metadata as u64);
            put_u64(&mut out, texts.len() as u64);
            texts.iter().for_each(|name| put_bytes(&mut out, name.as_bytes()));
        }
        put_u64(&mut out, self.rows.len() as u64);
        let mut before = 0;
        for row in &self.rows {
            put_i64(&mut out, row.timestamp.wrapping_sub(before));
            before = row.timestamp;
            put_u64(&mut out, row.arrival);
            for number in [streams.number(row.stream), names.number(row.names), row.line_len] {
                put_u64(&mut out, u64::from(number));
            }
            let mut start = 0;
            for end in &self.ends[self.ends_of(row)] {
                put_u64(&mut out, u64::from(end - start));
                start = *end;
            }
        }
        put_u64(&mut out, lines as u64);
        self.rows.iter().for_each(|row| out.extend_from_slice(&self.lines[row.line..][..row.line_len as usize]));
        put_u64(&mut out, values as u64);
        let values = self.values.as_bytes();
        self.rows.iter().for_each(|row| out.extend_from_slice(&values[row.values..][..row.values_len as usize]));
        out
    }

    fn ends_of(&self, row: &Row) -> Range<usize> {
        row.ends..row.ends + self.names[row.names as usize].texts.len()
    }

    /// Decodes the output of [`LogEntries::encode`] without copying the lines. Empty input gives no entries. Returns
    /// `None` for malformed input.
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        if bytes.is_empty() {
            return Some(Self::default());
        }
        let mut reader = Reader::new(bytes);
        let count = reader.count()?;
        let streams = (0..count).map(|_| Labels::decode(&mut reader)).collect::<Option<Vec<_>>>()?;
        let count = reader.count()?;
        let names = (0..count).map(|_| names(&mut reader)).collect::<Option<Vec<_>>>()?;
        let count = reader.count().filter(|count| *count <= reader.remaining() / ROW_BYTES_MIN)?;
        let (mut rows, mut ends) = (Vec::with_capacity(count), Vec::new());
        let (mut timestamp, mut line, mut values) = (0i64, 0, 0);
        for _ in 0..count {
            timestamp = timestamp.wrapping_add(reader.i64()?);
            let arrival = reader.u64()?;
            let (stream, set, line_len) = (reader.u32()?, reader.u32()?, reader.u32()?);
            streams.get(stream as usize)?;
            let (first, mut values_len) = (ends.len(), 0u32);
            for _ in 0..names.get(set as usize)?.texts.len() {
                values_len = values_len.checked_add(reader.u32()?)?;
                ends.push(values_len);
            }
            rows.push(Row { timestamp, arrival, line, line_len, values, values_len, ends: first, names: set, stream });
            line += line_len as usize;
            values += values_len as usize;
        }
        let len = reader.usize().filter(|len| *len == line)?;
        let lines = reader.position();
        reader.take(len)?;
        let lines = bytes.slice(lines..reader.position());
        let values = reader.str().filter(|text| text.len() == values)?.to_owned();
        let entries = Self { rows, streams, names, lines, values, ends };
        (reader.remaining() == 0 && entries.values_end_on_char_boundaries()).then_some(entries)
    }

    /// Returns whether every value ends on a character boundary.
    fn values_end_on_char_boundaries(&self) -> bool {
        self.values.is_ascii()
            || self.rows.iter().all(|row| {
                let ends = &self.ends[self.ends_of(row)];
                ends.iter().all(|end| self.values.is_char_boundary(row.values + *end as usize))
            })
    }
}

/// The used items of a table, renumbered in order of first use. A truncated result has streams and name sets that no
/// entry refers to.
struct Used {
    /// New index of each item plus one, or 0 if the item is unused.
    numbers: Vec<u32>,
    order: Vec<u32>,
}

impl Used {
    fn new(len: usize) -> Self {
        Self { numbers: vec![0; len], order: Vec::new() }
    }

    fn add(&mut self, item: u32) {
        let number = &mut self.numbers[item as usize];
        if *number == 0 {
            self.order.push(item);
            *number = self.order.len() as u32;
        }
    }

    fn number(&self, item: u32) -> u32 {
        self.numbers[item as usize] - 1
    }
}

fn names(reader: &mut Reader<'_>) -> Option<LabelNames> {
    let (metadata, count) = (reader.usize()?, reader.count()?);
    let texts = (0..count).map(|_| reader.str().map(Into::into)).collect::<Option<_>>()?;
    (metadata <= count).then_some(LabelNames { texts, metadata })
}

#[cfg(test)]
mod tests {
    use skald_model::{Direction, RowsBuilder, Timestamp};

    use super::*;
    use crate::{LogEvaluator, LogParams};
    use skald_logql::parse_log_selector;

    fn example_entries(limit: usize) -> LogEntries {
        let mut rows = RowsBuilder::new();
        for (i, line) in ["a=1 b=ä", "a=2", "no pairs", "", "c=\"x y\" a=3"].into_iter().enumerate() {
            let labels = Labels::from_pairs([("app", format!("app-{i}"))]);
            rows.push(&labels, Timestamp(i as i64 * 7 - 9), 300, line.as_bytes(), [("trace", "é".as_bytes())]);
        }
        let (start, end) = (Timestamp::MIN, Timestamp::MAX);
        let params = LogParams { start, end, direction: Direction::Forward, limit, interval_ns: 0 };
        let query = parse_log_selector("{app=~\".+\"} | logfmt --keep-empty").unwrap();
        let mut evaluator = LogEvaluator::new(&query, params).unwrap();
        evaluator.push(&rows.finish()).unwrap();
        evaluator.finish()
    }

    fn shown(entries: &LogEntries) -> Vec<String> {
        let entry = |e: super::super::LogEntry<'_>| {
            let pairs = |pairs: super::super::Pairs<'_>| pairs.map(|(n, v)| format!("{n}={v}")).collect::<Vec<_>>();
            let (metadata, parsed) = (pairs(e.structured_metadata()), pairs(e.parsed()));
            format!("{} {} {} {metadata:?} {parsed:?} {:?}", e.timestamp().0, e.arrival(), e.stream(), e.line())
        };
        entries.iter().map(entry).collect()
    }

    #[test]
    fn truncated_entries_are_not_encoded() {
        let mut entries = example_entries(5);
        let whole = entries.encode();
        entries.retain(|time| [-2, 19].contains(&time.0));
        let bytes = entries.encode();
        let again = LogEntries::decode(&bytes.clone().into()).unwrap();
        assert_eq!(shown(&again), shown(&entries));
        assert_eq!((again.len(), again.streams.len(), again.names.len()), (2, 2, 2));
        assert!(bytes.len() < whole.len() / 2, "{} {}", bytes.len(), whole.len());
    }

    /// The bytes come from another service, so decoding them and reading the entries must be safe for any input.
    #[test]
    fn damaged_bytes_are_rejected_or_harmless() {
        let bytes = example_entries(5).encode();
        for len in 1..bytes.len() {
            assert!(LogEntries::decode(&Bytes::copy_from_slice(&bytes[..len])).is_none(), "{len}");
        }
        let mut read = 0;
        for (at, bit) in (0..bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << bit;
            if let Some(entries) = LogEntries::decode(&damaged.into()) {
                assert_eq!(shown(&entries).len(), entries.len());
                assert!(entries.iter().all(|entry| entry.labels().count() >= entry.stream().len()));
                read += 1;
            }
        }
        assert!(read > 0, "flipped letters of lines are no damage that shows");
        let many = [0, 0, 0xff, 0xff, 0xff, 0x7f, 0, 0];
        assert!(LogEntries::decode(&Bytes::copy_from_slice(&many)).is_none());
    }
}
