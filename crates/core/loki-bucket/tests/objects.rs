//! Objects of the test writer, intact and damaged, through the decoders.
#![cfg(test)]

use std::{
    io::Cursor,
    ops::{ControlFlow, Range},
};

use proptest::{collection::vec, prelude::*, sample::select};
use skald_loki_bucket::{
    Chunk, FormatError, Series, chunk_labels, read_boltdb, read_delete_requests, read_tsdb, unpack_file,
};
use skald_loki_writer::{self as writer, Bucket, CODECS, Entry, Format, Reference, Store};
use skald_model::{Labels, Timestamp};

const ALL_TIMES: Range<i64> = i64::MIN..i64::MAX;

fn entries_of(object: &[u8], times: Range<i64>) -> Result<Vec<Entry>, FormatError> {
    let mut entries = Vec::new();
    let _ = Chunk::parse(object)?.read(times, |entry| {
        let pairs =
            entry.metadata.iter().map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value).into()));
        entries.push(Entry { timestamp: entry.timestamp, line: entry.line.to_vec(), metadata: pairs.collect() });
        ControlFlow::Continue(())
    })?;
    Ok(entries)
}

fn series_of(file: &[u8]) -> Result<Vec<Series>, FormatError> {
    let mut all = Vec::new();
    read_tsdb(Cursor::new(file), |series| {
        all.push(series);
        Ok(())
    })?;
    Ok(all)
}

fn unpacked(packed: &[u8]) -> Vec<u8> {
    let mut file = Vec::new();
    unpack_file(packed, &mut file).unwrap();
    file
}

/// Every truncation of `bytes`, and every change of one bit.
fn damaged(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let flipped = (0..bytes.len() * 8).map(|bit| {
        let mut changed = bytes.to_vec();
        changed[bit / 8] ^= 1 << (bit % 8);
        changed
    });
    flipped.chain((0..bytes.len()).map(|len| bytes[..len].to_vec()))
}

fn any_entry() -> impl Strategy<Value = Entry> {
    (0..100i64, vec(any::<u8>(), 0..20), vec(("[a-c]", ".{0,3}"), 0..3)).prop_map(|(timestamp, line, metadata)| Entry {
        timestamp,
        line,
        metadata,
    })
}

proptest! {
    #[test]
    fn chunks_give_the_entries_of_a_range(
        version in 1..=4u8, codec in select(&CODECS[..]), mut entries in vec(any_entry(), 0..70),
        from in 0..100i64, len in 0..200i64,
    ) {
        entries.sort_by_key(|entry| entry.timestamp);
        let object = writer::chunk(version, codec, &[("app", "a\"ü")], &entries);
        entries.retain(|entry| (from..from + len).contains(&entry.timestamp));
        entries.iter_mut().filter(|_| version < 4).for_each(|entry| entry.metadata.clear());
        prop_assert_eq!(entries_of(&object, from..from + len).unwrap(), entries);
        prop_assert_eq!(chunk_labels(&object).unwrap(), Labels::from_pairs([("app", "a\"ü")]));
    }

    #[test]
    fn indexes_give_their_series(version in 2..=4u8, spans in vec(vec((0..1i64 << 42, 0..1i64 << 30), 0..20), 0..9)) {
        let written: Vec<_> = spans.iter().enumerate().map(|(number, spans)| series(number, spans)).collect();
        let read = series_of(&writer::tsdb(version, &written)).unwrap();
        prop_assert_eq!(read.len(), written.len());
        for (number, (read, spans)) in read.iter().zip(&spans).enumerate() {
            prop_assert_eq!(read.tenant.as_deref(), Some("acme"));
            prop_assert_eq!(&read.labels, &Labels::from_pairs([("n", number.to_string())]));
            let chunks = read.chunks.iter().map(|c| (c.chunk.from_ms, c.chunk.through_ms - c.chunk.from_ms));
            prop_assert_eq!(&chunks.collect::<Vec<_>>(), spans);
            prop_assert!(read.chunks.iter().all(|c| (c.kibibytes, c.entries, c.chunk.checksum) == (4, 67, 9)));
        }
    }
}

fn series(number: usize, spans: &[(i64, i64)]) -> writer::Series {
    let chunk = |&(from_ms, len): &(i64, i64)| Reference {
        from_ms,
        through_ms: from_ms + len,
        kibibytes: 4,
        entries: 67,
        checksum: 9,
    };
    let labels = vec![("__loki_tenant__".to_owned(), "acme".to_owned()), ("n".to_owned(), number.to_string())];
    writer::Series { fingerprint: number as u64, labels, chunks: spans.iter().map(chunk).collect() }
}

#[test]
fn damage_never_changes_what_is_read() {
    let entries: Vec<_> = (0..25).map(|n| Entry::new(n, "line").with("k", "v")).collect();
    let object = writer::chunk(4, 0, &[("app", "a")], &entries);
    for object in damaged(&object) {
        assert!(entries_of(&object, ALL_TIMES).map_or(true, |read| read == entries));
    }
    let file = writer::tsdb(3, &[series(0, &[(1, 2)]), series(1, &[(3, 4)])]);
    let intact = series_of(&file).unwrap();
    // The version byte has no checksum.
    for file in damaged(&file).filter(|file| file.get(4) != Some(&2)) {
        assert!(series_of(&file).map_or(true, |read| read == intact));
    }
}

#[test]
fn delete_requests_are_read_from_inline_buckets_and_trees() {
    let mut bucket = Bucket::new(Format::v13(Store::S3));
    for count in 1..6 {
        bucket.delete("acme", r#"{app="a"} |= "x""#, count, 255);
        let file = unpacked(&bucket.objects["index/delete_requests/delete_requests.gz"]);
        let requests = read_delete_requests(Cursor::new(&file)).unwrap();
        let last = requests.last().unwrap();
        assert_eq!((requests.len() as i64, &*last.tenant, &*last.query), (count, "acme", r#"{app="a"} |= "x""#));
        assert_eq!((last.from, last.through), (Timestamp::from_millis(count), Timestamp::from_millis(255)));
        if count == 2 {
            // bbolt pages have no checksums: damage may go unnoticed, but must not panic or loop.
            damaged(&file).for_each(|file| drop(read_delete_requests(Cursor::new(file))));
        }
    }
}

#[test]
fn delete_requests_are_read_from_sqlite() {
    // Queries within a cell, with one overflow page, and with several.
    let queries = [10, 460, 600, 2000].map(|len| "q".repeat(len));
    let written: Vec<_> = queries.iter().map(|query| ("acme", query.as_str(), -1, 1 << 41)).collect();
    let mut read = read_delete_requests(Cursor::new(writer::sqlite_deletes(&written))).unwrap();
    read.sort_by_key(|request| request.query.len());
    let read: Vec<_> =
        read.iter().map(|r| (&*r.tenant, &*r.query, r.from.as_millis(), r.through.as_millis())).collect();
    assert_eq!(read, written);
    damaged(&writer::sqlite_deletes(&written[1..2])).for_each(|file| drop(read_delete_requests(Cursor::new(file))));
}

#[test]
fn boltdb_files_give_their_chunk_rows() {
    let mut bucket = Bucket::new(Format { tsdb_version: None, schema: 11, ..Format::v13(Store::S3) });
    let keys: Vec<_> = (1..9).map(|n| bucket.chunk("acme", &[("app", "a")], &[Entry::new(n << 30, "x")])).collect();
    bucket.index(false);
    let (_, file) = bucket.objects.iter().find(|(key, _)| key.starts_with("index/")).unwrap();
    let mut found = 0;
    read_boltdb(Cursor::new(unpacked(file)), |tenant, chunk| {
        assert!(tenant == "acme" && chunk.matches(&bucket.objects[&keys[found]]));
        found += 1;
        Ok(())
    })
    .unwrap();
    assert_eq!(found, keys.len());
}
