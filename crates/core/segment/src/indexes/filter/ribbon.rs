//! Ribbon filters: sets of keys in little more than `bits` bits per key. An inserted key is always found. Any other key
//! is found with probability 2^-bits.
//!
//! Each key selects among 64 consecutive slots with a start and a bit pattern. The table has one bit per slot and
//! plane, chosen so that the bits selected by every key sum to 0 modulo 2. All other bits are random. Such a table
//! exists for any set of keys, but false positives are more frequent where keys crowd together. The start grows with
//! the key, so elimination is local, and a key is at the same relative position in every page's table.
//!
//! See Dillinger, Hübschle-Schneider, Sanders, Walzer 2022: "Fast succinct retrieval and approximate membership using
//! ribbon", section on homogeneous ribbon filters.

use super::grams::mix;

/// Number of slots that a key's pattern spans: one machine word.
pub(super) const WIDTH: u32 = 64;
/// Slots per 100 keys. 105 gives the same false-positive rate, but placing the equations takes 50% longer.
const SLOTS_PER_100_KEYS: u64 = 110;

/// Equations in one round of elimination. They stay in the L1 cache.
const ROUND_EQUATIONS: usize = 256;

/// Maximum planes of a text table, for a false-positive rate of 1 in 64.
pub(super) const PLANES_MAX: u8 = 6;

/// Planes of a values table, which is probed with a single key. The false-positive rate is 1 in 65 536.
pub(super) const VALUE_PLANES: u8 = 16;
/// Slots per 100 keys in a values table. One crowded region would cause more false positives than all the rest.
const VALUE_SLOTS_PER_100_KEYS: u64 = 116;

/// The dimensions of a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TableSize {
    /// Number of planes. 0 means there is no table, so any key may be present.
    pub(super) bits: u8,
    /// Number of groups of 64 slots, each stored as `bits` 64-bit words. 0 in a table without keys.
    pub(super) groups: u32,
}

/// The position of a key in a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    /// The group of the key's first slot. The pattern ends in the next group.
    pub(super) group: u32,
    shift: u32,
    pattern: u64,
}

impl TableSize {
    /// Returns the size of one group in bytes.
    pub(super) fn group_bytes(self) -> u64 {
        u64::from(self.bits) * 8
    }

    /// Returns the size of the table in bytes.
    pub(super) fn bytes(self) -> u64 {
        u64::from(self.groups) * self.group_bytes()
    }

    /// Returns the position of `key`, which has `key_bits` bits. The table must have keys, and thus at least two
    /// groups.
    pub(super) fn position(self, key: u32, key_bits: u32) -> Position {
        let slot = self.slot(key, key_bits);
        Position { group: slot / WIDTH, shift: slot % WIDTH, pattern: pattern(key) }
    }

    /// Returns the first slot of `key`. It is never in the last group, so a lookup can always read two groups.
    #[inline(always)]
    pub(super) fn slot(self, key: u32, key_bits: u32) -> u32 {
        ((u64::from(key) * u64::from((self.groups - 1) * WIDTH)) >> key_bits) as u32
    }
}

impl Position {
    /// Returns whether the key may be in the table. `word` returns a word of the key's two groups by index, with the
    /// words of the first group first.
    pub(super) fn contains(&self, bits: u8, word: impl Fn(usize) -> u64) -> bool {
        (0..usize::from(bits)).all(|plane| {
            let low = word(plane);
            let high = word(plane + usize::from(bits));
            let slots = if self.shift == 0 { low } else { low >> self.shift | high << (WIDTH - self.shift) };
            (self.pattern & slots).count_ones().is_multiple_of(2)
        })
    }
}

/// Returns whether one plane lets `key` pass. `slots` are the plane's bits from the key's first slot on.
pub(super) fn is_satisfied(key: u32, slots: u64) -> bool {
    (pattern(key) & slots).count_ones().is_multiple_of(2)
}

/// Returns the pattern of `key`. Its lowest bit is set, so elimination only moves forward.
#[inline(always)]
fn pattern(key: u32) -> u64 {
    mix(key.into()) | 1
}

/// Builds tables, reusing its buffers.
#[derive(Debug, Default)]
pub(super) struct Builder {
    /// For each slot, the pattern of the equation solved there, or 0 if there is none.
    slots: Vec<u64>,
}

impl Builder {
    /// Builds the table of the nearly sorted `keys` and appends it to `out`. The number of planes, `bits`, is 1 to 3,
    /// [`PLANES_MAX`] or [`VALUE_PLANES`].
    #[inline(always)]
    pub(super) fn build(&mut self, keys: &[u32], key_bits: u32, bits: u8, out: &mut Vec<u8>) -> TableSize {
        if keys.is_empty() {
            return TableSize { bits, groups: 0 };
        }
        let per_100_keys = if bits == VALUE_PLANES { VALUE_SLOTS_PER_100_KEYS } else { SLOTS_PER_100_KEYS };
        let slots = keys.len() as u64 * per_100_keys / 100;
        let size = TableSize { bits, groups: (slots / u64::from(WIDTH)) as u32 + 2 };
        self.eliminate(keys, key_bits, size);
        match bits {
            1 => self.solve::<1>(size, out),
            2 => self.solve::<2>(size, out),
            3 => self.solve::<3>(size, out),
            PLANES_MAX => self.solve::<{ PLANES_MAX as usize }>(size, out),
            VALUE_PLANES => self.solve::<{ VALUE_PLANES as usize }>(size, out),
            other => unreachable!("no table has {other} planes"),
        }
        size
    }

    /// Brings the equations of `keys` into echelon form.
    ///
    /// Each round takes one step for every pending equation, and new equations replace the finished ones. The
    /// steps of a round do not wait for each other, and their slots are close together.
    #[inline(always)]
    fn eliminate(&mut self, mut keys: &[u32], key_bits: u32, size: TableSize) {
        self.slots.clear();
        self.slots.resize((size.groups * WIDTH) as usize, 0);
        let mut pending = Equations { patterns: [0; _], starts: [0; _], len: 0 };
        while pending.len > 0 || !keys.is_empty() {
            let (new, rest) = keys.split_at(keys.len().min(ROUND_EQUATIONS - pending.len));
            keys = rest;
            let room = pending.patterns[pending.len..].iter_mut().zip(&mut pending.starts[pending.len..]);
            for ((selected, start), &key) in room.zip(new) {
                *selected = pattern(key);
                *start = size.slot(key, key_bits);
            }
            pending.len += new.len();
            pending.round(&mut self.slots);
        }
    }

    /// Solves from the last slot to the first and appends the planes' words group by group.
    #[inline(always)]
    fn solve<const PLANES: usize>(&self, size: TableSize, out: &mut Vec<u8>) {
        let base = out.len();
        out.resize(base + size.bytes() as usize, 0);
        // For each plane, the bits of the 64 slots starting at the current one.
        let mut ahead = [0u64; PLANES];
        let groups = out[base..].as_chunks_mut::<8>().0.as_chunks_mut::<PLANES>().0.iter_mut();
        for ((number, out), slots) in groups.enumerate().zip(self.slots.as_chunks::<{ WIDTH as usize }>().0).rev() {
            // Slots without an equation are free. Filling them randomly keeps false positives rare.
            let mut random: [u64; PLANES] = std::array::from_fn(|plane| mix((number * PLANES + plane + 1) as u64));
            for &pattern in slots.iter().rev() {
                let free = u64::from(pattern == 0);
                for (ahead, random) in ahead.iter_mut().zip(&mut random) {
                    let next = *ahead << 1;
                    let sum = u64::from((pattern & next).count_ones()) & 1;
                    *ahead = next | sum | *random & free;
                    *random >>= 1;
                }
            }
            for (out, ahead) in out.iter_mut().zip(&ahead) {
                *out = ahead.to_le_bytes();
            }
        }
    }
}

/// Equations that have no slot yet. Each says that the slots which its pattern selects, from its start on, sum to 0.
struct Equations {
    patterns: [u64; ROUND_EQUATIONS],
    starts: [u32; ROUND_EQUATIONS],
    len: usize,
}

impl Equations {
    /// Stores each equation in the slot at its start. If that displaces another equation, their sum remains to be stored.
    #[inline(always)]
    fn round(&mut self, slots: &mut [u64]) {
        let mut left = 0;
        for at in 0..self.len.min(ROUND_EQUATIONS) {
            let pattern = self.patterns[at];
            let start = self.starts[at];
            let displaced = std::mem::replace(&mut slots[start as usize], pattern);
            let sum = pattern ^ displaced;
            let skip = sum.trailing_zeros();
            // Branchless, because slots are free at random. The remainder only saves a bounds check.
            self.patterns[left % ROUND_EQUATIONS] = sum.wrapping_shr(skip);
            self.starts[left % ROUND_EQUATIONS] = start + skip;
            // Identical equations cancel out.
            left += usize::from(displaced.min(sum) != 0);
        }
        self.len = left;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(table: &[u8], size: TableSize, key: u32) -> bool {
        let position = size.position(key, 24);
        let word = |i: usize| {
            let at = position.group as usize * size.group_bytes() as usize + i * 8;
            u64::from_le_bytes(table[at..at + 8].try_into().unwrap())
        };
        position.contains(size.bits, word)
    }

    #[test]
    fn no_false_negatives_and_few_false_positives() {
        let mut builder = Builder::default();
        for (count, bits) in [(1, 1), (2, 3), (63, 3), (1000, 3), (1000, 6), (40_000, 1), (100_000, 1), (40_000, 2)] {
            // Insert every second key of a random set spread over the whole key space.
            let mut all: Vec<u32> = (0..count * 2).map(|i| (mix(i + 1) >> 40) as u32).collect();
            all.sort_unstable();
            all.dedup();
            let keys: Vec<u32> = all.iter().copied().step_by(2).collect();
            let mut table = Vec::new();
            let size = builder.build(&keys, 24, bits, &mut table);
            assert_eq!((size.bits, size.bytes()), (bits, table.len() as u64));
            assert!(keys.iter().all(|&key| contains(&table, size, key)), "{count} keys, {bits} bits");
            let others = all.iter().skip(1).step_by(2);
            let found = others.filter(|&&key| contains(&table, size, key)).count() as f64;
            let expected = count as f64 / f64::from(1u32 << bits);
            assert!(found <= expected * 1.05 + 8.0, "{count} keys, {bits} bits: {found} others found");
        }
    }
}
