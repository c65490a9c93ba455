//! Every cut and every flipped bit of a file, with and without its index.

use skald_model::{TenantId, Timestamp};

use crate::{
    FileReport, Summary,
    damage::examine,
    index,
    record::{sample, written},
    scan::{HEADER_BYTES, header, unknown_version},
};

const SALT: u32 = 9;

/// A file with records 0, 1 and 2 of equal size, and its index. Each record's number is also its time.
fn file() -> (Vec<u8>, Vec<u8>) {
    let mut file = header(SALT).to_vec();
    let mut entries = Vec::new();
    for number in 0..3 {
        let start = file.len() as u64;
        file.extend(written(&sample(number, &[b"rows"]), SALT));
        let at = Timestamp(number as i64);
        let summary = Summary { tenant: TenantId::new("acme").unwrap(), from: at, through: at };
        index::put(&mut entries, start..file.len() as u64, &summary);
    }
    (file, entries)
}

fn record_at(offset: usize) -> Option<i64> {
    let record_bytes = (file().0.len() - HEADER_BYTES) / 3;
    Some((offset.checked_sub(HEADER_BYTES)? / record_bytes) as i64)
}

fn report(file: &[u8], entries: &[u8]) -> FileReport {
    examine(String::new(), &file.to_vec().into(), SALT, index::decode(entries)).1
}

fn lost(report: FileReport) -> Option<Vec<i64>> {
    Some(report.damage.unwrap().lost?.iter().map(|summary| summary.from.0).collect())
}

fn flipped(bytes: &[u8], bit: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes[bit / 8] ^= 1 << (bit % 8);
    bytes
}

#[test]
fn a_cut_is_a_loss_only_of_acknowledged_records() {
    let (file, entries) = file();
    for end in 0..file.len() {
        let first = record_at(end).unwrap_or(0);
        assert_eq!(lost(report(&file[..end], &entries)), Some((first..3).collect()), "cut at {end}");
        let acknowledged = &entries[..entries.len() / 3 * first as usize];
        assert_eq!(report(&file[..end], acknowledged).damage, None, "torn at {end}");
    }
}

#[test]
fn a_flipped_bit_is_neither_a_torn_write_nor_a_new_version() {
    let (file, entries) = file();
    for bit in 0..file.len() * 8 {
        let damaged = flipped(&file, bit);
        let hit = record_at(bit / 8);
        assert_eq!(lost(report(&damaged, &entries)), Some(hit.into_iter().collect()), "bit {bit}");
        assert_eq!(lost(report(&damaged, &[])), hit.is_none().then(Vec::new), "bit {bit} without an index");
        assert_eq!(unknown_version(&damaged.into(), SALT), None, "bit {bit}");
    }
}

#[test]
fn sectors_that_a_power_cut_left_unwritten_are_a_torn_write() {
    let (mut file, entries) = file();
    file.extend(written(&sample(3, &[&[b'x'; 2000]]), SALT));
    for unwritten in [512..1024, 2048..file.len()] {
        let mut torn = file.clone();
        torn[unwritten].fill(0);
        assert_eq!(report(&torn, &entries).damage, None);
    }
}

#[test]
fn a_damaged_index_loses_nothing() {
    let (file, entries) = file();
    for bit in 0..entries.len() * 8 {
        assert_eq!(report(&file, &flipped(&entries, bit)), FileReport { records: 3, ..FileReport::default() });
    }
}
