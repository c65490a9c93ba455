//! Plans the next fold as a pure function of the unfolded logs.
//!
//! Folding waits until the unfolded logs are old or large enough, then takes the oldest objects of all writers first.
//! The duplicates of a row reach the bucket at about the same time, so they end up in one fold, which deduplicates
//! them.

use std::{collections::HashMap, time::Duration};

use skald_model::{CommitVector, Writer};

/// Thresholds and limits of a fold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoldPolicy {
    /// Age of the oldest unfolded object at which a fold begins. A shorter one removes duplicates sooner, and queries
    /// read fewer objects. A longer one yields fewer, larger segments.
    pub fold_age: Duration,
    /// Stored bytes in the unfolded logs at which a fold begins regardless of age.
    pub fold_bytes: u64,
    /// Limit on the stored bytes of one fold, which takes at least one object. Bounds the job's memory.
    pub job_bytes_max: u64,
    /// Limit on the objects of one fold. Bounds the number of inputs merged at once.
    pub job_objects_max: usize,
    /// Limit on the sum of the [`UnfoldedItem::streams`] of one fold. It holds all streams of a window in memory.
    pub job_streams_max: u64,
}

impl Default for FoldPolicy {
    fn default() -> Self {
        Self {
            fold_age: Duration::from_mins(5),
            fold_bytes: 4 << 30,
            job_bytes_max: 512 << 20,
            job_objects_max: 64,
            job_streams_max: u64::MAX,
        }
    }
}

/// An unfolded object, or the SEAL at the end of its log (0 bytes).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfoldedItem {
    /// Writer of the log.
    pub writer: Writer,
    /// Position in the log.
    pub seq: u64,
    /// Stored bytes.
    pub bytes: u64,
    /// Streams of the section that has the most.
    pub streams: u64,
    /// Time for which the object is known to have waited.
    pub age: Duration,
}

/// Returns the position up to which the next fold consumes each log, or `None` if no fold is due.
///
/// `unfolded` holds each log's objects above `consumed`, ascending and without gaps. `forced` ignores the policy's
/// thresholds of age and size.
pub fn plan_fold(unfolded: &[UnfoldedItem], forced: bool, policy: &FoldPolicy) -> Option<CommitVector> {
    let oldest = unfolded.iter().map(|item| item.age).max()?;
    let bytes: u64 = unfolded.iter().map(|item| item.bytes).sum();
    if !forced && oldest < policy.fold_age && bytes < policy.fold_bytes {
        return None;
    }
    let mut order = by_age(unfolded);
    // Ties are broken by sequence number, so that a prefix of this order is a prefix of each log.
    order.sort_by(|(a_age, a), (b_age, b)| b_age.cmp(a_age).then_with(|| (a.seq, &a.writer).cmp(&(b.seq, &b.writer))));
    let mut upto = CommitVector::new();
    let mut bytes = 0;
    let mut streams = 0u64;
    for (count, (_, item)) in order.into_iter().enumerate() {
        bytes += item.bytes;
        streams = streams.saturating_add(item.streams);
        let full = count >= policy.job_objects_max || bytes > policy.job_bytes_max || streams > policy.job_streams_max;
        if count > 0 && full {
            break;
        }
        upto.raise(&item.writer, item.seq);
    }
    Some(upto)
}

/// Pairs the items with ages that never increase within a log. An object counts as at least as old as its successors,
/// even if it was seen later.
fn by_age(unfolded: &[UnfoldedItem]) -> Vec<(Duration, &UnfoldedItem)> {
    let mut oldest_after: HashMap<&Writer, Duration> = HashMap::new();
    let aged = unfolded.iter().rev().map(|item| {
        let age = oldest_after.entry(&item.writer).or_default();
        *age = item.age.max(*age);
        (*age, item)
    });
    aged.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `writer seq bytes age`, and optionally `streams`, separated by commas.
    fn unfolded(text: &str) -> Vec<UnfoldedItem> {
        let item = |words: &str| {
            let words: Vec<&str> = words.split_whitespace().collect();
            UnfoldedItem {
                writer: Writer::new(words[0]).expect("valid id"),
                seq: words[1].parse().expect("number"),
                bytes: words[2].parse().expect("number"),
                streams: words.get(4).map_or(1, |streams| streams.parse().expect("number")),
                age: Duration::from_secs(words[3].parse().expect("number")),
            }
        };
        text.split(',').filter(|words| !words.trim().is_empty()).map(item).collect()
    }

    #[test]
    fn folds_old_or_large_unfolded_logs_oldest_first() {
        let policy = FoldPolicy {
            fold_age: Duration::from_secs(10),
            fold_bytes: 100,
            job_bytes_max: 50,
            job_objects_max: 3,
            job_streams_max: 100,
        };
        // unfolded logs | forced | expected positions, "-" for no fold
        let cases = [
            ("", true, "-"),
            ("a 1 5 9", false, "-"),
            ("a 1 5 9", true, "a1"),
            ("a 1 5 10", false, "a1"),
            ("a 1 60 1, b 1 60 0", false, "a1"),
            ("a 1 20 12, b 1 20 11, c 1 20 1", false, "a1 b1"),
            ("a 1 1 12, a 2 1 8, b 1 1 11, b 2 1 7", false, "a2 b1"),
            ("a 1 1 2, a 2 1 12, b 1 1 5", false, "a2 b1"),
            ("a 1 99 12, b 1 1 12", false, "a1"),
            ("a 7 0 30", false, "a7"),
            ("a 1 1 12 60, b 1 1 11 40, c 1 1 10 1", false, "a1 b1"),
            ("a 1 1 12 101, b 1 1 11 1", false, "a1"),
        ];
        for (input, forced, expect) in cases {
            let got = plan_fold(&unfolded(input), forced, &policy);
            let text = got.map_or("-".to_owned(), |v| {
                v.iter().map(|(writer, seq)| format!("{writer}{seq}")).collect::<Vec<_>>().join(" ")
            });
            assert_eq!(text, expect, "{input} forced={forced}");
        }
    }
}
