//! Reads one page from as few of its bytes as an operation needs. The caller does the I/O.
//!
//! - `reader`: the state machine, which plans an operation, asks for the bytes of the plan, and then runs it.
//! - `operations`: the operations on lines, and `distinct` that on a dictionary of metadata. `column_page` is the page that a survey inspects.
//! - `lookup_cost`: tells by the plan of a search whether the full-text index would be cheaper.

mod column_page;
mod distinct;
mod lookup_cost;
mod operations;
mod reader;

pub use column_page::ColumnPage;
pub use distinct::DistinctRows;
pub use operations::{Grouped, Groups, Inspect, Lines, Matches, MatchingRows, PageGroups, PageOperation};
pub use reader::{MissingRanges, PageReader, Reply};
