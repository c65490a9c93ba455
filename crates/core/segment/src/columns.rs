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
//! A *cell* is the value of one row in one column: the cell of row 2 in `took` has *position* 1. A column has a *head*,
//! with its encoding and small dictionary, and its other bytes are *payloads*. The *description* of a page is its shapes and
//! these heads, and `PageHead` is a description while a query reads it. `docs/format/columns.md` works through a page.
//!
//! - `shapes`, `ending`: sets of shapes, and the rules that end the values in their slots.
//! - `encoding`: the encodings of one column.
//! - `description`: the shapes and column heads of a page of format 2. `fields_block` has them for format 1.
//! - `cache`: keeps decoded descriptions and path indexes for later queries.
//! - `page_head`, `slot_columns`, `column_heads`, `offsets`: decode these, and find the column of each slot.
//! - `paths`, `path_tree`: the *path index*, which finds the columns of a JSON or `logfmt` key without the shapes.
//! - `template`, `literal`, `locator`: the fixed texts of a shape's lines, and the slots that a searched text can touch.
//! - `page_shape`: a shape as a query sees it.
//!
//! Nothing here reads a payload. [`crate::execute`] does that, and [`crate::write::columns`] writes such pages.

pub(crate) mod cache;
pub(crate) mod column_heads;
pub(crate) mod description;
pub(crate) mod encoding;
pub(crate) mod ending;
mod fields_block;
pub(crate) mod literal;
pub(crate) mod locator;
mod offsets;
pub(crate) mod page_head;
pub(crate) mod page_shape;
mod path_tree;
pub(crate) mod paths;
pub(crate) mod shapes;
mod slot_columns;
pub(crate) mod template;

use hashbrown::HashMap;

use crate::encoding::hasher::BuildSliceHasher;
pub use cache::{DecodedPart, PartCache};
pub(crate) use fields_block::{FieldsBlock, PageFields, PlannedFields};
pub(crate) use offsets::{HeadOffsets, SharedOffsets};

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
