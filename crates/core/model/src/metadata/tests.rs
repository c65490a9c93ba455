//! Round trips of metadata with few and many keys, checked against plain maps.

use std::collections::BTreeMap;

use skald_effort::Random;

use super::COLUMNS_MAX;
use crate::{BatchEncoder, Labels, Rows, RowsBuilder, StreamBatch, StreamBatchBuilder, Timestamp};

type Plain = BTreeMap<String, Vec<u8>>;

fn pairs(row: &Plain) -> impl Iterator<Item = (&str, &[u8])> {
    row.iter().map(|(name, value)| (&**name, &**value))
}

fn labels() -> Labels {
    Labels::from_pairs([("app", "a")])
}

/// Batches as a distributor makes them.
fn batches(rows: &[Plain]) -> Vec<StreamBatch> {
    let (mut encoder, mut builder) = (BatchEncoder::default(), StreamBatchBuilder::default());
    for (i, row) in rows.iter().enumerate() {
        builder.push(Timestamp(i as i64), b"line", pairs(row));
        if builder.is_full() {
            encoder.add(&labels(), &mut builder);
        }
    }
    encoder.add(&labels(), &mut builder);
    let decoded = encoder.finish(7).into_iter().map(|batch| StreamBatch::decode(batch.bytes().clone()));
    decoded.collect::<Result<_, _>>().expect("own encoding")
}

fn assert_holds(rows: &Rows, expect: &[Plain], how: &str) {
    assert_eq!(rows.len(), expect.len(), "{how}");
    for (i, expect) in expect.iter().enumerate() {
        assert!(rows.metadata.row(i).eq(pairs(expect)), "{how}: row {i} of {}", rows.len());
    }
    let bytes: usize = expect.iter().flat_map(BTreeMap::values).map(Vec::len).sum();
    assert_eq!(rows.metadata.value_bytes(), bytes, "{how}");
}

#[test]
fn rows_keep_their_metadata_whatever_the_keys_are() {
    let mut random = Random::mmix(1);
    for keys in [1, 5, COLUMNS_MAX, COLUMNS_MAX + 1, 300, 5000] {
        let row = |_| {
            // A key that nearly all rows have, some that many have, and any number of others.
            let mut row = Plain::new();
            for _ in 0..random.index(5) {
                let key = if random.index(3) == 0 { random.index(keys.min(4)) } else { random.index(keys) };
                row.insert(format!("key_{key}"), vec![b'v'; 1 + random.index(3)]);
            }
            if random.index(10) > 0 {
                row.insert("level".to_owned(), b"info".to_vec());
            }
            row
        };
        let expect: Vec<Plain> = (0..400).map(row).collect();
        let batches = batches(&expect);
        let joined: Rows = batches.iter().map(StreamBatch::rows).collect();
        assert_holds(&joined, &expect, "joined");
        let mut builder = RowsBuilder::new();
        batches.iter().for_each(|batch| builder.push_batch(batch));
        assert_holds(&builder.finish(), &expect, "appended");
        let all: Vec<u32> = (0..400).collect();
        assert_holds(&joined.gather(&all), &expect, "gathered");
        let (mut start, mut travelled) = (0, Vec::new());
        while start < joined.len() {
            let end = start + joined.metadata.encodable(start..joined.len());
            travelled.push(Rows::decode(&joined.slice(start..end).encode()).expect("own encoding"));
            start = end;
        }
        assert_holds(&travelled.into_iter().collect(), &expect, "sent");
        for range in [0..1, 17..230, 399..400] {
            let part = joined.slice(range.clone());
            assert_holds(&part, &expect[range.clone()], "sliced");
            let hashes = range.map(|i| joined.row_hash(i));
            assert!(hashes.eq((0..part.len()).map(|i| part.row_hash(i))));
        }
        for (i, expect) in expect.iter().enumerate() {
            let value = joined.metadata.value("key_0", i);
            assert_eq!(value, expect.get("key_0").map_or(&[][..], Vec::as_slice));
            assert!(value.is_empty() || joined.metadata.may_have("key_0", i..i + 1));
        }
    }
}

#[test]
fn cost_follows_values_and_not_keys() {
    const ROWS: usize = 10_000;
    let bytes = |keys: usize| {
        let row = |i: usize| Plain::from([(format!("key_{:05}", i * 7 % keys), b"v".to_vec())]);
        let rows: Vec<Plain> = (0..ROWS).map(row).collect();
        let batches = batches(&rows);
        let stored: usize = batches.iter().map(|batch| batch.bytes().len()).sum();
        let joined: Rows = batches.iter().map(StreamBatch::rows).collect();
        (stored / ROWS, joined.heap_bytes() / ROWS)
    };
    // A column takes one byte per row when encoded, and four in memory.
    let (stored, in_memory) = bytes(10);
    assert!(stored < 30 && in_memory < 80, "{stored} {in_memory}");
    for keys in [100, 1000, 10_000] {
        let (stored, in_memory) = bytes(keys);
        assert!(stored < 150 && in_memory < 4 * COLUMNS_MAX + 80, "{keys} keys: {stored} {in_memory}");
    }
}

#[test]
fn a_batch_with_a_column_for_every_row_is_read_in_little_memory() {
    const ROWS: usize = 2000;
    let mut builder = StreamBatchBuilder::default();
    for i in 0..ROWS {
        builder.push(Timestamp(i as i64), b"", [(&*format!("key_{i:04}"), &b"v"[..]), ("level", b"info")]);
    }
    let batch = builder.finish(&labels(), 1).expect("has rows");
    assert!(batch.bytes().len() > ROWS * ROWS);
    let rows = batch.rows();
    assert!(rows.heap_bytes() < ROWS * (4 * COLUMNS_MAX + 80), "{}", rows.heap_bytes());
    let names = |i| rows.metadata.row(i).map(|(name, _)| name.to_owned()).collect::<Vec<_>>();
    assert!((0..ROWS).all(|i| names(i) == [format!("key_{i:04}"), "level".to_owned()]));
    assert!(rows.metadata.column("level").is_some());
}

#[test]
fn of_two_values_for_one_key_the_last_counts() {
    let many: Vec<String> = (0..COLUMNS_MAX).map(|i| format!("a{i}")).collect();
    let mut builder = RowsBuilder::new();
    let first = many.iter().map(|name| (&**name, &b"x"[..]));
    builder.push(&labels(), Timestamp(1), 0, b"", first);
    builder.push(
        &labels(),
        Timestamp(2),
        0,
        b"",
        [("z", &b"1"[..]), ("a0", b"2"), ("b", b"3"), ("z", b"44"), ("a0", b"5")],
    );
    builder.push(&labels(), Timestamp(3), 0, b"", []);
    let rows = builder.finish();
    assert_eq!(rows.metadata.row(1).collect::<Vec<_>>(), [("a0", &b"5"[..]), ("b", b"3"), ("z", b"44")]);
    assert_eq!(rows.metadata.row(2).count(), 0);
}
