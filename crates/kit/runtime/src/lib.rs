//! Blocking work, clocks and backoff for all asynchronous code.
//!
//! - [`blocking()`] runs CPU-bound or blocking work off the runtime's threads.
//! - [`Clock`] is the wall clock, [`MonotonicClock`] measures leases. Timeouts use [`tokio::time`], which tests can pause.
//! - [`Backoff`] gives the delays between retries.
//!
//! A simulation controls all three: it runs blocking work [inline](InlineBlocking), passes its own clock, and pauses
//! tokio's time.

mod backoff;
mod blocking;
mod clock;

pub use backoff::Backoff;
pub use blocking::{BlockingError, InlineBlocking, blocking};
pub use clock::{Clock, MonotonicClock};
