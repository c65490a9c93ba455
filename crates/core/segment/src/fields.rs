//! Stores the fields of structured lines as typed columns.
//!
//! The values of one key are stored together, so a query reads only the fields it uses. Numbers, instants and
//! identifiers are stored in binary rather than as text.
//!
//! - `shapes`: lines without their values. A shape is stored once per section and maps each value to a column.
//! - `parse`, `matcher`, `ending`: find the values in a line.
//! - `sample`, `encode`: turn a page of lines into columns, if that pays off.
//! - `column`, `dictionary`, `typed`, `instant`, `decimal`, `packed`: encodings of one column.
//! - `payload`: the stored bytes of columns.
//! - `page_head`, `heads`, `values`: decode heads and columns.
//! - `open`, `selection`: a page whose columns are loaded on demand, and its selected rows.
//! - `template`, `restore`: restore the original lines, or only their lengths.
//! - `literal`, `search`: find the rows that may contain a text, without restoring them.
//! - `projection`, `group`, `partition`: the columns that a query reads, and grouping of rows by them.
//! - `summary`, `listed`, `sink`: the features and values of a page, without its lines.
//! - `directory`: the shapes and page heads in a section's index.
//!
//! Irregular lines are kept whole, and pages of prose are left to `extract`. The writer verifies each page by restoring
//! it before storing it.

mod column;
mod decimal;
mod dictionary;
mod directory;
mod encode;
mod ending;
mod group;
mod heads;
mod instant;
mod listed;
mod literal;
mod matcher;
mod open;
mod packed;
mod page_head;
mod parse;
mod partition;
mod payload;
mod projection;
mod restore;
mod sample;
mod search;
mod selection;
mod shapes;
mod sink;
mod summary;
mod template;
#[cfg(test)]
mod tests;
mod typed;
mod values;

use hashbrown::HashMap;

use crate::hasher::BuildSliceHasher;
pub(crate) use directory::{FieldsDirectory, PlannedFields};
pub(crate) use encode::{Encoder, is_structured};
pub(crate) use listed::{Destination, HeadSummary};
pub(crate) use open::OpenPage;
pub(crate) use page_head::PageFields;
pub(crate) use partition::Partition;
pub use selection::Selection;
pub(crate) use shapes::SectionShapes;
pub use sink::ValueSink;

/// Maximum shapes per page. Lines of further shapes are kept whole.
const SHAPES_MAX: usize = 4000;
/// Maximum values in all columns of a page. Each takes 8 bytes while lines are restored.
const CELLS_MAX: usize = 4 << 20;

/// Numbers the columns of a page in the order their keys first appear in its shapes.
#[derive(Default)]
struct ColumnNumbers(HashMap<u32, usize, BuildSliceHasher>);

impl ColumnNumbers {
    fn number(&mut self, key: u32) -> usize {
        let next = self.0.len();
        *self.0.entry(key).or_insert(next)
    }

    fn len(&self) -> usize {
        self.0.len()
    }
}
