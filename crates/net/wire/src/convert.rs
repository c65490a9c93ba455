//! Conversions between messages and model types.

use bytes::Bytes;
use skald_model::{CommitVector, ErrorCode, Labels, StreamRange, Writer, varint::Reader};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{RpcError, pb};

/// Returns the hash of a stream in [`pb::StreamTotals`], given its labels in order. Unlike [`Labels::hash64`], it needs no
/// label set to be built.
pub fn stream_hash<'a, V: AsRef<[u8]>>(labels: impl Iterator<Item = (&'a str, V)>) -> u64 {
    labels.fold(0, |hash, (name, value)| xxh3_64_with_seed(value.as_ref(), xxh3_64_with_seed(name.as_bytes(), hash)))
}

impl From<&CommitVector> for pb::CommitVector {
    fn from(vector: &CommitVector) -> Self {
        let position = |(writer, seq): (&Writer, u64)| pb::LogPosition { writer: writer.to_string(), seq };
        Self { positions: vector.iter().map(position).collect() }
    }
}

impl TryFrom<&pb::CommitVector> for CommitVector {
    type Error = RpcError;

    fn try_from(vector: &pb::CommitVector) -> Result<Self, RpcError> {
        vector.positions.iter().map(|p| Ok((pb_writer(&p.writer)?, p.seq))).collect()
    }
}

impl From<&StreamRange> for pb::StreamRange {
    fn from(range: &StreamRange) -> Self {
        let to = range.to.as_ref().map(labels_to_bytes).unwrap_or_default();
        Self { from: labels_to_bytes(&range.from), to }
    }
}

impl TryFrom<&pb::StreamRange> for StreamRange {
    type Error = RpcError;

    fn try_from(range: &pb::StreamRange) -> Result<Self, RpcError> {
        let to = if range.to.is_empty() { None } else { Some(labels_from_bytes(&range.to)?) };
        Ok(Self { from: labels_from_bytes(&range.from)?, to })
    }
}

impl pb::TaskOutcome {
    /// The outcome of a task that has failed with this HTTP `status`.
    pub fn failed(status: u16, code: ErrorCode, message: impl Into<String>) -> Self {
        let error = pb::TaskError { status: status.into(), message: message.into(), code: code.name().into() };
        Self { outcome: Some(pb::task_outcome::Outcome::Error(error)), ..Self::default() }
    }
}

impl pb::MetricSeries {
    /// Creates a series from points of (milliseconds since the epoch, value).
    pub fn new(labels: &Labels, points: impl IntoIterator<Item = (i64, f64)>) -> Self {
        let (timestamps_ms, values) = points.into_iter().unzip();
        Self { labels: labels_to_bytes(labels), timestamps_ms, values }
    }
}

impl pb::MetricOutcome {
    /// Keeps the `max` series with the largest values.
    pub fn keep_largest(&mut self, max: usize) {
        keep_largest(&mut self.series, max, |series| series.values.iter().filter(|value| !value.is_nan()).sum());
    }
}

/// Keeps the `max` largest items, preserving their order.
pub fn keep_largest<T>(items: &mut Vec<T>, max: usize, size: impl Fn(&T) -> f64) {
    if items.len() <= max {
        return;
    }
    let mut sizes: Vec<(usize, f64)> = items.iter().map(size).enumerate().collect();
    sizes.select_nth_unstable_by(max, |a, b| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0)));
    let mut is_kept = vec![false; items.len()];
    sizes[..max].iter().for_each(|(index, _)| is_kept[*index] = true);
    let mut is_kept = is_kept.into_iter();
    items.retain(|_| is_kept.next().unwrap_or(false));
}

pub(crate) fn pb_writer(id: &str) -> Result<Writer, RpcError> {
    Writer::new(id).ok_or_else(|| RpcError::Invalid(format!("malformed writer id {id:?}")))
}

/// Encodes labels for a message.
pub fn labels_to_bytes(labels: &Labels) -> Bytes {
    let mut out = Vec::new();
    labels.encode(&mut out);
    out.into()
}

/// Decodes the labels of a message. Empty input is the empty label set.
pub fn labels_from_bytes(bytes: &[u8]) -> Result<Labels, RpcError> {
    if bytes.is_empty() {
        return Ok(Labels::empty());
    }
    Labels::decode(&mut Reader::new(bytes)).ok_or_else(|| RpcError::Invalid("malformed labels".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_stay_in_their_order() {
        let values: [&[f64]; 6] = [&[1.0, 4.0], &[9.0], &[f64::NAN], &[2.0, 2.0], &[f64::NAN, 5.0], &[]];
        for (max, expect) in [(9, vec![0, 1, 2, 3, 4, 5]), (3, vec![0, 1, 4]), (2, vec![0, 1]), (0, vec![])] {
            let series = values
                .iter()
                .zip(0..)
                .map(|(values, i)| pb::MetricSeries::new(&Labels::empty(), values.iter().map(|value| (i, *value))));
            let mut outcome = pb::MetricOutcome { scalar: false, series: series.collect() };
            outcome.keep_largest(max);
            let position_of = |series: &pb::MetricSeries| {
                values.iter().position(|v| format!("{v:?}") == format!("{:?}", series.values))
            };
            assert_eq!(outcome.series.iter().filter_map(position_of).collect::<Vec<_>>(), expect);
        }
    }
}
