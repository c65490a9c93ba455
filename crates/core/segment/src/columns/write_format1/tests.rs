//! Round trips of pages with irregular lines, and decoding of corrupt heads.

use std::{ops::Range, rc::Rc};

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{ColumnBuilder, LineCondition, varint::Reader};

use super::Encoder;
use crate::{
    codec::{Codec, Compressor},
    columns::{OpenPage, PageFields, SectionShapes, Selection},
    error::Fault,
    extract::Extractor,
};

/// An encoded page.
struct Stored {
    shapes: Rc<SectionShapes>,
    head: Bytes,
    data: Bytes,
    line_bytes: u64,
}

fn column(lines: &[Vec<u8>]) -> ColumnBuilder {
    let mut column = ColumnBuilder::default();
    for line in lines {
        column.bytes.extend_from_slice(line);
        column.ends.push(column.bytes.len() as u32);
    }
    column
}

/// Encodes pages as one section. A page is `None` if columns do not pay off.
fn store(pages: &[(&[Vec<u8>], &[i64])], codec: Codec) -> Vec<Option<Stored>> {
    let (mut encoder, mut shapes) = (Encoder::default(), SectionShapes::default());
    let (mut compressor, mut extractor) = (Compressor::new().unwrap(), Extractor::default());
    let mut encode = |(lines, timestamps): &(&[Vec<u8>], &[i64])| {
        let lines = column(lines);
        let worth = encoder.encode(&lines, timestamps, &mut shapes, codec, &mut compressor, &mut extractor).unwrap();
        let (head, data) = (encoder.head.clone().into(), encoder.data.clone().into());
        worth.then_some((head, data, lines.bytes.len() as u64))
    };
    let pages: Vec<Option<(Bytes, Bytes, u64)>> = pages.iter().map(&mut encode).collect();
    let mut encoded = Vec::new();
    shapes.encode(&mut encoded);
    let shapes = Rc::new(SectionShapes::decode(&mut Reader::new(&encoded)).unwrap());
    let stored = |(head, data, line_bytes)| Stored { shapes: shapes.clone(), head, data, line_bytes };
    pages.into_iter().map(|page| page.map(stored)).collect()
}

impl Stored {
    fn open(&self, rows: usize) -> OpenPage<'_> {
        OpenPage::whole(PageFields::new(&self.shapes, &self.head), self.data.clone(), rows, self.line_bytes).unwrap()
    }

    fn restore(&self, timestamps: &[i64], required: &[Range<usize>]) -> Result<Vec<Vec<u8>>, Fault> {
        let selection = Selection::of(timestamps.to_vec(), required);
        let lines = self.open(timestamps.len()).lines(&selection)?;
        assert_eq!(self.open(timestamps.len()).blank_lines(&selection)?.ends(), lines.ends());
        Ok((0..lines.len()).map(|row| lines.get(row).to_vec()).collect())
    }
}

#[track_caller]
fn check(lines: &[Vec<u8>], timestamps: &[i64]) -> Option<Stored> {
    let stored = store(&[(lines, timestamps)], Codec::default()).pop().unwrap()?;
    let all = 0..lines.len();
    assert!(stored.restore(timestamps, std::slice::from_ref(&all)).unwrap() == lines);
    let (from, to) = (lines.len() / 3, lines.len() / 2);
    let some = stored.restore(timestamps, &[0..from.min(1), from.max(1)..to.max(1)]).unwrap();
    assert!(some == [&lines[..from.min(1)], &lines[from.max(1)..to.max(1)]].concat());
    // Few rows are restored from parts of the columns, which must not be left behind for the next read.
    let (mut page, last) = (stored.open(lines.len()), lines.len() - 1..lines.len());
    for rows in [last, all] {
        let restored = page.lines(&Selection::of(timestamps.to_vec(), std::slice::from_ref(&rows))).unwrap();
        assert!(restored.iter().eq(lines[rows].iter().map(Vec::as_slice)));
    }
    assert!(page.restores(&Selection::all(timestamps.to_vec()), &column(lines)));
    check_search(lines, timestamps, &stored);
    Some(stored)
}

#[test]
fn verification_notices_any_difference() {
    // The last line is longer than the initial buffer.
    let line = |row: usize| format!("id={row} msg=a{}", "b".repeat(if row == 49 { 3000 } else { 0 })).into_bytes();
    let (lines, timestamps): (Vec<_>, Vec<_>) = (0..50).map(|row| (line(row), row as i64)).unzip();
    let stored = check(&lines, &timestamps).unwrap();
    type Change = fn(&mut Vec<Vec<u8>>);
    let changes: [(&str, Change); 6] = [
        ("first byte", |lines| lines[0][0] ^= 1),
        ("last byte", |lines| *lines[49].last_mut().unwrap() ^= 1),
        ("longer line", |lines| lines[20].push(b'a')),
        ("moved break", |lines| {
            let byte = lines[21].remove(0);
            lines[20].push(byte);
        }),
        ("missing line", |lines| lines.truncate(49)),
        ("extra line", |lines| lines.push(Vec::new())),
    ];
    for (name, change) in changes {
        let mut changed = lines.clone();
        change(&mut changed);
        assert!(!stored.open(lines.len()).restores(&Selection::all(timestamps.clone()), &column(&changed)), "{name}");
    }
}

/// Checks that a search never drops a line that contains the literal.
fn check_search(lines: &[Vec<u8>], timestamps: &[i64], stored: &Stored) {
    let part =
        |line: &Vec<u8>, from: usize, len: usize| line[from.min(line.len())..(from + len).min(line.len())].to_vec();
    let some = lines.iter().step_by(lines.len() / 3 + 1);
    for literal in some.flat_map(|line| [part(line, 0, 3), part(line, 9, 4), part(line, 12, 9), part(line, 20, 2)]) {
        let condition = LineCondition::literal(&*literal);
        let mut selection = Selection::all(timestamps.to_vec());
        stored.open(lines.len()).search(&mut selection, &condition).unwrap();
        for (line, row) in lines.iter().zip(0..).filter(|(line, _)| condition.matches(line)) {
            assert!(selection.rows().binary_search(&row).is_ok(), "{condition} in {}", line.escape_ascii());
        }
    }
}

fn times(rows: usize) -> Vec<i64> {
    (0..rows as i64).map(|row| 1_700_000_000_000_000_000 + row * 37_000_123).collect()
}

fn bytes(lines: impl Iterator<Item = String>) -> Vec<Vec<u8>> {
    lines.map(String::into_bytes).collect()
}

/// Returns the size of the lines when compressed as plain text.
fn plain(lines: &[Vec<u8>]) -> usize {
    Compressor::new().unwrap().compress(Codec::default(), &lines.concat()).unwrap().1.len()
}

#[test]
fn structured_lines_take_less_than_their_text() {
    let hash = |row: usize| (row as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let timestamps = times(5000);
    let json = |row: usize| {
        let at = timestamps[row] / 1_000_000;
        let (status, path) = ([200, 200, 404, 500][hash(row) as usize % 4], hash(row) >> 8 & 31);
        format!(
            r#"{{"time":{at},"status":{status},"path":"/api/{path}","took":{}.{:03},"id":"{:016x}"}}"#,
            hash(row) >> 20 & 63,
            hash(row) >> 30 & 511,
            hash(row)
        )
    };
    let logfmt = |row: usize| {
        let level = ["info", "warn"][usize::from(hash(row).is_multiple_of(9))];
        format!("level={level} ip=10.0.{}.{} took={}ms", hash(row) & 255, hash(row) >> 8 & 255, hash(row) >> 20 & 1023)
    };
    let cases = [(bytes((0..5000).map(json)), 0.6), (bytes((0..5000).map(logfmt)), 0.8)];
    for (lines, most) in cases {
        let stored = check(&lines, &timestamps).expect("worth it");
        let (size, plain) = (stored.head.len() + stored.data.len(), plain(&lines));
        assert!((size as f64) < plain as f64 * most, "{size} of {plain}");
    }
}

#[test]
fn optional_keys_share_their_columns() {
    let key = |row: usize, bit: usize| {
        let is_present = row.wrapping_mul(0x9e37_79b9) >> (10 + bit) & 1 == 1;
        if is_present { format!(r#","key{bit}":{}"#, row * (bit + 3) % 1000) } else { String::new() }
    };
    let line = |row: usize| format!(r#"{{"n":{row}{}}}"#, (0..9).map(|bit| key(row, bit)).collect::<String>());
    let lines = bytes((0..9000).map(line));
    let stored = check(&lines, &times(9000)).expect("worth it");
    assert!(stored.shapes.len() > 255, "so many that codes have two bytes");
}

#[test]
fn prose_keeps_its_encoding() {
    let words = ["the", "pod", "was", "moved", "to", "another", "node", "because", "of", "it"];
    let word =
        |row: usize, n: usize| words[((row * 9 + n) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) as usize >> 40 & 7];
    let line = |row: usize| (0..9).map(|n| word(row, n)).collect::<Vec<_>>().join(" ");
    let lines = bytes((0..5000).map(line));
    assert!(check(&lines, &times(5000)).is_none());
    assert!(check(&[], &[]).is_none());
}

#[test]
fn text_whose_words_vary_has_few_shapes() {
    let hash = |row: usize, salt: u64| xxhash_rust::xxh3::xxh3_64_with_seed(&row.to_le_bytes(), salt) as usize;
    let word = |row: usize, salt: u64| ["cart", "search", "mail", "db", "accounts"][hash(row, salt) % 5];
    let line = |row: usize| match hash(row, 0) % 50 {
        0 => format!("{row} panic{}", "\n  at main (a.rs:1)".repeat(20 + row % 7)),
        1..20 => format!("{row} [{}] {:9} sent to {} in {} ms", word(row, 1), word(row, 2), word(row, 3), row % 97),
        _ => format!("{row} [{}] {:9} sent to {} for user {}", word(row, 1), word(row, 2), word(row, 3), row % 89),
    };
    let lines = bytes((0..5000).map(line));
    let stored = check(&lines, &times(5000)).expect("worth it");
    assert_eq!(stored.shapes.len(), 2);
    assert!((stored.head.len() + stored.data.len()) * 2 < plain(&lines));
}

#[test]
fn every_codec_and_several_pages_are_restored() {
    let page = |from: usize| bytes((from..from + 300).map(|row| format!(r#"{{"a":{row},"b":"text {}"}}"#, row * row)));
    let (first, second, timestamps) = (page(0), page(700), times(300));
    for codec in [Codec::None, Codec::Zstd(3), Codec::Lz4, Codec::Snappy] {
        let stored = store(&[(&first, &timestamps), (&second, &timestamps)], codec);
        for (stored, lines) in stored.iter().zip([&first, &second]) {
            let stored = stored.as_ref().expect("worth it");
            assert!(stored.restore(&timestamps, std::slice::from_ref(&(0..300))).unwrap() == *lines, "{codec:?}");
        }
    }
}

fn value() -> impl Strategy<Value = String> {
    prop_oneof![
        6 => (0..700u32).prop_map(|n| n.to_string()),
        3 => (0..9u32, 0..100u32).prop_map(|(a, b)| format!("{a}.{b:02}")),
        3 => (0..250u8, 0..250u8).prop_map(|(a, b)| format!("10.0.{a}.{b}")),
        2 => "[0-9a-f]{16}",
        1 => "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
        1 => any::<i64>().prop_map(|n| n.to_string()),
        1 => (0..60u32).prop_map(|s| format!("2023-11-14T22:13:{s:02}.123Z")),
        1 => (0..99u32).prop_map(|s| format!("17000000{s:02}")),
        8 => prop::sample::select(vec![
            "GET", "a b", "x\\\"y", "é", "\\u00e9\\n", "", "timeout", "0xff", "-3", "a=b", "2024-02-30T10:00:00Z",
            "00:00:61", "true", "null", "007", "1e5", "{", "}", "\"", "\\", "\t", "256.1.1.1",
        ]).prop_map(str::to_owned),
    ]
}

/// Line templates with `#` in place of values.
fn form() -> impl Strategy<Value = String> {
    let key = prop::sample::select(vec!["a", "b", "a.b", "é", "a_b", "level", "time", ""]);
    let json_value = prop::sample::select(vec!["#", "\"#\"", "[#,\"#\"]", "{\"a\":#}", "null", "{}", "\"x\""]);
    let json = prop::collection::vec((key.clone(), json_value), 1..7).prop_map(|pairs| {
        format!("{{{}}}", pairs.iter().map(|(key, value)| format!("\"{key}\":{value}")).collect::<Vec<_>>().join(","))
    });
    let logfmt_value = prop::sample::select(vec!["#", "\"#\"", "", "\"\"", "#ms", "x"]);
    let logfmt = prop::collection::vec((key, logfmt_value), 2..7)
        .prop_map(|pairs| pairs.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" "));
    let text =
        prop::sample::select(vec!["took # of #", "[#] \"#\" (#)", "#", "I0614 # main.go:#] # done", "1 #  # 2 #"]);
    prop_oneof![3 => json, 3 => logfmt, 1 => text.prop_map(str::to_owned)]
}

/// Lines from a few templates, some of them truncated, altered or extended.
fn odd_lines() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let line = (any::<prop::sample::Index>(), prop::collection::vec(value(), 12), 0..40u8, any::<(u16, u8)>());
    (prop::collection::vec(form(), 1..5), prop::collection::vec(line, 0..200)).prop_map(|(forms, lines)| {
        let line = |(form, values, damage, (at, byte)): (prop::sample::Index, Vec<String>, u8, (u16, u8))| {
            let mut values = values.iter().cycle();
            let mut line = Vec::new();
            for &part in form.get(&forms).as_bytes() {
                match part {
                    b'#' => line.extend_from_slice(values.next().map_or(&[], |value| value.as_bytes())),
                    part => line.push(part),
                }
            }
            let at = usize::from(at) % (line.len() + 1);
            match damage {
                0 => line.truncate(at),
                1 => line.insert(at, byte),
                2 => line.extend_from_slice(b" tail=1"),
                3 => line = vec![byte; at],
                _ => {}
            }
            line
        };
        lines.into_iter().map(line).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn odd_lines_are_restored(lines in odd_lines(), from in any::<i64>(), step in 0..2_000_000_000i64) {
        let timestamps: Vec<i64> = (0..lines.len() as i64).map(|row| from.wrapping_add(row * step)).collect();
        check(&lines, &timestamps);
    }

    #[test]
    fn hostile_pages_are_rejected_or_give_lines(lines in odd_lines(), changes in prop::collection::vec(any::<(bool, u16, u8)>(), 1..4), line_bytes in any::<u32>()) {
        let timestamps = times(lines.len());
        let Some(stored) = store(&[(&lines, &timestamps)], Codec::None).pop().unwrap() else { return Ok(()) };
        let mut head = stored.head.to_vec();
        let mut shapes = Vec::new();
        stored.shapes.encode(&mut shapes);
        for (in_head, at, byte) in changes {
            let bytes = if in_head { &mut head } else { &mut shapes };
            let at = usize::from(at) % bytes.len();
            bytes[at] = byte;
        }
        let Some(shapes) = SectionShapes::decode(&mut Reader::new(&shapes)) else { return Ok(()) };
        let fields = PageFields::new(&shapes, &head);
        for line_bytes in [stored.line_bytes, line_bytes.into(), u64::MAX] {
            let Ok(mut page) = OpenPage::whole(fields, stored.data.clone(), lines.len(), line_bytes) else { continue };
            let mut all = Selection::all(timestamps.clone());
            for restored in [page.lines(&all), page.blank_lines(&all)].into_iter().flatten() {
                prop_assert!(restored.len() == lines.len() && restored.buffer().len() as u64 <= line_bytes);
            }
            let _ = page.search(&mut all, &LineCondition::literal(*b"1"));
        }
    }
}
