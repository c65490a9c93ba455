//! The reader of shapes and columns in format 2, on pages with changed bytes and repaired checksums.
//!
//! Random bytes would hardly ever be a page. So the input has lines, of which the writer makes one, and edits to that.

use std::{collections::HashSet, ops::Range};

use bytes::Bytes;
use skald_model::{Distinct, Labels, LineCondition, LineShape, ShapeFields, Timestamp, ValueSink};
use skald_segment::{
    Codec, Column, ColumnPage, Columns, Directory, DirectoryRead, Inspect, LineSelection, Lines, Matches, PageRead,
    PageReader, Precision, SectionEntry, SectionIndex, WriterOptions, plan_read,
};

use crate::{fields, segment::reseal};

/// An edit is a place in the head and the payloads (two bytes), and the new byte.
pub(crate) const EDIT_BYTES: usize = 3;
const EDITS_MAX: usize = 8;

/// Reads the page that the input describes: a count of edits, the edits, then the lines.
pub fn shapes(data: &[u8]) {
    let Some((&count, rest)) = data.split_first() else { return };
    let Some((edits, lines)) = rest.split_at_checked(usize::from(count) % (EDITS_MAX + 1) * EDIT_BYTES) else { return };
    // Without a codec, the head and the checksums can be found in the index, and edits reach the columns' own bytes.
    let options = WriterOptions { fields: true, codec: Codec::None, ..Default::default() };
    let object =
        edited(&fields::write(&fields::rows_of(lines), options), edits, |column| matches!(column, Column::Payload(_)));
    // A search for a checksum can hit other bytes of the index.
    let Some((_, index)) = open(&object) else { return assert!(!edits.is_empty(), "the object is sound") };
    for lines in [LineSelection::Whole, LineSelection::Lengths] {
        let columns = Columns { lines, ..Columns::ALL };
        for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &columns).pages {
            read(&page, &object);
        }
    }
}

pub(crate) fn open(object: &Bytes) -> Option<(SectionEntry, SectionIndex)> {
    let Ok(DirectoryRead::Directory(mut directory)) = Directory::locate(object, object.len() as u64) else {
        return None;
    };
    let entry = directory.sections.pop()?;
    let index = SectionIndex::decode(&entry, &object.slice(in_object(&entry.index))).ok()?;
    Some((entry, index))
}

fn in_object(range: &Range<u64>) -> Range<usize> {
    range.start as usize..range.end as usize
}

/// Applies the `edits` to those chunks of the first page of `object` whose column `is_edited`. The head goes with the payloads.
pub(crate) fn edited(object: &Bytes, edits: &[u8], is_edited: impl Fn(Column) -> bool) -> Bytes {
    let (entry, index) = open(object).expect("the object was just written");
    let page = &index.pages()[0];
    let region = in_object(&entry.index);
    let find = |bytes: &[u8]| {
        let at = object[region.clone()].windows(bytes.len().max(1)).position(|other| other == bytes)?;
        Some(region.start + at..region.start + at + bytes.len())
    };
    let payloads = page.chunks.iter().filter(|chunk| is_edited(chunk.column));
    let payloads = payloads.map(|chunk| {
        let start = entry.data.start + chunk.offset;
        (in_object(&(start..start + chunk.stored_len)), chunk.crc)
    });
    let payloads: Vec<_> = payloads.collect();
    // A short head could be mistaken for other bytes of the index.
    let head = find(&page.head).filter(|head| head.len() > 8);
    assert!(head.is_some() || page.head.len() <= 8, "the index is not compressed");
    let head = head.filter(|_| is_edited(Column::Payload(0)));
    let places: Vec<usize> =
        head.into_iter().chain(payloads.iter().map(|(range, _)| range.clone())).flatten().collect();

    let mut changed = object.to_vec();
    for &[low, high, byte] in edits.as_chunks().0.iter().filter(|_| !places.is_empty()) {
        changed[places[usize::from(u16::from_le_bytes([low, high])) % places.len()]] = byte;
    }
    for (range, crc) in payloads {
        let new = crc32fast::hash(&changed[range]).to_le_bytes();
        changed[find(&crc.to_le_bytes()).expect("the index has the checksum")].copy_from_slice(&new);
    }
    reseal(&mut changed);
    changed.into()
}

/// Runs every operation on a page. Any of them may fail.
fn read(page: &PageRead, object: &Bytes) {
    let fetched: Vec<Bytes> = page.ranges.iter().map(|range| object.slice(in_object(range))).collect();
    if let Ok(rows) = page.decode(&fetched) {
        assert!(rows.len() as u64 == page.size().0 && rows.lines.buffer().len() as u64 <= page.line_bytes());
    }
    let mut reader = PageReader::new(page.clone());
    let part = |range: &std::ops::Range<u64>| object.slice_ref(object.get(in_object(range)).unwrap_or_default());
    for condition in [LineCondition::literal(*b"1 "), LineCondition::literal_in_any_case(*b"\":\"A")] {
        drop(reader.ask_with(&mut Matches { condition: &condition, precision: Precision::Minute }, part));
        drop(reader.ask_with(&mut Lines { condition: &condition, among: None }, part));
    }
    fields::QUERIES.iter().for_each(|query| drop(fields::grouped(query, page, object)));
    drop(page.features());
    page.listed_values(&mut AnyValues);
    let inspect = |columns: &mut ColumnPage<'_>| {
        drop(columns.subsample(2, &mut HashSet::new()));
        drop(columns.values(&mut AnyValues));
        drop(columns.rows());
    };
    drop(reader.ask_with(&mut Inspect { needs_times: true, inspect }, part));
}

/// A sink that takes every slot for a field.
struct AnyValues;

impl ValueSink for AnyValues {
    fn shape(&mut self, _: &Labels, shape: &dyn LineShape, _: u64) -> ShapeFields {
        ShapeFields { slots: (0..shape.slots()).zip(0..).collect(), ..ShapeFields::default() }
    }

    fn metadata(&mut self, _: &Labels, _: &str) -> Option<u32> {
        None
    }

    fn value(&mut self, _: u32, _: &[u8], _: u64) {}

    fn sketch(&mut self, _: u32, _: &[&str], _: &Distinct) -> bool {
        true
    }
}

/// Returns inputs with four edits, whose lines get every encoding and every kind of slot.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let kinds: [fn(usize) -> String; 5] = [
        |n| {
            format!(
                "at=22:13:{:02}.{} n={:03} ip=10.0.0.{} id={:08x} path=/a/{}",
                n % 60,
                n % 9 + 1,
                n * n % 1000,
                n * 7,
                n * 99_991,
                "b".repeat(n * 3)
            )
        },
        |n| {
            format!(
                r#"{{"c":"x","list":[{}0],"attr":{{"doc":{{"k{n}":{{"a":{n}}}}}}},"k{}":{n}}}"#,
                "1,".repeat(n % 5),
                n % 20 / 19
            )
        },
        |n| format!(r#"{{"log":"the request {n} of this user took {} ms in all, {}\n"}}"#, n * n, "z ".repeat(n % 3)),
        |n| format!(r#"{n} INFO "GET /{} HTTP/1.1" {}"#, n % 3, ["ok", "not found", "a=b"][n % 3]),
        |n| format!("{n} the user {} has {}", "ab".repeat(n + 1), if n % 2 == 0 { "left" } else { "\u{212a}" }),
    ];
    let seed = |kind: fn(usize) -> String| {
        let lines: Vec<String> = (0..30).map(kind).collect();
        [&b"\x04\x10\x00\x01\x40\x00\x01\x90\x00\x01\x00\x02\x01"[..], lines.join("\n").as_bytes()].concat()
    };
    kinds.map(seed).into()
}
