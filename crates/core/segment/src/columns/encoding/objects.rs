//! A column of JSON objects that has a column for each of their frequent keys.
//!
//! Objects whose keys vary, such as headers in any order, would give each line a shape of its own. So they are one value of
//! a line, and the *order* of their keys is stored like a code for each member.

use bytes::Bytes;

use super::{
    CODED, CONSTANT, DICTIONARY, IDENTIFIERS, NUMBERS, TEXTS,
    column::LoadedColumn,
    column_head::ColumnHead,
    payload::{HeadReader, HeadText, Payload, Payloads},
};
use crate::{
    columns::CELLS_MAX,
    encoding::buffer::{OutputBuffer, SHORT},
    error::Fault,
};

const MALFORMED: Fault = Fault::Malformed("a column of objects");

/// The byte that ends an object in the order. The keys have the numbers from 1 on.
pub(crate) const OBJECT_END: u8 = 0;

/// An empty object, padded so that it is copied at a fixed length.
const BRACES: [u8; 2 + SHORT] = {
    let mut braces = [0; 2 + SHORT];
    braces[0] = b'{';
    braces[1] = b'}';
    braces
};

/// An open column of objects.
pub(crate) struct Objects {
    /// The keys, and the heads of their columns.
    table: Bytes,
    /// The stored parts of these columns.
    payloads: Payloads,
}

/// The decoded table of a column of objects.
struct KeyTable<'t> {
    /// Bytes of all objects.
    len: usize,
    order: Payload<'t>,
    /// The text of each key, and the head of its values. The values of the empty text are whole members.
    keys: Vec<(HeadText, ColumnHead<'t>)>,
}

/// The members with one key, while objects are restored.
struct Members {
    /// The text before a value in the first member of an object, and in a later one. Both are padded.
    openings: [Vec<u8>; 2],
    values: LoadedColumn,
    suffix: HeadText,
    /// True if each value has a key of its own.
    has_any_key: bool,
    position: usize,
}

impl Objects {
    /// Opens the column with these `parts`. It takes nothing from the budget of the page, since it is dropped after one use.
    pub(crate) fn open([table, data]: &[Payload<'_>; 2], page: &mut Payloads) -> Result<Self, Fault> {
        let budget = page.budget;
        let table = page.load(table)?;
        let data = page.load(data)?;
        let payloads = Payloads::nested(data, page.budget);
        page.budget = budget;
        Ok(Self { table, payloads })
    }

    /// Restores `count` objects with the members that `is_kept` accepts. It gets a text that begins with a member's key.
    pub(crate) fn restore(mut self, count: usize, is_kept: impl Fn(&[u8]) -> bool) -> Result<LoadedColumn, Fault> {
        let KeyTable { len, order, keys } = KeyTable::decode(&self.table)?;
        self.payloads.charge(len as u64)?;
        let order = self.payloads.load(&order)?;
        if order.len() > len.min(CELLS_MAX) || order.last() != Some(&OBJECT_END) {
            return Err(MALFORMED);
        }
        let mut counts = [0; 256];
        order.iter().for_each(|&number| counts[usize::from(number)] += 1);
        if counts[usize::from(OBJECT_END)] != count {
            return Err(MALFORMED);
        }

        let mut columns = Vec::with_capacity(keys.len());
        for ((key, head), &count) in keys.iter().zip(&counts[1..]) {
            let key = key.of(&self.table);
            let is_read = key.is_empty() || is_kept(key);
            let values = is_read.then(|| head.load(&mut self.payloads, count, None)).transpose()?;
            columns.push(values.map(|values| Members::new(key, head, values, &self.table)));
        }
        join(&order, &mut columns, &self.table, len, is_kept).ok_or(MALFORMED)
    }
}

impl<'t> KeyTable<'t> {
    fn decode(table: &'t [u8]) -> Result<Self, Fault> {
        Self::take(HeadReader::nested(table), table).ok_or(MALFORMED)
    }

    fn take(mut head: HeadReader<'t>, table: &[u8]) -> Option<Self> {
        let len = head.reader.usize()?;
        let order = head.payload()?;
        let mut keys = Vec::new();
        for _ in 0..head.reader.u8()? {
            let key = head.text()?;
            let encoding = *table.get(head.reader.position())?;
            if !matches!(encoding, CONSTANT | DICTIONARY | NUMBERS | IDENTIFIERS | TEXTS | CODED) {
                return None;
            }
            keys.push((key, ColumnHead::take(&mut head)?));
        }
        head.finish().map(|_| Self { len, order, keys })
    }
}

impl Members {
    fn new(key: &[u8], head: &ColumnHead<'_>, values: LoadedColumn, table: &[u8]) -> Self {
        let (prefix, suffix) = head.affixes();
        let openings = [b"{", b","].map(|separator| [&separator[..], key, prefix.of(table), &[0; SHORT][..]].concat());
        Self { openings, values, suffix, has_any_key: key.is_empty(), position: 0 }
    }

    /// Appends the member at the current position, after its separator.
    #[inline(always)]
    fn write(&self, is_first: bool, table: &[u8], out: &mut OutputBuffer) -> Option<()> {
        let opening = &self.openings[usize::from(!is_first)];
        out.put_first(opening.len() - SHORT, opening)?;
        self.values.write(self.position, 0, table, out)?;
        if self.suffix.len() > 0 { out.put(table, self.suffix.start, self.suffix.end) } else { Some(()) }
    }
}

/// Joins the members of `columns` into objects of about `len` bytes at most. Keys without a column are left out.
fn join(
    order: &[u8],
    columns: &mut [Option<Members>],
    table: &[u8],
    len: usize,
    is_kept: impl Fn(&[u8]) -> bool,
) -> Option<LoadedColumn> {
    let read = columns.iter().flatten().count();
    let mut out = OutputBuffer::new(len * read / columns.len().max(1));
    let mut ends = Vec::new();
    let mut start = 0;
    for &number in order {
        let before = out.len();
        if number == OBJECT_END {
            out.write_growing(len, |out| out.put(&BRACES, usize::from(before > start), 2))?;
            start = out.len();
            ends.push(start as u32);
        } else if let Some(members) = columns.get_mut(usize::from(number) - 1)? {
            out.write_growing(len, |out| members.write(before == start, table, out))?;
            members.position += 1;
            if members.has_any_key && !is_kept(&out.bytes()[before + 1..]) {
                out.truncate(before);
            }
        }
    }
    Some(LoadedColumn::Texts { ends, texts: out.finish(start)?.into() })
}
