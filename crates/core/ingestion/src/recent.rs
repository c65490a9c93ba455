//! A map of bounded size that forgets the keys that were not used recently.

use std::{collections::HashMap, mem};

/// A map from hashes to values, in two generations. When the current generation is full, it replaces the previous one.
/// Using a key moves it to the current generation.
#[derive(Debug)]
pub(crate) struct Recent<V> {
    current: HashMap<u64, V>,
    previous: HashMap<u64, V>,
    /// Estimated size of `current`.
    bytes: usize,
    generation_bytes: usize,
    bytes_of: fn(&V) -> usize,
}

impl<V: Default> Recent<V> {
    /// Creates a map of about `bytes_max` bytes. `bytes_of` estimates the size of an entry.
    pub(crate) fn new(bytes_max: usize, bytes_of: fn(&V) -> usize) -> Self {
        Self { current: HashMap::new(), previous: HashMap::new(), bytes: 0, generation_bytes: bytes_max / 2, bytes_of }
    }

    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        self.current.get(&key).or_else(|| self.previous.get(&key))
    }

    /// Calls `change` with the value of `key`, which is the default if the key is new or forgotten.
    pub(crate) fn update<R>(&mut self, key: u64, change: impl FnOnce(&mut V) -> R) -> R {
        if self.bytes >= self.generation_bytes {
            self.previous = mem::take(&mut self.current);
            self.bytes = 0;
        }
        self.bytes -= self.current.get(&key).map_or(0, self.bytes_of);
        let value = self.current.entry(key).or_insert_with(|| self.previous.remove(&key).unwrap_or_default());
        let result = change(value);
        self.bytes += (self.bytes_of)(value);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_in_use_survive_and_the_size_is_bounded() {
        let mut counts = Recent::<u32>::new(20, |_| 1);
        for key in 1..=1000 {
            counts.update(key, |count| *count += 1);
            counts.update(0, |count| *count += 1);
            assert!(counts.current.len() + counts.previous.len() <= 20);
        }
        assert_eq!([0, 1, 1000].map(|key| counts.get(key).copied()), [Some(1000), None, Some(1)]);
    }
}
