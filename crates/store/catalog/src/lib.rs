//! The catalog: records in the bucket which sections of a shard exist, and defines the protocol for changing that.
//!
//! A flushed object is its own commit (`log/<writer>/<seq>`). A root lists the folded sections and the position up to
//! which each log is consumed. A [`View`] combines both. There is no database and no compare-and-swap: every change
//! creates an object that can be created only once. `docs/format/catalog.md` describes the layouts, the protocol and
//! the effect of a crash after each step.
//!
//! A *writer* is an ingester with one volume, under an id of its own. Its *log* is its flushed objects, numbered without
//! gaps, and a *SEAL* ends it. The objects above the position that the root has consumed are *unfolded*.
//!
//! Each module imports only those above it, and `error`. These do no I/O:
//!
//! - [`keys`]: object keys in the bucket.
//! - `checksums`: a check of an object that decodes no page.
//! - `state`: a [`Root`] with all that it stores, and the [`Change`] that leads to the next one.
//! - `view`: the sections visible to a reader, and the log positions that they cover.
//! - `plan`: the plans of folds, merges, seals and garbage collection.
//!
//! These use the bucket:
//!
//! - `client`: the [`Catalog`], which reads and commits roots. The modules below add their methods to it.
//! - `records`: the objects beside the roots, such as the [`DeleteLedger`] and the [`ClusterId`].
//! - `log`: the logs of flushed objects, to which a [`LogWriter`] commits.
//! - `recover`: recovery from missing or corrupt objects, while the cluster runs.
//! - `audit`: an [`Audit`] of the whole bucket against its catalog.
//! - `repair`: a [`Repair`] of the losses that an audit has found.
//!
//! Not here: merging rows (`segment`, `compactor`), serving views (`index-gateway`), deleting objects (`compactor`).

mod audit;
mod checksums;
mod client;
mod error;
pub mod keys;
mod log;
mod plan;
mod records;
mod recover;
mod repair;
mod state;
mod view;

pub use audit::{Audit, LiveObject, Loss, LossKind, ObjectCheck, Overlap, Role, check_object};
pub use checksums::matches_checksums;
pub use client::{COMMITS_MAX, Capacity, Catalog, RootCursor, RootOutcome, Stored, format_range};
pub use error::CatalogError;
pub use keys::{SHARD_ZERO, Shard};
pub use log::{
    Bucket, CommitOutcome, Correction, FlushBody, FlushOutcome, Gap, LogEnd, LogListing, LogRead, LogWriter, MISSING,
    MISSING_OBJECTS_MAX, Registration, Remedy, Volume, WatermarkRecord, corruption_cause, decode_seal_archive,
};
pub use plan::{
    Absence, DayShape, FoldPolicy, GRACE, Garbage, MergeGroup, MergeJob, MergePolicy, MergeReason, NewDays, References,
    UnfoldedItem, by_object, day_of, dead_bytes, kept_after, oldest_kept, plan_days, plan_fold, plan_merges,
    plan_moves, raise_cutoffs,
};
pub use records::{
    Archived, ClusterId, DeleteInForce, DeleteLedger, DeleteStatus, Postdated, TimeRecord, decode_delete_archive,
};
pub use recover::{Flaw, FlawKind};
pub use repair::{Action, Repair, Step};
pub use skald_model::WINDOW_NS;
pub use state::{
    Change, Closed, CommitId, Content, Cutoffs, DELTA_BYTES_MAX, DeleteChange, DeleteHistory, DeleteId, DeleteRequest,
    Entry, EntryKey, EntryTable, Extent, FormatError, HarmlessRise, KeepClass, LossRecord, LossState, LossSubject,
    PAGE_BYTES_MAX, PageRef, Root, RootAge, age, decode_page, decode_seal, encode_page, encode_seal, is_seal,
    needs_spill, read_page, replicas_cover, spill, touched_pages,
};
pub use view::{LogObject, UnfoldedObject, View, ViewSection};
