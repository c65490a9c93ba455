//! Label sets: the identity of a stream.

mod builder;
mod display;

use std::{cmp::Ordering, hash, sync::Arc};

use smallvec::SmallVec;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    SERVICE_NAME_LABEL,
    varint::{self, Reader},
};

pub use builder::LabelsBuilder;
pub use display::write_pairs;

/// True for Prometheus' label names: ASCII letters, digits and `_`, no digit first.
pub fn is_label_name(name: &str) -> bool {
    let mut bytes = name.bytes();
    bytes.next().is_some_and(|b| b.is_ascii_alphabetic() || b == b'_')
        && bytes.all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

/// A canonical label set: sorted by name, names distinct. Cheap to clone.
///
/// An empty value is equivalent to a missing label, so streams and series have no empty values. Only the labels of
/// lines in a query result may, to show that a parser found nothing.
///
/// Sets are equal if their pairs are. They are ordered by the value of `service_name`, then pair by pair. Every file
/// and merge uses this order of streams.
#[derive(Clone)]
pub struct Labels(Arc<Inner>);

struct Inner {
    hash: u64,
    /// Range of the value of `service_name` in `text`; empty if there is none.
    service: (u32, u32),
    /// Concatenated names and values.
    text: Box<str>,
    /// End offsets of each pair's name and value in `text`. Most sets have few pairs, so these are stored inline.
    ends: Ends,
}

type Ends = SmallVec<(u32, u32), ENDS_INLINE>;

/// Number of pairs whose offsets are stored inline. Kubernetes agents send four to eight, and `service_name` is added.
const ENDS_INLINE: usize = 8;

impl Labels {
    /// The label set without labels.
    pub fn empty() -> Self {
        LabelsBuilder::new().build()
    }

    /// Creates a set from pairs in any order. Empty values are dropped, and the last pair of a name wins.
    pub fn from_pairs<N: AsRef<str>, V: AsRef<str>>(pairs: impl IntoIterator<Item = (N, V)>) -> Self {
        let mut builder = LabelsBuilder::new();
        for (name, value) in pairs {
            builder.push(name.as_ref(), value.as_ref());
        }
        builder.build()
    }

    /// Like [`Labels::from_pairs`], but keeps empty values. For the labels of lines in a query result.
    pub fn from_all_pairs<N: AsRef<str>, V: AsRef<str>>(pairs: impl IntoIterator<Item = (N, V)>) -> Self {
        let mut builder = LabelsBuilder::new();
        for (name, value) in pairs {
            builder.push_even_empty(name.as_ref(), value.as_ref());
        }
        builder.build()
    }

    /// Returns the union of both sets. If both have a name, `other` wins.
    pub fn merged(&self, other: &Self) -> Self {
        let (mine, theirs) = (&*self.0, &*other.0);
        let mut merged = Sorted::with_capacity(mine.text.len() + theirs.text.len(), self.len() + other.len());
        let (mut i, mut j) = (0, 0);
        while i < self.len() && j < other.len() {
            match mine.pair(i).0.cmp(theirs.pair(j).0) {
                Ordering::Less => {
                    merged.push(mine.joined(i));
                    i += 1;
                }
                Ordering::Equal => i += 1,
                Ordering::Greater => {
                    merged.push(theirs.joined(j));
                    j += 1;
                }
            }
        }
        (i..self.len()).for_each(|i| merged.push(mine.joined(i)));
        (j..other.len()).for_each(|j| merged.push(theirs.joined(j)));
        merged.finish()
    }

    /// The value of `name`.
    pub fn get(&self, name: &str) -> Option<&str> {
        // Most names differ in length, which `ends` shows without a look at the text.
        let (inner, mut start) = (&*self.0, 0);
        for &(name_end, value_end) in &inner.ends {
            let (name_end, value_end) = (name_end as usize, value_end as usize);
            if name_end - start == name.len() && inner.text.as_bytes()[start..name_end] == *name.as_bytes() {
                return Some(&inner.text[name_end..value_end]);
            }
            start = value_end;
        }
        None
    }

    /// Pairs in the order of their names.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &str)> + Clone {
        let inner = &*self.0;
        (0..inner.ends.len()).map(move |i| inner.pair(i))
    }

    /// Number of pairs.
    pub fn len(&self) -> usize {
        self.0.ends.len()
    }

    /// True when there is no pair.
    pub fn is_empty(&self) -> bool {
        self.0.ends.is_empty()
    }

    /// A hash of the pairs (xxh3-64) that never changes: it may be stored and sent.
    pub fn hash64(&self) -> u64 {
        self.0.hash
    }

    /// Appends a key whose byte order is the order of label sets. Sorting many sets by key is faster, because keys are
    /// contiguous and common prefixes need not be compared repeatedly.
    pub fn sort_key(&self, out: &mut Vec<u8>) {
        let inner = &*self.0;
        // Each string ends with a zero. An embedded zero is followed by 0xff, which never occurs in UTF-8.
        let plain = !inner.text.as_bytes().contains(&0);
        let mut put = |text: &[u8]| {
            if plain {
                out.extend_from_slice(text);
            } else {
                for &byte in text {
                    out.push(byte);
                    if byte == 0 {
                        out.push(0xff);
                    }
                }
            }
            out.push(0);
        };
        put(self.service());
        self.iter().for_each(|(name, value)| {
            put(name.as_bytes());
            put(value.as_bytes());
        });
    }

    /// Heap size in bytes, shared by all clones.
    pub fn heap_bytes(&self) -> usize {
        let spilled = if self.0.ends.spilled() { self.0.ends.len() * 8 } else { 0 };
        std::mem::size_of::<Inner>() + 16 + self.0.text.len() + spilled
    }

    /// Appends the encoded form: number of pairs, then name and value of each with their lengths.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let text = self.0.text.as_bytes();
        out.reserve(text.len() + 2 * self.len() + 1);
        varint::put_u64(out, self.len() as u64);
        let mut start = 0;
        for end in self.0.ends.iter().flat_map(|&(name_end, value_end)| [name_end, value_end]) {
            varint::put_bytes(out, &text[start..end as usize]);
            start = end as usize;
        }
    }

    /// Decodes the output of [`Labels::encode`]. `None` if it is truncated or not UTF-8.
    pub fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let mut pairs: SmallVec<(&[u8], &[u8]), 16> = SmallVec::new();
        for _ in 0..reader.count()? {
            pairs.push((reader.bytes()?, reader.bytes()?));
        }
        let mut text = Vec::with_capacity(pairs.iter().map(|(name, value)| name.len() + value.len()).sum());
        let mut ends = Ends::with_capacity(pairs.len());
        let mut service = (0, 0);
        for (name, value) in &pairs {
            text.extend_from_slice(name);
            let name_end = u32::try_from(text.len()).ok()?;
            text.extend_from_slice(value);
            let pair_ends = (name_end, u32::try_from(text.len()).ok()?);
            if *name == SERVICE_NAME_LABEL.as_bytes() {
                service = pair_ends;
            }
            ends.push(pair_ends);
        }
        // One check of the whole text is much faster than one of each name and value.
        let text = String::from_utf8(text).ok()?;
        let is_whole = |end: u32| text.is_char_boundary(end as usize);
        if !ends.iter().all(|&(name_end, value_end)| is_whole(name_end) && is_whole(value_end)) {
            return None;
        }
        let labels = Sorted { text, ends, service }.finish();
        Some(if pairs.is_sorted_by(|a, b| a.0 < b.0) { labels } else { Self::from_all_pairs(labels.iter()) })
    }

    /// The primary sort key: the value of `service_name`, or empty.
    fn service(&self) -> &[u8] {
        let (start, end) = self.0.service;
        &self.0.text.as_bytes()[start as usize..end as usize]
    }
}

impl Inner {
    /// Pair `i`; panics when there is none.
    fn pair(&self, i: usize) -> (&str, &str) {
        let (pair, name_len) = self.joined(i);
        pair.split_at(name_len)
    }

    /// Pair `i` as one string, and the length of its name.
    fn joined(&self, i: usize) -> (&str, usize) {
        let start = if i == 0 { 0 } else { self.ends[i - 1].1 as usize };
        let (name_end, value_end) = self.ends[i];
        (&self.text[start..value_end as usize], name_end as usize - start)
    }

    /// Compares pair by pair. Leading pairs with equal offsets are compared as one string, because its first difference
    /// is also the first difference of the names or values there.
    fn cmp_pairs(&self, other: &Self) -> Ordering {
        let alike = self.ends.iter().zip(&other.ends).take_while(|(a, b)| a == b).count();
        let text = if alike == 0 { 0 } else { self.ends[alike - 1].1 as usize };
        let next = |inner: &Self| inner.ends.len() > alike;
        self.text.as_bytes()[..text].cmp(&other.text.as_bytes()[..text]).then_with(|| match (next(self), next(other)) {
            (true, true) => self.pair(alike).cmp(&other.pair(alike)),
            (mine, theirs) => mine.cmp(&theirs),
        })
    }
}

impl PartialEq for Labels {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
            || (self.0.hash == other.0.hash && self.0.text == other.0.text && self.0.ends == other.0.ends)
    }
}

impl Eq for Labels {}

impl PartialOrd for Labels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Labels {
    fn cmp(&self, other: &Self) -> Ordering {
        if Arc::ptr_eq(&self.0, &other.0) {
            return Ordering::Equal;
        }
        self.service().cmp(other.service()).then_with(|| self.0.cmp_pairs(&other.0))
    }
}

impl hash::Hash for Labels {
    fn hash<H: hash::Hasher>(&self, state: &mut H) {
        state.write_u64(self.0.hash);
    }
}

/// A label set under construction, whose pairs are added in name order.
struct Sorted {
    text: String,
    ends: Ends,
    service: (u32, u32),
}

impl Sorted {
    fn with_capacity(bytes: usize, pairs: usize) -> Self {
        Self { text: String::with_capacity(bytes), ends: Ends::with_capacity(pairs), service: (0, 0) }
    }

    /// Adds name and value as one text, with the length of the name.
    fn push(&mut self, (pair, name_len): (&str, usize)) {
        let (name, value) = pair.split_at(name_len);
        self.push_pair(name, value);
    }

    fn push_pair(&mut self, name: &str, value: &str) {
        self.text.push_str(name);
        let name_end = self.text.len() as u32;
        self.text.push_str(value);
        let ends = (name_end, self.text.len() as u32);
        if name == SERVICE_NAME_LABEL {
            self.service = ends;
        }
        self.ends.push(ends);
    }

    fn finish(self) -> Labels {
        let Self { text, ends, service } = self;
        let hash = hash_of(&text, &ends);
        Labels(Arc::new(Inner { hash, service, text: text.into(), ends }))
    }
}

/// Hashes the text and the offsets, since the text alone does not delimit names and values.
fn hash_of(text: &str, ends: &[(u32, u32)]) -> u64 {
    /// Size of the stack buffer, which fits most sets.
    const SHORT: usize = 512;
    let len = text.len() + size_of_val(ends);
    let (mut short, mut long) = ([0; SHORT], Vec::new());
    let bytes = if len <= SHORT {
        &mut short[..len]
    } else {
        long.resize(len, 0);
        &mut long[..]
    };
    let (start, rest) = bytes.split_at_mut(text.len());
    start.copy_from_slice(text.as_bytes());
    for (bytes, &(name_end, value_end)) in rest.as_chunks_mut().0.iter_mut().zip(ends) {
        *bytes = (u64::from(name_end) | (u64::from(value_end) << 32)).to_le_bytes();
    }
    xxh3_64(bytes)
}

#[cfg(test)]
mod tests;
