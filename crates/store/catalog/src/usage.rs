//! Storage usage per tenant, summed from the catalog without reading any rows.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{LogPosition, TenantId, Timestamp};
use skald_segment::SectionEntry;

use crate::{Catalog, CatalogError, PageRef, View, client::READS_MAX, keys};

/// Totals of one tenant's sections. Duplicates count until they are folded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// Rows.
    pub rows: u64,
    /// Bytes of pages and indexes.
    pub bytes: u64,
}

impl Catalog {
    /// Sums all sections of `view` by tenant. Reads left-out pages and directories, a few at a time.
    ///
    /// # Errors
    /// If the bucket fails, or a left-out object is missing or damaged.
    pub async fn usage(&self, view: &View) -> Result<BTreeMap<TenantId, Stored>, CatalogError> {
        let mut tenants = BTreeMap::<TenantId, Stored>::new();
        for entry in &view.root().added {
            add_section(&mut tenants, &entry.section);
        }
        for section in view.flushed().flat_map(|object| &object.directory.sections) {
            add_section(&mut tenants, section);
        }

        let content = view.content();
        let table = |page: PageRef| async move {
            match content.page_by_hash(page.hash) {
                Some(table) => Ok(Arc::clone(table)),
                None => self.page(&page).await.map(Arc::new),
            }
        };
        let mut tables = stream::iter(view.root().pages.clone()).map(table).buffered(READS_MAX);
        while let Some(table) = tables.try_next().await? {
            for entry in table.entries().iter().filter(|entry| content.exists(entry)) {
                add_section(&mut tenants, &entry.section);
            }
        }

        let directory = |LogPosition { writer, seq }| async move {
            let key = keys::log_key(&writer, seq);
            self.directory(&key).await?.ok_or(CatalogError::Missing { key })
        };
        let left_out = view.left_out(&(Timestamp(i64::MIN)..Timestamp::MAX));
        let mut directories = stream::iter(left_out).map(directory).buffered(READS_MAX);
        while let Some(directory) = directories.try_next().await? {
            for section in &directory.sections {
                add_section(&mut tenants, section);
            }
        }
        Ok(tenants)
    }
}

fn add_section(tenants: &mut BTreeMap<TenantId, Stored>, section: &SectionEntry) {
    let stored = tenants.entry(section.key.tenant.clone()).or_default();
    stored.rows += section.rows;
    stored.bytes += section.stored_bytes;
}
