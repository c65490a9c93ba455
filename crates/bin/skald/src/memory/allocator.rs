//! Tuning of the C library's allocator, which retains some freed memory.

/// Uses one arena per core instead of eight, unless `MALLOC_ARENA_MAX` is set.
///
/// Large jobs run on any of many threads, and each arena retains the memory freed in it. Pushing and folding 1 GB of
/// lines on two cores peaks at 286 to 324 MB with eight arenas per core, and at 212 MB with one.
pub(crate) fn share_arenas() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if std::env::var_os("MALLOC_ARENA_MAX").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        // SAFETY: `mallopt` takes two integers and rejects unknown ones.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, cores.try_into().unwrap_or(libc::c_int::MAX)) };
    }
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
    /// By itself the allocator trims only the end of an arena. Nearly all of a flushed memtable would stay resident,
    /// while a fold on other threads takes additional memory from another arena.
    pub(super) fn trim(&mut self) {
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

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn free_bytes() -> usize {
    // SAFETY: `mallinfo2` has no arguments and only reads the allocator's tables, under their locks.
    unsafe { libc::mallinfo2() }.fordblks
}
