//! The streams of a section or a summary: their labels as codes, and their rows, times and bytes.
//!
//! The label sets of a table share their names, and most values recur. So each name, each value and each list of names
//! (a schema) is stored once, and a stream has a schema and one code per label. Streams are selected and grouped by
//! these codes. Their labels are built only on request.
//!
//! - `dictionary`: names, values and schemas. `codes`: the columns of some streams. `numbering` makes both.
//! - `block`: consecutive streams that are loaded together. A table of format 1 is a single block.
//! - `table`: the loaded blocks. `lookup` and `group` work on it, with the selections of `set`.

pub(crate) mod block;
pub(crate) mod codes;
pub(crate) mod dictionary;
mod group;
pub(crate) mod lookup;
pub(crate) mod numbering;
mod set;
mod table;

use skald_model::{Labels, TimeRange, Timestamp};

pub use block::StreamBlock;
pub use group::Grouping;
pub use lookup::LabelTest;
pub use set::StreamSet;
pub use table::{Stream, Streams};

use crate::error::Fault;

pub(crate) const TOO_MANY_LABEL_BYTES: Fault = Fault::Malformed("labels expand beyond the limit");

/// A stream with its labels built: the input of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamMeta {
    /// Labels of the stream.
    pub labels: Labels,
    /// Number of rows.
    pub rows: u64,
    /// Number of rows of all streams before it.
    pub first_row: u64,
    /// Earliest timestamp.
    pub tmin: Timestamp,
    /// Latest timestamp.
    pub tmax: Timestamp,
    /// Bytes of lines and metadata values.
    pub raw_bytes: u64,
}

impl StreamMeta {
    /// The times from the first row through the last.
    pub fn times(&self) -> TimeRange {
        (self.tmin, self.tmax.next())
    }
}
