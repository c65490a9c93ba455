//! Writes small Loki buckets for tests: every index version, chunk version and codec.
//!
//! It shares no code with the decoders of `skald-loki-bucket`, and writes only the parts of an index that an import
//! reads. [`Bucket`] assembles whole buckets; the functions encode single objects.
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

mod bbolt;
mod bucket;
mod chunk;
mod sqlite;
mod tsdb;

pub use bbolt::bbolt;
pub use bucket::{Bucket, Format, Store};
pub use chunk::{CODECS, Entry, chunk, compress};
pub use sqlite::sqlite_deletes;
pub use tsdb::{Reference, Series, tsdb};

/// Length of a day in nanoseconds.
pub const DAY_NS: i64 = 86_400_000_000_000;

/// CRC-32C.
pub fn crc(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

fn put_uvar(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn put_zvar(out: &mut Vec<u8>, value: i64) {
    put_uvar(out, ((value << 1) ^ (value >> 63)) as u64);
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) {
    put_uvar(out, text.len() as u64);
    out.extend_from_slice(text);
}

/// Appends `content` and its checksum.
fn put_checked(out: &mut Vec<u8>, content: &[u8]) {
    out.extend_from_slice(content);
    out.extend_from_slice(&crc(content).to_be_bytes());
}
