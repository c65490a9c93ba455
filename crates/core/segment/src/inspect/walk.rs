//! Reads all that is left of a section in an object that may be damaged. Healing, repair and verification share this walk,
//! so they agree on which rows are lost.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{Rows, Timestamp};

use crate::{
    error::{Fault, SegmentError},
    indexes::{full_text::FullTextCheck, sketch},
    object::entry::SectionEntry,
    section::SectionIndex,
    select::{Columns, plan_read},
};

/// The state of one part of a section.
#[derive(Debug)]
pub enum Finding {
    /// The rows of an intact page.
    Rows(Box<Rows>),
    /// Rows that are lost.
    DamagedRows(DamagedRows),
    /// Rows that only a newer release can read. They must not be given up.
    NewerRows(SegmentError),
    /// A part that is derived from the rows, and is damaged or of a newer release. No row is lost.
    UnreadableIndex {
        /// The reason.
        error: SegmentError,
        /// True if queries only get slower. Otherwise some fail until the section is written again.
        is_harmless: bool,
    },
}

/// The rows of a damaged page, or all rows of a section whose index region is damaged.
#[derive(Debug)]
pub struct DamagedRows {
    /// The number of the page, or `None` for the whole section.
    pub page: Option<u32>,
    /// Inclusive bounds on their timestamps.
    pub span: (Timestamp, Timestamp),
    /// Their number.
    pub count: u64,
    /// The reason.
    pub error: SegmentError,
}

/// A walk through the sections of one object.
#[derive(Clone, Copy)]
pub struct Walk<'a> {
    /// The bytes of the object, which may be arbitrary or cut short.
    pub object: &'a Bytes,
    /// The ranges of `object` that the store does not serve.
    pub holes: &'a [Range<u64>],
    /// Whether to compare filters, sketches and other derived parts with their checksums and with the rows.
    pub checks_indexes: bool,
}

impl Walk<'_> {
    /// Passes each finding in the section `entry` to `visit`. Pages come in order, and damage ends no walk.
    ///
    /// # Errors
    /// The first error of `visit`.
    pub fn section<E>(&self, entry: &SectionEntry, mut visit: impl FnMut(Finding) -> Result<(), E>) -> Result<(), E> {
        let index = match self.index(entry) {
            Ok(index) => index,
            Err(error) => return visit(unreadable(None, (entry.tmin, entry.tmax), entry.rows, error)),
        };
        let fetch = |range: &Range<u64>| self.slice(range);
        let mut harmless = Vec::new();
        let mut full_text = None;
        if self.checks_indexes {
            harmless = self.check_section(entry, &index);
            let check = index.full_text().map(|index| FullTextCheck::new(index, fetch));
            full_text = check.and_then(|check| check.map_err(|error| harmless.push(error)).ok());
        }
        for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
            let fetched: Result<Vec<_>, _> = page.ranges.iter().map(|range| self.served(entry, range)).collect();
            let rows = match fetched.and_then(|fetched| page.decode(&fetched)) {
                Ok(rows) => rows,
                Err(error) => {
                    visit(unreadable(Some(page.page), page.span, page.size().0, error))?;
                    continue;
                }
            };
            if self.checks_indexes {
                if let Err(error) = page.check_minutes(fetch) {
                    visit(Finding::UnreadableIndex { error, is_harmless: false })?;
                }
                harmless.extend(page.check_paths(fetch).err());
                harmless.extend(full_text.as_ref().and_then(|check| check.check_page(page.page, &rows.lines).err()));
            }
            visit(Finding::Rows(Box::new(rows)))?;
        }
        harmless.into_iter().try_for_each(|error| visit(Finding::UnreadableIndex { error, is_harmless: true }))
    }

    /// Decodes the index region. It follows the data, so a section that is cut short has lost it.
    fn index(&self, entry: &SectionEntry) -> Result<SectionIndex, SegmentError> {
        let len = self.object.len() as u64;
        if entry.index.end.max(entry.data.end) > len {
            return Err(Fault::NotASegment.within(&entry.key, "end of the object", len));
        }
        SectionIndex::decode(entry, &self.served(entry, &entry.index)?)
    }

    /// Returns the faults in the optional blocks of the index region, the text filters and the sketches.
    fn check_section(&self, entry: &SectionEntry, index: &SectionIndex) -> Vec<SegmentError> {
        let data = self.slice(&entry.data);
        let mut faults = index.damage().to_vec();
        faults.extend(index.histogram().err());
        check_filters(&data, entry, index, &mut faults);
        for batch in index.sketches.iter().flat_map(|sketches| &sketches.batches) {
            let range = entry.data.start + batch.bytes.start..entry.data.start + batch.bytes.end;
            let fault = sketch::decode_batch(&self.slice(&range), batch.crc).err();
            faults.extend(fault.map(|fault| fault.within(&entry.key, "sketches", range.start)));
        }
        faults
    }

    fn served(&self, entry: &SectionEntry, range: &Range<u64>) -> Result<Bytes, SegmentError> {
        if self.holes.iter().any(|hole| hole.start < range.end && range.start < hole.end) {
            return Err(Fault::NotFetched.within(&entry.key, "range that is not served", range.start));
        }
        Ok(self.slice(range))
    }

    /// [`Self::index`] has checked that the section lies within the object, and that its parts lie within the section.
    fn slice(&self, range: &Range<u64>) -> Bytes {
        self.object.slice(range.start as usize..range.end as usize)
    }
}

fn unreadable(page: Option<u32>, span: (Timestamp, Timestamp), count: u64, error: SegmentError) -> Finding {
    if error.is_damage() {
        Finding::DamagedRows(DamagedRows { page, span, count, error })
    } else {
        Finding::NewerRows(error)
    }
}

/// Checks the checksums of the text filters in a section's `data`.
pub(super) fn check_filters(data: &[u8], entry: &SectionEntry, index: &SectionIndex, faults: &mut Vec<SegmentError>) {
    let Some(filters) = &index.filters else { return };
    for (part, range, crc) in filters.stripes() {
        if !has_checksum(data, &range, crc) {
            faults.push(Fault::Checksum.within(&entry.key, part, entry.data.start + range.start));
        }
    }
}

pub(super) fn has_checksum(data: &[u8], range: &Range<u64>, crc: u32) -> bool {
    data.get(range.start as usize..range.end as usize).is_some_and(|bytes| crc32fast::hash(bytes) == crc)
}
