//! The query scheduler: fair queues per tenant between frontends and queriers.
//!
//! A frontend submits a task and waits for its outcome. A querier connects, announces its CPU slots and receives
//! tasks. Tenants get equal shares of the time in these slots. The scheduler never inspects a query: it
//! sees only tasks, tenants, deadlines and queriers. Its state is not persistent, so if it dies, frontends get an error
//! and retry.
//!
//! - `queue`: the fair queue (pure).
//! - `capacity`: the tasks that one querier admits. `query`: what the tasks of a query share (both pure).
//! - `places`: the queries that may begin (pure).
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
//! 1. `crates/service/query-scheduler/src/state/dispatch.rs`: `dispatch()` sends the task whose owners have used least to a querier with free
//!    capacity.
//! 2. `crates/service/querier/src/worker/states.rs`: `sample()` finds the tasks that wait, whose CPU slots go to
//!    others.
//! 3. `crates/net/server/src/workers/permits.rs`: `grant()` gives a core to the next job.
//! 4. `crates/store/blob/src/pacer/read.rs`: `run()` repeats a throttled read, and `hedged()` a slow one.
//! 5. `crates/core/pace/src/governor.rs`: `start_next()` starts a request, and `learn()` adjusts the limits.
//! 6. `crates/store/blob/src/diagnosis/examination.rs`: `compare()` tells an unreadable object from a store that fails.
mod capacity;
mod choice;
mod inflight;
mod metrics;
mod places;
mod queriers;
mod query;
mod queue;
mod service;
mod state;

pub use service::{QueryScheduler, QuerySchedulerParts};
