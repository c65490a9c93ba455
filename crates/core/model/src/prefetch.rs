//! Hints that load memory into the processor's cache before it is read.
//!
//! In a sequence of length-prefixed values, each length is found only after the previous one has arrived from memory.
//! Without hints, such waiting takes 4 % of the CPU time of pushes and flushes.
#![allow(unsafe_code, reason = "uses the prefetch instruction")]

/// Starts loading `bytes`.
#[inline]
pub fn prefetch(bytes: &[u8]) {
    prefetch_ahead(bytes, 0);
}

/// Starts loading as many bytes as `bytes` has, `distance` bytes further on. The memory there need not exist.
#[inline]
pub fn prefetch_ahead(bytes: &[u8], distance: usize) {
    const CACHE_LINE_BYTES: usize = 64;
    for line in bytes.chunks(CACHE_LINE_BYTES) {
        hint(line.as_ptr().wrapping_add(distance));
    }
}

#[cfg(all(target_arch = "x86_64", target_feature = "sse"))]
#[inline(always)]
fn hint(address: *const u8) {
    use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: the program is compiled for SSE, and the instruction neither faults nor has a visible effect at any address.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) }
}

#[cfg(not(all(target_arch = "x86_64", target_feature = "sse")))]
fn hint(_: *const u8) {}
