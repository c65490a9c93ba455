//! Fields of structured lines as typed columns: what stands behind one key lies side by side, so that a query reads
//! what it asks about, and numbers, instants and identifiers take what they are and not what they look like.
//!
//! - `shapes`: lines without their values. Each is stored once a section, and says which column has each value.
//! - `parse`, `ending`: the values of a line, and where each ends.
//! - `sample`, `encode`: a page of lines as columns, where that is worth it.
//! - `column`, `dictionary`, `typed`, `instant`, `decimal`, `packed`: how values of one key are written.
//! - `page_head`, `heads`, `values`: heads and columns as they are read.
//! - `open`, `selection`: a page whose columns are loaded on demand, and the rows that are still wanted of it.
//! - `template`, `restore`: the same bytes again, or only their length.
//! - `literal`, `search`: the rows that may contain a text, found without restoring them.
//! - `projection`, `group`, `partition`: the columns that a query reads, and rows that agree in them.
//! - `summary`, `column_values`: the features and the values of a page, without its lines.
//! - `directory`: what the index of a section says of all this.
//!
//! Odd lines are kept whole, and pages of prose are left to `apart`. Whoever writes a page restores it before it counts.

mod column;
mod decimal;
mod dictionary;
mod directory;
mod encode;
mod ending;
mod group;
mod heads;
mod instant;
mod literal;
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
pub(crate) use encode::Encoder;
pub(crate) use open::OpenPage;
pub(crate) use page_head::PageFields;
pub(crate) use partition::Partition;
pub use selection::Selection;
pub(crate) use shapes::SectionShapes;
pub use sink::ValueSink;

/// Shapes of one page; lines of others are kept as they are.
const SHAPES_MAX: usize = 4000;
/// Values of all columns of a page: they take 8 bytes each while lines are put together.
const CELLS_MAX: usize = 4 << 20;

/// Numbers the columns of a page in the order in which its shapes name their keys.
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
