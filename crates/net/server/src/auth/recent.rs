//! A bounded cache keyed by digest.

use std::collections::HashMap;

use parking_lot::Mutex;
use skald_access::Digest;

/// Capacity of each of the two generations.
const GENERATION_MAX: usize = 8192;

/// A cache of recently used entries. When the young generation is full, it replaces the old one.
pub(super) struct Recent<V>(Mutex<[HashMap<Digest, V>; 2]>);

impl<V> Default for Recent<V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<V: Clone> Recent<V> {
    pub(super) fn get(&self, key: &Digest) -> Option<V> {
        let old = {
            let [young, old] = &mut *self.0.lock();
            if let Some(value) = young.get(key) {
                return Some(value.clone());
            }
            old.get(key)?.clone()
        };
        self.put(*key, old.clone());
        Some(old)
    }

    pub(super) fn put(&self, key: Digest, value: V) {
        let [young, old] = &mut *self.0.lock();
        if young.len() >= GENERATION_MAX {
            *old = std::mem::take(young);
        }
        young.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use skald_access::TokenHash;

    use super::*;

    #[test]
    fn unused_entries_are_evicted() {
        let (recent, key) = (Recent::default(), |n: usize| TokenHash::of(&n.to_le_bytes()).0);
        for n in 0..5 * GENERATION_MAX {
            recent.put(key(n), n);
            assert_eq!(recent.get(&key(0)), Some(0));
        }
        assert_eq!(recent.get(&key(1)), None);
        assert!(recent.0.lock().iter().all(|generation| generation.len() <= GENERATION_MAX));
    }
}
