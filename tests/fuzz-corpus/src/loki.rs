//! Objects of a Loki bucket: chunks, index files and delete requests.

use std::{io::Cursor, ops::ControlFlow};

use skald_loki_bucket::{Chunk, chunk_labels, read_boltdb, read_delete_requests, read_tsdb, unpack_file};
use skald_loki_writer::{Bucket, CODECS, Entry, Format, Store, chunk, crc, sqlite_deletes};
use skald_model::varint::Reader;

/// Reads the input as a chunk object: as it is, and with its checksums repaired.
pub fn loki_chunk(data: &[u8]) {
    let mut repaired = data.to_vec();
    let _ = repair_chunk(&mut repaired);
    for object in [data, &repaired] {
        let _ = chunk_labels(object);
        let Ok(chunk) = Chunk::parse(object) else { continue };
        let times = -1000..i64::MAX;
        let _ = chunk.read(times.clone(), |entry| {
            assert!(times.contains(&entry.timestamp));
            assert!(entry.metadata.iter().all(|(name, _)| skald_model::is_label_name(name)));
            ControlFlow::Continue(())
        });
    }
}

/// Reads the input as an unpacked TSDB file, as it is and with its checksums repaired, and as a bbolt or SQLite file.
pub fn loki_index(data: &[u8]) {
    let mut repaired = data.to_vec();
    let _ = repair_index(&mut repaired);
    for file in [data, &repaired] {
        let _ = read_tsdb(Cursor::new(file), |series| {
            assert!(series.chunks.iter().all(|listed| listed.chunk.span().0 <= listed.chunk.span().1));
            Ok(())
        });
    }
    let _ = read_boltdb(Cursor::new(data), |_, _| Ok(()));
    let _ = read_delete_requests(Cursor::new(data));
    let _ = unpack_file(data, &mut std::io::sink());
}

/// Writes the checksum of `len` bytes at `start` behind them.
fn repair(bytes: &mut [u8], start: usize, len: usize) -> Option<()> {
    let (content, rest) = bytes.get_mut(start..)?.split_at_mut_checked(len)?;
    rest.get_mut(..4)?.copy_from_slice(&crc(content).to_be_bytes());
    Some(())
}

fn number(bytes: &[u8], start: usize, len: usize) -> Option<usize> {
    Some(bytes.get(start..)?.get(..len)?.iter().fold(0, |number, &byte| number << 8 | usize::from(byte)))
}

fn repair_chunk(object: &mut [u8]) -> Option<()> {
    let data = object.get_mut(number(object, 0, 4)? + 4..)?;
    let version = *data.get(4)?;
    let trailer = |data: &[u8], place: usize| number(data, data.len().checked_sub(8 * place)?, 8);
    let list = trailer(data, 1)?;
    let list_len = if version == 4 { trailer(data, 2)? } else { data.len().checked_sub(list.checked_add(12)?)? };
    if version == 4 {
        repair(data, trailer(data, 3)?, trailer(data, 4)?)?;
    }
    repair(data, list, list_len)?;
    let list = data[list..list + list_len].to_vec();
    let mut reader = Reader::new(&list);
    for _ in 0..reader.count()? {
        let (_entries, _first, _last, offset) = (reader.u64()?, reader.u64()?, reader.u64()?, reader.usize()?);
        if version >= 3 {
            reader.u64()?;
        }
        repair(data, offset, reader.usize()?)?;
    }
    Some(())
}

fn repair_index(file: &mut [u8]) -> Option<()> {
    let toc = file.len().checked_sub(76)?;
    repair(file, toc, 72)?;
    repair(file, 9, number(file, 5, 4)?)?;
    let mut position = number(file, toc + 8, 8)?;
    loop {
        position = position.checked_next_multiple_of(16).filter(|&position| position < toc)?;
        let mut reader = Reader::new(&file[position..toc]);
        let (len, start) = (reader.usize()?, position + reader.position());
        repair(&mut file[..toc], start, len)?;
        position = start + len + 4;
    }
}

fn entries() -> Vec<Entry> {
    (0..22).map(|n| Entry::new(n * 1_000_000, format!("line {n}")).with("trace.id", "7")).collect()
}

pub(crate) fn chunk_seeds() -> Vec<Vec<u8>> {
    let formats = [(1, 1), (2, 0), (3, 0)].into_iter().chain(CODECS.map(|codec| (4, codec)));
    formats.map(|(version, codec)| chunk(version, codec, &[("app", "a")], &entries())).collect()
}

pub(crate) fn index_seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for tsdb_version in [None, Some(2), Some(3), Some(4)] {
        let mut bucket = Bucket::new(Format { tsdb_version, ..Format::v13(Store::S3) });
        for (tenant, entries) in ["a", "a", "b"].into_iter().zip(entries().chunks(8)) {
            bucket.chunk(tenant, &[("app", "a")], entries);
        }
        bucket.index(false);
        if tsdb_version.is_none() {
            bucket.delete("a", r#"{app="a"}"#, 1, 2);
        }
        for (_, packed) in bucket.objects.iter().filter(|(key, _)| key.starts_with("index/")) {
            let mut file = Vec::new();
            unpack_file(&packed[..], &mut file).unwrap();
            seeds.push(file);
        }
    }
    seeds.push(sqlite_deletes(&[("a", r#"{app="a"}"#, 1, 2), ("b", &"q".repeat(600), 3, 4)]));
    seeds
}
