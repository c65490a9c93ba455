//! The memory and the work that admission needs for a parsed push. Pure.
//!
//! Shared metadata and demoted labels occur once in a body, but are checked and encoded for each entry.

use skald_http_formats::push::{Pair, PushBodyError, PushStream};
use skald_ingestion::Demotion;
use skald_limits::Limits;

/// Memory for an entry without its text: its lengths and level, its shifted timestamp, and the record of its rejection.
const ENTRY_BYTES: usize = 96;

/// Memory for a stream without its labels: its batch, its rate and its replicas, or the text of its rejection.
const STREAM_BYTES: usize = 512;

/// Memory for a pair without its text.
const PAIR_BYTES: usize = 16;

/// Labels exist in a builder, as a set and in the batch.
const LABEL_COPIES: usize = 3;

/// The highest limit on bodies. Checking twice this much shared metadata takes about a second.
const ADMITTED_BYTES_MAX: u64 = 128 << 20;

/// Limit on the lines and metadata of one push. Shared metadata can make them far larger than its body.
pub(crate) fn admitted_bytes_max(limits: &Limits) -> u64 {
    ADMITTED_BYTES_MAX.max(limits.ingestion_burst_bytes() as u64)
}

/// Estimates the peak memory of admitting and encoding `streams`.
///
/// # Errors
/// If the entries share so much metadata that even counting it would take long.
pub(crate) fn of_admission(streams: &[PushStream<'_>], limits: &Limits) -> Result<usize, PushBodyError> {
    let mut overhead = 0;
    let mut all_shared = 0;
    let mut all_rows = 0;
    let mut largest_rows = 0;
    for stream in streams {
        let shared = shared_bytes(stream);
        let lines: usize = stream.entries.iter().map(|entry| entry.line.len()).sum();
        let rows = lines + shared + pair_bytes(&stream.metadata) + stream.entries.len() * demoted_bytes(stream, limits);
        overhead += STREAM_BYTES + LABEL_COPIES * pair_bytes(&stream.labels) + ENTRY_BYTES * stream.entries.len();
        all_shared += shared;
        all_rows += rows;
        largest_rows = rows.max(largest_rows);
    }
    // Encoding stops at that limit, which does not count the overhead of pairs.
    let encoded_max = (admitted_bytes_max(limits) as usize).saturating_mul(2);
    if all_shared > encoded_max {
        return Err(PushBodyError::TooLarge {
            qualifier: "decoded ",
            size: all_shared as u64,
            max: encoded_max as u64,
        });
    }
    // The rows of each stream are collected before they are encoded.
    Ok(overhead + all_rows.min(encoded_max) + largest_rows.min(encoded_max))
}

fn pair_bytes<'a>(pairs: impl IntoIterator<Item = &'a Pair<'a>>) -> usize {
    pairs.into_iter().map(|(name, value)| PAIR_BYTES + name.len() + value.len()).sum()
}

/// Size of the shared metadata, counted for each entry.
fn shared_bytes(stream: &PushStream<'_>) -> usize {
    let mut bytes = 0;
    for run in stream.entries.chunk_by(|a, b| a.shared == b.shared) {
        let shared = &run[0].shared;
        bytes += run.len() * pair_bytes(&stream.metadata[shared.start as usize..shared.end as usize]);
    }
    bytes
}

/// Size of the labels that may become metadata of each entry.
fn demoted_bytes(stream: &PushStream<'_>, limits: &Limits) -> usize {
    let (demotion, count) = (Demotion::new(limits), stream.labels.len());
    let may_be_any = limits.demote_labels.max_values > 0;
    pair_bytes(stream.labels.iter().filter(|(name, value)| may_be_any || demotion.may_demote(name, value, count)))
}

#[cfg(test)]
mod tests {
    use skald_http_formats::push::PushEntry;
    use skald_model::Timestamp;

    use super::*;

    #[test]
    fn shared_metadata_counts_for_each_entry_up_to_a_limit() {
        let limits = Limits::default();
        for (entries, mebibytes) in [(16, Some(2)), (2000, Some(250)), (5000, None)] {
            let entries = (0..entries).map(|at| PushEntry {
                timestamp: Timestamp(at),
                line: Vec::new().into(),
                metadata: 0..0,
                shared: 0..1,
            });
            let metadata = vec![("a".into(), "x".repeat(64 << 10).into())];
            let stream = PushStream { labels: Vec::new(), entries: entries.collect(), metadata };
            assert_eq!(of_admission(&[stream], &limits).ok().map(|bytes| bytes >> 20), mebibytes);
        }
    }

    #[test]
    fn only_labels_beyond_a_limit_count_for_each_entry() {
        for (count, first_bytes, expect) in [(15, 3, 0), (15, 2049, PAIR_BYTES + 2050), (16, 3, 16 * (PAIR_BYTES + 4))]
        {
            let label = |at| ("a".into(), "x".repeat(if at == 0 { first_bytes } else { 3 }).into());
            let labels = (0..count).map(label).collect();
            let stream = PushStream { labels, entries: Vec::new(), metadata: Vec::new() };
            assert_eq!(demoted_bytes(&stream, &Limits::default()), expect, "{count} {first_bytes}");
        }
    }
}
