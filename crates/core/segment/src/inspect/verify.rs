//! Verifies a whole object by checking every checksum and decoding every table and page.

use std::convert::Infallible;

use bytes::Bytes;

use super::walk::{DamagedRows, Finding, Walk, check_filters, has_checksum};
use crate::{
    encoding::format::HEADER,
    error::{Fault, SegmentError},
    object::{
        directory::{Directory, DirectoryRead},
        entry::SectionEntry,
    },
    section::SectionIndex,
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
        Ok(DirectoryRead::Directory(directory)) => directory,
        Ok(DirectoryRead::NeedMore(range)) => {
            found.faults.push(Fault::Malformed("directory outside the object").at("trailer", range.start));
            return found;
        }
        Err(error) => {
            found.faults.push(error);
            return found;
        }
    };
    let walk = Walk { object, holes: &[], checks_indexes: true };
    for entry in &directory.sections {
        let Ok(()) = walk.section::<Infallible>(entry, |finding| {
            match finding {
                Finding::Rows(rows) => {
                    found.rows += rows.len() as u64;
                    found.pages += 1;
                }
                Finding::DamagedRows(DamagedRows { error, .. }) | Finding::NewerRows(error) => found.faults.push(error),
                Finding::UnreadableIndex { error, is_harmless } => {
                    found.harmless_faults += usize::from(is_harmless);
                    found.faults.push(error);
                }
            }
            Ok(())
        });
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
