//! Handles for the stored data that a plan reads.
//!
//! A plan that only predicted its reads could miss one. So execution can load a column only with a handle, and only the
//! planner can make one, after [`Inputs`] has added the column's bytes to the fetch. The same goes for a set of codes, which adds
//! the codes of the rows. Bytes that are missing all the same give [`Fault::NotFetched`], and never a wrong answer.

use std::{ops::Range, sync::Arc};

use crate::{
    columns::{
        encoding::{ColumnHead, Payload},
        page_head::PageHead,
        paths::{ColumnLocation, CommonColumns, Member, Source},
    },
    error::{Fault, SegmentError},
    object::page::Column,
    select::{PageRead, PlannedChunk},
};

/// The right to load one column of fields.
#[derive(Clone, Debug)]
pub(crate) struct ColumnHandle(Place);

/// The place of a column's head.
#[derive(Clone, Debug)]
pub(crate) enum Place {
    /// In the description of the page.
    Described {
        number: usize,
        /// True if the column is known to have a cell in every row, so that loading it needs no codes.
        is_dense: bool,
        /// For a column of objects, the only keys that are read: see [`skald_model::Members`].
        members: Option<Arc<[String]>>,
    },
    /// In the stored path index.
    Listed(Arc<(ColumnLocation, Holders)>),
}

impl ColumnHandle {
    /// The caller must have [added](Inputs::add_column) the column.
    pub(super) fn of_added(number: usize, members: Option<Arc<[String]>>) -> Self {
        Self(Place::Described { number, is_dense: false, members })
    }

    pub(crate) fn place(&self) -> &Place {
        &self.0
    }

    /// Returns whether both load the same values.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Place::Described { number, members, .. }, Place::Described { number: other, members: keys, .. }) => {
                number == other && members == keys
            }
            (Place::Listed(listed), Place::Listed(other)) => Arc::ptr_eq(listed, other),
            _ => false,
        }
    }
}

/// The rows that have one of some codes. If that is all rows, their codes are neither fetched nor decoded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Codes(Option<Arc<[u16]>>);

impl Codes {
    /// Returns the ascending codes, or `None` for all rows.
    pub(crate) fn listed(&self) -> Option<&[u16]> {
        self.0.as_deref()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.listed().is_some_and(<[u16]>::is_empty)
    }
}

/// A value for the rows of each code. If all are equal, the codes are neither fetched nor decoded.
#[derive(Debug)]
pub(crate) struct ByCode<T>(Vec<T>);

impl<T: Copy> ByCode<T> {
    /// Returns the value of all rows, or else the value of each code.
    pub(crate) fn same(&self) -> Result<T, &[T]> {
        if let [same] = self.0[..] { Ok(same) } else { Err(&self.0) }
    }
}

/// The rows that have a member of the path index.
#[derive(Clone, Debug)]
pub(crate) struct Holders {
    pub(crate) codes: Codes,
    presence: Option<Arc<ColumnLocation>>,
}

impl Holders {
    /// Returns the bits that tell which rows of the codes have the member, unless all do.
    pub(crate) fn presence(&self) -> Option<&Arc<ColumnLocation>> {
        self.presence.as_ref()
    }
}

/// A column, and the rows in which a step reads it.
#[derive(Clone, Debug)]
pub(crate) struct ColumnRead {
    pub(crate) column: ColumnHandle,
    pub(crate) codes: Codes,
}

/// The right to load one column of structured metadata.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MetadataHandle(usize);

impl MetadataHandle {
    /// Returns its position among the chunks of the page.
    pub(crate) fn position(self) -> usize {
        self.0
    }
}

/// All that the handles of a plan need.
#[derive(Debug, Default)]
pub(crate) struct Needs {
    /// Ranges of the object.
    pub(crate) ranges: Vec<Range<u64>>,
    pub(crate) reads_description: bool,
    pub(crate) reads_extracted: bool,
    /// The codes that rows may have, if any step reads lines.
    pub(crate) all_codes: Option<Range<usize>>,
    /// The codes and the pool, if the plan comes from the stored path index.
    pub(crate) common: Option<Arc<CommonColumns>>,
    /// The approximate memory of the plan.
    pub(crate) heap_bytes: usize,
}

/// Hands out handles, and collects their stored data.
#[derive(Default)]
pub(crate) struct Inputs {
    /// The ranges that are known already: metadata, the path index and the description.
    pub(super) ranges: Vec<Range<u64>>,
    pub(super) all_codes: Option<Range<usize>>,
    pub(super) common: Option<Arc<CommonColumns>>,
    pub(super) heap_bytes: usize,
    /// By column of the description, whether it is read.
    is_read: Vec<bool>,
    /// The chunks of the listed columns.
    chunks: Vec<Column>,
    reads_codes: bool,
    reads_timestamps: bool,
}

impl Inputs {
    /// Returns inputs for an operation that has planned the whole page, such as a survey. Their ranges go nowhere.
    pub(crate) fn of_whole_page(head: &PageHead<'_>) -> Self {
        Self { all_codes: Some(head.all_codes()), ..Self::default() }
    }

    /// Returns the metadata in the chunk at this `position` of the page.
    pub(super) fn metadata(&mut self, read: &PageRead, position: usize) -> MetadataHandle {
        self.ranges.push(read.chunks[position].range());
        MetadataHandle(position)
    }

    /// Returns the rows with these ascending and distinct `codes`.
    pub(crate) fn codes(&mut self, codes: &[usize]) -> Codes {
        if self.all_codes.as_ref().is_some_and(|all| all.len() == codes.len()) {
            return Codes(None);
        }
        self.reads_codes |= !codes.is_empty();
        self.heap_bytes += codes.len() * size_of::<u16>();
        Codes(Some(codes.iter().map(|&code| code as u16).collect()))
    }

    /// Returns the `values` by code, for rows that have one of `codes`.
    pub(super) fn by_code<T: Copy + PartialEq>(&mut self, values: Vec<T>, codes: &[usize]) -> ByCode<T> {
        let first = values[codes.first().copied().unwrap_or(0)];
        if codes.iter().all(|&code| values[code] == first) {
            return ByCode(vec![first]);
        }
        self.add_codes(size_of_val(&values[..]));
        ByCode(values)
    }

    /// Adds the codes of the rows, for a step that works shape by shape and takes about `heap_bytes`.
    pub(super) fn add_codes(&mut self, heap_bytes: usize) {
        self.reads_codes = true;
        self.heap_bytes += heap_bytes;
    }

    /// Adds a column of the description, for a step that makes its handles on demand.
    pub(super) fn add_column(&mut self, head: &PageHead<'_>, number: usize) {
        self.is_read.resize(head.columns.len(), false);
        self.is_read[number] = true;
    }

    /// Returns a column of the description, for the rows of the ascending `codes`, whose shapes must have it.
    pub(crate) fn column(&mut self, head: &PageHead<'_>, number: usize, codes: &[usize]) -> ColumnRead {
        self.objects(head, number, codes, None)
    }

    /// Like [`Inputs::column`], for only some `members` of the objects in the column.
    pub(super) fn objects(
        &mut self,
        head: &PageHead<'_>,
        number: usize,
        codes: &[usize],
        members: Option<Arc<[String]>>,
    ) -> ColumnRead {
        self.add_column(head, number);
        self.heap_bytes += size_of::<ColumnRead>();
        let codes = self.codes(codes);
        let is_dense = codes.listed().is_none();
        ColumnRead { column: ColumnHandle(Place::Described { number, is_dense, members }), codes }
    }

    /// Returns the rows that have a `member`.
    pub(super) fn holders(&mut self, member: &Member) -> Holders {
        self.chunks.extend(member.presence.as_ref().and_then(|presence| presence.chunk));
        let codes: Vec<usize> = member.codes.iter().map(|&code| code.into()).collect();
        Holders { codes: self.codes(&codes), presence: member.presence.clone().map(Arc::new) }
    }

    /// Returns the column of a member that these `holders` have, for the rows of `codes`. Its head is `decoded`.
    pub(super) fn member_column(
        &mut self,
        source: &Source,
        decoded: &ColumnHead<'_>,
        (holders, codes): (&Holders, &Codes),
        head: Option<&PageHead<'_>>,
    ) -> ColumnHandle {
        match source {
            Source::Described(number) => {
                head.into_iter().for_each(|head| self.add_column(head, *number));
                ColumnHandle(Place::Described { number: *number, is_dense: codes.listed().is_none(), members: None })
            }
            Source::Listed(located) => {
                self.chunks.extend(located.chunk);
                if matches!(decoded, ColumnHead::Pooled(_)) {
                    self.chunks.extend(self.common.as_ref().and_then(|common| common.pool.as_ref()?.chunk));
                }
                self.reads_timestamps |= decoded.reads_timestamps();
                self.heap_bytes += size_of::<ColumnLocation>() + located.head.len();
                ColumnHandle(Place::Listed(Arc::new((located.clone(), holders.clone()))))
            }
        }
    }

    /// Returns all that the handles need. `head` must be given if a step has used it.
    pub(super) fn needs(&mut self, read: &PageRead, head: Option<&PageHead<'_>>) -> Result<Needs, SegmentError> {
        let mut chunks = std::mem::take(&mut self.chunks);
        if let Some(head) = head {
            self.add_described(read, head, &mut chunks);
        }
        if let Some(common) = self.common.as_ref()
            && self.reads_codes
        {
            chunks.extend(common.codes.chunk);
        }
        if self.reads_timestamps {
            chunks.push(Column::Timestamps);
        }
        chunks.dedup();
        let reads_extracted = chunks.contains(&Column::EXTRACTED);
        let mut ranges = std::mem::take(&mut self.ranges);
        for chunk in chunks {
            let range = read.optional_or_planned(chunk).map(PlannedChunk::range);
            ranges.push(range.ok_or_else(|| read.fail_whole(Fault::Malformed("description of a page")))?);
        }
        Ok(Needs {
            ranges,
            reads_description: head.is_some(),
            reads_extracted,
            all_codes: self.all_codes.clone(),
            common: self.common.clone(),
            heap_bytes: self.heap_bytes,
        })
    }

    fn add_described(&mut self, read: &PageRead, head: &PageHead<'_>, chunks: &mut Vec<Column>) {
        let columns = || (0..self.is_read.len()).filter(|&column| self.is_read[column]);
        if head.columns.offsets.reads_timestamps {
            self.reads_timestamps |= columns().any(|column| head.columns[column].reads_timestamps());
        }
        // The place of a column in the pool follows from the numbers of rows with each code.
        self.reads_codes |= columns().any(|column| head.columns.is_pooled(column));
        if !head.is_described() {
            // In format 1, all payloads are parts of one chunk.
            let start = read.chunk(Column::Fields).map_or(0, |planned| planned.offset);
            let codes = head.codes.iter().filter_map(Payload::range).filter(|_| self.reads_codes);
            let parts = columns().filter_map(|column| head.columns[column].range()).chain(codes);
            self.ranges.extend(parts.map(|part| start + part.start as u64..start + part.end as u64));
            return;
        }
        let codes = if self.reads_codes { head.codes_place.chunk } else { None };
        let payloads = columns().filter_map(|column| head.columns.chunk_of(column)).map(|number| number as u32);
        chunks.extend(payloads.chain(codes).map(Column::Payload));
    }
}
