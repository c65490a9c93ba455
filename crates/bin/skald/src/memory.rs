//! The memory of the process: its limit, its usage, and the return of freed memory to the system.
//!
//! All services reserve memory from the one [`Memory`] created here.

mod allocator;
mod limit;
mod metrics;
mod resident;
mod trim_policy;

use std::time::Duration;

use skald_config::Config;
use skald_memory::Memory;
use skald_server::Metrics;

pub(crate) use allocator::share_arenas;

/// Interval between samples of memory usage. Two cores can fill about 50 MB in this time, and every allowed limit has
/// that much headroom.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Samples between checks of the allocator's free memory (100 ms). The checks take 0.5 % of a core in an idle process
/// with 20 000 streams. With 250 ms and four times as much free memory allowed, the peak while folding 1.5 GB of lines
/// is 237 MB instead of 200.
const SAMPLES_PER_TRIM_CHECK: u32 = 10;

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
    // A dedicated thread, because returning memory blocks.
    if let Err(error) = std::thread::Builder::new().name("memory".to_owned()).spawn(move || sample_forever(&memory)) {
        tracing::warn!(%error, "freed memory is kept, and only what is asked for counts");
    }
}

fn sample_forever(memory: &Memory) {
    let (mut free, resident, mut samples) = (allocator::FreeMemory::new(), resident::Resident::open(), 0u32);
    let mut policy = trim_policy::TrimPolicy::default();
    loop {
        std::thread::sleep(SAMPLE_INTERVAL);
        samples = samples.wrapping_add(1);
        let mut in_use = resident.bytes();
        // Return freed memory first, so that it does not cause a query to be cancelled.
        let short = in_use.is_some_and(|bytes| memory.is_short_with(bytes));
        if short && samples.is_multiple_of(2) || samples.is_multiple_of(SAMPLES_PER_TRIM_CHECK) && policy.is_due(in_use)
        {
            free.trim();
            in_use = resident.bytes();
            policy.record_trim(in_use);
        }
        if let Some(bytes) = in_use {
            memory.observe(bytes);
        }
    }
}
