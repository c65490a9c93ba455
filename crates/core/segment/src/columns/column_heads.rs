//! The heads of a page's columns. Each is decoded on first use, since a query reads few of them.

use std::{borrow::Cow, cell::OnceCell, ops::Index};

use skald_model::SegmentFormat;

use super::{
    description::HAS_SKETCHES,
    encoding::{ColumnHead, HeadPosition, HeadReader, POOLED},
    fields_block::PageFields,
    offsets::HeadOffsets,
};

/// The head of each column of a page.
pub(crate) struct ColumnHeads<'a> {
    bytes: &'a [u8],
    format: SegmentFormat,
    pub(crate) offsets: Cow<'a, HeadOffsets>,
    heads: Vec<OnceCell<ColumnHead<'a>>>,
    /// The values of all pooled columns, one column after the other.
    pub(crate) pool: Option<ColumnHead<'a>>,
}

impl<'a> ColumnHeads<'a> {
    /// Decodes and checks `count` columns and their pool, which are the rest of `head`.
    pub(crate) fn read(fields: PageFields<'a>, mut head: HeadReader<'a>, count: usize) -> Option<Self> {
        let mut heads: Vec<ColumnHead<'a>> = Vec::with_capacity(count.min(fields.head.len()));
        let mut places = Vec::with_capacity(heads.capacity());
        let mut sketch_keys = Vec::new();
        for _ in 0..count {
            let mut place = head.begin_column()?;
            let column = ColumnHead::take(&mut head)?;
            if let ColumnHead::Dictionary { texts, .. } = &column {
                place.entries_len = u32::try_from(texts.encoded().len()).ok()?;
            }
            if fields.flags & HAS_SKETCHES != 0 {
                let is_listed = matches!(column, ColumnHead::Constant(_) | ColumnHead::Dictionary { .. });
                sketch_keys.push(if is_listed { 0 } else { head.reader.u32()? });
            }
            places.push(place);
            heads.push(column);
        }
        let has_pool = heads.iter().any(|column| matches!(column, ColumnHead::Pooled(_)));
        let pool_place = if has_pool { Some(head.begin_column()?) } else { None };
        let pool = if has_pool { Some(ColumnHead::take(&mut head)?) } else { None };
        let offsets = HeadOffsets {
            columns: places.into_boxed_slice(),
            pool: pool_place,
            sketch_keys: sketch_keys.into_boxed_slice(),
            reads_timestamps: heads.iter().any(ColumnHead::reads_timestamps),
            codec: head.codec,
            data_len: head.finish()?,
        };
        let heads = heads.into_iter().map(|column| within_pool(column, pool.as_ref()).map(OnceCell::from));
        let heads = heads.collect::<Option<Vec<_>>>()?;
        Some(Self { bytes: fields.head, format: fields.format, offsets: Cow::Owned(offsets), heads, pool })
    }

    /// Returns the columns of a head whose `offsets` an earlier [`ColumnHeads::read`] has found.
    pub(crate) fn of_offsets(fields: PageFields<'a>, offsets: &'a HeadOffsets) -> Option<Self> {
        let pool = match offsets.pool {
            Some(place) => Some(decode(fields.head, fields.format, place)?),
            None => None,
        };
        let heads = offsets.columns.iter().map(|_| OnceCell::new()).collect();
        Some(Self { bytes: fields.head, format: fields.format, offsets: Cow::Borrowed(offsets), heads, pool })
    }

    pub(crate) fn len(&self) -> usize {
        self.heads.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.heads.is_empty()
    }

    /// Returns whether the values of a column lie in the pool.
    pub(crate) fn is_pooled(&self, column: usize) -> bool {
        self.bytes.get(self.offsets.columns[column].position as usize) == Some(&POOLED)
    }

    /// Returns the number of the payload of format 2 that has the values of `column`, unless the description has them.
    pub(crate) fn chunk_of(&self, column: usize) -> Option<usize> {
        let place = if self.is_pooled(column) { self.offsets.pool? } else { self.offsets.columns[column] };
        place.chunk.map(|chunk| chunk as usize)
    }
}

impl<'a> Index<usize> for ColumnHeads<'a> {
    type Output = ColumnHead<'a>;

    #[inline]
    fn index(&self, column: usize) -> &ColumnHead<'a> {
        self.heads[column].get_or_init(|| {
            let head = decode(self.bytes, self.format, self.offsets.columns[column]);
            let head = head.and_then(|head| within_pool(head, self.pool.as_ref()));
            head.expect("the first reader of a head checks its columns")
        })
    }
}

fn decode(bytes: &[u8], format: SegmentFormat, place: HeadPosition) -> Option<ColumnHead<'_>> {
    ColumnHead::take(&mut HeadReader::of_column(bytes, format, place)?)
}

/// Gives a pooled column the alphabet of the `pool`. Returns `None` if that is no column of texts.
fn within_pool<'a>(column: ColumnHead<'a>, pool: Option<&ColumnHead<'a>>) -> Option<ColumnHead<'a>> {
    match (column, pool) {
        (ColumnHead::Pooled(_), Some(ColumnHead::Texts { alphabet, .. })) => Some(ColumnHead::Pooled(*alphabet)),
        (ColumnHead::Pooled(_), _) => None,
        (column, _) => Some(column),
    }
}
