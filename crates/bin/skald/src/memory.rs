//! The memory of the process: how much there is, how much is in use, and what the allocator keeps.
//!
//! Services take theirs from one [`Memory`], made here.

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

/// Between two looks at how much is in use: two cores can fill some 50 MB meanwhile, which every allowed limit has room
/// for.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Looks between two at what the allocator keeps (100 ms), which take half a percent of a core in an idle process with
/// 20 000 streams. With 250 ms, and four times as much that may be free, 1.5 GB of lines that are folded meanwhile take
/// 237 MB at their peak instead of 200.
const LOOKS_PER_RETURN: u32 = 10;

/// The budget of this process, as configured or as its container or machine has it.
pub(crate) fn budget(config: &Config, metrics: &Metrics) -> Memory {
    let limit = match config.common.memory_limit.bytes() {
        0 => limit::of_this_process().unwrap_or(u64::MAX),
        limit => limit,
    };
    let memory = Memory::new(limit);
    metrics.register(|registry| registry.register_collector(Box::new(metrics::Collector(memory.clone()))));
    memory
}

/// Tells `memory` how much is in use, and gives back what is free, until the process ends.
pub(crate) fn watch(memory: Memory) {
    let look = move || {
        let (mut free, resident, mut looks) = (allocator::Free::new(), resident::Resident::open(), 0u32);
        let mut spare = spare::Spare::default();
        loop {
            std::thread::sleep(LOOK_EVERY);
            looks = looks.wrapping_add(1);
            let mut in_use = resident.bytes();
            // Freed memory goes back first, so that no query ends for it.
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
    // A thread of its own: giving back blocks.
    if let Err(error) = std::thread::Builder::new().name("memory".to_owned()).spawn(look) {
        tracing::warn!(%error, "freed memory is kept, and only what is asked for counts");
    }
}
