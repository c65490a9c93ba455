//! The memory of the process: its limit, its usage, and the return of freed memory to the system.
//!
//! All services reserve memory from the one [`Memory`] created here.

mod allocator;
mod by_size;
mod limit;
mod metrics;
mod pace;
mod pressure;
mod resident;
mod trim_policy;

use std::{
    sync::Arc,
    task::{Wake, Waker},
    thread::{self, Thread},
    time::{Duration, Instant},
};

use skald_config::Config;
use skald_memory::{Memory, Part};
use skald_runtime::restarting_thread;
use skald_server::{MetricRegistry, Metrics};

pub(crate) use allocator::{reuse_buffers, share_arenas};
use pace::{Pace, TICK, TICKS_AT_REST};
use pressure::{Pressure, PressurePolicy, Trim};
use trim_policy::{Sample, TrimPolicy};

/// Time after which an idle thread for blocking work ends. Each holds compression contexts, its stack and pages of the
/// allocator that no other thread can return. The threads take turns, so a longer time lets a trickle of work keep many.
pub(crate) const THREAD_KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Time after a change of size before shrunk caches grow by another step. The work that needed their memory often recurs.
const CACHE_GROWTH_INTERVAL: Duration = Duration::from_secs(2);

/// Interval at which caches evict the entries that were not used in it. Most belong to sections that have been replaced. They
/// would stay until a cache is full, and scattered over the heap they pin half as much again. A daily report keeps its entries.
const UNUSED_ENTRY_INTERVAL: Duration = Duration::from_hours(25);

/// Minimum interval between warnings of evicted queries.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Creates the memory budget from the configured limit, or else that of the container or machine.
pub(crate) fn budget(config: &Config, metrics: &Metrics) -> Memory {
    let limit = match config.common.memory_limit.bytes() {
        0 => limit::of_this_process().unwrap_or(u64::MAX),
        limit => limit,
    };
    let memory = Memory::new(limit);
    let watched = memory.clone();
    metrics.register(|registry| registry.on_scrape(move |scrape| metrics::collect(&watched, scrape)));
    memory
}

/// Reports usage to `memory`, sizes its caches and returns freed memory to the system, until the process exits.
pub(crate) fn watch(memory: Memory) {
    // A dedicated thread, because returning memory blocks.
    let work = move || restarting_thread("memory", || sample_forever(&memory));
    if let Err(error) = thread::Builder::new().name("memory".to_owned()).spawn(work) {
        tracing::warn!(%error, "cannot start the memory monitor: freed memory is not returned, and the limit covers only reservations");
    }
}

/// Ends the wait of a parked thread.
struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

fn sample_forever(memory: &Memory) {
    let (mut free, resident) = (allocator::FreeMemory::new(), resident::Resident::open());
    let (mut policy, mut pressure_policy) = (TrimPolicy::default(), PressurePolicy::default());
    let take = || Sample { resident: resident.bytes(), is_folding: memory.reserved(Part::Folds) > 0 };
    let mut pace = Pace::new(thread::available_parallelism().map_or(1, usize::from));
    let mut ticks = 1;
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut caches_sized = Instant::now();
    let mut unused_evicted = Instant::now();
    let (mut queries_reported, mut may_warn_from) = (memory.queries_ended(), Instant::now());
    loop {
        memory.watch_caches(&waker);
        let parked = Instant::now();
        thread::park_timeout(TICK * ticks);
        let ticks_passed = parked.elapsed().div_duration_f32(TICK).round() as u32;
        if unused_evicted.elapsed() >= UNUSED_ENTRY_INTERVAL {
            memory.evict_unused();
            free.trim();
            unused_evicted = Instant::now();
        }
        let mut sample = take();
        // Return freed memory first, so that it does not cause a query to be cancelled.
        let pressure = Pressure::of(sample.resident, |bytes| memory.is_short_with(bytes));
        let for_pressure =
            pressure_policy.trim_at(if memory.in_grace_period() { pressure.max(Pressure::Near) } else { pressure });
        if let Some(trim) = policy.is_due(sample, ticks_passed).then_some(Trim::All).or(for_pressure) {
            match trim {
                Trim::All => free.trim(),
                Trim::IfGrown => free.trim_if_grown(),
            }
            sample = take();
            policy.record_trim(sample);
        }
        // Freed entries may return less memory than they held, so this can take several steps.
        while memory.shrink_caches(sample.resident.unwrap_or(0)) {
            free.trim();
            sample = take();
            caches_sized = Instant::now();
        }
        if let Some(bytes) = sample.resident {
            memory.observe(bytes);
        }
        let queries = memory.queries_ended() - queries_reported;
        if queries > 0 && Instant::now() >= may_warn_from {
            tracing::warn!(
                queries,
                "the process is short of memory, and has ended queries of the tenants that held the most; raise \
                 common.memory_limit"
            );
            (queries_reported, may_warn_from) = (queries_reported + queries, Instant::now() + WARNING_INTERVAL);
        }
        if caches_sized.elapsed() >= CACHE_GROWTH_INTERVAL {
            memory.grow_caches();
            caches_sized = Instant::now();
        }
        let resident = sample.resident.unwrap_or(0);
        // A grace period lasts for a number of samples.
        ticks = pace.ticks_after(resident, |bytes| !memory.in_grace_period() && !memory.is_short_with(bytes));
        if pace.is_steady() && memory.rest(&waker) {
            ticks = TICKS_AT_REST;
        }
    }
}
