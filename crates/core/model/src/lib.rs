//! The core data types: tenants, labels, timestamps and columnar rows.
//!
//! All other crates use these types. This crate is pure: it has no I/O, clock, storage or query language.
//!
//! - [`TenantId`]: the validated owner of a row.
//! - [`Timestamp`]: nanoseconds since the epoch, always `i64`.
//! - [`TimeSet`]: sets of time intervals.
//! - [`Labels`]: one stream's identity; canonical, sorted, cheap to clone.
//! - [`Rows`]: columnar rows of any number of streams, passed between all layers.
//! - [`StreamBatch`]: encoded rows of one stream, passed unchanged from the distributor through the WAL to the
//!   memtable.
//! - [`LineCondition`]: a necessary condition on lines, used to prune pages before they are read.
//! - [`FieldReader`], [`LineShape`], [`ByteSet`]: the fields of lines that a query reads, where these are stored as
//!   columns.
//! - [`ValueSink`], [`Distinct`], [`escapes`]: a field's values, their number and their text, on which segments and
//!   queries agree.
//! - [`Pick`]: a choice of lines for `top`, `context` and cursors.
//! - [`StreamRange`]: a range of streams, used to shard large queries.
//! - [`Writer`], [`CommitVector`]: positions in the ingesters' logs, which readers and the catalog exchange.
//! - [`ErrorCode`]: the kinds of errors that clients and services react to.
//! - [`imported`]: the marks of rows and sections that were imported from Loki.
//! - [`masks`], [`swar`], [`prefetch()`]: fast scans of lines, for pushes, segments and queries.
//! - [`json`]: strings and numbers, for all parsers of JSON.
//! - [`coverage`]: marks by which tests see the fast paths that a query has taken.
//! - [`level`]: the names and the order of log levels.
//! - [`case`]: the forms of a letter in any case.
//! - [`calendar`]: dates as days since the epoch.
//! - [`percent`]: the decoding of query strings and forms.
//!
//! Not here: matchers (they belong to LogQL), on-disk layouts (they belong to `segment`, `wal`, `catalog`).

mod batch;
mod byte_set;
pub mod calendar;
pub mod case;
mod commit;
mod condition;
pub mod coverage;
mod distinct;
mod error_code;
pub mod escapes;
mod fields;
mod hyper_log_log;
pub mod imported;
pub mod json;
mod label_texts;
mod labels;
pub mod level;
mod lines;
pub mod masks;
mod metadata;
pub mod percent;
mod pick;
mod prefetch;
mod row_sums;
mod rows;
mod rows_codec;
mod segment_format;
mod stream_range;
mod stubs;
pub mod swar;
mod tenant;
mod time;
mod time_set;
pub mod varint;

pub use batch::{BatchEncoder, BatchError, BatchId, StreamBatch, StreamBatchBuilder};
pub use byte_set::ByteSet;
pub use commit::{CommitVector, LogPosition, Writer, WriterLists};
pub use condition::LineCondition;
pub use distinct::Distinct;
pub use error_code::ErrorCode;
pub use fields::{
    Converter, ExampleLine, ExampleValue, Excerpt, FIRST_CONTAINER, FieldConditions, FieldLocations, FieldReader,
    Findings, GroupedRows, HashedSlot, HashedString, Hidden, KeyedSlot, KeyedValues, LabelTests, Lacking, LineFilters,
    LineKind, LineShape, LineTest, Members, MetadataRole, MetadataUse, Outcome, PathUse, PathValue, QueryProfile,
    SampleCache, SearchProfile, SearchTree, Searcher, ShapeFields, ShapeUse, Shown, TermConditions, TermProfile,
    TestedSlot, ValueSink, Wanted, WantedPaths, Word,
};
pub use hyper_log_log::{HyperLogLog, SizedHyperLogLog};
pub use label_texts::LabelTexts;
pub use labels::{Labels, LabelsBuilder, is_label_name, write_pairs};
pub use lines::{ColumnBuilder, LineColumn};
pub use metadata::{MetadataBuilder, MetadataCollector, MetadataColumn, MetadataColumns, SparseValue, SparseValues};
pub use pick::{LinePosition, Pick, RankOrder, Ranking};
pub use prefetch::{prefetch, prefetch_ahead};
pub use row_sums::{Grain, RowSums};
pub use rows::{Direction, RowKey, Rows, RowsBuilder, StreamRun};
pub use rows_codec::RowsError;
pub use segment_format::SegmentFormat;
pub use stream_range::StreamRange;
pub use tenant::{TenantId, TenantIdError};
pub use time::Timestamp;
pub use time_set::{TimeRange, TimeSet, common, hull, time_range_ns};

/// Length of the windows in which ingesters and imports write rows. A section never crosses the boundary of a window,
/// so merges never have to split one.
pub const WINDOW_NS: i64 = 2 * 3600 * 1_000_000_000;

/// The label that names a stream's service. It is the primary sort key of streams, so the rows of one service are
/// adjacent in a segment.
pub const SERVICE_NAME_LABEL: &str = "service_name";

/// Value of a stream label that was demoted. Each row of the stream has the real value in its structured metadata,
/// under the label's name.
pub const DEMOTED_VALUE: &str = "__demoted__";

/// Value of [`SERVICE_NAME_LABEL`] for a stream whose labels name no service.
pub const UNKNOWN_SERVICE: &str = "unknown_service";

/// The label that distinguishes the shards of a hot stream.
pub const STREAM_SHARD_LABEL: &str = "__stream_shard__";

/// The metadata key that carries the level of a line.
pub const DETECTED_LEVEL: &str = "detected_level";

/// The tenant of every request if `auth_enabled` is off. It is Loki's, so data sources and overrides keep working.
pub const NO_AUTH_TENANT: &str = "fake";

/// Maximum size of a message between services. It also limits a push, which is forwarded as one message.
pub const MESSAGE_BYTES_MAX: usize = 128 << 20;
