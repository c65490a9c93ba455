//! Label sets in the form of [`Labels::encode`], which costs no allocation for each.
//!
//! A top-N or a distinct count meets far more label sets than it returns. They are compared, grouped and sent in this
//! form, and only those of the result become [`Labels`].

use std::{cmp::Ordering, hash::BuildHasher};

use hashbrown::HashTable;
use skald_model::{
    Labels, SERVICE_NAME_LABEL, prefetch,
    varint::{self, Reader},
};

/// Distinct encoded label sets, numbered in order of first appearance.
#[derive(Debug, Default)]
pub(crate) struct LabelSets {
    bytes: Vec<u8>,
    ends: Vec<usize>,
    /// The hash and the number of each set. With the hash at hand, the table grows without reading the sets again.
    numbers: HashTable<(u32, u32)>,
    hasher: rapidhash::fast::RandomState,
}

impl LabelSets {
    /// Returns the memory that a new set takes. Allows for doubling vectors being half empty.
    pub(crate) fn bytes_of(encoded: &[u8]) -> usize {
        2 * (encoded.len() + size_of::<usize>() + size_of::<(u32, u32)>())
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns the number of a set, and whether it is new.
    #[inline]
    pub(crate) fn insert(&mut self, encoded: &[u8]) -> (u32, bool) {
        let hash = self.hasher.hash_one(encoded) as u32;
        let is_same = |&(other, number): &(u32, u32)| other == hash && self.get(number) == encoded;
        if let Some(&(_, number)) = self.numbers.find(spread(hash), is_same) {
            return (number, false);
        }
        let number = self.ends.len() as u32;
        self.bytes.extend_from_slice(encoded);
        self.ends.push(self.bytes.len());
        self.numbers.insert_unique(spread(hash), (hash, number), |&(hash, _)| spread(hash));
        (number, true)
    }

    /// Returns the numbers of those of `all` that it has, though it may miss a few. Each step is taken for all sets before
    /// the next, so that their misses of the cache overlap.
    pub(crate) fn find_all(&self, all: &[&[u8]]) -> Vec<Option<u32>> {
        let hashes: Vec<u32> = all.iter().map(|&encoded| self.hasher.hash_one(encoded) as u32).collect();
        let by_hash = |&hash: &u32| Some(self.numbers.find(spread(hash), |&(other, _)| other == hash)?.1);
        let mut numbers: Vec<Option<u32>> = hashes.iter().map(by_hash).collect();
        numbers.iter().flatten().for_each(|&number| prefetch(self.get(number)));
        for (number, &encoded) in numbers.iter_mut().zip(all) {
            *number = number.filter(|&number| self.get(number) == encoded);
        }
        numbers
    }

    #[inline]
    pub(crate) fn get(&self, number: u32) -> &[u8] {
        let start = number.checked_sub(1).map_or(0, |previous| self.ends[previous as usize]);
        &self.bytes[start..self.ends[number as usize]]
    }

    /// Builds the labels of a set. Returns `None` if it is malformed.
    pub(crate) fn labels(&self, number: u32) -> Option<Labels> {
        Labels::decode(&mut Reader::new(self.get(number)))
    }
}

/// The table reads the lowest and the highest bits of a hash.
pub(crate) fn spread(hash: u32) -> u64 {
    u64::from(hash) << u32::BITS | u64::from(hash)
}

/// Builds one encoded label set after another.
#[derive(Debug, Default)]
pub(crate) struct LabelEncoder {
    bytes: Vec<u8>,
    pairs: u64,
}

impl LabelEncoder {
    /// Begins a set.
    #[inline]
    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        // Room for the number of pairs.
        self.bytes.push(0);
        self.pairs = 0;
    }

    /// Adds a pair of valid UTF-8, unless its value is empty. Names must ascend.
    #[inline]
    pub(crate) fn push(&mut self, name: &[u8], value: &[u8]) {
        if !value.is_empty() {
            varint::put_bytes(&mut self.bytes, name);
            varint::put_bytes(&mut self.bytes, value);
            self.pairs += 1;
        }
    }

    /// Ends the set, and returns it.
    #[inline]
    pub(crate) fn finish(&mut self) -> &[u8] {
        if self.pairs < 0x80 {
            self.bytes[0] = self.pairs as u8;
        } else {
            let mut count = Vec::new();
            varint::put_u64(&mut count, self.pairs);
            self.bytes.splice(..1, count);
        }
        &self.bytes
    }

    /// Returns `labels` as a set.
    pub(crate) fn encode(&mut self, labels: &Labels) -> &[u8] {
        self.bytes.clear();
        labels.encode(&mut self.bytes);
        &self.bytes
    }
}

/// Returns the names and values of an encoded set.
pub(crate) fn encoded_pairs(encoded: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut reader = Reader::new(encoded);
    let count = reader.count().unwrap_or(0);
    (0..count).map_while(move |_| Some((reader.bytes()?, reader.bytes()?)))
}

/// Orders encoded sets as [`Labels`] are ordered.
pub(super) fn compare(a: &[u8], b: &[u8]) -> Ordering {
    service(a).cmp(service(b)).then_with(|| encoded_pairs(a).cmp(encoded_pairs(b)))
}

fn service(encoded: &[u8]) -> &[u8] {
    encoded_pairs(encoded).find(|(name, _)| *name == SERVICE_NAME_LABEL.as_bytes()).map_or(&[], |(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn examples() -> Vec<Labels> {
        let few: [&[(&str, &str)]; 7] = [
            &[],
            &[("a", "10")],
            &[("a", "9")],
            &[("a", "9"), ("b", "1")],
            &[("ab", "1")],
            &[("a", "1"), (SERVICE_NAME_LABEL, "y")],
            &[("b", "1"), (SERVICE_NAME_LABEL, "x")],
        ];
        let many = Labels::from_pairs((0..200).map(|n| (format!("n{n}"), "v")));
        few.iter().map(|pairs| Labels::from_pairs(pairs.iter().copied())).chain([many]).collect()
    }

    #[test]
    fn encoded_sets_are_equal_and_ordered_as_their_labels() {
        let (mut sets, mut encoder) = (LabelSets::default(), LabelEncoder::default());
        let all = examples();
        for (number, labels) in (0..).zip(&all) {
            encoder.clear();
            labels.iter().chain([("z", "")]).for_each(|(name, value)| encoder.push(name.as_bytes(), value.as_bytes()));
            assert_eq!(sets.insert(encoder.finish()), (number, true));
            assert_eq!(sets.insert(encoder.encode(labels)), (number, false));
            assert_eq!(sets.labels(number).as_ref(), Some(labels));
        }
        for (a, left) in (0..).zip(&all) {
            for (b, right) in (0..).zip(&all) {
                assert_eq!(compare(sets.get(a), sets.get(b)), left.cmp(right), "{left} {right}");
            }
        }
    }
}
