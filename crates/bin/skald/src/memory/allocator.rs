//! Tuning of the allocators, which retain some freed memory.
#![allow(unsafe_code, reason = "calls the C functions of the allocators")]

/// Gives the C library's allocator one arena per four cores instead of eight per core, unless `MALLOC_ARENA_MAX` is set.
///
/// Large jobs run on any of many threads, and each arena retains the memory freed in it. Only large blocks come from
/// these arenas, so threads rarely wait for each other.
pub(crate) fn share_arenas() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if std::env::var_os("MALLOC_ARENA_MAX").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let arenas = cores.div_ceil(4);
        // SAFETY: `mallopt` takes two integers and rejects unknown ones.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, arenas.try_into().unwrap_or(libc::c_int::MAX)) };
    }
}

/// Size up to which blocks are reused from the start.
const REUSED_BLOCK_BYTES: usize = 8 << 20;

/// Makes the C library's allocator keep the buffers of one push for the next, whose pages would otherwise all fault again.
///
/// It retains twice the size of the largest block that it has freed. Setting that threshold with `mallopt` would stop it from
/// rising further.
pub(crate) fn reuse_buffers() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(REUSED_BLOCK_BYTES)));
}

/// Freed bytes that the allocator may retain while memory is short: the amount that pushes free and reuse at once.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
const FREE_BYTES_MAX: usize = 4 << 20;

/// Low-water mark of the allocator's free memory since the last trim.
pub(super) struct FreeMemory {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    lowest: usize,
}

impl FreeMemory {
    pub(super) const fn new() -> Self {
        Self {
            #[cfg(all(target_os = "linux", target_env = "gnu"))]
            lowest: usize::MAX,
        }
    }

    /// Returns freed memory to the system. Blocks.
    ///
    /// By itself the C library trims only the end of an arena. Nearly all of a flushed memtable would stay resident,
    /// while a fold on other threads takes additional memory from another arena.
    pub(super) fn trim(&mut self) {
        trim_small_blocks();
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        {
            // SAFETY: `malloc_trim` takes an integer and touches only unused pages.
            unsafe { libc::malloc_trim(0) };
            self.lowest = free_bytes();
        }
    }

    /// Trims if much was freed. This is cheap enough for frequent calls, but misses memory that was reused and freed
    /// again between two of them.
    pub(super) fn trim_if_grown(&mut self) {
        trim_small_blocks();
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        {
            let free = free_bytes();
            self.lowest = self.lowest.min(free);
            // Trimmed memory still counts as free, so only growth above the low-water mark is newly freed.
            if free - self.lowest > FREE_BYTES_MAX {
                self.trim();
            }
        }
    }
}

/// Returns mimalloc's unused pages. By itself it waits for a second, and then for further allocations.
fn trim_small_blocks() {
    // SAFETY: `mi_collect` may be called on any thread, and touches only unused pages.
    unsafe { libmimalloc_sys::mi_collect(true) };
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn free_bytes() -> usize {
    // SAFETY: `mallinfo2` has no arguments and only reads the allocator's tables, under their locks.
    unsafe { libc::mallinfo2() }.fordblks
}
