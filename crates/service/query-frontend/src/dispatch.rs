//! Runs tasks at queriers.
//!
//! [`dispatcher`] sends one task through one of the [`schedulers`], within the request's scope and deadline. [`task_kind`]
//! and [`output`] give each kind of task its typed output, and [`join`] combines the outputs of several tenants.
//! [`old_queriers`] says which results are refused during a rollout.
//!
//! A querier refuses a task that is too large before it reads any rows. [`steps`] then divides a metric task by time,
//! [`shards`] divides it by streams, and [`listing`] divides a streams task. [`split`] has the boundaries in time.

mod dispatcher;
mod join;
mod listing;
mod old_queriers;
mod output;
mod schedulers;
mod shards;
pub(crate) mod split;
mod steps;
mod task_kind;
mod totals;

pub(crate) use dispatcher::Dispatcher;
pub(crate) use listing::{check_size, run_listing, run_listings};
pub(crate) use output::{Limited, TaskOutput};
pub use schedulers::Schedulers;
pub(crate) use shards::{distribution_of, metric_outcome, run_metric_task};
pub(crate) use steps::{StepResults, compute_steps};
pub(crate) use totals::IndexStats;
