//! Construction of label sets from unsorted pairs.

use std::cmp::Ordering;

use smallvec::SmallVec;

use super::{Labels, Sorted};

/// Builds [`Labels`] from pairs in any order. It is reusable, so a hot loop allocates only the results.
#[derive(Debug, Default)]
pub struct LabelsBuilder {
    text: String,
    pairs: SmallVec<Pair, 16>,
}

/// A pair in the text of a builder.
#[derive(Clone, Copy, Debug)]
struct Pair {
    /// The first eight bytes of the name as a number. It is enough to sort most names.
    prefix: u64,
    start: u32,
    name_end: u32,
    value_end: u32,
}

impl Pair {
    fn name(self, text: &str) -> &str {
        &text[self.start as usize..self.name_end as usize]
    }

    fn cmp_names(self, other: Self, text: &str) -> Ordering {
        self.prefix.cmp(&other.prefix).then_with(|| self.name(text).cmp(other.name(text)))
    }
}

impl LabelsBuilder {
    /// Creates an empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty builder with room for `bytes` of names and values.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { text: String::with_capacity(bytes), pairs: SmallVec::new() }
    }

    /// Adds a pair, unless its value is empty.
    pub fn push(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            self.push_even_empty(name, value);
        }
    }

    /// Adds a pair even if its value is empty. For the labels of lines in a query result.
    pub fn push_even_empty(&mut self, name: &str, value: &str) {
        let start = self.text.len() as u32;
        self.text.push_str(name);
        let name_end = self.text.len() as u32;
        self.text.push_str(value);
        self.pairs.push(Pair { prefix: prefix(name), start, name_end, value_end: self.text.len() as u32 });
    }

    /// The value last given to `name`.
    pub fn get(&self, name: &str) -> Option<&str> {
        let found = self.pairs.iter().rev().find(|pair| pair.name(&self.text) == name)?;
        Some(&self.text[found.name_end as usize..found.value_end as usize])
    }

    /// Removes all pairs but keeps the buffers.
    pub fn clear(&mut self) {
        self.text.clear();
        self.pairs.clear();
    }

    /// Builds the label set. The builder keeps its pairs until [`LabelsBuilder::clear`].
    pub fn build(&mut self) -> Labels {
        let Self { text, pairs } = self;
        if !pairs.is_sorted_by(|a, b| a.cmp_names(*b, text).is_lt()) {
            // Stable, so that of equal names the last one pushed is the last of its run.
            pairs.sort_by(|a, b| a.cmp_names(*b, text));
            pairs.dedup_by(|later, kept| {
                let same = later.cmp_names(*kept, text).is_eq();
                if same {
                    *kept = *later;
                }
                same
            });
        }
        let bytes = pairs.iter().map(|pair| (pair.value_end - pair.start) as usize).sum();
        let mut sorted = Sorted::with_capacity(bytes, pairs.len());
        for pair in pairs.iter() {
            sorted.push((&text[pair.start as usize..pair.value_end as usize], (pair.name_end - pair.start) as usize));
        }
        sorted.finish()
    }
}

/// The first eight bytes of a name as an order-preserving number.
fn prefix(name: &str) -> u64 {
    let mut prefix = [0; 8];
    let len = name.len().min(prefix.len());
    prefix[..len].copy_from_slice(&name.as_bytes()[..len]);
    u64::from_be_bytes(prefix)
}
