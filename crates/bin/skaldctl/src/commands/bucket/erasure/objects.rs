//! Scans every object with lines, while compactors replace them. It lists the bucket and reads no root, so that it also
//! finds replaced and orphaned objects.

use std::collections::BTreeMap;

use anyhow::bail;
use bytes::Bytes;
use futures::{StreamExt, stream};
use skald_blob::{BlobError, BlobMeta};
use skald_catalog::{Catalog, CatalogError, keys};

use super::scan::{Scan, Search};
use crate::{
    commands::bucket::examine::{OBJECT_READS_MAX, progress},
    notes::Notes,
};

/// Most listings of the bucket. Each reads only the objects that are new, so they get shorter.
const LISTINGS_MAX: usize = 10;

/// Returns the findings in each object, by its key.
///
/// # Errors
/// If the bucket fails, or objects keep vanishing before they are read.
pub(super) async fn scan_all(
    notes: Notes,
    catalog: &Catalog,
    search: &Search,
) -> anyhow::Result<BTreeMap<String, Scan>> {
    let mut scans = BTreeMap::new();
    for listing in 0..LISTINGS_MAX {
        // A fold moves lines from the first prefix to the second.
        let mut listed = catalog.list_all(keys::LOGS_PREFIX).await?;
        listed.extend(catalog.list_all(&keys::all_segments_prefix(catalog.shard())).await?);
        listed.retain(|meta| !scans.contains_key(&meta.key));

        let bar = progress(notes, Some(listed.iter().map(|meta| meta.size).sum()));
        let reads = stream::iter(listed).map(async |meta| (scan(catalog, search, &meta).await, meta));
        let mut reads = reads.buffer_unordered(OBJECT_READS_MAX);
        let mut has_vanished = false;
        while let Some((scan, BlobMeta { key, size, .. })) = reads.next().await {
            match scan? {
                Some(scan) => _ = scans.insert(key, scan),
                None => has_vanished = true,
            }
            bar.inc(size);
        }
        bar.finish_and_clear();
        // The lines of a vanished object may have moved to a new one. A listing is no snapshot, so the first one may even
        // have missed both.
        if !has_vanished && listing > 0 {
            return Ok(scans);
        }
    }
    bail!("objects keep disappearing from the bucket before they can be read; try again")
}

/// Returns `None` if the object no longer exists.
async fn scan(catalog: &Catalog, search: &Search, meta: &BlobMeta) -> anyhow::Result<Option<Scan>> {
    match read(catalog, search, &meta.key).await {
        Ok(None) => Ok(Some(Scan::default())),
        Ok(Some(body)) => {
            let search = search.clone();
            Ok(Some(skald_runtime::blocking(move || search.scan(&body)).await?))
        }
        Err(CatalogError::Blob(BlobError::NotFound { .. })) => Ok(None),
        Err(error) if error.is_unreadable() || error.is_not_served() => {
            Ok(Some(Scan { fault: Some(error.to_string()), ..Scan::default() }))
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the bytes of the object, or `None` if it has no lines of the tenant.
async fn read(catalog: &Catalog, search: &Search, key: &str) -> Result<Option<Bytes>, CatalogError> {
    match catalog.directory(key).await? {
        Some(directory) if search.sections(&directory).next().is_some() => Ok(Some(catalog.store().get(key).await?)),
        Some(_) => Ok(None),
        // Either it is a SEAL, or it has vanished.
        None => Ok(catalog.store().head(key).await.map(|_| None)?),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    };

    use skald_blob::{BlobStore, FaultStore, MemoryStore, Operation};
    use skald_model::{CommitVector, Labels, RowsBuilder, TenantId, Timestamp};
    use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions};

    use super::*;

    fn object(tenant: TenantId) -> Bytes {
        let mut rows = RowsBuilder::new();
        rows.push(&Labels::from_pairs([("app", "a")]), Timestamp(1), 0, b"card", []);
        let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::complete(false)).unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(0), window_len: 7_200_000_000_000 };
        writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
        writer.push(&rows.finish()).unwrap();
        writer.finish(None).unwrap().0.into()
    }

    #[tokio::test]
    async fn a_line_is_followed_while_merges_move_it() {
        let tenant = TenantId::new("shop").unwrap();
        let log = skald_logql::parse_log_selector_allow_empty("{} |= `card`").unwrap();
        let search = Search { tenant: tenant.clone(), log, now: Timestamp(0) };
        // The number of merges, the read of an object that each precedes, and whether the scan catches up.
        for (merges, before_read, ends) in [(0, 1, true), (3, 1, true), (3, 2, true), (LISTINGS_MAX, 1, false)] {
            let bucket: Arc<dyn BlobStore> = Arc::new(MemoryStore::new());
            let body = object(tenant.clone());
            bucket.put("seg/0/0", body.clone()).await.unwrap();
            let store = FaultStore::new(bucket.clone(), 0);
            let reads = AtomicUsize::new(0);
            store.set_hook(move |operation, key| {
                let number = key.strip_prefix("seg/0/").and_then(|number| number.parse::<usize>().ok());
                let is_due = |_: &usize| (reads.fetch_add(1, Relaxed) + 1).is_multiple_of(before_read);
                let merged = number.filter(|&number| number < merges && operation != Operation::Head).filter(is_due);
                let (bucket, body) = (bucket.clone(), body.clone());
                Box::pin(async move {
                    if let Some(number) = merged {
                        bucket.put(&format!("seg/0/{}", number + 1), body).await.unwrap();
                        bucket.delete(&[format!("seg/0/{number}")]).await.unwrap();
                    }
                })
            });
            let scans = scan_all(Notes { quiet: true }, &Catalog::new(Arc::new(store), 0), &search).await;
            let found = scans.ok().map(|scans| scans.into_iter().map(|(key, scan)| (key, scan.matches)).collect());
            assert_eq!(found, ends.then(|| vec![(format!("seg/0/{merges}"), 1)]), "{merges} {before_read}");
        }
    }
}
