//! Finds out which rows of an object are unreadable.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore, NOT_SERVED};
use skald_catalog::{Entry, Extent, MISSING, corruption_cause};
use skald_runtime::blocking;
use skald_segment::{Directory, Finding, SectionEntry, SegmentError, Walk};

use crate::error::CompactError;

/// Ends the cause of an open loss whose source objects may still heal it.
pub(crate) const COPY_NOT_SERVED: &str = "; its copy is not served at the moment";

/// The damage to one object.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The first fault that was found.
    pub(crate) cause: String,
    /// The unreadable rows. There are none if only the directory or parts that are derived from the rows are damaged.
    pub(crate) extents: Vec<Extent>,
    /// By the offset of a section's data.
    sections: BTreeMap<u64, Unreadable>,
}

/// The unreadable part of a section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Unreadable {
    /// The index, and so all rows.
    Whole,
    /// The pages with these numbers.
    Pages(BTreeSet<u32>),
}

impl Damage {
    fn total(entries: &[Entry], cause: &str) -> Self {
        let mut damage = Self::default();
        for Entry { section, .. } in entries {
            damage.add(section, None, Extent::of_section(section), cause.to_owned());
        }
        damage
    }

    /// The unreadable part of the section `entry`, if it has one.
    pub(crate) fn of(&self, entry: &Entry) -> Option<&Unreadable> {
        self.sections.get(&entry.section.data.start)
    }

    /// Adds the lost rows of one `page` of `section`, or of all its pages. A section has one extent.
    fn add(&mut self, section: &SectionEntry, page: Option<u32>, mut extent: Extent, cause: String) {
        if self.extents.is_empty() {
            self.cause = cause;
        }
        if let Some(Unreadable::Pages(numbers)) = self.sections.get_mut(&section.data.start) {
            numbers.extend(page);
            extent = self.extents.pop().into_iter().fold(extent, Extent::widened);
        } else {
            let part = page.map_or(Unreadable::Whole, |page| Unreadable::Pages([page].into()));
            self.sections.insert(section.data.start, part);
        }
        self.extents.push(extent);
    }
}

/// Reads `object` and decodes all pages of its sections `entries`. Returns `None` if it is intact.
///
/// # Errors
/// If the bucket fails, a newer release wrote the object, or two reads find different damage.
pub(crate) async fn inspect(
    store: &dyn BlobStore,
    object: &str,
    entries: &[Entry],
) -> Result<Option<Damage>, CompactError> {
    let Some(first) = inspect_once(store, object, entries).await? else { return Ok(None) };
    // Bytes can also change in transit.
    match inspect_once(store, object, entries).await? {
        Some(second) if second != first => {
            Err(BlobError::Unavailable { key: object.to_owned(), reason: "two reads differ".to_owned() }.into())
        }
        second => Ok(second),
    }
}

async fn inspect_once(store: &dyn BlobStore, object: &str, entries: &[Entry]) -> Result<Option<Damage>, CompactError> {
    let body = match store.get(object).await {
        Ok(body) => body,
        Err(BlobError::NotFound { .. }) => return Ok(Some(Damage::total(entries, MISSING))),
        Err(BlobError::NotServed { .. }) => return Ok(Some(Damage::total(entries, NOT_SERVED))),
        Err(error) => return Err(error.into()),
    };
    let entries = entries.to_vec();
    let checked = blocking(move || check_object(&body, &entries)).await.map_err(CompactError::from_blocking)?;
    checked.map_err(CompactError::damaged(object))
}

fn check_object(body: &Bytes, entries: &[Entry]) -> Result<Option<Damage>, SegmentError> {
    let mut damage = Damage::default();
    let walk = Walk { object: body, holes: &[], checks_indexes: true };
    for Entry { section, .. } in entries {
        walk.section(section, |finding| {
            match finding {
                Finding::DamagedRows(rows) => {
                    let cause = corruption_cause(&rows.error).unwrap_or_default();
                    damage.add(section, rows.page, Extent::of_damage(section, &rows), cause);
                }
                Finding::NewerRows(error) => return Err(error),
                Finding::UnreadableIndex { error, .. } if damage.cause.is_empty() => {
                    damage.cause = corruption_cause(&error).unwrap_or_default();
                }
                Finding::Rows(_) | Finding::UnreadableIndex { .. } => {}
            }
            Ok(())
        })?;
    }
    if damage.cause.is_empty() {
        let Err(error) = Directory::locate(body, body.len() as u64) else { return Ok(None) };
        damage.cause = error.to_string();
    }
    Ok(Some(damage))
}
