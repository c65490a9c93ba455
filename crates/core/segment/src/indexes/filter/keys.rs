//! A set that deduplicates the keys of a page and sorts them roughly.
//!
//! A page has a million keys with many repeats, and a hash set of that size would miss the cache for each. So this is
//! one pass of a radix sort, and then a bitmap for each bucket. The key `0x12_3456` goes to bucket `0x12`, and is new
//! if bit `0x3456` is still clear.

/// Number of low key bits that index a bucket's bitmap. The bitmap takes 8 KB and stays in the L1 cache.
const LOWER_BITS: u32 = 16;

/// Keys of `KEY_BITS` bits, at most 24, collected in buckets by their upper bits.
#[derive(Debug)]
pub(super) struct KeySet<const KEY_BITS: u32> {
    buckets: Vec<Vec<u16>>,
    bitmap: Box<[u64; 1 << (LOWER_BITS - 6)]>,
}

impl<const KEY_BITS: u32> KeySet<KEY_BITS> {
    const BUCKETS: usize = 1 << (KEY_BITS - LOWER_BITS);

    pub(super) fn new() -> Self {
        Self { buckets: vec![Vec::new(); Self::BUCKETS], bitmap: Box::new([0; _]) }
    }

    #[inline(always)]
    pub(super) fn extend(&mut self, keys: impl Iterator<Item = u32>) {
        let buckets = &mut self.buckets[..Self::BUCKETS];
        for key in keys {
            buckets[(key >> LOWER_BITS) as usize].push(key as u16);
        }
    }

    /// Moves the distinct keys to `keys`, bucket by bucket. Within a bucket they are in insertion order.
    #[inline(always)]
    pub(super) fn drain(&mut self, keys: &mut Vec<u32>) {
        keys.resize(self.buckets.iter().map(Vec::len).sum(), 0);
        let room = &mut keys[..];
        let bitmap = &mut *self.bitmap;
        let mut count = 0;
        for (upper, bucket) in (0u32..).zip(&mut self.buckets) {
            // A small page leaves most buckets empty, and clearing the bitmap for each would cost more than its keys.
            if bucket.is_empty() {
                continue;
            }
            for &key in &*bucket {
                let word = &mut bitmap[usize::from(key >> 6)];
                // Branchless: always write the key, and advance only if it is new.
                room[count] = upper << LOWER_BITS | u32::from(key);
                count += usize::from(*word >> (key & 63) & 1 == 0);
                *word |= 1 << (key & 63);
            }
            bucket.clear();
            bitmap.fill(0);
        }
        keys.truncate(count);
    }
}
