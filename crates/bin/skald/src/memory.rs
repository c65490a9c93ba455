//! The memory of the process: its limit, its usage, and the return of freed memory to the system.
//!
//! All services reserve memory from the one [`Memory`] created here.

mod allocator;
mod by_size;
mod limit;
mod metrics;
mod pace;
mod pressure;
mod recent_blocks;
mod resident;
mod trim_policy;

use skald_config::Config;
use skald_memory::{Memory, Part};
use skald_server::Metrics;

pub(crate) use allocator::{reuse_buffers, share_arenas};
use pace::{Pace, TICK};
use pressure::{Pressure, PressurePolicy, Trim};
use trim_policy::{Sample, TrimPolicy};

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
    let (mut free, resident) = (allocator::FreeMemory::new(), resident::Resident::open());
    let (mut policy, mut pressure_policy) = (TrimPolicy::default(), PressurePolicy::default());
    let take = || Sample { resident: resident.bytes(), is_folding: memory.reserved(Part::Folds) > 0 };
    let mut pace = Pace::new(std::thread::available_parallelism().map_or(1, usize::from));
    let mut ticks = 1;
    loop {
        std::thread::sleep(TICK * ticks);
        let mut sample = take();
        // Return freed memory first, so that it does not cause a query to be cancelled.
        let pressure = Pressure::of(sample.resident, |bytes| memory.is_short_with(bytes));
        let for_pressure =
            pressure_policy.trim_at(if memory.in_grace_period() { pressure.max(Pressure::Near) } else { pressure });
        if let Some(trim) = policy.is_due(sample, ticks).then_some(Trim::All).or(for_pressure) {
            match trim {
                Trim::All => free.trim(),
                Trim::IfGrown => free.trim_if_grown(),
            }
            sample = take();
            policy.record_trim(sample);
        }
        if let Some(bytes) = sample.resident {
            memory.observe(bytes);
        }
        let resident = sample.resident.unwrap_or(0);
        // A grace period lasts for a number of samples.
        ticks = pace.ticks_after(resident, |bytes| !memory.in_grace_period() && !memory.is_short_with(bytes));
    }
}
