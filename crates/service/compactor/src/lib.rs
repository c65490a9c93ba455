//! The compactor: folds the ingesters' logs into deduplicated segments, merges these, and removes expired and deleted
//! rows.
//!
//! A fold reads the newest root and the logs above it, merges the flushed sections of each tenant and window, drops
//! duplicates, writes the result to packs and commits the next root. The ring only suggests which compactor should do
//! what. The next root generation is the fence, so any number of compactors may run.
//!
//! Modules, from the bottom up:
//!
//! - `time`: the trusted time. `disk`, `other_files`, `overlaps`: how full a disk may get, what else fills it, and which runs may be copies.
//! - `rule_sets`, `recorder`, `pending`: the recent retention settings, their record in the bucket, and their pending changes.
//! - `rules`, `sizes`, `indexes`, `kept_rows`: retention and delete requests, batched reads of section indexes, and counts
//!   of the rows that stay.
//! - `state`: a compactor's view of the catalog, with refresh and commit. Independent of the jobs.
//! - `inspect`: finds the unreadable rows of an object.
//! - `rewrite`: sections in, packs out. Selects no work and commits nothing.
//! - `jobs`: one module each for seal, heal, fold, expire, delete, review, merge and garbage collection.
//! - `neighbours`, `division`, `notify`: input from gossip, the share of the work, and announcements of new roots.
//! - `observation`: the reads before a fold is planned.
//! - `round`, `worker`, `queues`: the order of the jobs, and the three tasks that run them.
//! - `api`: the HTTP routes, including Loki's delete API.
//! - `service`: [`Compactor`], which wires the parts together as [`CompactorConfig`] says.
//!
//! Invariants:
//!
//! - Nothing is visible before its root is committed.
//! - A SEAL is deleted only after a root has retired its log, and a delete record only once an archive has it.
//! - An object is never deleted while a root younger than the grace period references it, unless the store is
//!   nearly full.
//! - Rows are removed only by the trusted time, and only if all of the last day's retention settings let them go,
//!   unless the disk is nearly full.
//! - Unreadable rows leave the catalog only together with a loss record.
//! - A job that is killed, fails or loses its generation leaves only garbage objects behind.

mod api;
mod background;
mod config;
mod deletions;
mod disk;
mod division;
mod error;
mod floors;
mod ids;
mod indexes;
mod inspect;
mod jobs;
mod kept_rows;
mod metrics;
mod neighbours;
mod notify;
mod observation;
mod other_files;
mod overlaps;
mod pending;
mod queues;
mod recorder;
mod rewrite;
mod round;
mod rule_sets;
mod rules;
mod schedule;
mod service;
mod sizes;
mod state;
mod summary;
#[cfg(test)]
mod tests;
mod time;
mod worker;

pub use config::CompactorConfig;
pub use disk::DiskSpace;
pub use error::CompactError;
pub use ids::{RandomIds, random_ids};
pub use notify::{Announce, MarkSealed};
pub use rule_sets::CurrentLimits;
pub use service::{Compactor, CompactorParts};
pub use sizes::MeasureDisk;
pub use summary::FoldSummary;
