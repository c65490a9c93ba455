//! The compactor's jobs. `round` says which queue runs them, and in which order.
//!
//! - `fix`: rewrites the catalog's own damaged objects.
//! - `seal`: ends the logs of absent writers.
//! - `heal`: replaces or steps over damaged objects.
//! - `fold`: turns flushed objects into deduplicated sections.
//! - `cut`: commits the cutoffs of retention by size.
//! - `expire`: applies retention.
//! - `delete`: applies delete requests.
//! - `review`: keeps the loss records up to date.
//! - `merge`: merges folded sections into fewer, larger ones.
//! - `reformat`: rewrites sections of another segment format, on request.
//! - `summarise`: keeps the summaries of large windows up to date.
//! - `window_filters`: keeps the window filters of large days up to date.
//! - `gc`: deletes unreferenced objects.
//! - `tidy`: archives settled delete requests, and retires ended logs.
//! - `usage`: merges the usage of past days, and applies retention to it. It also deletes old refusals.
//! - `reclaim`: frees the disk of a filesystem store, with the help of the others.
//!
//! Each job is a struct with its own state between rounds, and only `cut` and `reclaim` use others. A job selects the work;
//! [`Context`] rewrites and commits it. Labels such as C2 refer to the protocol in `docs/format/catalog.md`.

mod context;
mod cut;
mod delete;
pub(crate) mod doubt;
mod expire;
mod fix;
mod fold;
mod gc;
mod heal;
mod merge;
mod reclaim;
mod reformat;
mod review;
mod seal;
mod summarise;
mod tidy;
mod usage;
mod window_filters;

pub(crate) use self::{
    context::Context,
    cut::CutJob,
    delete::DeleteJob,
    expire::ExpireJob,
    fix::{FixJob, FlawSearch},
    fold::FoldJob,
    gc::GcJob,
    heal::{HealJob, find_incomplete},
    merge::MergeJob,
    reclaim::DiskReclaimer,
    reformat::{Progress, ReformatJob},
    review::ReviewJob,
    seal::SealJob,
    summarise::SummariseJob,
    tidy::TidyJob,
    usage::UsageJob,
    window_filters::WindowFiltersJob,
};
#[cfg(test)]
pub(crate) use summarise::{Output, update_summary};
