//! Files in an ingester's data directory: WAL records and the manifest.

use bytes::Bytes;
use skald_wal::{
    Manifest,
    record::{self, HEADER_BYTES, MARKER, VERSION},
    scan::{Found, Scan, header},
};

/// Checksum salt of the generated files.
const SALT: u32 = 7;
const TYPE_PUSH: u8 = 1;

/// Decodes the input as a record, a file of records, a record body, and a manifest.
pub fn wal_record(data: &[u8]) {
    skald_wal::scan::fuzz(data);
    in_a_file(data);
    if let Ok(manifest) = Manifest::decode(data) {
        let again = Manifest::decode(manifest.encode().as_bytes());
        assert_eq!(again.as_ref(), Ok(&manifest));
        let _ = manifest.needs(1);
    }
}

/// Checks that a record that decodes on its own is also found in a file. The bytes after it may contain further valid
/// records, because a fuzzer eventually finds valid checksums.
fn in_a_file(body: &[u8]) {
    let with_header = [&record_header(body), body].concat();
    let alone = record::decode(&Bytes::from(with_header.clone()), 0, SALT);
    let file = Bytes::from([&header(SALT)[..], &with_header, body, &with_header].concat());
    let found: Vec<Found> = Scan::new(file.clone(), SALT).collect();
    if let Ok((record, end)) = alone {
        assert_eq!(end, with_header.len());
        assert_eq!(found.first(), Some(&Found::Record(record)));
    }
    let mut upto = 0;
    for found in found {
        if let Found::Skipped(range) | Found::TornWrite(range) = found {
            assert!(upto <= range.start && range.start < range.end && range.end <= file.len());
            upto = range.end;
        }
    }
}

fn record_header(body: &[u8]) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&MARKER);
    (header[4], header[5]) = (VERSION, TYPE_PUSH);
    header[8..12].copy_from_slice(&(body.len() as u32).to_le_bytes());
    header[12..16].copy_from_slice(&crc32fast::hash(body).to_le_bytes());
    let mut crc = crc32fast::Hasher::new();
    crc.update(&SALT.to_le_bytes());
    crc.update(&header[..16]);
    header[16..].copy_from_slice(&crc.finalize().to_le_bytes());
    header
}
