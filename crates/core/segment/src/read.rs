//! Reads one page from as few of its bytes as an operation needs. The caller does the I/O.
//!
//! - `reader`: the state machine, which plans an operation, asks for the bytes of the plan, and then runs it.
//! - `operations`: the four operations. `column_page` is the page that a survey inspects.
//! - `lookup_cost`: tells by the plan of a search whether the full-text index would be cheaper.

mod column_page;
mod lookup_cost;
mod operations;
mod reader;

pub use column_page::ColumnPage;
pub use operations::{Grouped, Groups, Inspect, Lines, Matches, MatchingRows, PageGroups, PageOperation};
pub use reader::{MissingRanges, PageReader, Reply};
