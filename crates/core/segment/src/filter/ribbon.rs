//! Ribbon tables: a set of keys in little more than `bits` bits each. A key that was put in is always
//! found; another one is found with probability 2^-bits.
//!
//! Each key names 64 consecutive slots by a start and a pattern of ones; the table holds one bit (per
//! plane) for each slot such that the ones of every key's pattern add up to 0 modulo 2, and is random in
//! all else. Such a table exists for any keys, and where they crowd, strangers are found more often.
//! (Dillinger, Hübschle-Schneider, Sanders, Walzer 2022: "Fast succinct retrieval and approximate
//! membership using ribbon", section on homogeneous ribbon filters.) The start follows the key, so that
//! elimination is local, and one key lies at the same fraction of every page's table.

use std::hint::select_unpredictable;

use super::grams::mix;

/// Slots a key's pattern spans: one machine word.
const WIDTH: u32 = 64;
/// Slots for 100 keys. With 105 as few strangers are found, but placing the equations takes half as long again.
const SLOTS_PER_100_KEYS: u64 = 110;

/// With so many one stranger in 64 is found.
pub(super) const PLANES_MAX: u8 = 6;

/// Planes of a table that is asked for a single key: one stranger in 65 536 is found.
pub(super) const VALUE_PLANES: u8 = 16;
/// Slots for 100 keys there: a crowded stretch would let more strangers in than all others together.
const VALUE_SLOTS_PER_100_KEYS: u64 = 116;

/// What has to be known of a table to look into it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Shape {
    /// Planes; 0 where there is no table, which means that nothing is known.
    pub(super) bits: u8,
    /// Groups of 64 slots, each of `bits` words of 64 bits. 0 in a table without keys.
    pub(super) groups: u32,
}

/// Where a key lies in a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    /// The group of its first slot; the pattern ends in the next one.
    pub(super) group: u32,
    shift: u32,
    pattern: u64,
}

impl Shape {
    /// Bytes of one group.
    pub(super) fn group_bytes(self) -> u64 {
        u64::from(self.bits) * 8
    }

    /// Bytes of the table.
    pub(super) fn bytes(self) -> u64 {
        u64::from(self.groups) * self.group_bytes()
    }

    /// Where `key` of `key_bits` bits lies. The table has keys, so it has at least two groups.
    pub(super) fn position(self, key: u32, key_bits: u32) -> Position {
        let slot = self.slot(key, key_bits);
        Position { group: slot / WIDTH, shift: slot % WIDTH, pattern: pattern(key) }
    }

    /// The first slot of `key`. A pattern may always reach into a next group, so that a lookup reads two
    /// whatever the start.
    #[inline(always)]
    fn slot(self, key: u32, key_bits: u32) -> u32 {
        ((u64::from(key) * u64::from((self.groups - 1) * WIDTH)) >> key_bits) as u32
    }
}

impl Position {
    /// Whether the slots are those of a key that was put in. `word` gives a word of the key's groups by
    /// its number, those of the first group before those of the second.
    pub(super) fn contains(&self, bits: u8, word: impl Fn(usize) -> u64) -> bool {
        (0..usize::from(bits)).all(|plane| {
            let (low, high) = (word(plane), word(plane + usize::from(bits)));
            let slots = if self.shift == 0 { low } else { low >> self.shift | high << (WIDTH - self.shift) };
            (self.pattern & slots).count_ones().is_multiple_of(2)
        })
    }
}

/// The pattern's first one stands in the first slot, so that elimination moves forward only.
#[inline(always)]
fn pattern(key: u32) -> u64 {
    mix(key.into()) | 1
}

/// Builds tables one after the other, keeping its memory.
#[derive(Debug, Default)]
pub(super) struct Builder {
    rows: Vec<Row>,
    /// Of each slot the pattern of the equation that is solved there, 0 where there is none.
    slots: Vec<u64>,
}

/// A key's equation: the ones of its pattern, laid at its first slot, add up to 0.
#[derive(Clone, Copy, Debug, Default)]
struct Row {
    pattern: u64,
    slot: u32,
}

impl Builder {
    /// The table of `keys`, which nearly ascend, with `bits` planes, 1 to 3, [`PLANES_MAX`] or [`VALUE_PLANES`];
    /// its words are appended to `out`.
    #[inline(always)]
    pub(super) fn build(&mut self, keys: &[u32], key_bits: u32, bits: u8, out: &mut Vec<u8>) -> Shape {
        if keys.is_empty() {
            return Shape { bits, groups: 0 };
        }
        let per_100_keys = if bits == VALUE_PLANES { VALUE_SLOTS_PER_100_KEYS } else { SLOTS_PER_100_KEYS };
        let slots = keys.len() as u64 * per_100_keys / 100;
        let shape = Shape { bits, groups: (slots / u64::from(WIDTH)) as u32 + 2 };
        self.rows.clear();
        self.rows.extend(keys.iter().map(|&key| Row { pattern: pattern(key), slot: shape.slot(key, key_bits) }));
        self.eliminate(shape);
        match bits {
            1 => self.solve::<1>(shape, out),
            2 => self.solve::<2>(shape, out),
            3 => self.solve::<3>(shape, out),
            PLANES_MAX => self.solve::<{ PLANES_MAX as usize }>(shape, out),
            VALUE_PLANES => self.solve::<{ VALUE_PLANES as usize }>(shape, out),
            other => unreachable!("no table has {other} planes"),
        }
        shape
    }

    /// Brings the equations into echelon form.
    #[inline(always)]
    fn eliminate(&mut self, shape: Shape) {
        self.slots.clear();
        self.slots.resize((shape.groups * WIDTH) as usize, 0);
        let count = self.rows.len();
        // So that a lane may look at the row behind its last one.
        self.rows.push(Row::default());
        let (rows, slots) = (&self.rows[..], &mut self.slots[..]);
        let mut lanes: [Lane; LANES] = std::array::from_fn(|lane| {
            let first = count * lane / LANES;
            Lane { row: rows[first], next: first + 1 }
        });
        let left = |lanes: &[Lane; LANES], lane: usize| count * (lane + 1) / LANES + 1 - lanes[lane].next;
        // A step places one equation at most.
        while let rounds @ 1.. = (0..LANES).map(|lane| left(&lanes, lane)).min().unwrap_or(0) {
            for _ in 0..rounds {
                lanes.iter_mut().for_each(|lane| lane.step(rows, slots));
            }
        }
        for lane in 0..LANES {
            while left(&lanes, lane) > 0 {
                lanes[lane].step(rows, slots);
            }
        }
    }

    /// Solves from the last slot to the first and appends the planes' words group by group.
    #[inline(always)]
    fn solve<const PLANES: usize>(&self, shape: Shape, out: &mut Vec<u8>) {
        let base = out.len();
        out.resize(base + shape.bytes() as usize, 0);
        // Per plane the bits of the 64 slots from the current one on.
        let mut ahead = [0u64; PLANES];
        let groups = out[base..].as_chunks_mut::<8>().0.chunks_exact_mut(PLANES);
        for ((number, out), slots) in groups.enumerate().zip(self.slots.chunks_exact(WIDTH as usize)).rev() {
            // Slots without an equation are free, and strangers are kept out where these are random.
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

/// Equations that are placed at a time: while a step of one waits for memory, one of the other is under way.
/// More do not fit into the registers.
const LANES: usize = 2;

/// An equation on its way to a free slot, and those that follow it.
#[derive(Clone, Copy, Debug)]
struct Lane {
    row: Row,
    /// The number of the equation behind it.
    next: usize,
}

impl Lane {
    /// Puts the equation into its slot, and goes on with its sum with the one that was there, if any. How many steps
    /// one takes cannot be predicted, so there is no branch.
    #[inline(always)]
    fn step(&mut self, rows: &[Row], slots: &mut [u64]) {
        let (Row { pattern, slot }, following) = (self.row, rows[self.next]);
        let previous = std::mem::replace(&mut slots[slot as usize], pattern);
        let sum = pattern ^ previous;
        // Equations that say the same add up to nothing.
        let done = previous.min(sum) == 0;
        let skip = sum.trailing_zeros();
        self.row.pattern = select_unpredictable(done, following.pattern, sum.wrapping_shr(skip));
        self.row.slot = select_unpredictable(done, following.slot, slot + skip);
        self.next += usize::from(done);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(table: &[u8], shape: Shape, key: u32) -> bool {
        let position = shape.position(key, 24);
        let word = |i: usize| {
            let at = position.group as usize * shape.group_bytes() as usize + i * 8;
            u64::from_le_bytes(table[at..at + 8].try_into().unwrap())
        };
        position.contains(shape.bits, word)
    }

    #[test]
    fn no_false_negatives_and_few_false_positives() {
        let mut builder = Builder::default();
        for (count, bits) in [(1, 1), (2, 3), (63, 3), (1000, 3), (1000, 6), (40_000, 1), (100_000, 1), (40_000, 2)] {
            // Every second key of some that are spread over the whole space by chance.
            let mut all: Vec<u32> = (0..count * 2).map(|i| (mix(i + 1) >> 40) as u32).collect();
            all.sort_unstable();
            all.dedup();
            let keys: Vec<u32> = all.iter().copied().step_by(2).collect();
            let mut table = Vec::new();
            let shape = builder.build(&keys, 24, bits, &mut table);
            assert_eq!((shape.bits, shape.bytes()), (bits, table.len() as u64));
            assert!(keys.iter().all(|&key| contains(&table, shape, key)), "{count} keys, {bits} bits");
            let others = all.iter().skip(1).step_by(2);
            let found = others.filter(|&&key| contains(&table, shape, key)).count() as f64;
            let expected = count as f64 / f64::from(1u32 << bits);
            assert!(found <= expected * 1.05 + 8.0, "{count} keys, {bits} bits: {found} others found");
        }
    }
}
