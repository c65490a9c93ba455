//! The words of the field, as types: tenants, labels, timestamps, rows in columns.
//!
//! Everything else in the project speaks in these types. The crate is pure: it knows no I/O, no
//! clock, no storage and no query language. Where to look:
//!
//! - [`TenantId`]: who owns a row; its character rules.
//! - [`Timestamp`]: nanoseconds since the epoch, always `i64`.
//! - [`TimeSet`]: stretches of time, and what is left of them.
//! - [`Labels`]: one stream's identity; canonical, sorted, cheap to clone.
//! - [`Rows`]: rows of any number of streams, column by column: what every layer hands to the next.
//! - [`StreamBatch`]: rows of one stream as the bytes that travel from the distributor through the
//!   write-ahead log into the memtable without being re-encoded.
//! - [`LineCondition`]: what a line must contain to be wanted, which prunes pages before they are read.
//! - [`FieldReader`], [`LineShape`]: the fields of lines that a query reads, where these are stored as columns.
//! - [`StreamRange`]: neighbouring streams, in which large queries are divided.
//! - [`Writer`], [`CommitVector`]: positions in the ingesters' logs, which readers and the catalog exchange.
//!
//! Not here: matchers (they belong to LogQL), on-disk layouts (they belong to `segment`, `wal`, `catalog`).

mod batch;
mod commit;
mod condition;
mod fields;
mod label_texts;
mod labels;
mod lines;
mod metadata;
mod rows;
mod rows_codec;
mod stream_range;
mod stubs;
mod tenant;
mod time;
mod time_set;
pub mod varint;

pub use batch::{BatchEncoder, BatchError, BatchId, StreamBatch, StreamBatchBuilder};
pub use commit::{CommitVector, LogPosition, Writer};
pub use condition::LineCondition;
pub use fields::{ExampleLine, ExampleValue, FieldReader, GroupedRows, KnownSamples, LineKind, LineShape, ShapeUse};
pub use label_texts::LabelTexts;
pub use labels::{Labels, LabelsBuilder, is_label_name, write_pairs};
pub use lines::{ColumnBuilder, LineColumn};
pub use metadata::{MetadataBuilder, MetadataCollector, MetadataColumn, MetadataColumns, SparseValue, SparseValues};
pub use rows::{Direction, RowKey, Rows, RowsBuilder, StreamRun};
pub use rows_codec::RowsError;
pub use stream_range::StreamRange;
pub use tenant::{TenantId, TenantIdError};
pub use time::Timestamp;
pub use time_set::{Stretch, TimeSet};

/// The label that names the service of a stream; it leads the sort order of streams, so that one
/// service's rows lie side by side in a segment.
pub const SERVICE_NAME_LABEL: &str = "service_name";
