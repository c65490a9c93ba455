//! Scanning of a whole file, which yields records, damaged regions and a torn write.
//!
//! A crash can leave only the last write incomplete, so invalid bytes at the end of the file may be a torn write.
//! Invalid bytes before a valid record are damage, such as a bad sector or a bug. The records after them are kept.

use std::ops::Range;

use bytes::Bytes;
use memchr::memmem;

use crate::record::{self, DecodeError, MARKER, Record};

/// The first bytes of a file.
pub const MAGIC: [u8; 8] = *b"SKALDWAL";
/// Size of the header that precedes the first record.
pub const HEADER_BYTES: usize = 16;

/// The header of a file with `salt`.
pub fn header(salt: u32) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    header[..8].copy_from_slice(&MAGIC);
    header[8] = record::VERSION;
    header[12..].copy_from_slice(&salt.to_le_bytes());
    header
}

/// The version in a file's header, if it is unknown and not just damaged.
pub(crate) fn unknown_version(file: &Bytes, salt: u32) -> Option<u8> {
    let &version = file.strip_prefix(&MAGIC)?.first()?;
    // The header has no checksum. One wrong bit, followed by nothing or by a known record, is damage.
    let is_rest_known = file.len() <= HEADER_BYTES || record::decode(file, HEADER_BYTES, salt).is_ok();
    let is_flipped = (version ^ record::VERSION).is_power_of_two() && is_rest_known;
    (version > record::VERSION && !is_flipped).then_some(version)
}

/// An item of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// An intact record.
    Record(Record),
    /// Damage: invalid bytes that are followed by a valid record.
    Skipped(Range<usize>),
    /// An intact record that this release cannot read.
    Unknown {
        /// Its bytes, up to the next intact record.
        range: Range<usize>,
        /// Its version.
        version: u8,
        /// Its type.
        kind: u8,
    },
    /// Invalid bytes at the end, as a write leaves them that a crash interrupted.
    TornWrite(Range<usize>),
}

/// Iterator over the content of one file.
#[derive(Debug)]
pub struct Scan {
    bytes: Bytes,
    salt: u32,
    at: usize,
}

impl Scan {
    /// Scans `bytes`, the content of a file with `salt`. The salt comes from the file name, so a damaged header loses
    /// no records.
    pub fn new(bytes: Bytes, salt: u32) -> Self {
        let whole = bytes.get(..HEADER_BYTES) == Some(&header(salt)[..]);
        Self { bytes, salt, at: if whole { HEADER_BYTES } else { 0 } }
    }

    /// Offset of the next item.
    pub(crate) fn offset(&self) -> usize {
        self.at
    }

    /// Offset of the next intact record after `self.at`.
    fn resync(&self) -> Option<usize> {
        let from = self.at + 1;
        let rest = self.bytes.get(from..)?;
        let mut offsets = memmem::find_iter(rest, &MARKER).map(|i| from + i);
        offsets
            .find(|&at| matches!(record::decode(&self.bytes, at, self.salt), Ok(_) | Err(DecodeError::Unknown { .. })))
    }
}

impl Iterator for Scan {
    type Item = Found;

    fn next(&mut self) -> Option<Found> {
        if self.at >= self.bytes.len() {
            return None;
        }
        let error = match record::decode(&self.bytes, self.at, self.salt) {
            Ok((record, end)) => {
                self.at = end;
                return Some(Found::Record(record));
            }
            Err(error) => error,
        };
        let next = self.resync();
        let range = self.at..next.unwrap_or(self.bytes.len());
        self.at = range.end;
        Some(match (error, next) {
            (DecodeError::Unknown { version, kind }, _) => Found::Unknown { range, version, kind },
            (_, Some(_)) => Found::Skipped(range),
            (_, None) => Found::TornWrite(range),
        })
    }
}

/// Fuzz target: [`record::fuzz`], then a scan of `data` as a whole file.
pub fn fuzz(data: &[u8]) {
    record::fuzz(data);
    Scan::new(Bytes::copy_from_slice(data), 0).for_each(drop);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{sample, written};

    const SALT: u32 = 9;

    /// Builds a file with records 1, 2 and 3, applies `damage`, and compares the scan with `expect`.
    fn check(damage: impl FnOnce(&mut Vec<u8>, [usize; 4]), expect: &str) {
        let mut file = header(SALT).to_vec();
        let mut ends = [file.len(), 0, 0, 0];
        for number in 1..=3u64 {
            // One batch contains a record with another salt, which resynchronisation must not find.
            let inner = written(&sample(99, &[b"never"]), SALT + 1);
            let record = Record { batches: vec![inner.into(), Bytes::from_static(b"rest")], ..sample(number, &[]) };
            file.extend(written(&record, SALT));
            ends[number as usize] = file.len();
        }
        damage(&mut file, ends);
        let found = Scan::new(file.into(), SALT).map(|f| match f {
            Found::Record(r) => r.id.number.to_string(),
            Found::Skipped(_) => "skipped".to_owned(),
            Found::Unknown { .. } => "unknown".to_owned(),
            Found::TornWrite(_) => "torn".to_owned(),
        });
        assert_eq!(found.collect::<Vec<_>>().join(" "), expect);
    }

    #[test]
    fn damage_is_skipped_and_a_torn_write_cut() {
        check(|_, _| {}, "1 2 3");
        check(|f, e| f.truncate(e[2]), "1 2");
        check(|f, e| f.truncate(e[3] - 1), "1 2 torn");
        check(|f, e| f.truncate(e[2] + 3), "1 2 torn");
        check(|f, e| f[e[1] + 40] ^= 1, "1 skipped 3");
        check(|f, e| f[e[1] + 1] ^= 1, "1 skipped 3");
        check(|f, e| f[e[1] + 9] ^= 1, "1 skipped 3");
        check(|f, _| f[3] ^= 1, "skipped 1 2 3");
        check(|f, e| f[e[0]..e[2]].fill(0), "skipped 3");
        check(|f, e| f[e[2]..].fill(0), "1 2 torn");
        check(|f, _| f.truncate(HEADER_BYTES), "");
        check(|f, _| f.truncate(5), "torn");
        check(|f, e| drop(f.drain(e[1]..e[1] + 7)), "1 skipped 3");
    }

    #[test]
    fn truncated_files_never_panic() {
        let file = [&header(0)[..], &written(&sample(300, &[b"one", b"three"]), 0)].concat();
        (0..file.len()).for_each(|at| {
            fuzz(&file[..at]);
            fuzz(&file[at..]);
        });
    }
}
