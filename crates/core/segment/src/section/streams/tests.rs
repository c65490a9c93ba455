//! The tables of both formats, against the list of streams that they were made of.

use std::{cell::RefCell, collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{DEMOTED_VALUE, Labels, StreamRange, Timestamp};

use super::{StreamIndex, TEXTS, write::encode_with};
use crate::{
    encoding::{
        blocks,
        codec::{Codec, Compressor},
    },
    error::Fault,
    indexes::streams::{LabelTest, StreamMeta, StreamSet, Streams},
    section::format1_streams::decode_streams,
};

const NAMES: [&str; 4] = ["app", "pod", "service_name", "zone"];

/// A table of format 1 with 24 streams.
const FORMAT_1: Bytes = Bytes::from_static(include_bytes!("../../../tests/samples/format-1-streams.table"));

fn metas(labels: impl IntoIterator<Item = Labels>) -> Vec<StreamMeta> {
    let stream = |(number, labels): (usize, Labels)| StreamMeta {
        labels,
        rows: 2,
        first_row: 2 * number as u64,
        tmin: Timestamp(number as i64 * -50),
        tmax: Timestamp(i64::MAX),
        raw_bytes: number as u64,
    };
    BTreeSet::from_iter(labels).into_iter().enumerate().map(stream).collect()
}

/// Value 0 is a missing label, and 1 a demoted one.
fn value(number: u32) -> String {
    match number {
        0 => String::new(),
        1 => DEMOTED_VALUE.to_owned(),
        _ => format!("v{number}"),
    }
}

fn any_streams() -> impl Strategy<Value = Vec<StreamMeta>> {
    let labels =
        [0..4u32, 0..60, 0..6, 0..12].prop_map(|values| Labels::from_pairs(NAMES.iter().zip(values.map(value))));
    prop::collection::vec(labels, 0..80).prop_map(metas)
}

fn open(contents: &[(u64, Vec<u8>)]) -> Option<(StreamIndex, Bytes)> {
    let region = Bytes::from(blocks::encode(contents, Codec::None, &mut Compressor::new().unwrap()).unwrap());
    let headers = blocks::headers(&region, region.len() as u64).unwrap().unwrap();
    Some((StreamIndex::decode(&contents[0].1.clone().into(), &headers, 0, String::new()).ok()?, region))
}

/// Returns the table with only the blocks that `tests` need, and the bytes that were read for it.
fn load((index, region): &(StreamIndex, Bytes), tests: &[LabelTest<'_>]) -> Option<(Streams, usize)> {
    let mut read = 0;
    let mut fetch = |part| {
        let bytes = index.cut(region, &part);
        read += bytes.len();
        bytes
    };
    let mut lookups = Vec::new();
    for part in index.lookups(tests) {
        lookups.push((part.number, index.decode_lookup(part.number, &fetch(part)).ok()?));
    }
    let mut blocks = Vec::new();
    for part in index.blocks(tests, &lookups).ok()? {
        blocks.push((part.number, index.decode_block(part.number, &fetch(part)).ok()?));
    }
    Some((index.assemble(blocks), read))
}

/// Checks all that `table` tells about its `selected` streams.
fn check(table: &Streams, selected: &StreamSet, all: &[StreamMeta], name: &str) {
    let expected: Vec<&StreamMeta> = selected.iter().map(|number| &all[number]).collect();
    let names: [Arc<str>; 1] = [name.into()];
    let mut grouping = table.grouping([name]);
    let mut groups = Vec::new();
    for (stream, meta) in table.of(selected).zip(&expected) {
        assert_eq!(stream.to_meta(), **meta);
        assert_eq!(table.find(&meta.labels).map(|found| found.number), Some(stream.number));
        assert_eq!(stream.has_demoted(), meta.labels.iter().any(|(_, value)| value == DEMOTED_VALUE));
        let kept = meta.labels.iter().filter(|(other, value)| *other == name || *value == DEMOTED_VALUE);
        assert_eq!(stream.labels_among(&names), Labels::from_pairs(kept));
        let group = grouping.group(&stream);
        if group == groups.len() {
            groups.push(stream.value(name));
        }
        assert_eq!(groups[group], meta.labels.get(name));
    }

    let values: BTreeSet<&str> = expected.iter().filter_map(|meta| meta.labels.get(name)).collect();
    let mut found = table.texts_of(selected, name);
    found.sort_unstable();
    assert_eq!(found, Vec::from_iter(values));
    let names: BTreeSet<&str> = expected.iter().flat_map(|meta| meta.labels.iter()).map(|(name, _)| name).collect();
    assert_eq!(table.texts_of(selected, ""), Vec::from_iter(names));

    for (from, to) in all.iter().step_by(7).zip(all.iter().rev().step_by(5)) {
        let range = StreamRange { from: from.labels.clone(), to: Some(to.labels.clone()) };
        let found = selected.intersection(&table.in_range(&range).into());
        assert_eq!(found, selected.filter(|number| range.contains(&all[number].labels)));
    }
}

proptest! {
    #[test]
    fn every_table_selects_what_the_labels_do(
        all in any_streams(),
        shift in 0..5u32,
        matchers in prop::collection::vec((0..4usize, prop::collection::vec(0..14u32, 1..3), any::<bool>()), 0..3),
        name in 0..4usize,
    ) {
        let values: Vec<Vec<String>> = matchers.iter().map(|m| m.1.iter().copied().map(value).collect()).collect();
        let predicates: Vec<_> =
            matchers.iter().zip(&values).map(|(m, values)| move |text: &str| values.iter().any(|v| v == text) == m.2).collect();
        let tests: Vec<LabelTest<'_>> = (0..matchers.len())
            .map(|at| LabelTest {
                name: NAMES[matchers[at].0],
                passes: &predicates[at],
                values: matchers[at].2.then_some(&values[at][..]),
            })
            .collect();
        let passes = |labels: &Labels, test: &LabelTest<'_>| {
            let value = labels.get(test.name).unwrap_or_default();
            value == DEMOTED_VALUE || (test.passes)(value)
        };
        let expected = StreamSet::from(0..all.len()).filter(|at| tests.iter().all(|test| passes(&all[at].labels, test)));
        let demoted = all.iter().flat_map(|meta| meta.labels.iter()).filter(|(_, value)| *value == DEMOTED_VALUE);
        let demoted: BTreeSet<&str> = demoted.map(|(name, _)| name).collect();

        let opened = open(&encode_with(&all, shift)).unwrap();
        for table in [
            Streams::from_metas(&all),
            opened.0.whole(&opened.1).unwrap(),
            load(&opened, &tests).unwrap().0,
        ] {
            prop_assert_eq!(&table.select(&tests), &expected);
            prop_assert_eq!(&table.demoted().iter().map(|name| &**name).collect::<BTreeSet<_>>(), &demoted);
            check(&table, &expected, &all, NAMES[name]);
        }
    }
}

#[test]
fn a_stored_table_of_format_1_has_its_streams() {
    let labels = (0..24).map(|n| Labels::from_pairs(NAMES.iter().zip([n % 4, n, n % 5, n % 7].map(value))));
    let stored = |meta: StreamMeta| StreamMeta { tmax: Timestamp(1000), raw_bytes: 2 * meta.raw_bytes, ..meta };
    let all: Vec<StreamMeta> = metas(labels).into_iter().map(stored).collect();
    let table = decode_streams(&FORMAT_1).unwrap();
    assert_eq!((table.len(), table.demoted().len()), (all.len(), NAMES.len()));
    for name in NAMES {
        let expected = table.all().filter(|at| matches!(all[at].labels.get(name), Some("v2" | DEMOTED_VALUE)));
        assert_eq!(table.select(&[LabelTest::new(name, &|value| value == "v2")]), expected);
        check(&table, &table.all(), &all, name);
    }
}

fn pods(count: usize) -> Vec<StreamMeta> {
    metas((0..count).map(|pod| {
        let service = pod % 100;
        let values = [format!("team-{}", service % 10), format!("pod-{pod}"), format!("s-{service}")];
        Labels::from_pairs(["namespace", "pod", "service_name"].into_iter().zip(values))
    }))
}

#[test]
fn one_pod_takes_the_same_few_bytes_among_any_number() {
    let read = [5000, 40_000].map(|count| {
        let opened = open(&encode_with(&pods(count), 10)).unwrap();
        let bytes = (0..20).map(|pod| {
            let values = [format!("pod-{}", pod * 211)];
            let tests = [LabelTest { name: "pod", passes: &|value| value == values[0], values: Some(&values) }];
            let (table, bytes) = load(&opened, &tests).unwrap();
            assert_eq!(table.select(&tests).len(), 1);
            bytes
        });
        bytes.sum::<usize>()
    });
    assert!(read[1] < read[0] * 3 / 2, "{read:?}");
}

#[test]
fn a_namespace_takes_only_its_blocks_and_is_one_group() {
    let opened = open(&encode_with(&pods(20_000), 7)).unwrap();
    let tests = [LabelTest::new("namespace", &|value| value.ends_with('3'))];
    let (table, _) = load(&opened, &tests).unwrap();
    assert_eq!(table.select(&tests).len(), 2000);
    assert!(table.all().len() <= 2000 + 20 * 128, "{}", table.all().len());

    let (table, _) = load(&opened, &[]).unwrap();
    let packed_bytes = table.heap_bytes();
    let mut grouping = table.grouping(["namespace"]);
    assert_eq!(table.iter().map(|stream| grouping.group(&stream)).max(), Some(9));
    assert_eq!(table.texts_of(&table.all(), "namespace").len(), 10);
    assert_eq!(table.heap_bytes(), packed_bytes, "no texts are unpacked");
}

#[test]
fn a_test_sees_each_value_once() {
    let all = metas(
        (0..600)
            .map(|n| Labels::from_pairs([("pod", n / 2), ("service_name", n % 2)].map(|(k, v)| (k, v.to_string())))),
    );
    let opened = open(&encode_with(&all, 4)).unwrap();
    for table in [Streams::from_metas(&all), load(&opened, &[]).unwrap().0] {
        for (name, count) in [("pod", 300), ("service_name", 2), ("other", 0)] {
            let seen = RefCell::new(Vec::new());
            let passes = |value: &str| {
                seen.borrow_mut().push(value.to_owned());
                true
            };
            assert_eq!(table.select(&[LabelTest::new(name, &passes)]).len(), 600);
            assert_eq!(seen.borrow().len(), count + 1, "{name}, and its absence");
        }
    }
}

/// Returns `bytes` with one of them replaced, or cut short, in many ways.
fn damaged(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let replaced = (0..bytes.len())
        .flat_map(|at| [0, 1, 2, 3, 9, 127, 128, 255].map(|value| [&bytes[..at], &[value], &bytes[at + 1..]].concat()));
    replaced.chain((0..bytes.len()).map(|end| bytes[..end].to_vec()))
}

#[test]
fn malformed_tables_never_panic() {
    let all = pods(7);
    let values = ["pod-3".to_owned()];
    let tests = [LabelTest { name: "pod", passes: &|value| value == "pod-3", values: Some(&values) }];
    let ask = |table: &Streams| {
        table.texts_of(&table.select(&tests), "pod");
        table.iter().for_each(|stream| _ = table.find(&stream.labels()));
    };
    damaged(&FORMAT_1).filter_map(|bytes| decode_streams(&bytes.into()).ok()).for_each(|table| ask(&table));
    let contents = encode_with(&all, 2);
    for (number, (_, content)) in contents.iter().enumerate() {
        for bytes in damaged(content) {
            let mut contents = contents.clone();
            contents[number].1 = bytes;
            let Some(opened) = open(&contents) else { continue };
            opened.0.whole(&opened.1).iter().for_each(ask);
            [&tests[..], &[]].iter().filter_map(|tests| load(&opened, tests)).for_each(|(table, _)| ask(&table));
        }
    }
}

#[test]
fn malformed_texts_with_a_valid_checksum_are_an_error() {
    // Too few texts, invalid UTF-8, and a byte too many.
    let changes: [fn(&mut Vec<u8>); 3] = [|texts| *texts = vec![0], |texts| texts[2] = 0xff, |texts| texts.push(0)];
    for change in changes {
        let mut contents = encode_with(&pods(7), 2);
        change(&mut contents.iter_mut().find(|(tag, _)| *tag == TEXTS).unwrap().1);
        let (index, region) = open(&contents).unwrap();
        let error = index.decode_block(0, &index.cut(&region, &index.block_part(0))).unwrap_err();
        assert_eq!(error.fault, Fault::Malformed("texts of streams"));
    }
}

#[test]
fn a_wrong_byte_in_any_part_is_reported() {
    let (index, region) = open(&encode_with(&pods(7), 2)).unwrap();
    let first = index.lookup_part(0).range.start as usize;
    for at in first..region.len() {
        let mut bytes = region.to_vec();
        bytes[at] ^= 1;
        let bytes = Bytes::from(bytes);
        assert!(index.whole(&bytes).is_err(), "{at}");
        assert_eq!(index.all_blocks(&bytes).is_err(), at as u64 >= index.block_part(0).range.start, "{at}");
    }
}
