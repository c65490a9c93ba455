//! Recognises a pushed row as the copy of a row that was imported from Loki.
//!
//! While agents push to both systems, each stores the same line with additions of its own: it may split the stream
//! differently or detect another level, and Loki 2 adds no service name. The hashes here ignore these additions.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{Labels, Rows, SERVICE_NAME_LABEL, Writer};

/// Labels with which a server splits a busy stream.
const SHARD_LABELS: [&str; 2] = ["__stream_shard__", "__time_shard__"];

/// Metadata that a server derives from the line.
const DETECTED_LEVEL: &str = "detected_level";

/// Imported rows have arrival numbers below this. Pushed rows are numbered by the clock, in nanoseconds.
const PUSHED_ARRIVAL_MIN: u64 = 1 << 40;

/// Start of the names under which imports appear among the sources of a section.
const SOURCE_PREFIX: &str = "import-";

/// The source that stands for the import process with this `id`.
pub fn source(id: u64) -> Writer {
    Writer::new(&format!("{SOURCE_PREFIX}{id:016x}")).expect("hex digits are valid")
}

/// Returns true if `writer` is the source of an import.
pub fn is_source(writer: &Writer) -> bool {
    writer.as_str().starts_with(SOURCE_PREFIX)
}

/// Returns true for the arrival number of a pushed row, and false for that of an imported one.
pub fn is_pushed(arrival: u64) -> bool {
    arrival >= PUSHED_ARRIVAL_MIN
}

/// Hash of a stream without its shard labels.
pub fn stream_hash(labels: &Labels) -> u64 {
    if SHARD_LABELS.iter().all(|name| labels.get(name).is_none()) {
        return labels.hash64();
    }
    Labels::from_pairs(labels.iter().filter(|(name, _)| !SHARD_LABELS.contains(name))).hash64()
}

/// [`stream_hash`] of a pushed stream as Loki 2 stored it, or `None` if it has no service name.
pub fn unnamed_stream_hash(labels: &Labels) -> Option<u64> {
    labels.get(SERVICE_NAME_LABEL)?;
    Some(stream_hash(&Labels::from_pairs(labels.iter().filter(|(name, _)| *name != SERVICE_NAME_LABEL))))
}

/// Returns true if two ranges of sorted streams, each given by its first and last stream, may share a line.
///
/// Streams sort by service first, which is the only part of their order that shard labels cannot change.
pub fn may_share_lines(imported: (&Labels, &Labels), pushed: (&Labels, &Labels)) -> bool {
    let (first, last) = (service(imported.0), service(imported.1));
    // Skald may have added any service name to a stream without one.
    first.is_empty() || (service(pushed.0) <= last && service(pushed.1) >= first)
}

fn service(labels: &Labels) -> &str {
    labels.get(SERVICE_NAME_LABEL).unwrap_or_default()
}

/// Hash of a row's line and metadata without the detected level. Of the names only ASCII letters and digits count,
/// because the servers normalise other characters differently.
pub fn row_hash(rows: &Rows, row: usize) -> u64 {
    let pair_hash = |(name, value): (&str, &[u8])| {
        let letters = name.bytes().filter(u8::is_ascii_alphanumeric);
        xxh3_64_with_seed(
            value,
            letters.fold(1, |seed: u64, letter| seed.wrapping_mul(257).wrapping_add(letter.into())),
        )
    };
    let pairs = rows.metadata.row(row).filter(|(name, _)| *name != DETECTED_LEVEL);
    pairs.map(pair_hash).fold(xxh3_64(rows.lines.get(row)), u64::wrapping_add)
}
