//! Runs a [plan](crate::plan) on the fetched bytes of a page.
//!
//! This is vectorised execution with late materialisation: each step works on one column for all selected rows, filters
//! narrow the [`Selection`], and lines are printed last, if at all.
//!
//! - `query`: the steps from the selected rows to their groups. `times` selects these rows.
//! - `open`, `codes`, `cells`: load columns, and find the values of the selected rows in them.
//! - `search`, `typed_search`, `hits`: find the rows that contain a text. `line_filters` applies line filters with that.
//! - `search_tree`, `terms`: apply a plain search.
//! - `label_filters`: tests each dictionary entry once, and deselects the rows that fail.
//! - `labels`: filters and groups by stream labels and metadata. `fields` does the same for parsed fields.
//! - `partition`, `group`, `gather`, `keyed`: a group is a combination of codes, and groups that differ only in keys share an example.
//! - `samples`, `digest`: the numbers and hashes that travel beside the groups.
//! - `examples`, `restore`, `cursor`, `lengths`: print examples and whole lines, or compute only their lengths.
//! - `objects`: reads single members of the objects in a column.
//! - `decode`, `text`, `assemble`: decode whole rows, also of pages of text.
//! - `survey`, `sink`: report the features and values of all fields.

mod assemble;
mod cells;
mod codes;
mod cursor;
mod decode;
mod digest;
mod examples;
mod fields;
#[cfg(test)]
mod format1_tests;
mod gather;
mod group;
mod hits;
mod keyed;
mod label_filters;
mod labels;
mod lengths;
mod line_filters;
mod objects;
mod open;
mod partition;
mod query;
mod restore;
mod samples;
mod search;
mod search_tree;
mod selection;
mod sink;
mod survey;
mod terms;
mod text;
mod times;
mod typed_search;

pub use decode::Matching;
pub(crate) use open::OpenPage;
pub(crate) use query::groups;
pub use selection::Selection;
