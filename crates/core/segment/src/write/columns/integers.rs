//! Chooses the packing of a sequence of integers, by estimates of the stored sizes.

use std::{borrow::Cow, sync::LazyLock};

use skald_model::varint::{self, zigzag};

use super::output::Output;
use crate::{
    columns::encoding::{
        integers::{PACKED, REPEATED, Transform},
        packed,
    },
    encoding::{chunk_encoding::first_uses, codec::Codec},
    error::WriteError,
};

/// Planes are estimated from this many runs of this many numbers.
const SAMPLE_RUNS: usize = 4;
const RUN: usize = 96;
/// Stored bytes of a compressed plane, apart from its contents.
const PLANE_BYTES: usize = 24;
/// Stored bytes for each change of a plane that mostly repeats its last byte.
const CHANGE_BYTES: f32 = 2.0;
/// Sequences up to this size are stored without trying other packings.
const SMALL_BYTES: usize = 64;
/// Integers that are counted before the search for repeats gives up on a column with few repeats.
const TRIAL_INTEGERS: usize = 512;

/// One way to store integers.
pub(super) enum Encoding<'a> {
    Each(Sequence<'a>),
    /// The distinct integers, and the codes.
    Repeated(Sequence<'a>, Sequence<'a>),
}

/// Transformed integers, and their packing.
pub(super) struct Sequence<'a> {
    transform: Transform,
    before: u64,
    numbers: Cow<'a, [u64]>,
    least: u64,
    /// For each plane, whether it is worth compressing. `None` if the numbers are bit-packed.
    planes: Option<Vec<bool>>,
    /// The estimated stored bytes.
    size: usize,
}

impl<'a> Encoding<'a> {
    /// Returns the smallest encoding of integers that may repeat in any order.
    pub(super) fn of(integers: &'a [u64]) -> Self {
        let each = Sequence::of(integers);
        // Up to a byte for each, entropy coding has already made use of the repeats.
        let repeated = (each.size > SMALL_BYTES.max(integers.len() / 2)).then(|| repeats(integers)).flatten();
        let repeated =
            repeated.map(|(distinct, codes)| Self::Repeated(Sequence::of(distinct), Sequence::of_codes(&codes)));
        repeated.filter(|repeated| is_clearly_less(repeated.size(), each.size)).unwrap_or(Self::Each(each))
    }

    pub(super) fn size(&self) -> usize {
        match self {
            Self::Each(each) => each.size,
            Self::Repeated(distinct, codes) => distinct.size + codes.size,
        }
    }

    pub(super) fn put(&self, out: &mut Output<'_>) -> Result<(), WriteError> {
        match self {
            Self::Each(each) => each.put(out),
            Self::Repeated(distinct, codes) => {
                out.head.push(REPEATED);
                varint::put_u64(&mut out.head, distinct.numbers.len() as u64);
                distinct.put(out)?;
                codes.put(out)
            }
        }
    }
}

/// Returns whether a size is worth a packing that is slower to read.
pub(super) fn is_clearly_less(size: usize, other: usize) -> bool {
    size + size / 8 < other
}

impl<'a> Sequence<'a> {
    /// Returns the integers or their differences, whichever are smaller.
    pub(super) fn of(integers: impl Into<Cow<'a, [u64]>>) -> Self {
        let plain = Self::new(Transform::None, 0, integers.into());
        let Some(&first) = plain.numbers.first() else { return plain };
        if plain.size <= SMALL_BYTES {
            return plain;
        }
        let later = plain.numbers.windows(2).map(|pair| zigzag(pair[1].wrapping_sub(pair[0]) as i64));
        let differences = Self::new(Transform::Differences, first, [0].into_iter().chain(later).collect());
        if is_clearly_less(differences.size, plain.size) { differences } else { plain }
    }

    /// Returns the smaller transform of `codes`, which are numbered in the order of their first uses.
    pub(super) fn of_codes(codes: &[u16]) -> Self {
        let by_code = Self::new(Transform::FirstUses, 0, first_uses(codes).map(u64::from).collect());
        let mut last_uses: Vec<u32> = Vec::new();
        let distances = codes.iter().zip(0..).map(|(&code, at)| match last_uses.get_mut(usize::from(code)) {
            Some(last) => u64::from(at - std::mem::replace(last, at)),
            None => {
                last_uses.push(at);
                0
            }
        });
        let by_distance = Self::new(Transform::Distances, 0, distances.collect());
        if is_clearly_less(by_distance.size, by_code.size) { by_distance } else { by_code }
    }

    fn new(transform: Transform, before: u64, numbers: Cow<'a, [u64]>) -> Self {
        let (least, greatest) = bounds(&numbers);
        let count = (u64::BITS - (greatest - least).leading_zeros()).div_ceil(8);
        let planes: Vec<usize> = (0..count).map(|plane| plane_size(&numbers, least, plane)).collect();
        let planes_size = planes.iter().sum();
        let packed_size = packed::size(&numbers);
        let (planes, size) = match is_clearly_less(planes_size, packed_size) {
            true => (Some(planes.into_iter().map(|size| size < numbers.len()).collect()), planes_size),
            false => (None, packed_size),
        };
        Self { transform, before, numbers, least, planes, size }
    }

    pub(super) fn size(&self) -> usize {
        self.size
    }

    pub(super) fn put(&self, out: &mut Output<'_>) -> Result<(), WriteError> {
        out.head.push((self.transform as u8) << 4 | self.planes.as_ref().map_or(PACKED, |planes| planes.len() as u8));
        if self.transform == Transform::Differences {
            varint::put_u64(&mut out.head, self.before);
        }
        let mut bytes = Vec::with_capacity(self.size.max(self.numbers.len()) + 16);
        let Some(planes) = &self.planes else {
            packed::put(&mut bytes, &self.numbers);
            return out.put(&bytes, Codec::None);
        };
        varint::put_u64(&mut out.head, self.least);
        for (&is_compressed, plane) in planes.iter().zip(0..) {
            bytes.clear();
            bytes.extend(self.numbers.iter().map(|number| ((number - self.least) >> (8 * plane)) as u8));
            if is_compressed { out.put_codes(&bytes)? } else { out.put(&bytes, Codec::None)? }
        }
        Ok(())
    }
}

/// Returns the least and the greatest of `numbers`, or zeros if there are none.
pub(super) fn bounds(numbers: &[u64]) -> (u64, u64) {
    let first = numbers.first().copied().unwrap_or(0);
    numbers.iter().fold((first, first), |(least, greatest), &number| (least.min(number), greatest.max(number)))
}

/// Estimates the stored size of one byte of each number's distance from `least`.
fn plane_size(numbers: &[u64], least: u64, plane: u32) -> usize {
    /// `n log2 n` for each count in a sample.
    static WEIGHTED_LOGS: LazyLock<Vec<f32>> =
        LazyLock::new(|| (0..=SAMPLE_RUNS * RUN).map(|count| count as f32 * (count.max(1) as f32).log2()).collect());

    let mut counts = [0u16; 256];
    let mut sampled = 0;
    let mut changes = 0;
    for part in numbers.chunks(numbers.len().div_ceil(SAMPLE_RUNS)) {
        let run = &part[..part.len().min(RUN)];
        let byte_of = |number: u64| ((number - least) >> (8 * plane)) as u8;
        let mut last = byte_of(run[0]);
        for byte in run.iter().map(|&number| byte_of(number)) {
            counts[usize::from(byte)] += 1;
            changes += usize::from(std::mem::replace(&mut last, byte) != byte);
        }
        sampled += run.len();
    }
    let logs = &*WEIGHTED_LOGS;
    let used = counts.iter().filter(|&&count| count > 0).count();
    // A small sample seems to have less entropy than its source, by about this much for each symbol.
    let bias = 0.72 * (used - 1) as f32;
    let bits = logs[sampled] - counts.iter().map(|&count| logs[usize::from(count)]).sum::<f32>() + bias;
    // Entropy coding takes at least one bit for each.
    let bytes = (bits.max(sampled as f32) / 8.0).min(changes as f32 * CHANGE_BYTES);
    numbers.len().min((bytes * numbers.len() as f32 / sampled as f32) as usize + PLANE_BYTES + used / 2)
}

/// Returns the distinct `integers` in the order of their first uses, and the codes, if at most half are distinct.
fn repeats(integers: &[u64]) -> Option<(Vec<u64>, Vec<u16>)> {
    let distinct_max = (integers.len() / 2).min(u16::MAX.into());
    // An open table of codes plus 1, which is at most half full.
    let bits = (2 * distinct_max).next_power_of_two().trailing_zeros().max(1);
    let mut table = vec![0u16; 1 << bits];
    let mut distinct: Vec<u64> = Vec::new();
    let mut codes = Vec::with_capacity(integers.len());
    // Crafted integers could make the probes long, so their total is bounded.
    let mut probes_left = 4 * integers.len();
    for &integer in integers {
        let mut slot = (integer.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - bits)) as usize;
        while table[slot] != 0 && distinct[usize::from(table[slot]) - 1] != integer {
            slot = (slot + 1) & (table.len() - 1);
            probes_left = probes_left.checked_sub(1)?;
        }
        if table[slot] == 0 {
            let is_unique = codes.len() >= TRIAL_INTEGERS && distinct.len() * 8 > codes.len() * 7;
            if is_unique || distinct.len() == distinct_max {
                return None;
            }
            distinct.push(integer);
            table[slot] = distinct.len() as u16;
        }
        codes.push(table[slot] - 1);
    }
    Some((distinct, codes))
}
