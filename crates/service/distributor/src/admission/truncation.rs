//! Makes large records fit the limits on a line and its metadata, instead of losing them.
//!
//! Senders of documents and OTLP were built for other limits, so any of their records is made to fit. Loki's clients
//! expect Loki's errors, and get them unless the excess is a text of several lines, such as a stack trace.

use std::{borrow::Cow, ops::Range};

use serde_json::Value;
use skald_http_formats::push::{Allowance, Origin, Pair, PushBodyError, PushEntry, PushStream};
use skald_limits::Limits;

use super::entries::cut_at_character;

/// The metadata of an entry that has lost text.
const MARK: (&str, &str) = ("truncated", "true");

/// The metadata that holds, as a JSON object, the pairs for which there is no room.
const EXTRA_FIELDS: &str = "extra_fields";

/// Names that stay pairs of their own, because the identity, the level or the trace of an entry depends on them.
const ESSENTIAL: [&str; 7] =
    ["_id", "kafka_record", "level", "severity_text", "severity_number", "trace_id", "span_id"];

/// Memory for each byte of metadata while it is rewritten: a copy, and JSON with escapes.
const REWRITE_COPIES: usize = 8;

/// The limits of one push. `usize::MAX` stands for none.
#[derive(Clone, Copy)]
pub(crate) struct Truncation {
    origin: Origin,
    line_max: usize,
    pairs_max: usize,
    bytes_max: usize,
}

impl Truncation {
    pub(crate) fn new(limits: &Limits, origin: Origin) -> Self {
        // With this setting admission truncates lines, as Loki does.
        let line_max = if limits.max_line_size_truncate { 0 } else { limits.max_line_size.as_usize() };
        Self {
            origin,
            line_max: or_unlimited(line_max),
            pairs_max: or_unlimited(limits.max_structured_metadata_entries_count as usize),
            bytes_max: or_unlimited(limits.max_structured_metadata_size.as_usize()),
        }
    }

    /// Returns whether any entry of `stream` is to be changed. For usual entries it only compares lengths.
    pub(crate) fn applies_to(self, stream: &PushStream<'_>) -> bool {
        stream.entries.chunk_by(|a, b| a.shared == b.shared).any(|run| {
            let shared_bytes = bytes(pairs_at(stream, &run[0].shared));
            run.iter().any(|entry| self.selects(stream, entry, shared_bytes))
        })
    }

    /// Makes the entries fit, and returns the number of those that lost text.
    pub(crate) fn apply(self, streams: &mut [PushStream<'_>], memory: &Allowance) -> Result<u64, PushBodyError> {
        let mut truncated = 0;
        for stream in streams.iter_mut().filter(|stream| self.applies_to(stream)) {
            for index in 0..stream.entries.len() {
                let entry = &stream.entries[index];
                if self.selects(stream, entry, bytes(pairs_at(stream, &entry.shared))) {
                    truncated += u64::from(self.fit(stream, index, memory)?);
                }
            }
        }
        Ok(truncated)
    }

    #[inline]
    fn selects(self, stream: &PushStream<'_>, entry: &PushEntry<'_>, shared_bytes: usize) -> bool {
        let own = pairs_at(stream, &entry.metadata);
        let is_long = entry.line.len() > self.line_max;
        let is_large = bytes(own) + shared_bytes > self.bytes_max;
        match self.origin {
            Origin::Otlp | Origin::Documents => is_long || is_large || entry.metadata_len() > self.pairs_max,
            Origin::Lines | Origin::Syslog if is_long => has_several_lines(&entry.line),
            Origin::Lines | Origin::Syslog => {
                is_large && own.iter().any(|(_, value)| has_several_lines(value.as_bytes()))
            }
        }
    }

    /// Rewrites the entry at `index`. Returns whether it lost text.
    fn fit(self, stream: &mut PushStream<'_>, index: usize, memory: &Allowance) -> Result<bool, PushBodyError> {
        let all = stream.metadata_of(&stream.entries[index]);
        let owned = all.clone().flat_map(|(name, value)| [name, value]).filter(|text| matches!(text, Cow::Owned(_)));
        let list_bytes = 2 * size_of::<Pair<'_>>() * (stream.entries[index].metadata_len() + 2);
        memory.reserve(list_bytes + owned.map(|text| text.len()).sum::<usize>())?;
        let mut pairs: Vec<_> = all.cloned().collect();
        self.merge_excess(&mut pairs, memory)?;
        let mut is_cut = cut_values(&mut pairs, self.bytes_max.saturating_sub(MARK.0.len() + MARK.1.len()));

        let entry = &mut stream.entries[index];
        if entry.line.len() > self.line_max {
            memory.reserve(self.line_max)?;
            entry.line = Cow::Owned(cut_at_character(&entry.line, self.line_max).to_vec());
            is_cut = true;
        }
        let start = stream.metadata.len() as u32;
        stream.metadata.extend(pairs);
        stream.metadata.extend(is_cut.then(|| (MARK.0.into(), MARK.1.into())));
        entry.metadata = start..stream.metadata.len() as u32;
        entry.shared = 0..0;
        Ok(is_cut)
    }

    /// Merges the last pairs into one, so that the mark has room and names take at most half of the bytes.
    fn merge_excess(self, pairs: &mut Vec<Pair<'_>>, memory: &Allowance) -> Result<(), PushBodyError> {
        pairs.sort_by_key(|(name, _)| !ESSENTIAL.contains(&&**name));
        let mut name_bytes = 0;
        let fitting = pairs.iter().take_while(|(name, _)| {
            name_bytes += name.len();
            name_bytes <= self.bytes_max / 2
        });
        let fitting = fitting.count();
        if fitting == pairs.len() && pairs.len() < self.pairs_max {
            return Ok(());
        }
        let excess = pairs.split_off(fitting.min(self.pairs_max.saturating_sub(2)));
        memory.reserve(REWRITE_COPIES * bytes(&excess) + size_of_val(&excess[..]))?;
        let members: Vec<String> =
            excess.iter().map(|(name, value)| format!("{}:{}", Value::from(&**name), Value::from(&**value))).collect();
        pairs.push((EXTRA_FIELDS.into(), format!("{{{}}}", members.join(",")).into()));
        Ok(())
    }
}

/// Cuts the longest values to a common length, so that `pairs` have at most `bytes_max` bytes. Returns whether it did.
fn cut_values(pairs: &mut [Pair<'_>], bytes_max: usize) -> bool {
    if bytes(pairs) <= bytes_max {
        return false;
    }
    let mut bytes_left = bytes_max.saturating_sub(pairs.iter().map(|(name, _)| name.len()).sum());
    let mut values: Vec<_> = pairs.iter_mut().map(|(_, value)| value).collect();
    values.sort_by_key(|value| value.len());
    for (remaining, value) in (1..=values.len()).rev().zip(values) {
        let len = value.floor_char_boundary(bytes_left / remaining);
        bytes_left -= len;
        match value {
            Cow::Borrowed(text) => *text = &text[..len],
            Cow::Owned(text) => text.truncate(len),
        }
    }
    true
}

/// Line breaks also count in their escaped form, as in JSON.
#[cold]
fn has_several_lines(text: &[u8]) -> bool {
    text.trim_ascii_end().contains(&b'\n') || memchr::memmem::find_iter(text, br"\n").nth(1).is_some()
}

fn or_unlimited(limit: usize) -> usize {
    if limit == 0 { usize::MAX } else { limit }
}

fn pairs_at<'s, 'a>(stream: &'s PushStream<'a>, range: &Range<u32>) -> &'s [Pair<'a>] {
    &stream.metadata[range.start as usize..range.end as usize]
}

fn bytes(pairs: &[Pair<'_>]) -> usize {
    pairs.iter().map(|(name, value)| name.len() + value.len()).sum()
}
