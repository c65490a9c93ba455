//! Verifies a whole object by checking every checksum and decoding every table and page.

use std::ops::Range;

use bytes::Bytes;
use skald_model::Timestamp;

use crate::{
    encoding::format::HEADER,
    error::{Fault, SegmentError},
    indexes::{full_text::FullTextCheck, sketch},
    object::{
        directory::{Directory, Located},
        entry::SectionEntry,
    },
    section::SectionIndex,
    select::{Columns, plan_read},
};

/// Result of [`verify`].
#[derive(Clone, Debug, Default)]
pub struct Verification {
    /// All corrupt or unsupported parts, in section order.
    pub faults: Vec<SegmentError>,
    /// The number of `faults` in parts that only make queries faster, such as filters, the full-text index and path indexes.
    pub harmless_faults: usize,
    /// Rows that can be read.
    pub rows: u64,
    /// Pages that can be read.
    pub pages: u64,
}

/// Reads all of `object`, which may be arbitrary bytes. A corrupt page, index or header is reported, and the check
/// continues with the rest. Only a missing directory ends it.
pub fn verify(object: &Bytes) -> Verification {
    let mut found = Verification::default();
    if !object.starts_with(&HEADER) {
        found.faults.push(Fault::NotASegment.at("header", 0));
    }
    let directory = match Directory::locate(object, object.len() as u64) {
        Ok(Located::Directory(directory)) => directory,
        Ok(Located::NeedMore(range)) => {
            found.faults.push(Fault::Malformed("directory outside the object").at("trailer", range.start));
            return found;
        }
        Err(error) => {
            found.faults.push(error);
            return found;
        }
    };
    // `locate` has checked that the sections lie within the object, and `decode` that pages lie within their section.
    for entry in &directory.sections {
        let index = match SectionIndex::decode(entry, &fetch(object, &entry.index)) {
            Ok(index) => index,
            Err(error) => {
                found.faults.push(error);
                continue;
            }
        };
        let mut harmless = index.damage().to_vec();
        harmless.extend(index.histogram().err());
        check_filters(&fetch(object, &entry.data), entry, &index, &mut harmless);
        check_sketches(object, entry, &index, &mut harmless);
        let full_text = index.full_text().map(|index| FullTextCheck::new(index, |range| fetch(object, range)));
        let full_text = full_text.and_then(|check| check.map_err(|error| harmless.push(error)).ok());
        for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
            let fetched: Vec<Bytes> = page.ranges.iter().map(|range| fetch(object, range)).collect();
            match page.decode(&fetched) {
                Ok(rows) => {
                    found.rows += rows.len() as u64;
                    found.pages += 1;
                    found.faults.extend(page.check_minutes(|range| fetch(object, range)).err());
                    harmless.extend(page.check_paths(|range| fetch(object, range)).err());
                    harmless
                        .extend(full_text.as_ref().and_then(|check| check.check_page(page.page, &rows.lines).err()));
                }
                Err(error) => found.faults.push(error),
            }
        }
        found.harmless_faults += harmless.len();
        found.faults.append(&mut harmless);
    }
    found
}

/// Checks that a section is as it was written, without decoding its pages. `data` has the bytes of `entry.data`.
///
/// # Errors
/// The first corrupt part.
pub fn verify_checksums(entry: &SectionEntry, index: &SectionIndex, data: &[u8]) -> Result<(), SegmentError> {
    index.histogram()?;
    let mut faults = index.damage().to_vec();
    for chunk in index.pages().iter().flat_map(|page| &page.chunks) {
        if !has_checksum(data, &(chunk.offset..chunk.offset + chunk.stored_len), chunk.crc) {
            return Err(Fault::Checksum.within(&entry.key, "chunk", entry.data.start + chunk.offset));
        }
    }
    check_filters(data, entry, index, &mut faults);
    faults.into_iter().next().map_or(Ok(()), Err)
}

/// Checks the checksums of the text filters in a section's `data`.
fn check_filters(data: &[u8], entry: &SectionEntry, index: &SectionIndex, faults: &mut Vec<SegmentError>) {
    let Some(filters) = &index.filters else { return };
    for (part, range, crc) in filters.stripes() {
        if !has_checksum(data, &range, crc) {
            faults.push(Fault::Checksum.within(&entry.key, part, entry.data.start + range.start));
        }
    }
}

fn has_checksum(data: &[u8], range: &Range<u64>, crc: u32) -> bool {
    data.get(range.start as usize..range.end as usize).is_some_and(|bytes| crc32fast::hash(bytes) == crc)
}

/// Checks the checksums and the contents of a section's sketches.
fn check_sketches(object: &Bytes, entry: &SectionEntry, index: &SectionIndex, faults: &mut Vec<SegmentError>) {
    for batch in index.sketches.iter().flat_map(|sketches| &sketches.batches) {
        let start = entry.data.start + batch.bytes.start;
        let end = entry.data.start + batch.bytes.end;
        let fault = sketch::decode_batch(&object[start as usize..end as usize], batch.crc).err();
        faults.extend(fault.map(|fault| fault.within(&entry.key, "sketches", start)));
    }
}

fn fetch(object: &Bytes, range: &Range<u64>) -> Bytes {
    object.slice(range.start as usize..range.end as usize)
}
