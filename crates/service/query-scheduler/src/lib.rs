//! The query scheduler: fair queues per tenant between frontends and queriers.
//!
//! A frontend submits a task and waits for its outcome. A querier connects, announces its CPU slots and receives
//! tasks. Tenants get equal shares of the CPU time. The scheduler never inspects a query: it
//! sees only tasks, tenants, deadlines and queriers. Its state is not persistent, so if it dies, frontends get an error
//! and retry.
//!
//! - `queue`: the fair queue (pure).
//! - `capacity`: the tasks that one querier admits. `query`: what the tasks of a query share (both pure).
//! - `turns`: the queries that run, and those that pause (pure).
//! - `choice`: the queriers that may run a task (pure).
//! - `state`: queued and running tasks, and connected queriers. It never waits.
//! - `queriers`: the background work that finds failed queriers.
//! - `metrics`, `inflight`: the metrics, and the one by which queriers scale.
//! - `service`: the implementation of [`skald_wire::api::SchedulerApi`].
//!
//! # Reading path
//!
//! Fair queuing and adaptive limits, from a task to its requests to the bucket. `docs/decisions/pace.md` has the
//! design.
//!
//! 1. `crates/service/query-scheduler/src/turns.rs`: `assign()` decides which queries run.
//! 2. `crates/service/query-scheduler/src/state/dispatch.rs`: `dispatch()` sends the task whose owners have used least to a querier with free
//!    capacity.
//! 3. `crates/service/querier/src/worker/states.rs`: `sample()` reports the CPU time of each task, and the tasks that wait.
//! 4. `crates/net/server/src/workers/permits.rs`: `grant()` gives a core to the next job that is not paused.
//! 5. `crates/store/blob/src/pacer/read.rs`: `run()` repeats a throttled read, and `hedged()` a slow one.
//! 6. `crates/core/pace/src/governor.rs`: `start_next()` starts a request, and `learn()` adjusts the limits.
//! 7. `crates/store/blob/src/diagnosis/examination.rs`: `compare()` tells an unreadable object from a store that fails.
mod capacity;
mod choice;
mod inflight;
mod metrics;
mod queriers;
mod query;
mod queue;
mod service;
mod state;
mod turns;

pub use service::{QueryScheduler, QuerySchedulerParts};
