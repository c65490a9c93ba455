//! Tests of the sketches of values: their size, their bytes, and pages whose sketches are damaged.

use std::collections::BTreeMap;

use bytes::Bytes;
use skald_model::{Distinct, HyperLogLog, Labels, LineShape, ShapeFields, Timestamp, ValueSink};
use skald_segment::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::*;

/// A sink whose fields are the slots of a shape, followed by one for all metadata.
#[derive(Default)]
pub(crate) struct Sketches(pub(crate) BTreeMap<u32, (Vec<String>, HyperLogLog)>);

pub(crate) const METADATA: u32 = 1000;

impl ValueSink for Sketches {
    fn shape(&mut self, _: &Labels, shape: &dyn LineShape, _: u64) -> ShapeFields {
        ShapeFields { slots: (0..shape.slots()).zip(0..).collect(), ..ShapeFields::default() }
    }

    fn metadata(&mut self, _: &Labels, _: &str) -> Option<u32> {
        Some(METADATA)
    }

    fn value(&mut self, field: u32, value: &[u8], _: u64) {
        self.0.entry(field).or_default().1.insert(xxh3_64(value));
    }

    fn sketch(&mut self, field: u32, forms: &[&str], hashes: &Distinct) -> bool {
        let (examples, all) = self.0.entry(field).or_default();
        examples.extend(forms.iter().map(|&example| example.to_owned()));
        match hashes {
            Distinct::Exact(hashes) => hashes.iter().for_each(|&hash| all.insert(hash)),
            Distinct::Estimated(large) => all.merge(large),
        }
        true
    }
}

fn identifier(i: usize) -> String {
    (0..4).map(|part| format!("{:016x}", xxh3_64(&(i as u64 * 4 + part).to_le_bytes()))).collect()
}

fn request(i: usize) -> Row {
    let line = format!("status={} n={i} id={}", [200, 404][i % 2], identifier(i));
    Row { metadata: vec![("took".into(), ["7ms", "1.5s"][i % 2].into())], ..row("a", i as i64, 0, &line) }
}

fn folded(rows: impl Iterator<Item = Row>, page_bytes: usize) -> Bytes {
    let options = WriterOptions { page_bytes, fields: true, ..WriterOptions::default() };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    writer.push(&to_rows(&rows.collect::<Vec<_>>())).unwrap();
    writer.finish(None).unwrap().0.into()
}

/// Returns what the sketches of `object` tell, the number of pages left to read, and the errors.
pub(crate) fn summarise(object: &Bytes) -> (Sketches, usize, Vec<SegmentError>) {
    let index = index(object, &directory(object).sections[0]);
    let mut pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let (plan, mut sink) = (SketchPlan::new(&index, &pages, |_| true).unwrap(), Sketches::default());
    let fetched: Vec<Bytes> = plan.ranges.iter().map(|range| cut(object, range)).collect();
    let faults = plan.summarise(&fetched, &mut pages, &mut sink);
    (sink, pages.len(), faults)
}

fn sketches_chunk(object: &Bytes) -> Option<Chunk> {
    let index = index(object, &directory(object).sections[0]);
    index.pages().last()?.chunks.iter().find(|chunk| chunk.column == Column::SKETCHES).copied()
}

fn check_requests(object: &Bytes, rows: usize) {
    let (Sketches(found), left, faults) = summarise(object);
    assert_eq!((left, faults, verify(object).faults), (0, Vec::new(), Vec::new()));
    let of = |value: fn(usize) -> String| (0..rows).map(|i| xxh3_64(value(i).as_bytes())).collect::<HyperLogLog>();
    assert_eq!(found.keys().copied().collect::<Vec<_>>(), [0, 1, 2, METADATA]);
    assert_eq!(found[&0].1, of(|i| ["200", "404"][i % 2].into()));
    assert_eq!((&*found[&1].0[0], &found[&1].1), ("0", &of(|i| i.to_string())));
    assert_eq!(found[&2].1, of(identifier));
    assert_eq!(found[&METADATA].0[..2], ["7ms", "1.5s"]);
    assert_eq!(found[&METADATA].1, of(|i| ["7ms", "1.5s"][i % 2].into()));
}

#[test]
fn heads_and_sketches_have_all_values() {
    check_requests(&folded((0..30_000).map(request), 64 << 10), 30_000);
}

#[test]
fn plain_text_has_sketches_only_if_it_has_keys() {
    for (before, has_sketches) in [("id=", true), ("id ", false)] {
        let line = |i: usize| format!("request {i} has the {before}{}", identifier(i));
        let object = folded((0..30_000).map(|i| row("a", i as i64, 0, &line(i))), 1 << 20);
        assert_eq!(sketches_chunk(&object).is_some(), has_sketches, "{before}");
    }
}

/// The sample was written by commit `e54d227`.
#[test]
fn stored_sketches_can_be_read() {
    let object = Bytes::from_static(include_bytes!("../samples/e54d227.seg"));
    check_requests(&object, 2200);
    assert_eq!(read_all(&object), (0..2200).map(request).collect::<Vec<_>>());
}

#[test]
fn sketches_take_at_most_a_64th_of_a_section() {
    let wide: fn(usize) -> Row = |i| {
        let number = |key: usize| xxh3_64(&(i * 40 + key).to_le_bytes()) % 900;
        row("a", i as i64, 0, &(0..40).map(|key| format!("k{key}={}", number(key))).collect::<Vec<_>>().join(" "))
    };
    let new_keys: fn(usize) -> Row = |i| row("a", i as i64, 0, &format!("k{}={i}", i / 8));
    let mut with_sketches = 0;
    for (line, rows) in
        [request, wide, new_keys].into_iter().flat_map(|line| [(line, 100), (line, 3000), (line, 40_000)])
    {
        let object = folded((0..rows).map(line), 64 << 10);
        let size = sketches_chunk(&object).map_or(0, |chunk| chunk.stored_len);
        assert!(size * 64 <= object.len() as u64, "{size} of {}", object.len());
        with_sketches += usize::from(size > 0);
    }
    assert!(with_sketches >= 2);
}

#[test]
fn the_pages_of_damaged_sketches_are_left_to_be_read() {
    let mut object = folded((0..30_000).map(request), 64 << 10).to_vec();
    let sound = Bytes::from(object.clone());
    let entry = &directory(&sound).sections[0];
    object[(entry.data.start + sketches_chunk(&sound).unwrap().offset) as usize + 5] ^= 1;
    let object = Bytes::from(object);

    let (_, left, faults) = summarise(&object);
    assert!(0 < left && left * 2 < index(&object, entry).pages().len(), "{left}");
    assert_eq!((faults.len(), verify(&object).faults), (1, faults));
    assert_eq!(read_all(&object), read_all(&sound));
}
