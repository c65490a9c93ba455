//! Discovery of the index tables, one for each day.

use std::{collections::BTreeMap, ops::RangeInclusive};

use skald_blob::BlobMeta;
use skald_loki_bucket::{IndexFile, IndexKind, Period};

use super::{Bucket, Client, Location, Source};
use crate::{
    error::{ImportError, Result},
    part::day_of,
    settings::Settings,
};

/// Keys of index files that the first listing keeps in memory. Further tables are listed again on their day.
const REMEMBERED_FILES_MAX: usize = 100_000;

/// Days with five digits. Their tables are listed in the order of time, so a listing can start and stop at a day.
const ORDERED_DAYS: RangeInclusive<i64> = 10_000..=99_999;

/// The index table of one day.
pub(crate) struct Table<'a> {
    pub(crate) day: i64,
    pub(crate) period: &'a Period,
    pub(crate) location: &'a Location,
    /// Size of its files, which stands in for the size of the day until that is planned.
    pub(crate) bytes: u64,
    /// Its files according to the first listing, until they are taken.
    files: Option<Vec<BlobMeta>>,
}

impl Table<'_> {
    /// Keys of all tables of the period, up to the day.
    pub(crate) fn prefix(&self) -> String {
        table_prefix(self.period, self.location)
    }

    /// The table's files for the requested tenants. Every call after the first lists them again.
    pub(crate) async fn take_files(&mut self, client: &Client, settings: &Settings) -> Result<Vec<BlobMeta>> {
        if let Some(files) = self.files.take() {
            return Ok(files);
        }
        let prefix = self.prefix();
        let mut files = client.list_all(&self.location.bucket, &format!("{prefix}{}/", self.day)).await?;
        files.retain(|file| requested_day(&file.key, &prefix, settings).is_some());
        Ok(files)
    }
}

/// Lists the tables that `settings` request, newest first.
///
/// # Errors
/// Among others, if Loki has no table at all.
pub(crate) async fn list_tables<'a>(
    source: &'a Source,
    client: &Client,
    settings: &Settings,
) -> Result<Vec<Table<'a>>> {
    let (mut tables, mut remembered) = (BTreeMap::new(), 0);
    for (number, (period, location)) in source.periods.iter().enumerate() {
        let last_day = source.periods.get(number + 1).map_or(i64::MAX, |(next, _)| next.first_day - 1);
        let (from, to) = settings.times;
        let days = period.first_day.max(day_of(from))..=last_day.min(day_of(to.saturating_sub(1)));
        if days.is_empty() {
            continue;
        }
        if let IndexKind::Unsupported(reason) = &period.index {
            return Err(ImportError::UnsupportedIndex(reason.clone()));
        }
        let (directory, prefix) = (index_directory(period, location), table_prefix(period, location));
        let is_ordered = ORDERED_DAYS.contains(days.start());
        let mut after = is_ordered.then(|| key_before(&prefix, *days.start()));
        loop {
            let (page, next) = client.list_folders(&location.bucket, &directory, after.as_deref()).await?;
            after = next;
            let last_day = page.last().and_then(|file| IndexFile::parse(&file.key, &prefix)).map(|file| file.day);
            for file in page {
                let day = requested_day(&file.key, &prefix, settings);
                let Some(day) = day.filter(|day| days.contains(day) && settings.share.includes(*day)) else { continue };
                let table =
                    tables.entry(day).or_insert(Table { day, period, location, bytes: 0, files: Some(Vec::new()) });
                table.bytes += file.size;
                remembered += 1;
                match &mut table.files {
                    Some(files) if remembered <= REMEMBERED_FILES_MAX => files.push(file),
                    files => *files = None,
                }
            }
            if after.is_none() || (is_ordered && last_day.is_some_and(|day| day > *days.end())) {
                break;
            }
        }
    }
    if tables.is_empty() {
        require_index(source, client).await?;
    }
    Ok(tables.into_values().rev().collect())
}

/// Tells a scope without lines from a wrong bucket or folder, which must not pass for a complete import.
async fn require_index(source: &Source, client: &Client) -> Result<()> {
    let mut searched = Vec::new();
    for (period, location) in &source.periods {
        let (directory, prefix) = (index_directory(period, location), table_prefix(period, location));
        let mut after: Option<String> = None;
        loop {
            let (page, next) = client.list_folders(&location.bucket, &directory, after.as_deref()).await?;
            if page.iter().any(|file| IndexFile::parse(&file.key, &prefix).is_some()) {
                return Ok(());
            }
            after = next;
            if after.is_none() {
                break;
            }
        }
        searched.push(match &location.bucket {
            Bucket::Directory(root) => format!("{}*", root.join(prefix).display()),
            Bucket::Store(_) => format!("{prefix}* of the store '{}'", period.object_store),
        });
    }
    searched.dedup();
    Err(ImportError::NoIndex(searched.join(" or ")))
}

/// A key between the table of `day` and the one before. The table's own name would make SeaweedFS skip the table.
fn key_before(table_prefix: &str, day: i64) -> String {
    // `0` is the character after the slash.
    format!("{table_prefix}{:05}0", day - 1)
}

fn index_directory(period: &Period, location: &Location) -> String {
    format!("{}{}", location.naming.prefix, period.path_prefix)
}

fn table_prefix(period: &Period, location: &Location) -> String {
    index_directory(period, location) + &period.table_prefix
}

/// The day of `key`, if it is an index file that may list a requested tenant.
fn requested_day(key: &str, table_prefix: &str, settings: &Settings) -> Option<i64> {
    let file = IndexFile::parse(key, table_prefix)?;
    file.tenant.is_none_or(|tenant| settings.includes(tenant)).then_some(file.day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_starts_before_the_folder_of_its_first_day() {
        for (day, previous, folder) in [(20_780, "i_20779/z", "i_20780"), (10_000, "i_", "i_10000")] {
            let key = key_before("i_", day);
            assert!(previous < key.as_str() && key.as_str() < folder, "{key}");
        }
    }
}
