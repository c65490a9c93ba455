//! Decides whose turn it is at a shared resource, and how fast a bucket is asked.
//!
//! - [`Caller`] names those for whom work is done.
//! - [`FairQueue`] orders waiting work by what its owners have used. Schedulers, workers and the governor each have one.
//! - [`Governor`] starts the requests of a process to its bucket.
//!
//! Not here: clocks, waiting and the requests themselves. Times are durations since any fixed moment.
mod caller;
mod fair_queue;
mod governor;

pub use caller::{Caller, Class};
pub use fair_queue::{FairQueue, Order};
pub use governor::{Governor, Interval, Outcome, Pace, Target, Ticket};
