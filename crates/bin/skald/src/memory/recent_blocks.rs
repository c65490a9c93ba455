//! The small blocks that a thread has freed last, which it takes again before any others.
//!
//! mimalloc hands out all free blocks of a page before it returns to one that was just freed. A job that allocates and
//! frees the same few buffers for each page of rows therefore misses the CPU's caches on nearly every allocation.

use std::{cell::Cell, ffi::c_void, ptr::null_mut};

use libmimalloc_sys::{mi_free, mi_malloc};

/// Size of the largest block.
pub(super) const BYTES_MAX: usize = 8 << 10;
/// Alignment of all blocks.
pub(super) const ALIGN: usize = align_of::<usize>();

/// Sizes up to this are rounded up to a multiple of [`STEP_BYTES`], and larger ones to a quarter of a power of two.
/// mimalloc rounds them alike, so nothing more is wasted.
const STEPPED_BYTES_MAX: usize = 128;
const STEP_BYTES: usize = 16;
const CLASSES: usize = SizeClass::of(BYTES_MAX).0 + 1;

/// A thread keeps this many bytes of each class, and between 2 and 32 blocks: less than 300 KiB in all.
const KEPT_BYTES: usize = 8 << 10;

/// The blocks of one rounded size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SizeClass(usize);

impl SizeClass {
    /// Returns the class for 1 to [`BYTES_MAX`] bytes.
    #[inline(always)]
    pub(super) const fn of(bytes: usize) -> Self {
        let last = bytes - 1;
        if bytes <= STEPPED_BYTES_MAX {
            return Self(last / STEP_BYTES);
        }
        let doublings = (last.ilog2() - STEPPED_BYTES_MAX.ilog2()) as usize;
        let quarters = last >> (last.ilog2() - 2);
        Self(STEPPED_BYTES_MAX / STEP_BYTES + 4 * doublings + quarters - 4)
    }

    const fn bytes(self) -> usize {
        match self.0.checked_sub(STEPPED_BYTES_MAX / STEP_BYTES) {
            None => (self.0 + 1) * STEP_BYTES,
            Some(above) => ((5 + above % 4) * (STEPPED_BYTES_MAX / 4)) << (above / 4),
        }
    }
}

/// A stack of free blocks of one class. Each begins with the address of the next.
struct Stack {
    top: Cell<*mut c_void>,
    /// The number of blocks that may still be added.
    room: Cell<usize>,
}

impl Stack {
    #[inline(always)]
    fn pop(&self) -> Option<*mut c_void> {
        let block = Some(self.top.get()).filter(|block| !block.is_null())?;
        // SAFETY: the stack owns the block, and `push` has written an address to its start.
        self.top.set(unsafe { block.cast::<*mut c_void>().read() });
        self.room.set(self.room.get() + 1);
        Some(block)
    }

    /// Takes `block`, unless the stack is full.
    ///
    /// # Safety
    /// The block is an unused one of the stack's class.
    #[inline(always)]
    unsafe fn push(&self, block: *mut c_void) -> Option<()> {
        self.room.set(self.room.get().checked_sub(1)?);
        // SAFETY: every block has the size and the alignment of an address.
        unsafe { block.cast::<*mut c_void>().write(self.top.replace(block)) };
        Some(())
    }
}

struct Stacks([Stack; CLASSES]);

impl Stacks {
    const fn new() -> Self {
        let mut stacks = [const { Stack { top: Cell::new(null_mut()), room: Cell::new(0) } }; CLASSES];
        let mut class = 0;
        while class < CLASSES {
            stacks[class].room = Cell::new(match KEPT_BYTES / SizeClass(class).bytes() {
                ..2 => 2,
                32.. => 32,
                blocks => blocks,
            });
            class += 1;
        }
        Self(stacks)
    }
}

impl Drop for Stacks {
    fn drop(&mut self) {
        for block in self.0.iter().flat_map(|stack| std::iter::from_fn(|| stack.pop())) {
            // SAFETY: the block is from `mi_malloc`, and only the stack had it.
            unsafe { mi_free(block) };
        }
    }
}

thread_local! {
    static STACKS: Stacks = const { Stacks::new() };
}

/// Returns a block of `class`, or null if memory is exhausted.
#[inline(always)]
pub(super) fn take(class: SizeClass) -> *mut u8 {
    // The stacks are gone while a thread ends.
    let recent = STACKS.try_with(|stacks| stacks.0[class.0].pop()).ok().flatten();
    // SAFETY: `mi_malloc` takes any size, and aligns every block to a word at least.
    recent.unwrap_or_else(|| unsafe { mi_malloc(class.bytes()) }).cast()
}

/// Frees a block, on any thread.
///
/// # Safety
/// [`take`] has returned it for `class`, and it is not used afterwards.
#[inline(always)]
pub(super) unsafe fn put_back(block: *mut u8, class: SizeClass) {
    // SAFETY: the caller guarantees that the block is unused and of this class.
    let kept = STACKS.try_with(|stacks| unsafe { stacks.0[class.0].push(block.cast()) });
    if kept.ok().flatten().is_none() {
        // SAFETY: it is also from `mi_malloc`, as all that `take` returns.
        unsafe { mi_free(block.cast()) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_size_gets_the_smallest_class_that_holds_it() {
        for bytes in 1..=BYTES_MAX {
            let class = SizeClass::of(bytes);
            assert!(class.bytes() >= bytes && (class.0 == 0 || SizeClass(class.0 - 1).bytes() < bytes), "{bytes}");
        }
    }

    #[test]
    fn a_thread_keeps_a_bounded_amount() {
        let stacks = Stacks::new();
        let bytes: usize = (0..CLASSES).map(|class| stacks.0[class].room.get() * SizeClass(class).bytes()).sum();
        assert!(bytes < 300 << 10, "{bytes}");
    }

    #[test]
    fn the_block_freed_last_is_taken_first() {
        let class = SizeClass::of(700);
        let blocks = [take(class), take(class)];
        assert_ne!(blocks[0], blocks[1]);
        // SAFETY: the blocks are from `take`, and only their addresses are used afterwards.
        blocks.into_iter().for_each(|block| unsafe { put_back(block, class) });
        assert_eq!([take(class), take(class)], [blocks[1], blocks[0]]);
    }
}
