//! Stores the fields of structured lines as typed columns.
//!
//! The values of one key are stored together, so a query reads only the fields it uses. Numbers, instants and
//! identifiers are stored in binary rather than as text.
//!
//! ```text
//! row  line                   code  shape                columns: level  took
//! 0    level=info took=12ms   1     level=_ took=_                info   12ms
//! 1    level=warn retry=      2     level=_ retry=                warn
//! 2    level=info took=7ms    1     level=_ took=_                info   7ms
//! ```
//!
//! A *shape* is a line without its values, and each `_` is a *slot*. A row's *code* selects one of the page's shapes.
//! A *cell* is the value of one row in one column: that of row 2 in `took` has *position* 1. The *head* of a page lists
//! its shapes and describes its columns, whose bytes are the *payloads*. `docs/format/columns.md` works through a page.
//!
//! - `read`: searches, groups and restores the rows of such a page, in either format.
//! - `encoding`: the encodings of one column.
//! - `shapes`, `ending`: sets of shapes, and the rules that end the values in their slots.
//! - `parse`, `matcher`: find the values of a line, for the writer.
//! - `write`: cuts the lines of a page into shapes and columns, in format 2 only.
//! - `directory`: the shapes and heads of format 1, which are a block of the index.
//! - `description`: those of format 2, which belong to each page. `analysis`: what a query has found out about them.
//! - `path_tree`: the paths that a description has, for pages without a stored directory.
//! - `offsets`: the start of each column in a head, which the index keeps for later queries.
//! - `locations`: the shapes and columns of a page in which a searched text may be.
//!
//! The writer verifies each page by restoring it before it stores it.

mod analysis;
pub(crate) mod description;
mod directory;
pub(crate) mod encoding;
pub(crate) mod ending;
mod locations;
pub(crate) mod matcher;
mod offsets;
pub(crate) mod parse;
mod path_tree;
mod read;
pub(crate) mod shapes;
pub(crate) mod write;

use hashbrown::HashMap;

use crate::hasher::BuildSliceHasher;
pub(crate) use analysis::Analysis;
pub use description::{DescriptionCache, PageDescription};
pub(crate) use directory::{FieldsDirectory, PageFields, PlannedFields};
pub(crate) use offsets::{HeadOffsets, SharedOffsets};
pub use read::Selection;
pub(crate) use read::{
    Destination, HeadSummary, KeyedGroups, KeyedPartition, Loads, OpenPage, Outcomes, PageTerm, Partition, Projection,
    TermRows, View,
    paths::{DirectoryCheck, StoredDirectory},
};

/// Maximum shapes per page. Lines of further shapes are kept whole.
pub(crate) const SHAPES_MAX: usize = 4000;
const _: () = assert!(SHAPES_MAX <= u16::MAX as usize, "a code has at most two bytes");
/// Maximum shapes of a page whose codes have one byte.
pub(crate) const ONE_BYTE_SHAPES_MAX: usize = u8::MAX as usize;
/// The code of rows that are stored without a shape. The shapes of a page have the codes from 1 on.
pub(crate) const WHOLE_LINE: usize = 0;
/// Maximum cells in all columns of a page. Each takes 8 bytes while lines are restored.
pub(crate) const CELLS_MAX: usize = 4 << 20;

/// Numbers the columns of a page in the order their keys first appear in its shapes.
#[derive(Default)]
pub(crate) struct ColumnNumbers {
    /// By key, the number of its column plus one. Sections number their keys from 0, so nearly all keys are here.
    small: Vec<u32>,
    large: HashMap<u32, u32, BuildSliceHasher>,
    count: u32,
}

impl ColumnNumbers {
    const SMALL_KEYS: usize = 1 << 10;

    #[inline]
    pub(crate) fn number(&mut self, key: u32) -> usize {
        if self.small.is_empty() {
            self.small = vec![0; Self::SMALL_KEYS];
        }
        let known = match self.small.get_mut(key as usize) {
            Some(known) => known,
            None => self.large.entry(key).or_default(),
        };
        if *known == 0 {
            self.count += 1;
            *known = self.count;
        }
        *known as usize - 1
    }
}
