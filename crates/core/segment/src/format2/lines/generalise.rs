//! Merges rare skeletons. Every shape costs each query of its page some work, which only a frequent one earns back.
//!
//! Skeletons that differ in a few words, such as a user's name, get slots for these. Other rare ones keep the beginning
//! that many lines share, such as a time and a level, and have one slot for the rest.

use std::ops::Range;

use hashbrown::HashMap;
use xxhash_rust::xxh3::xxh3_64;

use super::{Cell, mix};
use crate::{
    fields::{
        ending::{Ending, is_between, is_control},
        shapes::MARK,
    },
    hasher::BuildSliceHasher,
};

/// A skeleton is frequent if it has this many rows, and is among this many most frequent ones.
const ROWS_MIN: u32 = 6;
const SKELETONS_MAX: usize = 128;
/// Skeletons are merged if at least this many differ in at most this many words.
const MERGED_MIN: usize = 4;
const VARYING_WORDS_MAX: usize = 3;
/// Skeletons with more than this part of the rows are not merged, and neither are longer ones.
const MERGED_ROWS_DIVISOR: u32 = 64;
const MERGED_BYTES_MAX: usize = 1 << 10;
/// A beginning has at most this many spaces, and must be shared by this part of the rows.
const BEGINNING_SPACES_MAX: usize = 10;
const BEGINNING_ROWS_DIVISOR: u32 = 128;

/// A distinct skeleton of a page.
pub(super) struct Skeleton<'a> {
    pub(super) text: &'a [u8],
    /// The frame in whose message it is, or `None` for plain text.
    pub(super) frame: Option<u32>,
    pub(super) rows: u32,
}

/// The fate of a skeleton.
#[derive(Clone, Debug)]
pub(super) enum General {
    Same,
    /// Its messages get this skeleton, with a value from each source.
    Other {
        text: Vec<u8>,
        sources: Vec<Source>,
    },
    /// Its messages stay whole.
    Uncut,
}

/// The place of a value in a message, given the values of its own skeleton.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    Value(usize),
    /// The text of `len` bytes that begins `offset` bytes after this many `values`. No `len` means up to the end.
    Text {
        values: usize,
        offset: u32,
        len: Option<u32>,
    },
}

impl Source {
    #[inline]
    pub(super) fn cell(self, message: Cell, cells: &[Cell]) -> Cell {
        match self {
            Self::Value(number) => cells[number],
            Self::Text { values, offset, len } => {
                let start = offset + values.checked_sub(1).map_or(message.0, |last| cells[last].1);
                (start, len.map_or(message.1, |len| start + len))
            }
        }
    }
}

/// Returns the fate of each of the `skeletons` of a page.
pub(super) fn generalise(skeletons: &[Skeleton<'_>]) -> Vec<General> {
    let rows: u32 = skeletons.iter().map(|skeleton| skeleton.rows).sum();
    let mut fates = vec![General::Same; skeletons.len()];
    let merged = merge(skeletons, rows);

    // From here on, merged skeletons count as one.
    let mut weights: Vec<u32> = skeletons.iter().map(|skeleton| skeleton.rows).collect();
    merged.iter().flat_map(|group| &group.members).for_each(|&member| weights[member] = 0);
    let mut counts: Vec<u32> = weights.iter().copied().chain(merged.iter().map(|group| group.rows)).collect();
    let rows_min = match counts.len() > SKELETONS_MAX {
        true => ROWS_MIN.max(*counts.select_nth_unstable_by(SKELETONS_MAX, |a, b| b.cmp(a)).1 + 1),
        false => ROWS_MIN,
    };
    for group in merged.iter().filter(|group| group.rows >= rows_min) {
        for &member in &group.members {
            fates[member] = with_words(&skeletons[member], &group.varies);
            weights[member] = group.rows;
        }
    }

    let rare: Vec<usize> = (0..skeletons.len()).filter(|&number| weights[number] < rows_min).collect();
    let mut shared: HashMap<u64, u32, BuildSliceHasher> = HashMap::default();
    for skeleton in rare.iter().map(|&number| &skeletons[number]) {
        beginnings(skeleton).for_each(|(hash, _)| *shared.entry(hash).or_default() += skeleton.rows);
    }
    let shared_min = rows_min.max(rows / BEGINNING_ROWS_DIVISOR);
    for number in rare {
        let skeleton = &skeletons[number];
        let longest = beginnings(skeleton).take_while(|(hash, _)| shared[hash] >= shared_min).last();
        fates[number] = longest.map_or(General::Uncut, |(_, len)| with_rest(skeleton, len));
    }
    fates
}

/// Skeletons that differ only in some words.
#[derive(Default)]
struct Group {
    members: Vec<usize>,
    rows: u32,
    /// For each word, its hash in the first member, and whether another member differs.
    words: Vec<u64>,
    varies: Vec<bool>,
}

/// Returns the groups of skeletons that are worth merging, in a page with this many `rows` of messages.
fn merge(skeletons: &[Skeleton<'_>], rows: u32) -> Vec<Group> {
    let mut numbers: HashMap<u64, usize, BuildSliceHasher> = HashMap::default();
    let mut groups: Vec<Group> = Vec::new();
    let mut hashes = Vec::new();
    for (number, skeleton) in skeletons.iter().enumerate() {
        if skeleton.rows > ROWS_MIN.max(rows / MERGED_ROWS_DIVISOR) || skeleton.text.len() > MERGED_BYTES_MAX {
            continue;
        }
        // The layout is the skeleton without its words.
        let mut layout = seed(skeleton);
        let mut done = 0;
        hashes.clear();
        for word in words(skeleton.text) {
            layout = mix(layout, xxh3_64(&skeleton.text[done..word.start]));
            done = word.end;
            hashes.push(xxh3_64(&skeleton.text[word]));
        }
        layout = mix(layout, xxh3_64(&skeleton.text[done..]));
        let group = *numbers.entry(mix(layout, hashes.len() as u64)).or_insert(groups.len());
        if group == groups.len() {
            groups.push(Group { words: hashes.clone(), varies: vec![false; hashes.len()], ..Group::default() });
        }
        let group = &mut groups[group];
        group.members.push(number);
        group.rows += skeleton.rows;
        for ((varies, first), word) in group.varies.iter_mut().zip(&group.words).zip(&hashes) {
            *varies |= first != word;
        }
    }
    groups.retain(|group| {
        group.members.len() >= MERGED_MIN && group.varies.iter().filter(|&&varies| varies).count() <= VARYING_WORDS_MAX
    });
    groups
}

fn seed(skeleton: &Skeleton<'_>) -> u64 {
    skeleton.frame.map_or(0, |frame| u64::from(frame) + 1)
}

/// Returns the words of a skeleton that may become values. Keys stay, since parsers look for them.
fn words(skeleton: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            at += skeleton.get(at..)?.iter().position(|&byte| !is_between(byte))?;
            let start = at;
            let mut is_plain = true;
            while let Some(&byte) = skeleton.get(at).filter(|&&byte| !is_between(byte)) {
                is_plain &= !(is_control(byte) || byte == b'\\' || byte == MARK);
                at += 1 + usize::from(byte == MARK);
            }
            if is_plain && skeleton.get(at) != Some(&b'=') {
                return Some(start..at);
            }
        }
    })
}

/// Builds a general skeleton from the parts of a rare one.
struct Builder<'a> {
    old: &'a [u8],
    /// The bytes and the values of `old` that were passed, and the end of the last of those values.
    done: usize,
    values: usize,
    value_end: usize,
    text: Vec<u8>,
    sources: Vec<Source>,
}

impl<'a> Builder<'a> {
    fn new(old: &'a [u8]) -> Self {
        Self { old, done: 0, values: 0, value_end: 0, text: Vec::new(), sources: Vec::new() }
    }

    fn keep_until(&mut self, end: usize) {
        for mark in memchr::memchr_iter(MARK, &self.old[self.done..end]) {
            self.sources.push(Source::Value(self.values));
            self.values += 1;
            self.value_end = self.done + mark + 2;
        }
        self.text.extend_from_slice(&self.old[self.done..end]);
        self.done = end;
    }

    /// Puts a slot in place of the next `len` bytes, or of all that remain.
    fn add_slot(&mut self, len: Option<usize>, ending: Ending) {
        let offset = (self.done - self.value_end) as u32;
        self.sources.push(Source::Text { values: self.values, offset, len: len.map(|len| len as u32) });
        self.text.extend([MARK, ending.to_byte()]);
        self.done = len.map_or(self.old.len(), |len| self.done + len);
    }

    fn finish(mut self) -> General {
        self.keep_until(self.old.len());
        General::Other { text: self.text, sources: self.sources }
    }
}

fn with_words(skeleton: &Skeleton<'_>, varies: &[bool]) -> General {
    let mut builder = Builder::new(skeleton.text);
    for (word, _) in words(skeleton.text).zip(varies).filter(|(_, varies)| **varies) {
        builder.keep_until(word.start);
        builder.add_slot(Some(word.len()), if skeleton.frame.is_some() { Ending::Part } else { Ending::Token });
    }
    builder.finish()
}

fn with_rest(skeleton: &Skeleton<'_>, kept: usize) -> General {
    let mut builder = Builder::new(skeleton.text);
    builder.keep_until(kept);
    builder.add_slot(None, if skeleton.frame.is_some() { Ending::QuotedRest } else { Ending::Rest });
    builder.finish()
}

/// Returns the hash and the length of each beginning of a skeleton that ends with a space, and leaves a rest.
fn beginnings(skeleton: &Skeleton<'_>) -> impl Iterator<Item = (u64, usize)> {
    let text = skeleton.text;
    // A rest does not begin within quotes, so that the slots before it stay what their endings say.
    let limit = memchr::memchr(b'"', text).unwrap_or(text.len().saturating_sub(1));
    let mut hash = seed(skeleton);
    let mut done = 0;
    memchr::memchr_iter(b' ', &text[..limit]).take(BEGINNING_SPACES_MAX).map(move |space| {
        hash = mix(hash, xxh3_64(&text[done..=space]));
        done = space + 1;
        (hash, done)
    })
}
