//! A page whose codes and columns are loaded on demand, and only by their handles.

use std::{borrow::Cow, ops::Range, rc::Rc, sync::Arc};

use bytes::Bytes;

use super::{codes::RowCodes, objects, selection::Selection};
use crate::{
    columns::{
        CELLS_MAX,
        encoding::{ColumnHead, HeadText, LoadedColumn, Objects, Payloads},
        page_head::{ColumnSizes, MALFORMED, PageHead, take_codes},
        paths::{ColumnLocation, CommonColumns},
    },
    encoding::{buffer::OutputBuffer, format::EXPANDED_BYTES_MAX},
    error::Fault,
    plan::{Codes, ColumnHandle, Holders, Needs, Place},
};

const TOO_MANY_CELLS: Fault = Fault::Malformed("more fields than a page may have");
/// Limit on the cells of all loads. Several queries may each load a column through the path index, or in part.
const LOADED_CELLS_MAX: usize = 4 * CELLS_MAX;

/// A loaded column.
pub(super) struct Values<'a> {
    pub(super) stored: LoadedColumn,
    /// The bytes that have its dictionary, prefix and suffix.
    pub(super) head: Cow<'a, [u8]>,
    pub(super) affixes: (HeadText, HeadText),
    /// No value is longer than this.
    pub(super) bytes_max: usize,
}

impl Values<'_> {
    /// Returns a value, including its prefix and suffix. A typed one is printed into `text`.
    #[inline]
    pub(super) fn print<'v>(&'v self, position: usize, timestamp: i64, text: &'v mut OutputBuffer) -> Option<&'v [u8]> {
        let (head, (prefix, suffix)) = (&*self.head, self.affixes);
        if let Some(stored) = self.stored.text(position, head) {
            return Some(stored);
        }
        text.truncate(0);
        text.write_growing(self.bytes_max, |out| {
            out.put(head, prefix.start, prefix.end)?;
            self.stored.write(position, timestamp, head, out)?;
            out.put(head, suffix.start, suffix.end)
        })?;
        Some(text.bytes())
    }

    /// Returns the prefix and the suffix that all values share.
    pub(super) fn affixes(&self) -> (&[u8], &[u8]) {
        (self.affixes.0.of(&self.head), self.affixes.1.of(&self.head))
    }
}

/// A page with all that has been loaded of it so far. The plans of several queries may share it.
#[derive(Default)]
pub(crate) struct OpenPage<'a> {
    pub(crate) rows: usize,
    /// Bytes of all lines.
    pub(super) line_bytes: usize,
    head: Option<Rc<PageHead<'a>>>,
    common: Option<Arc<CommonColumns>>,
    all_codes: Option<Range<usize>>,
    pub(super) payloads: Payloads,
    codes: Option<Rc<RowCodes>>,
    sizes: Option<Rc<ColumnSizes>>,
    /// By column of the description, the codes whose shapes have it.
    holders: Vec<Rc<[u16]>>,
    /// The loaded columns of the description, by their numbers, and all others.
    described: Vec<Option<Rc<Values<'a>>>>,
    others: Vec<(ColumnHandle, Rc<Values<'a>>)>,
    ranks: Vec<(Arc<ColumnLocation>, Rc<[u32]>)>,
    pool: Option<LoadedColumn>,
    loaded_cells: usize,
}

impl<'a> OpenPage<'a> {
    /// Opens a page without reading a payload. It has a `head` if a plan reads the description.
    pub(crate) fn new(
        head: Option<Rc<PageHead<'a>>>,
        payloads: Payloads,
        rows: usize,
        line_bytes: u64,
    ) -> Result<Self, Fault> {
        let line_bytes = usize::try_from(line_bytes).ok().filter(|&len| len <= EXPANDED_BYTES_MAX).ok_or(MALFORMED)?;
        let described = vec![None; head.as_ref().map_or(0, |head| head.columns.len())];
        let all_codes = head.as_ref().map(|head| head.all_codes());
        Ok(Self { rows, line_bytes, head, all_codes, payloads, described, ..Self::default() })
    }

    /// Prepares for a plan with these `needs`. All plans must agree on the codes of the page.
    pub(crate) fn begin(&mut self, needs: &Needs) -> Result<(), Fault> {
        if let Some(codes) = &needs.all_codes
            && self.all_codes.get_or_insert_with(|| codes.clone()) != codes
        {
            return Err(MALFORMED);
        }
        self.common = needs.common.clone().or(self.common.take());
        Ok(())
    }

    /// Refuses to load columns that are stored relative to the timestamps, which selections have only approximately.
    pub(crate) fn distrust_timestamps(&mut self) {
        self.payloads.has_exact_times = false;
    }

    pub(crate) fn head(&self) -> Result<Rc<PageHead<'a>>, Fault> {
        self.head.clone().ok_or(Fault::NotFetched)
    }

    /// Returns the codes of the rows.
    pub(crate) fn codes(&mut self) -> Result<Rc<RowCodes>, Fault> {
        if let Some(codes) = &self.codes {
            return Ok(codes.clone());
        }
        let all = self.all_codes.as_ref().ok_or(Fault::NotFetched)?;
        let codes = if let Some(head) = &self.head {
            RowCodes::load(&head.codes, all, self.rows, &mut self.payloads)?
        } else {
            let mut reader = self.common.as_ref().and_then(|common| common.codes.reader()).ok_or(MALFORMED)?;
            let planes = take_codes(&mut reader, all.end - 1, all.start == 0).ok_or(MALFORMED)?;
            RowCodes::load(&planes, all, self.rows, &mut self.payloads)?
        };
        Ok(self.codes.insert(Rc::new(codes)).clone())
    }

    /// Keeps the selected rows that have one of `codes`.
    pub(super) fn keep(&mut self, codes: &Codes, selection: &mut Selection) -> Result<(), Fault> {
        if codes.is_empty() {
            *selection = Selection::default();
        } else if codes.listed().is_some() && !selection.is_empty() {
            let of_rows = self.codes()?;
            let is_kept = of_rows.flags(codes);
            selection.retain_rows(|row| is_kept[of_rows.get(row as u32)]);
        }
        Ok(())
    }

    /// Returns the sizes of the described columns.
    pub(super) fn sizes(&mut self) -> Result<Rc<ColumnSizes>, Fault> {
        if let Some(sizes) = &self.sizes {
            return Ok(sizes.clone());
        }
        let sizes = self.head()?.column_sizes(&self.codes()?.sizes);
        if sizes.cells.iter().sum::<usize>() > CELLS_MAX {
            return Err(TOO_MANY_CELLS);
        }
        Ok(self.sizes.insert(Rc::new(sizes)).clone())
    }

    /// Returns the codes whose shapes have a described `column`. `readers` are some of them, and usually all.
    pub(super) fn holders(&mut self, column: usize, readers: Rc<[u16]>) -> Result<Rc<[u16]>, Fault> {
        if self.codes()?.count(&readers) == self.sizes()?.cells[column] {
            return Ok(readers);
        }
        if self.holders.is_empty() {
            let head = self.head()?;
            let mut holders = vec![Vec::new(); head.columns.len()];
            for (columns, code) in head.slot_columns.iter().zip(0u16..) {
                columns.iter().for_each(|&column| holders[column].push(code));
            }
            self.holders = holders.into_iter().map(Rc::from).collect();
        }
        Ok(self.holders[column].clone())
    }

    /// Returns the number of rows with the codes of `holders`.
    fn count(&mut self, holders: &Holders) -> Result<usize, Fault> {
        Ok(match holders.codes.listed() {
            Some(codes) => self.codes()?.count(codes),
            None => self.rows,
        })
    }

    /// For a member that only some rows of its codes have, returns for each of these rows how many before it have the member.
    /// Last comes the number of all that have it.
    pub(super) fn ranks(&mut self, holders: &Holders) -> Result<Option<Rc<[u32]>>, Fault> {
        let Some(presence) = holders.presence() else { return Ok(None) };
        if let Some((_, ranks)) = self.ranks.iter().find(|(known, _)| Arc::ptr_eq(known, presence)) {
            return Ok(Some(ranks.clone()));
        }
        let count = self.count(holders)?;
        self.charge(count)?;
        let bits = self.payloads.load(&presence.reader().and_then(|mut head| head.payload()).ok_or(MALFORMED)?)?;
        if bits.len() != count.div_ceil(8) {
            return Err(MALFORMED);
        }
        let mut rank = 0;
        let ranks: Rc<[u32]> = (0..=count)
            .map(|at| {
                let before = rank;
                rank += u32::from(bits.get(at / 8).map_or(0, |byte| byte >> (at % 8) & 1));
                before
            })
            .collect();
        self.ranks.push((presence.clone(), ranks.clone()));
        Ok(Some(ranks))
    }

    fn charge(&mut self, cells: usize) -> Result<(), Fault> {
        self.loaded_cells += cells;
        if self.loaded_cells > LOADED_CELLS_MAX { Err(TOO_MANY_CELLS) } else { Ok(()) }
    }

    pub(super) fn loaded(&self, column: &ColumnHandle) -> Option<&Rc<Values<'a>>> {
        match column.place() {
            Place::Described { number, members: None, .. } => self.described.get(*number)?.as_ref(),
            _ => self.others.iter().find(|(known, _)| known.is_same(column)).map(|(_, values)| values),
        }
    }

    /// Decodes a column if it is not loaded yet.
    pub(super) fn load(&mut self, column: &ColumnHandle) -> Result<Rc<Values<'a>>, Fault> {
        if let Some(values) = self.loaded(column) {
            return Ok(values.clone());
        }
        let values = Rc::new(match column.place() {
            Place::Described { number, is_dense, members } => {
                let count = if *is_dense { self.rows } else { self.sizes()?.cells[*number] };
                self.load_described(*number, count, members.as_deref())?
            }
            Place::Listed(listed) => self.load_listed(&listed.0, &listed.1)?,
        });
        match column.place() {
            Place::Described { number, members: None, .. } => self.described[*number] = Some(values.clone()),
            _ => self.others.push((column.clone(), values.clone())),
        }
        Ok(values)
    }

    fn load_described(&mut self, number: usize, count: usize, members: Option<&[String]>) -> Result<Values<'a>, Fault> {
        let page = self.head()?;
        let head = &page.columns[number];
        self.charge(count)?;
        let stored = match (head, members) {
            (ColumnHead::Objects { parts, .. }, Some(keys)) => {
                objects::load_members(parts, &mut self.payloads, count, keys)?
            }
            (ColumnHead::Pooled(_), _) => {
                let sizes = self.sizes()?;
                self.part_of_pool(page.columns.pool.as_ref(), sizes.pool_len, sizes.in_pool[number], count)?
            }
            _ => self.decode(head, count)?,
        };
        head.mark().hit();
        let stored = match members {
            Some(keys) if head.alphabet().is_some() && !matches!(head, ColumnHead::Objects { .. }) => {
                objects::only_keys(&stored, count, keys)?
            }
            _ => stored,
        };
        Ok(self.values(stored, head, page.fields.head.into()))
    }

    fn load_listed(&mut self, located: &ColumnLocation, holders: &Holders) -> Result<Values<'a>, Fault> {
        let count = match self.ranks(holders)? {
            Some(ranks) => ranks[ranks.len() - 1] as usize,
            None => self.count(holders)?,
        };
        self.charge(count)?;
        let head = located.decode().ok_or(MALFORMED)?;
        head.mark().hit();
        let stored = if matches!(head, ColumnHead::Pooled(_)) {
            let pool = self.common.as_ref().and_then(|common| common.pool.clone()).ok_or(MALFORMED)?;
            self.part_of_pool(pool.decode().as_ref(), pool.in_pool, located.in_pool, count)?
        } else {
            self.decode(&head, count)?
        };
        Ok(self.values(stored, &head, located.head.to_vec().into()))
    }

    /// Loads a described column that every row has for the `rows` of one selection alone, and does not keep it. Its numbers
    /// are decoded only around these rows.
    pub(super) fn load_rows(&mut self, column: &ColumnHandle, rows: &[u32]) -> Result<Option<Values<'a>>, Fault> {
        let (Place::Described { number, members: None, .. }, None) = (column.place(), self.loaded(column)) else {
            return Ok(None);
        };
        let page = self.head()?;
        let head = &page.columns[*number];
        if self.sizes()?.cells[*number] < self.rows
            || matches!(head, ColumnHead::Pooled(_) | ColumnHead::Objects { .. })
        {
            return Ok(None);
        }
        let stored = head.load(&mut self.payloads, self.rows, Some(rows))?;
        Ok(Some(self.values(stored, head, page.fields.head.into())))
    }

    fn values(&self, stored: LoadedColumn, head: &ColumnHead<'_>, bytes: Cow<'a, [u8]>) -> Values<'a> {
        Values { stored, head: bytes, affixes: head.affixes(), bytes_max: self.line_bytes }
    }

    fn decode(&mut self, head: &ColumnHead<'_>, count: usize) -> Result<LoadedColumn, Fault> {
        let ColumnHead::Objects { parts, .. } = head else { return head.load(&mut self.payloads, count, None) };
        let objects = Objects::open(parts, &mut self.payloads)?.restore(count, |_| true)?;
        self.payloads.charge(objects.texts_len() as u64)?;
        Ok(objects)
    }

    /// Returns `count` texts from position `first` on, of a pool with this `head` and `len` texts.
    fn part_of_pool(
        &mut self,
        head: Option<&ColumnHead<'_>>,
        len: usize,
        first: usize,
        count: usize,
    ) -> Result<LoadedColumn, Fault> {
        if self.pool.is_none() {
            self.charge(len)?;
            self.pool = Some(head.ok_or(MALFORMED)?.load(&mut self.payloads, len, None)?);
        }
        self.pool.as_ref().and_then(|pool| pool.part_of_texts(first, count)).ok_or(MALFORMED)
    }

    /// Returns the joined values of the texts with this `head`. They may lack their identifiers and numbers.
    pub(super) fn peek_texts(&mut self, head: &ColumnHead<'_>) -> Result<Option<Bytes>, Fault> {
        let ColumnHead::Texts { parts, .. } = head.values() else { return Ok(None) };
        parts.first().map(|text| self.payloads.peek(text)).transpose()
    }

    pub(super) fn has_loaded_pool(&self) -> bool {
        self.pool.is_some()
    }
}
