//! Blocking work, clocks, backoff and restarts for all asynchronous code.
//!
//! - [`blocking()`] runs CPU-bound or blocking work off the runtime's threads. A task from [`spawn_roaming`] follows its work there.
//! - [`Clock`] is the wall clock, [`MonotonicClock`] measures leases. Timeouts use [`tokio::time`], which tests can pause.
//! - [`Backoff`] gives the delays between retries, and [`hedged`] repeats a call that is slow or has failed.
//! - [`restarting`] and [`essential`] decide what follows from the panic of a task that the process needs.
//!
//! A simulation controls the first three: it runs blocking work [inline](InlineBlocking), passes its own clock, and pauses
//! tokio's time.

mod backoff;
mod blocking;
mod clock;
mod hedge;
mod panics;
mod roaming;

pub use backoff::Backoff;
pub use blocking::{BlockingError, InlineBlocking, blocking, blocking_and_release};
pub use clock::{Clock, MonotonicClock};
pub use hedge::hedged;
pub use panics::{
    catch_panic, count_panics, essential, failed_task, panic_count, report_failed_task, restarting, restarting_thread,
    task_failure,
};
pub use roaming::{RoamingTask, spawn_roaming};
