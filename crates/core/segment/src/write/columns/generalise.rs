//! Merges rare skeletons. Every shape costs each query of its page some work, which only a frequent one earns back.
//!
//! Skeletons that differ only in words, such as a user's name, get slots for these. Other rare ones keep the beginning
//! that many lines share, such as a time and a level, and have one slot for the rest.
//!
//! This is template mining, as in the Drain algorithm: `user ann left after _` and `user bob left after _` become `user
//! _ left after _`.

use std::ops::Range;

use hashbrown::HashMap;
use xxhash_rust::xxh3::xxh3_64;

use super::{Cell, mix};
use crate::{
    columns::{
        ending::{Ending, is_between, is_control},
        shapes::MARK,
    },
    encoding::hasher::BuildSliceHasher,
};

/// A skeleton is frequent if it has this many rows, and is among this many most frequent ones.
const ROWS_MIN: u32 = 10;
const SKELETONS_MAX: usize = 64;
/// In a page with more skeletons, groups of at least this many are merged, unless they are long.
const FEW_SKELETONS: usize = 8;
const MERGED_MIN: usize = 2;
const MERGED_BYTES_MAX: usize = 1 << 10;
/// The cost of a shape and of a column in stored bytes, with an allowance for the work that queries have with them.
const SHAPE_BYTES: usize = 120;
const COLUMN_BYTES: usize = 30;
/// A beginning has at most this many spaces, and must be shared by this part of the rows.
const BEGINNING_SPACES_MAX: usize = 10;
const BEGINNING_ROWS_DIVISOR: u32 = 128;
/// Rare skeletons are strays if together they have at most this part of the rows.
const STRAY_ROWS_DIVISOR: usize = 64;

/// A distinct skeleton of a page.
pub(super) struct Skeleton<'a> {
    pub(super) text: &'a [u8],
    /// The structure in whose message it is, or `None` for plain text.
    pub(super) structure: Option<u32>,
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

/// Returns the fate of each of the `skeletons` of a page with this many rows.
pub(super) fn generalise(skeletons: &[Skeleton<'_>], page_rows: usize) -> Vec<General> {
    let rows: u32 = skeletons.iter().map(|skeleton| skeleton.rows).sum();
    let mut fates = vec![General::Same; skeletons.len()];
    let merged = merge(skeletons);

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
    // A few stray lines stay whole. A slot for their rest would hide fields, and keep the page from being summarised.
    let rare_rows: usize = rare.iter().map(|&number| skeletons[number].rows as usize).sum();
    let are_stray = rare_rows * STRAY_ROWS_DIVISOR <= page_rows;
    for number in rare {
        let skeleton = &skeletons[number];
        let longest = beginnings(skeleton).take_while(|(hash, _)| shared[hash] >= shared_min).last();
        fates[number] = match longest {
            Some((_, len)) if !are_stray => with_rest(skeleton, len),
            _ => General::Uncut,
        };
    }
    fates
}

/// Skeletons that differ only in their words.
#[derive(Default)]
struct Group {
    members: Vec<usize>,
    rows: u32,
    /// The hashes of the words, member by member.
    words: Vec<u64>,
    /// For each word, whether the members differ in it.
    varies: Vec<bool>,
}

/// Returns the groups of skeletons that are worth merging.
fn merge(skeletons: &[Skeleton<'_>]) -> Vec<Group> {
    if skeletons.len() <= FEW_SKELETONS {
        return Vec::new();
    }
    let mut numbers: HashMap<u64, usize, BuildSliceHasher> = HashMap::default();
    let mut groups: Vec<Group> = Vec::new();
    let mut hashes = Vec::new();
    for (number, skeleton) in skeletons.iter().enumerate().filter(|(_, it)| it.text.len() <= MERGED_BYTES_MAX) {
        // The layout is the skeleton without its words.
        let mut layout = seed(skeleton);
        let mut done = 0;
        hashes.clear();
        for word in words(skeleton) {
            layout = mix(layout, xxh3_64(&skeleton.text[done..word.start]));
            done = word.end;
            hashes.push(xxh3_64(&skeleton.text[word]));
        }
        layout = mix(layout, xxh3_64(&skeleton.text[done..]));
        let group = *numbers.entry(mix(layout, hashes.len() as u64)).or_insert(groups.len());
        if group == groups.len() {
            groups.push(Group::default());
        }
        let group = &mut groups[group];
        group.members.push(number);
        group.rows += skeleton.rows;
        group.words.extend_from_slice(&hashes);
    }
    groups.retain_mut(|group| group.members.len() >= MERGED_MIN && group.find_varying(skeletons));
    groups
}

impl Group {
    /// Finds the words that vary. Returns whether their columns cost less than the shapes that they save.
    fn find_varying(&mut self, skeletons: &[Skeleton<'_>]) -> bool {
        let count = self.words.len() / self.members.len();
        let rows = || self.members.iter().map(|&member| skeletons[member].rows);
        let column = |word: usize| self.words[word..].iter().step_by(count).copied();
        self.varies = (0..count).map(|word| column(word).any(|hash| hash != self.words[word])).collect();
        // Words that go together repeat in each column what one code of a shape would tell.
        let mut excess_bits = -entropy_bits(rows(), self.rows);
        for word in (0..count).filter(|&word| self.varies[word]) {
            let mut counts: Vec<(u64, u32)> = column(word).zip(rows()).collect();
            counts.sort_unstable();
            let counts = counts.chunk_by(|a, b| a.0 == b.0).map(|equal| equal.iter().map(|(_, rows)| rows).sum());
            excess_bits += entropy_bits(counts, self.rows) + 8.0 * COLUMN_BYTES as f32;
        }
        excess_bits < (8 * SHAPE_BYTES * (self.members.len() - 1)) as f32
    }
}

/// Returns the bits that an ideal codec spends on `total` values with these `counts`.
fn entropy_bits(counts: impl Iterator<Item = u32>, total: u32) -> f32 {
    counts.map(|count| count as f32 * (total as f32 / count as f32).log2()).sum()
}

fn seed(skeleton: &Skeleton<'_>) -> u64 {
    skeleton.structure.map_or(0, |structure| u64::from(structure) + 1)
}

/// Returns the words of a skeleton that may become values, and in plain text the spaces that pad them. Keys stay, since
/// parsers look for them.
fn words(skeleton: &Skeleton<'_>) -> impl Iterator<Item = Range<usize>> {
    let has_padding = skeleton.structure.is_none();
    let skeleton = skeleton.text;
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            while is_between(*skeleton.get(at)?) {
                at += 1;
                if has_padding && at > 1 && skeleton[at - 1..].starts_with(b"  ") {
                    let start = at;
                    at += skeleton[at..].iter().take_while(|&&byte| byte == b' ').count();
                    return Some(start..at);
                }
            }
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
    for (word, _) in words(skeleton).zip(varies).filter(|(_, varies)| **varies) {
        builder.keep_until(word.start);
        let ending = match skeleton.text[word.start] {
            _ if skeleton.structure.is_some() => Ending::Part,
            b' ' => Ending::OddPhrase,
            _ => Ending::Token,
        };
        builder.add_slot(Some(word.len()), ending);
    }
    builder.finish()
}

fn with_rest(skeleton: &Skeleton<'_>, kept: usize) -> General {
    let mut builder = Builder::new(skeleton.text);
    builder.keep_until(kept);
    builder.add_slot(None, if skeleton.structure.is_some() { Ending::QuotedRest } else { Ending::Rest });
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
