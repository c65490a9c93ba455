//! The memory of the process: its limit, its usage, and the return of freed memory to the system.
//!
//! All services reserve memory from the one [`Memory`] created here.

mod allocator;
mod limit;
mod metrics;
mod resident;
mod spare;

use std::time::Duration;

use skald_config::Config;
use skald_memory::Memory;
use skald_server::Metrics;

pub(crate) use allocator::share_arenas;

/// Interval between samples of memory usage. Two cores can fill about 50 MB in this time, and every allowed limit has
/// that much headroom.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Samples between checks of the allocator's free memory (100 ms). The checks take 0.5 % of a core in an idle process
/// with 20 000 streams. With 250 ms and four times as much free memory allowed, the peak while folding 1.5 GB of lines
/// is 237 MB instead of 200.
const LOOKS_PER_RETURN: u32 = 10;

/// Creates the memory budget from the configured limit, or else that of the container or machine.
pub(crate) fn budget(config: &Config, metrics: &Metrics) -> Memory {
    let limit = match config.common.memory_limit.bytes() {
        0 => limit::of_this_process().unwrap_or(u64::MAX),
        limit => limit,
    };
    let memory = Memory::new(limit);
    metrics.register(|registry| registry.register_collector(Box::new(metrics::Collector(memory.clone()))));
    memory
}

/// Reports usage to `memory` and returns freed memory to the system, until the process exits.
pub(crate) fn watch(memory: Memory) {
    let look = move || {
        let (mut free, resident, mut looks) = (allocator::Free::new(), resident::Resident::open(), 0u32);
        let mut spare = spare::Spare::default();
        loop {
            std::thread::sleep(LOOK_EVERY);
            looks = looks.wrapping_add(1);
            let mut in_use = resident.bytes();
            // Return freed memory first, so that it does not cause a query to be cancelled.
            let short = in_use.is_some_and(|bytes| memory.is_short_with(bytes));
            if short && looks.is_multiple_of(2) || looks.is_multiple_of(LOOKS_PER_RETURN) && spare.is_due(in_use) {
                free.give_back();
                in_use = resident.bytes();
                spare.returned(in_use);
            }
            if let Some(bytes) = in_use {
                memory.observe(bytes);
            }
        }
    };
    // A dedicated thread, because returning memory blocks.
    if let Err(error) = std::thread::Builder::new().name("memory".to_owned()).spawn(look) {
        tracing::warn!(%error, "freed memory is kept, and only what is asked for counts");
    }
}
