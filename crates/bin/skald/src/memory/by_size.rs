//! The global allocator: mimalloc for small blocks, the system's allocator for large ones.
//!
//! Pushes and queries allocate many small blocks and often free them on other threads, which mimalloc does much faster.
//! Large blocks are most of the memory. They stay with the system's allocator, because any thread can make that return
//! all freed memory at once. See `docs/decisions/allocator.md`.
#![allow(unsafe_code, reason = "implements `GlobalAlloc`")]

use std::alloc::{GlobalAlloc, Layout, System};

use mimalloc::MiMalloc;

/// Size of the largest block that comes from mimalloc.
const SMALL_BYTES_MAX: usize = 8 << 10;

/// Large blocks take multiples of this, with the word that glibc puts before each. It finds a free block by walking a list
/// of their distinct sizes, under a lock, and the gaps between the values of a cache would have thousands.
const LARGE_STEP_BYTES: usize = 1 << 10;
const HEADER_BYTES: usize = size_of::<usize>();

#[global_allocator]
static ALLOCATOR: BySize = BySize;

struct BySize;

#[inline(always)]
fn is_small(bytes: usize) -> bool {
    bytes <= SMALL_BYTES_MAX
}

/// Returns the layout with which the system allocates a large block: with the same alignment, and at least as large.
#[inline(always)]
fn padded(layout: Layout) -> Layout {
    let bytes = (layout.size() + HEADER_BYTES).next_multiple_of(LARGE_STEP_BYTES) - HEADER_BYTES;
    Layout::from_size_align(bytes, layout.align()).unwrap_or(layout)
}

// SAFETY: callers name a block's current size in every call, and that alone selects the allocator. So each block goes
// back to the allocator that it came from, which gets the caller's guarantees unchanged. The system sees only the
// `padded` form of each layout, which is valid and depends on nothing else.
unsafe impl GlobalAlloc for BySize {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: see above.
        unsafe { if is_small(layout.size()) { alloc_small(layout) } else { System.alloc(padded(layout)) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: see above.
        unsafe {
            if is_small(layout.size()) { MiMalloc.alloc_zeroed(layout) } else { System.alloc_zeroed(padded(layout)) }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: see above.
        unsafe {
            if is_small(layout.size()) {
                MiMalloc.dealloc(block, layout)
            } else {
                System.dealloc(block, padded(layout))
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: see above. The caller guarantees that `new_size` is valid with the alignment of `layout`. Both blocks
        // have the bytes that are copied, and they do not overlap, because both are allocated.
        unsafe {
            let new_layout = Layout::from_size_align_unchecked(new_size, layout.align());
            match (is_small(layout.size()), is_small(new_size)) {
                (true, true) => MiMalloc.realloc(block, layout, new_size),
                (false, false) => System.realloc(block, padded(layout), padded(new_layout).size()),
                _ => {
                    let moved = self.alloc(new_layout);
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, layout.size().min(new_size));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

/// Allocates with mimalloc, which aligns every block to a word and takes a slower path if it is asked to align.
///
/// # Safety
/// As for [`GlobalAlloc::alloc`].
#[inline(always)]
unsafe fn alloc_small(layout: Layout) -> *mut u8 {
    // SAFETY: `mi_malloc` takes any size, and `MiMalloc` frees and resizes its blocks like its own.
    unsafe {
        if layout.align() <= align_of::<usize>() {
            libmimalloc_sys::mi_malloc(layout.size()).cast()
        } else {
            MiMalloc.alloc(layout)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_blocks_are_padded_to_few_sizes() {
        let largest = isize::MAX as usize;
        for (bytes, expected) in [(8193, 9208), (9208, 9208), (9209, 10_232), (32_768, 33_784), (largest, largest)] {
            assert_eq!(padded(Layout::array::<u8>(bytes).unwrap()).size(), expected);
        }
    }

    #[repr(align(256))]
    #[derive(Clone, Copy, PartialEq)]
    struct Aligned(u32);

    #[test]
    fn blocks_keep_content_and_alignment_when_they_change_allocators() {
        let boundary = SMALL_BYTES_MAX / size_of::<Aligned>();
        let lens = [1, boundary - 1, boundary, boundary + 1, 100 * boundary];
        for (from, to) in lens.into_iter().flat_map(|from| lens.map(|to| (from, to))) {
            let values = |len: usize| (0..len as u32).map(Aligned);
            let mut block: Vec<Aligned> = values(from).collect();
            block.truncate(to);
            block.shrink_to_fit();
            block.reserve_exact(to - block.len());
            assert_eq!(block.capacity(), to);
            assert!(block.as_ptr().is_aligned() && block.into_iter().eq(values(from.min(to))), "{from} to {to}");
        }
    }

    #[test]
    fn small_blocks_keep_their_content_when_they_grow_and_change_threads() {
        let grown = std::thread::spawn(|| {
            let mut block = Vec::new();
            for byte in (0..=u8::MAX).cycle().take(2 * SMALL_BYTES_MAX) {
                block.reserve_exact(1);
                block.push(byte);
            }
            block
        });
        let mut block = grown.join().unwrap();
        for len in [SMALL_BYTES_MAX, 129, 128, 1] {
            block.truncate(len);
            block.shrink_to_fit();
            assert!(block.iter().copied().eq((0..=u8::MAX).cycle().take(len)), "{len}");
        }
    }

    #[test]
    fn reused_blocks_are_zeroed_on_request() {
        for len in [1, SMALL_BYTES_MAX, SMALL_BYTES_MAX + 1] {
            drop(std::hint::black_box(vec![u8::MAX; len]));
            assert!(std::hint::black_box(vec![0u8; len]).iter().all(|&byte| byte == 0), "{len}");
        }
    }
}
