//! Import of a Loki bucket into Skald's catalog, day by day and newest first.
//!
//! An import is idempotent: rows are compared with those that Skald already stores, and only new ones are written. The
//! journal of imported chunks merely saves work, so a crash at any point loses and duplicates nothing.
//! `docs/format/import.md` has the protocol.
//!
//! - [`import`]: the loop over days. [`Settings`], [`Destination`] and [`Source`] are its input, [`Event`] its output.
//! - `plan`: joins a day's index files with the `journal`, and orders the missing chunks as segments need them.
//! - `pipeline`: fetches, decodes, deduplicates, writes and commits the planned chunks.
//! - `snapshot`: the part of Skald's catalog that a day is compared with, and the windows and runs to write to.
//! - [`Ingesters`]: the wait for pushed rows to reach the bucket, where the snapshot sees them.
//! - [`Appender`], [`Existing`]: the commit into a running cluster, which restores from a backup use too.
//! - `cache`, `sort`: temporary files that keep memory bounded.
//!
//! Not here: Loki's formats (`skald-loki-bucket`), configuration files and the terminal (`skaldctl`).
mod append;
mod cache;
mod context;
mod error;
mod importer;
mod ingesters;
mod journal;
mod part;
mod pipeline;
mod plan;
mod records;
mod report;
mod retry;
mod settings;
mod snapshot;
mod sort;
mod source;

pub use append::{Appender, Existing, deletes_applied};
pub use error::ImportError;
pub use importer::import;
pub use ingesters::Ingesters;
pub use report::{Amount, ChunkCounts, DayReport, Event, LineCounts, Observer, Requests};
pub use retry::{Transient, retry};
pub use settings::{Budgets, Destination, Settings, Share};
pub use source::{Bucket, Location, Source};
