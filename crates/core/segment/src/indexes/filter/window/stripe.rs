//! The stripes of a unit. Each serves a range of keys, and has all slots that these read in any page.
//!
//! The stripes of a section do not overlap, so a key is in other stripes for a small table than for a large one. Among the
//! many sizes in a unit, it would be in dozens. Here neighbouring stripes repeat 63 slots instead.

use std::ops::Range;

use crate::indexes::filter::{
    header::{STRIPES_MAX, Table},
    ribbon::{self, TableSize},
};

/// The tables of a unit, in storage order.
pub(super) const TABLES: [Table; 3] = [Table::Words, Table::Ids, Table::Values];

/// Mean bytes of a plane in a stripe, before the 9 that it repeats. Fewer would make lookups smaller and units larger.
const PLANE_BYTES: u64 = 32;
/// Size from which the stripes of very many pages are divided further, so that one request takes no long time.
const STRIPE_BYTES: u64 = 8 << 20;

/// Returns the number of stripes for tables of these `sizes`. It is 0 if they have no keys.
pub(super) fn count_for(sizes: impl Iterator<Item = TableSize>) -> u32 {
    let mut bytes = 0;
    let mut planes = 0;
    for size in sizes.filter(|size| size.groups > 0) {
        bytes += size.bytes();
        planes += u64::from(size.bits);
    }
    if planes == 0 {
        return 0;
    }
    (bytes / (planes * PLANE_BYTES)).max(bytes.div_ceil(STRIPE_BYTES)).min(STRIPES_MAX as u64) as u32
}

/// Returns which of `count` stripes serves `key`.
pub(super) fn number_of(table: Table, key: u32, count: u32) -> u32 {
    ((u64::from(key) * u64::from(count)) >> table.key_bits()) as u32
}

/// The keys of one stripe.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stripe {
    pub(super) table: Table,
    first_key: u32,
    last_key: u32,
}

impl Stripe {
    /// Stripe `number` of `count`.
    pub(super) fn new(table: Table, number: u32, count: u32) -> Self {
        let start = |number: u32| (u64::from(number) << table.key_bits()).div_ceil(count.into());
        Self { table, first_key: start(number) as u32, last_key: (start(number + 1) - 1) as u32 }
    }

    /// Returns the bytes of each plane of a table that the stripe has.
    fn plane_bytes(self, size: TableSize) -> Range<usize> {
        if size.groups == 0 {
            return 0..0;
        }
        let slot = |key| size.slot(key, self.table.key_bits()) as usize;
        slot(self.first_key) / 8..(slot(self.last_key) + ribbon::WIDTH as usize).div_ceil(8)
    }

    /// Returns the number of bytes that the stripe has of a table.
    pub(super) fn share(self, size: TableSize) -> usize {
        self.plane_bytes(size).len() * usize::from(size.bits)
    }

    /// Appends the stripe's share of a table, whose `planes` are stored one after the other.
    pub(super) fn copy(self, size: TableSize, planes: &[u8], out: &mut Vec<u8>) {
        let bytes = self.plane_bytes(size);
        if !bytes.is_empty() {
            planes
                .chunks_exact(size.groups as usize * 8)
                .for_each(|plane| out.extend_from_slice(&plane[bytes.clone()]));
        }
    }

    /// Returns whether `key`, which the stripe serves, may be in the table of which it has this `share`.
    pub(super) fn may_have(self, size: TableSize, share: &[u8], key: u32) -> bool {
        let bytes = self.plane_bytes(size);
        let slot = size.slot(key, self.table.key_bits()) as usize;
        share.chunks_exact(bytes.len()).all(|plane| {
            let from_slot = &plane[slot / 8 - bytes.start..];
            let len = from_slot.len().min(9);
            let mut padded = [0; 16];
            padded[..len].copy_from_slice(&from_slot[..len]);
            ribbon::is_satisfied(key, (u128::from_le_bytes(padded) >> (slot % 8)) as u64)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stripes_divide_the_keys_without_gaps() {
        for table in TABLES {
            for count in [1, 2, 3, 313, STRIPES_MAX as u32] {
                let mut next = 0;
                for number in 0..count {
                    let Stripe { first_key, last_key, .. } = Stripe::new(table, number, count);
                    assert_eq!(u64::from(first_key), next);
                    assert_eq!([first_key, last_key].map(|key| number_of(table, key, count)), [number; 2]);
                    next = u64::from(last_key) + 1;
                }
                assert_eq!(next, 1 << table.key_bits());
            }
        }
    }
}
