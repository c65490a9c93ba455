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
//! its shapes and describes its columns, whose bytes are the *payloads*. `ARCHITECTURE.md` has the whole glossary.
//!
//! - `write`: turns a page of lines into columns, if that pays off.
//! - `read`: searches, groups and restores the rows of such a page.
//!
//! Neither uses the other. They share:
//!
//! - `encoding`: the encodings of one column.
//! - `shapes`, `ending`: the shapes of a section, and the rules that end the values in their slots.
//! - `directory`: the block of the index that holds the shapes and the heads.
//!
//! Irregular lines are kept whole, and pages of prose are left to `extract`. The writer verifies each page by restoring
//! it before storing it.

mod directory;
mod encoding;
mod ending;
mod read;
mod shapes;
#[cfg(test)]
mod tests;
mod write;

use hashbrown::HashMap;

use crate::hasher::BuildSliceHasher;
pub(crate) use directory::{FieldsDirectory, PageFields, PlannedFields};
pub(crate) use read::{Destination, Grouping, HeadSummary, KeyedGroups, OpenPage, Outcomes, Partition};
pub use read::{Selection, ValueSink};
pub(crate) use shapes::SectionShapes;
pub(crate) use write::{Encoder, formats_clash, is_structured};

/// Maximum shapes per page. Lines of further shapes are kept whole.
const SHAPES_MAX: usize = 4000;
const _: () = assert!(SHAPES_MAX <= u16::MAX as usize, "a code has at most two bytes");
/// Maximum shapes of a page whose codes have one byte.
const ONE_BYTE_SHAPES_MAX: usize = u8::MAX as usize;
/// The code of rows that are stored without a shape. The shapes of a page have the codes from 1 on.
const WHOLE_LINE: usize = 0;
/// Maximum cells in all columns of a page. Each takes 8 bytes while lines are restored.
const CELLS_MAX: usize = 4 << 20;

/// Numbers the columns of a page in the order their keys first appear in its shapes.
#[derive(Default)]
struct ColumnNumbers {
    /// By key, the number of its column plus one. Sections number their keys from 0, so nearly all keys are here.
    small: Vec<u32>,
    large: HashMap<u32, u32, BuildSliceHasher>,
    count: u32,
}

impl ColumnNumbers {
    const SMALL_KEYS: usize = 1 << 10;

    #[inline]
    fn number(&mut self, key: u32) -> usize {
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

    fn len(&self) -> usize {
        self.count as usize
    }
}
