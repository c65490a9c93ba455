//! The global allocator: mimalloc for small blocks, the system's allocator for large ones.
//!
//! Pushes and queries allocate many small blocks and often free them on other threads, which mimalloc does much faster.
//! Large blocks are most of the memory. They stay with the system's allocator, because any thread can make that return
//! all freed memory at once. See `docs/decisions/allocator.md`.

use std::alloc::{GlobalAlloc, Layout, System};

use mimalloc::MiMalloc;

use super::recent_blocks::{self, SizeClass};

#[global_allocator]
static ALLOCATOR: BySize = BySize;

struct BySize;

/// The allocator of a block.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// mimalloc, behind the thread's recent blocks.
    Small(SizeClass),
    /// mimalloc, for the few small blocks that need more than its usual alignment.
    SmallAligned,
    System,
}

impl Source {
    #[inline(always)]
    fn of(layout: Layout) -> Self {
        match layout.size() {
            bytes if bytes > recent_blocks::BYTES_MAX => Self::System,
            _ if layout.align() > recent_blocks::ALIGN => Self::SmallAligned,
            bytes => Self::Small(SizeClass::of(bytes)),
        }
    }
}

// SAFETY: callers name a block's current layout in every call, and that alone selects the source. So each block goes
// back to the allocator that it came from, which gets the caller's guarantees unchanged. No layout has the size 0.
unsafe impl GlobalAlloc for BySize {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match Source::of(layout) {
            Source::Small(class) => recent_blocks::take(class),
            // SAFETY: see above.
            Source::SmallAligned => unsafe { MiMalloc.alloc(layout) },
            // SAFETY: see above.
            Source::System => unsafe { System.alloc(layout) },
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: see above. A new block has the bytes of its layout.
        unsafe {
            // The system knows which of its pages are still zero.
            if Source::of(layout) == Source::System {
                return System.alloc_zeroed(layout);
            }
            let block = self.alloc(layout);
            if !block.is_null() {
                block.write_bytes(0, layout.size());
            }
            block
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: see above.
        unsafe {
            match Source::of(layout) {
                Source::Small(class) => recent_blocks::put_back(block, class),
                Source::SmallAligned => MiMalloc.dealloc(block, layout),
                Source::System => System.dealloc(block, layout),
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: see above. The caller guarantees that `new_size` is valid with the alignment of `layout`. Both blocks
        // have the bytes that are copied, and they do not overlap, because both are allocated.
        unsafe {
            let new_layout = Layout::from_size_align_unchecked(new_size, layout.align());
            match (Source::of(layout), Source::of(new_layout)) {
                (Source::Small(class), Source::Small(new_class)) if class == new_class => block,
                (Source::System, Source::System) => System.realloc(block, layout, new_size),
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

#[cfg(test)]
mod tests {
    use super::recent_blocks::BYTES_MAX as SMALL_BYTES_MAX;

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
