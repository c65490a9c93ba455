//! Sets of keys: what a page gives many times is kept once, and keys of like size stand together.

/// Lower bits of a key, by which it stands in the bitmap of its bucket: 8 KB, which stay in the nearest cache.
const LOWER_BITS: u32 = 16;

/// Keys of up to 24 bits, collected in buckets by their upper bits.
#[derive(Debug)]
pub(super) struct KeySet {
    buckets: Vec<Vec<u16>>,
    bitmap: Box<[u64; 1 << (LOWER_BITS - 6)]>,
}

impl KeySet {
    pub(super) fn new(key_bits: u32) -> Self {
        Self { buckets: vec![Vec::new(); 1 << (key_bits - LOWER_BITS)], bitmap: Box::new([0; _]) }
    }

    #[inline(always)]
    pub(super) fn insert(&mut self, key: u32) {
        self.buckets[(key >> LOWER_BITS) as usize].push(key as u16);
    }

    /// Moves the keys to `keys`, those of a bucket in the order in which they came.
    #[inline(always)]
    pub(super) fn drain(&mut self, keys: &mut Vec<u32>) {
        keys.resize(self.buckets.iter().map(Vec::len).sum(), 0);
        let (room, bitmap, mut count) = (&mut keys[..], &mut *self.bitmap, 0);
        for (upper, bucket) in (0u32..).zip(&mut self.buckets) {
            for &key in &*bucket {
                let word = &mut bitmap[usize::from(key >> 6)];
                // Written in any case and kept if new: so there is no branch.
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
