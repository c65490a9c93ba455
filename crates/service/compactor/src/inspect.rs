//! Finds out which rows of an object are unreadable.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore, NOT_SERVED};
use skald_catalog::{Entry, Extent, MISSING, corruption_cause};
use skald_model::Timestamp;
use skald_runtime::blocking;
use skald_segment::{Columns, Directory, FullTextCheck, SectionEntry, SectionIndex, SegmentError, plan_read};

use crate::error::CompactError;

/// Ends the cause of an open loss whose source objects may still heal it.
pub(crate) const COPY_NOT_SERVED: &str = "; its copy is not served at the moment";

/// The damage to one object.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The first fault that was found.
    pub(crate) cause: String,
    /// The unreadable rows. There are none if only the directory, runs of minutes, a full-text index or
    /// path indexes are damaged.
    pub(crate) extents: Vec<Extent>,
    /// By the offset of a section's data.
    sections: BTreeMap<u64, Unreadable>,
}

/// The unreadable part of a section.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Unreadable {
    /// The index, and so all rows.
    Whole,
    /// The pages with these numbers.
    Pages(BTreeSet<u32>),
}

impl Damage {
    fn total(entries: &[Entry], cause: &str) -> Self {
        let mut damage = Self::default();
        entries.iter().for_each(|entry| damage.add_whole(&entry.section, cause.to_owned()));
        damage
    }

    /// The unreadable part of the section `entry`, if it has one.
    pub(crate) fn of(&self, entry: &Entry) -> Option<&Unreadable> {
        self.sections.get(&entry.section.data.start)
    }

    fn add(&mut self, section: &SectionEntry, part: Unreadable, extent: Extent, cause: String) {
        if self.extents.is_empty() {
            self.cause = cause;
        }
        self.extents.push(extent);
        self.sections.insert(section.data.start, part);
    }

    /// Notes damage that costs no rows.
    fn note(&mut self, cause: String) {
        if self.cause.is_empty() {
            self.cause = cause;
        }
    }

    fn add_whole(&mut self, section: &SectionEntry, cause: String) {
        self.add(section, Unreadable::Whole, Extent::of_section(section), cause);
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
    for entry in entries {
        check_section(body, &entry.section, &mut damage)?;
    }
    if damage.cause.is_empty() {
        let Err(error) = Directory::locate(body, body.len() as u64) else { return Ok(None) };
        damage.cause = error.to_string();
    }
    Ok(Some(damage))
}

fn check_section(body: &Bytes, section: &SectionEntry, damage: &mut Damage) -> Result<(), SegmentError> {
    if section.index.end.max(section.data.end) > body.len() as u64 {
        damage.add_whole(section, format!("it is cut short at byte {}", body.len()));
        return Ok(());
    }
    let index = match SectionIndex::decode(section, &slice(body, &section.index)) {
        Ok(index) => index,
        Err(error) => {
            damage.add_whole(section, corruption_cause(&error).ok_or(error)?);
            return Ok(());
        }
    };
    let mut numbers = BTreeSet::new();
    let mut extents = Vec::new();
    let mut cause = String::new();
    // Damage to the full-text index loses no row either, but searches are slower until it is built again.
    let full_text = index.full_text().map(|index| FullTextCheck::new(index, |range| slice(body, range)));
    let full_text = full_text.and_then(|check| check.map_err(|error| damage.note(error.to_string())).ok());
    for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
        let fetched: Vec<Bytes> = page.ranges.iter().map(|range| slice(body, range)).collect();
        let rows = page.decode(&fetched);
        if let (Some(check), Ok(rows)) = (&full_text, &rows)
            && let Err(error) = check.check_page(page.page, &rows.lines)
        {
            damage.note(error.to_string());
        }
        if let Err(error) = rows {
            cause = corruption_cause(&error).ok_or(error)?;
            numbers.insert(page.page);
            let (from, through) = page.span;
            extents.push(Extent { from, through, rows: Some(page.size().0), ..Extent::of_section(section) });
        } else if let Err(error) = page.check_minutes(|range| slice(body, range)) {
            // No row is lost, but counts fail until the section is written again.
            damage.note(corruption_cause(&error).ok_or(error)?);
        } else if let Err(error) = page.check_paths(|range| slice(body, range)) {
            // No row is lost, but queries of fields are slower until then.
            damage.note(error.to_string());
        }
    }
    if let Some(extent) = extents.into_iter().reduce(Extent::widened) {
        damage.add(section, Unreadable::Pages(numbers), extent, cause);
    }
    Ok(())
}

fn slice(body: &Bytes, range: &std::ops::Range<u64>) -> Bytes {
    body.slice(range.start as usize..range.end as usize)
}
