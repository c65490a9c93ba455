//! Verifies a whole object by checking every checksum and decoding every table and page.

use std::ops::Range;

use bytes::Bytes;
use skald_model::Timestamp;

use crate::{
    directory::{Directory, Located},
    entry::SectionEntry,
    error::{Fault, SegmentError},
    format::HEADER,
    index::SectionIndex,
    plan::{Columns, plan_read},
    sketch,
};

/// Result of [`verify`].
#[derive(Clone, Debug, Default)]
pub struct Verification {
    /// All corrupt or unsupported parts, in section order.
    pub faults: Vec<SegmentError>,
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
        found.faults.extend_from_slice(index.damage());
        if let Err(fault) = index.histogram() {
            found.faults.push(fault);
        }
        check_filters(object, entry, &index, &mut found.faults);
        check_sketches(object, entry, &index, &mut found.faults);
        for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
            let fetched: Vec<Bytes> = page.ranges.iter().map(|range| fetch(object, range)).collect();
            match page.decode(&fetched) {
                Ok(rows) => {
                    found.rows += rows.len() as u64;
                    found.pages += 1;
                }
                Err(error) => found.faults.push(error),
            }
        }
    }
    found
}

/// Checks the checksums of a section's text filters.
fn check_filters(object: &Bytes, entry: &SectionEntry, index: &SectionIndex, faults: &mut Vec<SegmentError>) {
    let Some(filters) = &index.filters else { return };
    let base = entry.data.start;
    for (part, range, crc) in filters.stripes() {
        let start = base + range.start;
        let end = base + range.end;
        if crc32fast::hash(&object[start as usize..end as usize]) != crc {
            faults.push(Fault::Checksum.within(&entry.key, part, start));
        }
    }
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
