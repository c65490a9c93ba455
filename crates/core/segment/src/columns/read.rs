//! Reading: runs operations on a page with as few of its columns as possible.
//!
//! The head of a page is in the index, so these need no fetch:
//!
//! - `page_head`, `slot_columns`, `column_heads`: the shapes of the page, the column of each slot, and its encoding.
//! - `template`, `literal`, `locator`: the fixed texts of a shape's lines, and the values that a searched text can touch.
//! - `search_plan`: those values for all shapes, and for all texts of a condition.
//! - `page_shape`: a shape as a query sees it.
//! - `projection`: the slots that a query reads.
//! - `listed`: the values that the head lists.
//!
//! An [`OpenPage`] loads columns on demand. Each of its operations takes a [`Selection`] of rows:
//!
//! - `cells`, `cursor`: find the positions of the rows in columns that only some of them have.
//! - `search`, `typed_search`, `hits`: find the rows that contain a text.
//! - `filter`, `outcomes`: deselect the rows that line filters and label filters drop.
//! - `terms`: finds the words and fields of a plain search.
//! - `paths`, `view`: make a view with only the paths that a query wants, which all that follows reads like a page.
//! - `group`, `partition`: group the rows by the values that a query reads.
//! - `keyed`: lets groups that differ only in the labels of their series share an example.
//! - `members`: cuts objects down to the members that a query reads, and searches those of a column of objects.
//! - `digest`: hashes the values that only tell series apart.
//! - `restore`, `lengths`: restore the lines, or only their lengths.
//! - `summary`, `sink`: report features and values, for surveys.
//!
//! The bytes to fetch follow from a `dry_run` of the operation itself.
//!
//! # Reading path
//!
//! Storage knows no LogQL. It groups the rows that a query cannot tell apart, and the ordinary stages run on one line
//! per group.
//!
//! 1. `crates/core/model/src/fields.rs`: `FieldReader::uses()` is the contract: storage shows a shape, and the query
//!    names the slots that it reads.
//! 2. `crates/core/logql-engine/src/fields/plan/backward.rs`: `run()` goes from the result back to the stored line, and gives
//!    each label its sources and its role. The rules for renamed labels come from `label_names.rs`.
//! 3. `crates/core/logql-engine/src/fields/probe.rs`: `probe()` runs the real parsers on a line with a mark in each slot, to
//!    see which slots become those labels. `excerpt.rs` cuts the shape down to them. `pairs.rs` and `inner_shape.rs`
//!    extend this to text, and to the text within a JSON string.
//! 4. [`crate::read::grouping`]: `groups()` lists the steps from the selected rows of a page to their groups. Those in
//!    `parsed.rs` read a *view*, whose shapes have only the paths that the query wants. `views.rs` takes it from the
//!    page's directory of paths (`docs/decisions/paths.md`), or else from its shapes, and opens all shapes only for
//!    line filters and lengths.
//! 5. [`crate::columns::read::dry_run`]: `begin_dry_run()` lets the same steps run without values, and `loads()`
//!    returns the payloads that they came to. `column_heads.rs` decodes the head of a column on first use, and
//!    `search_plan.rs` finds the columns that can hold the text of a line filter.
//! 6. [`crate::columns::read::open`]: `locate_rows()` decodes the codes. `cells.rs` loads columns and finds the selected
//!    rows in them.
//! 7. [`crate::columns::encoding::column_head`]: `load()` checks and decodes the payloads of one column.
//! 8. [`mod@crate::columns::read::filter`]: `filter()` deselects the rows that fail a line filter. `outcomes.rs` does
//!    the same for label filters.
//! 9. [`crate::columns::read::group`]: `split()` separates the rows by shape and by the compared values, and `sample()`
//!    converts the unwrapped ones. `digest.rs` hashes the values that only tell series apart, and `keyed.rs` collects
//!    those that name a series. `crates/core/segment/src/read/groups.rs` does the same for metadata.
//! 10. [`crate::columns::read::restore`]: `examples()` restores one line per group, and `lines()` the lines that a log
//!     query returns.

mod cells;
mod column_heads;
mod cursor;
mod digest;
mod dry_run;
mod filter;
#[cfg(test)]
mod format1_tests;
mod group;
mod hits;
mod keyed;
mod lengths;
mod listed;
mod literal;
mod locator;
mod members;
mod open;
mod outcomes;
mod page_head;
mod page_shape;
mod partition;
pub(super) mod paths;
mod projection;
mod restore;
mod search;
mod search_plan;
mod selection;
mod sink;
mod slot_columns;
mod summary;
mod template;
mod terms;
mod typed_search;
mod view;

pub(crate) use dry_run::Loads;
pub(crate) use keyed::{KeyedGroups, KeyedPartition};
pub(crate) use listed::{Destination, HeadSummary};
pub(crate) use open::OpenPage;
pub(crate) use outcomes::Outcomes;
pub(crate) use partition::Partition;
pub(crate) use projection::Projection;
pub use selection::Selection;
pub(crate) use terms::{PageTerm, TermRows};
pub(crate) use view::View;
