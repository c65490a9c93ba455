//! The columnar segment format, in which rows are stored in the bucket.
//!
//! Flushed log objects and folded segments share one container: sections of sorted rows, an index region for each
//! section, and a directory at the end. `docs/format/segment.md` and `segment-2.md` specify every byte.
//!
//! The entry points are:
//!
//! - [`ObjectWriter`]: writes sorted rows as an object, with one page, or one group of stored pages, in memory at a time.
//! - [`Directory`], [`SectionEntry`]: the contents of an object, stored in the catalog and pushed by RPC.
//! - [`SectionIndex`], [`plan_read`], [`PageRead`]: plan the byte ranges of a query and decode rows from them.
//! - [`Streams`]: selects and groups streams by the codes of their labels. [`StreamIndex`] loads only some of them.
//! - [`PageReader`]: runs a [`PageOperation`] on a page, or names the bytes that it lacks. It searches and groups rows by
//!   their fields, without restoring the lines.
//! - [`FilterPlan`]: finds the pages that can contain a matching line.
//! - [`UnitWriter`], [`UnitLookup`]: the same for many sections at once, without their indexes.
//! - [`WordQuery`], [`VocabularyLookup`]: the rows that have a word, from the full-text index.
//! - [`SketchPlan`]: the fields of pages with their types and numbers of values, without reading the pages.
//! - [`Histogram`]: rows and bytes by stream, minute and level, from the index alone.
//! - [`Summary`], [`SummaryWriter`]: the streams and counts of all sections of a window, as an object of its own.
//! - [`sort_rows`], [`merge()`]: sort and deduplicate rows.
//! - [`verify()`], [`describe()`]: check a whole object, and describe it for people.
//! - [`Walk`]: the rows that are left of a damaged object, and those that are lost.
//!
//! The modules, each of which uses only those above it:
//!
//! | Module | Job |
//! |---|---|
//! | `encoding` | compresses and encodes bytes, numbers and texts |
//! | `rows` | sorts, merges and deduplicates rows in memory |
//! | `object` | lays out an object: its directory, sections and pages |
//! | `columns` | describes a page whose lines are stored as shapes and columns |
//! | `indexes` | counts rows, and rules out pages, without reading them |
//! | `section`, `summary` | store these structures for one section, and for a window |
//! | `select` | selects the pages and chunks that a query may read |
//! | `plan` | compiles a query to the columns that it reads in one page |
//! | `execute` | runs such a plan on the fetched bytes |
//! | `read` | asks for the bytes of a plan, and then for its answer |
//! | `write`, `inspect` | write, verify and describe objects |
//!
//! The crate does no I/O (callers fetch the ranges) and is unaware of object keys, the catalog and matchers. Every
//! decoder is safe on hostile input: it returns a [`SegmentError`], never panics, and allocates only in proportion to
//! its input.
//!
//! # Example
//!
//! Write an object with one section, and read one stream from the object:
//!
//! ```
//! use std::ops::Range;
//!
//! use bytes::Bytes;
//! use skald_model::{CommitVector, Labels, RowsBuilder, TenantId, Timestamp};
//! use skald_segment::{Columns, Level, ObjectWriter, SectionIndex, SectionKey, WriterOptions, plan_read, sort_rows};
//!
//! let mut rows = RowsBuilder::new();
//! rows.push(&Labels::from_pairs([("app", "shop")]), Timestamp(10), 1, b"order placed", []);
//! rows.push(&Labels::from_pairs([("app", "mail")]), Timestamp(20), 2, b"receipt sent", []);
//!
//! let key = SectionKey { shard: 0, tenant: TenantId::new("acme")?, window_start: Timestamp(0), window_len: 100 };
//! let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default())?;
//! writer.begin_section(key, Level::FLUSHED, 1, CommitVector::default())?;
//! for sorted in sort_rows(vec![rows.finish()]) {
//!     writer.push(&sorted)?;
//! }
//! let (object, directory) = writer.finish(None)?;
//!
//! // A querier would fetch these ranges from the bucket.
//! let object = Bytes::from(object);
//! let fetch = |range: &Range<u64>| object.slice(range.start as usize..range.end as usize);
//!
//! let section = &directory.sections[0];
//! let index = SectionIndex::decode(section, &fetch(&section.index))?;
//! let is_shop = |labels: &Labels| labels.get("app") == Some("shop");
//! let plan = plan_read(&index, &is_shop, Timestamp(0), Timestamp(100), &Columns::ALL);
//! let page = &plan.pages[0];
//! let found = page.decode(&Vec::from_iter(page.ranges.iter().map(fetch)))?;
//! assert_eq!((found.len(), found.lines.get(0)), (1, &b"order placed"[..]));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
mod columns;
mod encoding;
mod error;
mod execute;
mod indexes;
mod inspect;
mod object;
mod plan;
mod read;
mod rows;
mod section;
mod select;
mod summary;
mod write;

pub use columns::{DecodedPart, PartCache};
pub use encoding::chunk_encoding::range::{Prefix, ValueRange};
pub use encoding::codec::Codec;
pub use error::{Fault, Location, SegmentError, WriteError};
pub use execute::{Matching, Selection};
pub use indexes::filter::{
    FilterPlan, FilterResult, PageFacts, Requirement, TextFilters, Transposer, Unit, UnitExtent, UnitList, UnitLookup,
    UnitRun, UnitWriter, Verdict,
};
pub use indexes::full_text::{FullTextCheck, FullTextIndex, PageHits, PostingLookup, VocabularyLookup, WordQuery};
pub use indexes::histogram::{Histogram, HistogramCell};
pub use indexes::sketch::ValueSketch;
pub use indexes::streams::{Grouping, LabelTest, Stream, StreamBlock, StreamMeta, StreamSet, Streams};
pub use inspect::describe::{ColumnShare, Description, describe};
pub use inspect::verify::{Verification, verify, verify_checksums};
pub use inspect::walk::{DamagedRows, Finding, Walk};
pub use object::adopt::is_worth_adopting;
pub use object::directory::{CommitInfo, Directory, DirectoryRead, Receipt};
pub use object::entry::{Level, SectionEntry, SectionKey};
pub use object::label_filter::LabelFilter;
pub use object::page::{Chunk, Column, PageMeta};
pub use plan::Precision;
pub use read::{
    ColumnPage, DistinctRows, Grouped, Groups, Inspect, Lines, Matches, MatchingRows, MissingRanges, PageGroups,
    PageOperation, PageReader, Reply,
};
pub use rows::merge::{Merge, MergeStats, RowSource, merge};
pub use rows::sort::{SortedRows, sort_rows};
pub use section::streams::{IndexPart, StreamIndex};
pub use section::tables::{FORMAT_BYTES, format_of};
pub use section::{IndexSize, SectionIndex};
pub use select::{
    Columns, LineSelection, MetadataSelection, PageFeatures, PageRead, ReadPlan, Reduction, RowTest, SketchPlan,
    plan_read, plan_streams,
};
pub use summary::{Resolution, SectionSpan, Summary, SummaryWriter, is_worth_summarising};
pub use write::group::{FLUSHED_GROUP_BYTES, GROUP_BYTES};
pub use write::{Arrivals, GROWN_PAGE_BYTES, ObjectWriter, PACK_BYTES, WriterOptions};

/// Number of bytes that a reader first fetches from the end of an unknown object. They contain the directory and the
/// index regions of most objects.
pub const SUFFIX_BYTES: u64 = 256 * 1024;
