//! Runs of minutes: the minute of each row of a page, in a fraction of the bytes of its timestamps.
//!
//! A graph whose steps are whole minutes needs no more than that. This is run-length encoding: 500 rows at 10:00 and
//! 300 rows at 10:01 are two runs.

use std::io::Write;

use skald_model::{
    Timestamp,
    varint::{self, Reader},
};

use super::histogram::Histogram;
use crate::{
    encoding::{
        chunk_encoding::{self, TRAILING_BYTES, TRUNCATED},
        codec::Codec,
    },
    error::{Fault, WriteError},
    object::{chunks::ChunkWriter, page::Column},
};

/// Runs are stored only if the timestamps are this many times as large. Shorter runs would save queries little.
const SAVING_MIN: usize = 8;

/// Writes the runs of `timestamps`, if they are long enough. The chunk of the timestamps must have been written.
pub(crate) fn put<W: Write>(
    chunks: &mut ChunkWriter<'_, W>,
    timestamps: &[i64],
    codec: Codec,
) -> Result<(), WriteError> {
    let exact = chunks.stored.chunks.iter().find(|chunk| chunk.column == Column::Timestamps);
    let bytes_max = exact.map_or(0, |chunk| chunk.stored_len as usize / SAVING_MIN);
    encode(timestamps, bytes_max).map_or(Ok(()), |runs| chunks.put(Column::MINUTES, chunk_encoding::RAW, codec, &runs))
}

/// Returns the runs of `timestamps`, or `None` if they take more than `bytes_max`.
fn encode(mut timestamps: &[i64], bytes_max: usize) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut previous = 0;
    while let Some(&first) = timestamps.first() {
        let end = Histogram::minute(Timestamp(first)).0;
        // The first and the last minute that timestamps can express are incomplete.
        let start = end.checked_sub(Histogram::INTERVAL_NS)?;
        if end == i64::MAX {
            return None;
        }
        let rows = timestamps.iter().take_while(|&&timestamp| start < timestamp && timestamp <= end).count();
        let minute = end / Histogram::INTERVAL_NS;
        varint::put_i64(&mut out, minute - previous);
        varint::put_u64(&mut out, rows as u64);
        if out.len() > bytes_max {
            return None;
        }
        previous = minute;
        timestamps = &timestamps[rows..];
    }
    Some(out)
}

/// Returns the last instant of the minute of each of a page's `rows`, moved into the inclusive `span`.
pub(crate) fn take(encoding: u8, runs: &[u8], rows: usize, span: (Timestamp, Timestamp)) -> Result<Vec<i64>, Fault> {
    if encoding != chunk_encoding::RAW {
        return Err(Fault::UnknownEncoding(encoding.into()));
    }
    let mut reader = Reader::new(runs);
    let mut times = Vec::with_capacity(rows);
    let mut minute = 0i64;
    while times.len() < rows {
        minute = minute.wrapping_add(reader.i64().ok_or(TRUNCATED)?);
        let count = reader.usize().ok_or(TRUNCATED)?;
        if count == 0 || count > rows - times.len() {
            return Err(Fault::Malformed("runs of minutes"));
        }
        let end = minute.saturating_mul(Histogram::INTERVAL_NS);
        times.resize(times.len() + count, end.min(span.1.0).max(span.0.0));
    }
    if reader.remaining() == 0 { Ok(times) } else { Err(TRAILING_BYTES) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALL: (Timestamp, Timestamp) = (Timestamp::MIN, Timestamp::MAX);

    proptest! {
        #[test]
        fn every_row_keeps_its_minute(times in prop::collection::vec((-3..3i64, -1..2i64), 1..50)) {
            let times: Vec<i64> = times.iter().map(|(minute, ns)| minute * Histogram::INTERVAL_NS + ns).collect();
            let runs = encode(&times, usize::MAX).unwrap();
            let expect: Vec<i64> = times.iter().map(|&time| Histogram::minute(Timestamp(time)).0).collect();
            prop_assert_eq!(take(chunk_encoding::RAW, &runs, times.len(), ALL).unwrap(), expect);
            prop_assert!(take(chunk_encoding::RAW, &runs, times.len() + 1, ALL).is_err());
            prop_assert!(take(chunk_encoding::RAW, &runs, times.len() - 1, ALL).is_err());
            prop_assert_eq!(encode(&times, runs.len() - 1), None);
        }
    }

    #[test]
    fn the_ends_of_time_get_no_runs() {
        for time in [i64::MIN, i64::MIN + 1, i64::MAX - 1, i64::MAX] {
            assert_eq!(encode(&[0, time], usize::MAX), None, "{time}");
        }
    }
}
