//! The filter code compiled for AVX2: 32-byte vectors, and single instructions to find, count and clear bits. Without
//! these, building a page's tables takes 50% longer.
#![allow(unsafe_code, reason = "uses vector instructions")]

use std::arch::x86_64::{
    __m256i, _mm256_and_si256, _mm256_loadu_si256, _mm256_min_epu16, _mm256_movemask_epi8, _mm256_mullo_epi16,
    _mm256_or_si256, _mm256_set1_epi16, _mm256_slli_epi16,
};

use skald_model::{ColumnBuilder, masks::Block};

use super::{
    blocks::{self, Classes, PageSink, REACH, Simd},
    grams::{GRAM_OF_PAIR, PAIR_FACTOR},
};

/// Proof that the processor has the required features. Only [`Avx2::detect`] can create one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Avx2(());

impl Avx2 {
    /// Detects the features. The standard library caches the result.
    pub(super) fn detect() -> Option<Self> {
        let detected = is_x86_feature_detected!("avx2")
            && is_x86_feature_detected!("bmi1")
            && is_x86_feature_detected!("bmi2")
            && is_x86_feature_detected!("popcnt");
        detected.then_some(Self(()))
    }

    /// Runs [`PageSink::add_with`] with the features enabled.
    pub(super) fn add(self, sink: &mut impl PageSink, lines: &ColumnBuilder) {
        // SAFETY: `self` exists only where the instructions were detected.
        unsafe { add(self, sink, lines) }
    }
}

impl Simd for Avx2 {
    #[inline(always)]
    fn fold(self, from: &Block, to: &mut Block) -> Classes {
        // SAFETY: `self` exists only where the instructions were detected.
        unsafe { fold(from, to) }
    }

    #[inline(always)]
    fn chosen_grams(self, bytes: &[u8; REACH], starts: u64) -> u128 {
        // SAFETY: `self` exists only where the instructions were detected.
        unsafe { chosen_grams(bytes, starts) }
    }
}

#[target_feature(enable = "avx2,bmi1,bmi2,popcnt")]
fn add(avx2: Avx2, sink: &mut impl PageSink, lines: &ColumnBuilder) {
    sink.add_with(lines, avx2);
}

/// [`Simd::fold`]. Not inlined, because loops over arrays vectorise best in a function of their own.
#[inline(never)]
#[target_feature(enable = "avx2,bmi1,bmi2,popcnt")]
fn fold(from: &Block, to: &mut Block) -> Classes {
    blocks::fold(from, to, |bytes| gather(bytes))
}

/// [`Simd::chosen_grams`]. Reading the bytes as `u16` gives the pairs at every second position. The windows at even
/// and odd positions therefore form two vectors, and everything stays in registers.
#[inline]
#[target_feature(enable = "avx2")]
fn chosen_grams(bytes: &[u8; REACH], starts: u64) -> u128 {
    let mut second = 0;
    let mut third = 0;
    for half in [0, 32] {
        let mut even = _mm256_set1_epi16(-1);
        let mut odd = _mm256_set1_epi16(-1);
        for (pair, gram) in GRAM_OF_PAIR.into_iter().enumerate() {
            let gram = _mm256_set1_epi16(gram as i16);
            even = _mm256_min_epu16(even, _mm256_or_si256(pair_orders(&bytes[half + pair..]), gram));
            odd = _mm256_min_epu16(odd, _mm256_or_si256(pair_orders(&bytes[half + pair + 1..]), gram));
        }
        // One byte per position, whose lowest two bits select the gram.
        let grams = _mm256_or_si256(_mm256_and_si256(even, _mm256_set1_epi16(3)), _mm256_slli_epi16::<8>(odd));
        second |= highest_bits(_mm256_slli_epi16::<7>(grams)) << half;
        third |= highest_bits(_mm256_slli_epi16::<6>(grams)) << half;
    }
    blocks::grams_of(starts, second, third)
}

/// Returns the highest bit of each byte of a block.
#[target_feature(enable = "avx2")]
fn gather(bytes: &Block) -> u64 {
    highest_bits(load(bytes)) | highest_bits(load(&bytes[32..])) << 32
}

#[target_feature(enable = "avx2")]
fn highest_bits(bytes: __m256i) -> u64 {
    u64::from(_mm256_movemask_epi8(bytes) as u32)
}

/// Loads the first 32 bytes.
#[target_feature(enable = "avx2")]
fn load(bytes: &[u8]) -> __m256i {
    // SAFETY: the slice has the 32 bytes that are read, and the instruction requires no alignment.
    unsafe { _mm256_loadu_si256(bytes[..32].as_ptr().cast()) }
}

/// Returns the order of each of the first 16 pairs of `bytes`, with the lowest two bits left free for its gram.
#[inline]
#[target_feature(enable = "avx2")]
fn pair_orders(bytes: &[u8]) -> __m256i {
    let product = _mm256_mullo_epi16(load(bytes), _mm256_set1_epi16(PAIR_FACTOR as i16));
    _mm256_and_si256(product, _mm256_set1_epi16(!3))
}
