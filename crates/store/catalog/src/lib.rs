//! The catalog: records in the bucket which sections of a shard exist, and defines the protocol for changing that.
//!
//! A flushed object is its own commit (`log/<writer>/<seq>`). A root lists the folded sections and the position up to
//! which each log is consumed. A [`View`] combines both. There is no database and no compare-and-swap: every change
//! creates an object that can be created only once. `docs/format/catalog.md` describes the layouts, the protocol and
//! the effect of a crash after each step.
//!
//! - [`keys`]: object keys in the bucket.
//! - [`Root`], [`Entry`], [`PageRef`], [`DeleteRequest`]: the stored state. [`Change`]: the input of a commit.
//! - [`DeleteLedger`]: the lasting record of delete requests, outside the roots.
//! - [`LossRecord`]: a lost or damaged object, and what became of its rows.
//! - [`Content`]: a root with its pages in memory.
//! - [`View`]: the sections visible to a reader, and the log positions that they cover.
//! - [`plan_fold`], [`plan_merges`], [`plan_moves`], [`Absence`], [`Garbage`]: pure planning of folds, merges, moves,
//!   seals and garbage collection.
//! - [`Catalog`]: reads and commits over a bucket. [`RootCursor`]: follows the newest root.
//! - [`Audit`]: an audit of the whole bucket against its catalog. [`Repair`]: plans and applies the remedies.
//! - [`Flaw`], [`Root::is_stand_in`]: damage to the catalog's own objects, with and without a copy.
//! - [`LogWriter`]: an ingester's commits, and the check of its volume against the bucket.
//! - [`WatermarkRecord`]: the end of a log, which outlasts the loss of its last objects.
//! - [`PeriodRecord`]: the retention periods that have held.
//! - [`TimeRecord`]: the readings of the bucket's clock, against which compactors check it.
//! - [`Catalog::formats`]: the segment formats of stored sections.
//!
//! Not here: merging rows (`segment`, `compactor`), serving views (`index-gateway`), deleting objects (`compactor`).
mod absence;
mod age;
mod audit;
mod change;
mod client;
mod cluster;
mod commit;
mod content;
mod cursor;
mod delete_ledger;
mod deletes;
mod entry;
mod envelope;
mod error;
mod formats;
mod gc;
pub mod keys;
mod lineage;
mod log;
mod log_damage;
mod log_writer;
mod loss;
mod loss_store;
mod mend;
mod newest;
mod outline;
mod page;
mod period_record;
mod plan;
mod recover;
mod repair;
mod retired;
mod root;
#[cfg(test)]
mod samples;
mod seal;
mod spill;
mod time_record;
mod usage;
mod view;
mod watermark;

pub use absence::Absence;
pub use age::age;
pub use audit::{Audit, LiveObject, Loss, LossKind, ObjectCheck, Overlap, Role, check_object, matches_checksums};
pub use change::Change;
pub use client::Catalog;
pub use cluster::ClusterId;
pub use commit::RootOutcome;
pub use content::Content;
pub use cursor::{COMMITS_MAX, RootCursor};
pub use delete_ledger::{Archived, DeleteInForce, DeleteLedger, Standing, decode_delete_archive};
pub use deletes::{DeleteChange, DeleteHistory, DeleteId, DeleteRequest};
pub use entry::{Entry, EntryKey, KeepClass};
pub use envelope::FormatError;
pub use error::CatalogError;
pub use formats::format_range;
pub use gc::{GRACE, Garbage, References, RootAge, oldest_kept};
pub use keys::{SHARD_ZERO, Shard};
pub use log::{FlushBody, FlushOutcome};
pub use log_damage::{LogRead, MISSING, MISSING_OBJECTS_MAX, damage_cause};
pub use log_writer::{Bucket, CommitOutcome, Correction, Gap, LogEnd, LogWriter, Volume};
pub use loss::{Extent, LossRecord, LossState, LossSubject, replicas_cover};
pub use mend::{Flaw, FlawKind};
pub use outline::Registration;
pub use page::{EntryTable, PageRef, decode_page, encode_page, read_page};
pub use period_record::{PeriodRecord, PeriodState};
pub use plan::{
    FoldPolicy, MergeGroup, MergeJob, MergePolicy, MergeReason, UnfoldedItem, by_object, day_of, dead_bytes,
    kept_after, plan_days, plan_fold, plan_merges, plan_moves, raise_cutoffs,
};
pub use repair::{Action, Repair, Step};
pub use retired::decode_seal_archive;
pub use root::{Closed, CommitId, Cutoffs, HarmlessRise, Root};
pub use seal::{decode_seal, encode_seal, is_seal};
pub use skald_model::WINDOW_NS;
pub use spill::{DELTA_BYTES_MAX, PAGE_BYTES_MAX, needs_spill, spill, touched_pages};
pub use time_record::{Postdated, TimeRecord};
pub use usage::Stored;
pub use view::{LogObject, UnfoldedObject, View, ViewSection};
pub use watermark::{LogListing, WatermarkRecord};
