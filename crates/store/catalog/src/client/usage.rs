//! Storage usage per tenant, summed from the catalog without reading any rows.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{LogPosition, TenantId, Timestamp};
use skald_segment::SectionEntry;

use super::{Catalog, READS_MAX};
use crate::{error::CatalogError, keys, state::PageRef, view::View};

/// Totals of one tenant's sections. Duplicates count until they are folded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// Rows.
    pub rows: u64,
    /// Bytes of pages and indexes.
    pub bytes: u64,
    /// Timestamp of the oldest row that retention by size does not hide, in nanoseconds.
    pub oldest_ns: Option<i64>,
}

impl Catalog {
    /// Sums the rows of `range` in `view`, for one `tenant` or for each. A section at an end of the range counts in
    /// proportion to its time within it. Reads left-out pages and directories, a few at a time.
    ///
    /// # Errors
    /// If the bucket fails, or a left-out object is missing or corrupt.
    pub async fn usage(
        &self,
        view: &View,
        tenant: Option<&TenantId>,
        range: &Range<Timestamp>,
    ) -> Result<BTreeMap<TenantId, Stored>, CatalogError> {
        let mut sums = Sums { tenant, range, tenants: BTreeMap::new() };
        for entry in &view.root().added {
            sums.add(&entry.section);
        }
        for section in view.flushed().flat_map(|object| &object.directory.sections) {
            sums.add(section);
        }

        let content = view.content();
        let table = |page: PageRef| async move {
            match content.page_by_hash(page.hash) {
                Some(table) => Ok(Arc::clone(table)),
                None => self.page(&page).await.map(Arc::new),
            }
        };
        let mut pages = view.root().pages.clone();
        pages.retain(|page| page.may_hold(tenant.unwrap_or(&page.first.tenant), range));
        let mut tables = stream::iter(pages).map(table).buffered(READS_MAX);
        while let Some(table) = tables.try_next().await? {
            // Pages in memory are always ready, and there may be thousands.
            tokio::task::yield_now().await;
            for entry in table.entries().iter().filter(|entry| content.exists(entry)) {
                sums.add(&entry.section);
            }
        }

        let directory = |LogPosition { writer, seq }| async move {
            let key = keys::log_key(&writer, seq);
            self.directory(&key).await?.ok_or(CatalogError::Missing { key })
        };
        let left_out = view.left_out(range);
        let mut directories = stream::iter(left_out).map(directory).buffered(READS_MAX);
        while let Some(directory) = directories.try_next().await? {
            for section in &directory.sections {
                sums.add(section);
            }
        }
        for (tenant, stored) in &mut sums.tenants {
            stored.oldest_ns = stored.oldest_ns.max(view.root().hidden_before(tenant).map(|cutoff| cutoff.0));
        }
        Ok(sums.tenants)
    }
}

struct Sums<'a> {
    tenant: Option<&'a TenantId>,
    range: &'a Range<Timestamp>,
    tenants: BTreeMap<TenantId, Stored>,
}

impl Sums<'_> {
    fn add(&mut self, section: &SectionEntry) {
        let first = section.tmin.max(self.range.start).0;
        let last = section.tmax.0.min(self.range.end.0.saturating_sub(1));
        if first > last || self.tenant.is_some_and(|tenant| *tenant != section.key.tenant) {
            return;
        }
        let share = (last.abs_diff(first) as f64 + 1.0) / (section.tmax.0.abs_diff(section.tmin.0) as f64 + 1.0);
        let stored = self.tenants.entry(section.key.tenant.clone()).or_default();
        stored.oldest_ns = Some(stored.oldest_ns.map_or(first, |oldest| oldest.min(first)));
        stored.rows += (share * section.rows as f64).round() as u64;
        stored.bytes += (share * section.stored_bytes as f64).round() as u64;
    }
}
