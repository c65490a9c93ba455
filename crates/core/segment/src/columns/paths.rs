//! The path index of a page: finds the columns of a key without looking at the shapes.
//!
//! Optional keys multiply the shapes of a page, and a query that analysed each shape would pay for all of them. So the
//! page has an inverted index. A *path* is the keys that lead to a value of JSON, or the key of a `logfmt` pair. The index
//! gives each path its *members*: the text of a value, its columns, and the codes whose rows have it.
//!
//! ```text
//! code  shape                                   members of the path `a.ns`
//! 1     {"t":_,"a":{"ns":"_","ms":_}}           "a":{"ns":"_"} in column 1, for the codes 1 and 3
//! 2     {"t":_,"msg":"_"}
//! 3     {"t":_,"a":{"op":"_","ns":"_"}}
//! ```
//!
//! An irregular object is stored in one slot. The writer also stores its frequent paths as *extracted columns*, which only
//! the index names. The code of a row does not tell whether its object has such a path, so *presence* bits do.
//!
//! - `matching`: compares the keys of a path with the names that a query wants.
//! - `stored`: reads the index that a page stores, as `docs/format/paths.md` specifies.
//! - `derived`: builds an index from the shapes, for the other pages and for the paths that the stored index leaves out.

mod derived;
mod matching;
mod stored;

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use skald_model::{SegmentFormat, WantedPaths};

pub(crate) use derived::{Entry, PageOutline, ROOT};
pub(crate) use stored::{Node, StoredPathIndex, format};

pub(crate) use super::path_tree::{Syntax, ValueType};
use super::{
    encoding::{ColumnHead, EXTRACTED, HeadPosition, HeadReader},
    page_head::PageHead,
};
use crate::object::page::Column;

/// Limit on the [memory](Member::heap_bytes) for the members of one lookup.
const MEMBERS_BYTES_MAX: usize = 32 << 20;

/// The way in which the members describe the rows of one code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// A parser finds the same labels in a row as in an object with only its members.
    Json,
    /// The same for its pairs, after a word that is no JSON.
    Pairs,
    /// The only member is the whole line.
    Line,
    /// The row needs the parser, because the paths do not tell which labels the parser finds.
    Doubtful,
}

impl Syntax {
    fn form(self, wanted: &WantedPaths) -> Form {
        match self {
            Self::Json => Form::Json,
            Self::Text if wanted.has_pairs() || wanted.has_fields() => Form::Doubtful,
            // In a line of `logfmt`, the reader of fields finds nothing but its pairs. Access logs and JSON need a quote
            // that neither follows `=` nor ends a pair, and a colour code changes only the quoted value that has it.
            Self::Logfmt | Self::Text => Form::Pairs,
            Self::Unknown => Form::Doubtful,
        }
    }
}

/// The head of a column, and the place of its stored parts.
#[derive(Clone, Debug)]
pub(crate) struct ColumnLocation {
    pub(crate) chunk: Option<Column>,
    pub(crate) offset: u32,
    pub(crate) head: Bytes,
    /// For a pooled column, the position of its first value in the pool. For the pool, the number of its values.
    pub(crate) in_pool: usize,
}

impl ColumnLocation {
    /// Returns a reader of its head, which a stored index has listed.
    pub(crate) fn reader(&self) -> Option<HeadReader<'_>> {
        let chunk = self.chunk.map(|chunk| if let Column::Payload(number) = chunk { number } else { EXTRACTED });
        let place = HeadPosition { position: 0, offset: self.offset, chunk, entries_len: 0 };
        HeadReader::unchecked(&self.head, SegmentFormat::V2, place)
    }

    /// Checks and decodes the head of a column of values.
    pub(crate) fn decode(&self) -> Option<ColumnHead<'_>> {
        ColumnHead::take(&mut self.reader()?)
    }
}

/// The column of a slot.
pub(crate) enum Source {
    /// The column with this number in the description.
    Described(usize),
    /// A column of the stored index. It has a cell in exactly the rows of its member.
    Listed(ColumnLocation),
}

impl Source {
    /// Returns the head of the column, and the bytes that have its texts. A described column needs the head of its `page`.
    pub(crate) fn head<'h>(&'h self, page: Option<&'h PageHead<'_>>) -> Option<(Cow<'h, ColumnHead<'h>>, &'h [u8])> {
        match self {
            Self::Described(column) => {
                let head: &'h ColumnHead<'h> = &page?.columns[*column];
                Some((Cow::Borrowed(head), page?.fields.head))
            }
            Self::Listed(located) => Some((Cow::Owned(located.decode()?), &located.head)),
        }
    }
}

/// The values of one path that have the same text and columns.
pub(crate) struct Member {
    pub(crate) is_pair: bool,
    pub(crate) value_type: ValueType,
    /// Its part of a shape, with all keys of its path, such as `"a":{"ns":"_"}`.
    pub(crate) text: Vec<u8>,
    /// The place of the value in `text`.
    pub(crate) value: Range<usize>,
    /// The column of each slot.
    pub(crate) sources: Vec<Source>,
    /// The codes whose rows have it, ascending.
    pub(crate) codes: Vec<u16>,
    /// The bits that tell which of these rows have it, unless all do.
    pub(crate) presence: Option<ColumnLocation>,
}

impl Member {
    /// Creates a member without keys.
    pub(crate) fn of_value(value_type: ValueType, value: &[u8], sources: Vec<Source>, codes: Vec<u16>) -> Self {
        Self { is_pair: false, value_type, text: value.to_vec(), value: 0..value.len(), sources, codes, presence: None }
    }

    /// Puts its `keys` before its value, the outermost first.
    fn with_keys(self, is_pair: bool, keys: &[&[u8]]) -> Self {
        let mut text = Vec::with_capacity(self.text.len() + keys.iter().map(|key| key.len() + 5).sum::<usize>());
        for (depth, key) in keys.iter().enumerate() {
            let (before, after): (&[u8], &[u8]) = match (is_pair, depth) {
                (true, _) => (b"", b"="),
                (false, 0) => (b"\"", b"\":"),
                (false, _) => (b"{\"", b"\":"),
            };
            [before, key, after].iter().for_each(|part| text.extend_from_slice(part));
        }
        let value = text.len()..text.len() + self.text.len();
        text.extend_from_slice(&self.text);
        text.resize(text.len() + keys.len().saturating_sub(1), b'}');
        Self { is_pair, text, value, ..self }
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Self>() + self.text.len() + size_of_val(&self.codes[..]) + size_of_val(&self.sources[..])
    }
}

/// The columns that a stored index lists for all its paths.
#[derive(Clone, Debug)]
pub(crate) struct CommonColumns {
    /// The number of codes, including the code of whole lines.
    pub(crate) code_count: usize,
    pub(crate) codes: ColumnLocation,
    pub(crate) whole_lines: Option<ColumnLocation>,
    pub(crate) pool: Option<ColumnLocation>,
}

impl CommonColumns {
    /// Returns the codes that rows may have.
    pub(crate) fn all_codes(&self) -> Range<usize> {
        usize::from(self.whole_lines.is_none())..self.code_count
    }
}

/// The part of a path index that a query reads.
pub(crate) struct Lookup {
    /// By code.
    pub(crate) forms: Vec<Form>,
    /// A row has at most one member for each wanted label, unless its code is doubtful.
    pub(crate) members: Vec<Member>,
    /// `None` if the index is derived from the description.
    pub(crate) common: Option<CommonColumns>,
    /// True if `logfmt` may find a wanted pair within a line of JSON.
    pub(crate) may_have_pairs: bool,
}

impl PageHead<'_> {
    /// Returns the head of a column, and the place of its parts.
    pub(crate) fn located(&self, column: usize) -> Option<ColumnLocation> {
        self.located_at(self.columns.offsets.columns[column], |head| ColumnHead::take(head).map(drop))
    }

    pub(crate) fn common(&self) -> Option<CommonColumns> {
        let codes =
            self.located_at(self.codes_place, |head| self.codes.iter().try_for_each(|_| head.payload().map(drop)))?;
        let whole_lines = if self.has_whole_lines() { Some(self.located(0)?) } else { None };
        let pool = match self.columns.offsets.pool {
            Some(place) => Some(self.located_at(place, |head| ColumnHead::take(head).map(drop))?),
            None => None,
        };
        Some(CommonColumns { code_count: self.shapes.len(), codes, whole_lines, pool })
    }

    /// Returns the bytes that `skip` reads at `place`.
    fn located_at(
        &self,
        place: HeadPosition,
        skip: impl FnOnce(&mut HeadReader<'_>) -> Option<()>,
    ) -> Option<ColumnLocation> {
        let mut head = HeadReader::of_column(self.fields.head, self.fields.format, place)?;
        skip(&mut head)?;
        let bytes = place.position as usize..head.reader.position();
        let head = self.fields.head[bytes].to_vec().into();
        Some(ColumnLocation { chunk: place.chunk.map(Column::Payload), offset: place.offset, head, in_pool: 0 })
    }
}
