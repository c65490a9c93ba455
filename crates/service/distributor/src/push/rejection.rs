//! The rejected lines of a push, and their texts for the client.

use std::{fmt::Write, ops::Range};

use skald_usage::Reason;

/// Rejection of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rejection {
    pub(crate) reason: Reason,
    /// The text for the client.
    pub(crate) text: String,
}

impl Rejection {
    pub(crate) fn new(reason: Reason, text: String) -> Self {
        Self { reason, text }
    }
}

/// Number of error texts in a response, after which further errors are only counted.
const TEXTS_MAX: usize = 10;

/// All rejections of one push.
///
/// Only the first rejections get a text. Rejecting a million tiny lines must not cost more than accepting them.
#[derive(Debug, Default)]
pub(crate) struct Rejections {
    texts: Vec<Text>,
    counts: Vec<Count>,
    /// Number of rejections without a text.
    more: usize,
    /// The rejected entries in the order of the push, for protocols with a result for each entry.
    ranges: Vec<RejectedRange>,
}

/// Consecutive entries of a stream that were rejected for the same reason.
#[derive(Debug)]
struct RejectedRange {
    /// Position of the stream in the push.
    stream: usize,
    entries: Range<usize>,
    reason: Reason,
}

/// One text for all rejections with the same stream and reason.
#[derive(Debug)]
struct Text {
    /// Position of the stream in the push.
    stream: usize,
    reason: Reason,
    text: String,
    count: usize,
}

/// Totals for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) reason: Reason,
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
    /// Text of the first rejection.
    pub(crate) example: String,
}

impl Rejections {
    /// Records that `entries` entries with `bytes` bytes were rejected for `reason` in the stream at position `stream`.
    /// `text` builds the message for the client, and is called only for the first rejection of a stream and reason.
    pub(crate) fn add(
        &mut self,
        stream: usize,
        reason: Reason,
        entries: u64,
        bytes: u64,
        text: impl FnOnce() -> String,
    ) {
        let existing = self.counts.iter_mut().find(|count| count.reason == reason);
        let is_new = existing.is_none();
        if let Some(count) = existing {
            count.entries += entries;
            count.bytes += bytes;
        }
        let is_similar = |existing: &&mut Text| existing.stream == stream && existing.reason == reason;
        if let Some(text) = self.texts.iter_mut().rev().find(is_similar) {
            text.count += 1;
            return;
        }
        if !is_new && self.texts.len() >= TEXTS_MAX {
            self.more += 1;
            return;
        }
        let text = text();
        if is_new {
            self.counts.push(Count { reason, entries, bytes, example: text.clone() });
        }
        self.texts.push(Text { stream, reason, text, count: 1 });
    }

    /// Like [`Rejections::add`], and also records the positions of the `entries` in their stream. Calls must follow the
    /// order of the push.
    pub(crate) fn add_entries(
        &mut self,
        stream: usize,
        reason: Reason,
        entries: Range<usize>,
        bytes: u64,
        text: impl FnOnce() -> String,
    ) {
        self.add(stream, reason, entries.len() as u64, bytes, text);
        self.add_range(stream, reason, entries);
    }

    /// Converts the recorded positions of entries to those in the request, after rules have dropped some entries.
    /// `positions` has the original positions of each stream's remaining entries.
    pub(crate) fn restore_positions(&mut self, positions: &[Vec<u32>]) {
        for RejectedRange { stream, entries, reason } in std::mem::take(&mut self.ranges) {
            for &position in &positions[stream][entries] {
                self.add_range(stream, reason, position as usize..position as usize + 1);
            }
        }
    }

    fn add_range(&mut self, stream: usize, reason: Reason, entries: Range<usize>) {
        match self.ranges.last_mut() {
            Some(range) if (range.stream, range.reason, range.entries.end) == (stream, reason, entries.start) => {
                range.entries.end = entries.end;
            }
            _ => self.ranges.push(RejectedRange { stream, entries, reason }),
        }
    }

    /// Returns the rejected entries in the order of the push, as the position of their stream, theirs, and the reason.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = (usize, Range<usize>, Reason)> {
        self.ranges.iter().map(|range| (range.stream, range.entries.clone(), range.reason))
    }

    /// The reason why the entry at these positions was rejected, or `None` if it was accepted.
    pub(crate) fn reason_of(&self, stream: usize, entry: usize) -> Option<Reason> {
        let range = self
            .ranges
            .get(self.ranges.partition_point(|range| (range.stream, range.entries.end) <= (stream, entry)))?;
        (range.stream == stream && range.entries.contains(&entry)).then_some(range.reason)
    }

    /// The text of a rejection for `reason`, from the stream at position `stream` if it has one.
    pub(crate) fn example(&self, stream: usize, reason: Reason) -> Option<&str> {
        let texts = self.texts.iter().filter(|text| text.reason == reason);
        texts.min_by_key(|text| text.stream != stream).map(|text| text.text.as_str())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Returns true if any entry was rejected for `reason`.
    pub(crate) fn has(&self, reason: Reason) -> bool {
        self.counts().iter().any(|count| count.reason == reason)
    }

    /// Totals per reason.
    pub(crate) fn counts(&self) -> &[Count] {
        &self.counts
    }

    /// Number of rejected entries.
    pub(crate) fn lines(&self) -> u64 {
        self.counts.iter().map(|count| count.entries).sum()
    }

    /// The combined text for the client.
    pub(crate) fn text(&self) -> String {
        let mut out = String::new();
        let mut texts: Vec<(&str, usize)> = Vec::new();
        for Text { text, count, .. } in &self.texts {
            match texts.iter_mut().find(|(existing, _)| existing == text) {
                Some((_, existing)) => *existing += count,
                None => texts.push((text, *count)),
            }
        }
        for (text, count) in texts {
            if !out.is_empty() {
                out.push('\n');
            }
            let _ = match count {
                1 => write!(out, "{text}"),
                _ => write!(out, "{count} errors like: {text}"),
            };
        }
        if self.more > 0 {
            let _ = write!(out, "\nand {} more errors", self.more);
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_rejections_are_grouped_and_texts_are_limited() {
        let mut all = Rejections::default();
        let mut texts = 0;
        let mut add = |stream, reason, bytes, text: &str| {
            all.add(stream, reason, 1, bytes, || {
                texts += 1;
                text.to_owned()
            });
        };
        add(0, Reason::LineTooLong, 10, "long");
        add(0, Reason::LineTooLong, 5, "long, too");
        add(1, Reason::LineTooLong, 1, "long");
        for stream in 0..20 {
            (0..3).for_each(|_| add(stream, Reason::TooOld, 1, &format!("old {stream}")));
        }
        add(3, Reason::Blocked, 1, "a reason of its own is always told");
        assert_eq!(texts, 11);
        let text = all.text();
        assert!(text.starts_with("3 errors like: long\n3 errors like: old 0\n"), "{text}");
        assert!(
            text.ends_with("\n3 errors like: old 7\na reason of its own is always told\nand 36 more errors"),
            "{text}"
        );
        let counts: Vec<_> = all.counts().iter().map(|c| (c.reason, c.entries, c.bytes, &*c.example)).collect();
        assert_eq!(counts[..2], [(Reason::LineTooLong, 3, 16, "long"), (Reason::TooOld, 60, 60, "old 0")]);
        assert_eq!(all.lines(), 64);
    }
}
