//! Reports the contents of the bucket after the final fold.

use std::{collections::HashSet, sync::Arc};

use anyhow::{Context, Result};
use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_testkit::s3::S3Handle;

use super::{Run, at_most, shares::shares};
use crate::process::BUCKET;

/// Target for stored bytes per line byte. The random parts of the lines and the smallest possible filter already take
/// 0.155 (`docs/decisions/field-columns.md`).
const STORED_MAX: f64 = 0.175;

impl Run {
    pub(super) async fn stored(&self) -> Result<()> {
        let objects = self.store.handle.objects(BUCKET);
        let live = live_segments(copy_catalog(&self.store.handle).await?).await?;
        let count = |prefix: &str| objects.iter().filter(|(key, _)| key.starts_with(prefix)).count();
        let segments = || objects.iter().filter(|(key, _)| live.contains(key.as_str()));
        let bytes: u64 = segments().map(|(_, size)| size).sum();
        at_most("bytes stored for each byte of lines", bytes as f64 / self.bytes as f64, STORED_MAX);
        let shares = shares(segments().filter_map(|(key, _)| self.store.handle.object(BUCKET, key)))?;
        for (column, bytes) in &shares {
            println!("  {column:<48} {:>10.4}", *bytes as f64 / self.bytes as f64);
        }
        let filters = shares.iter().filter(|(column, _)| column.starts_with("text filter")).map(|(_, bytes)| bytes);
        at_most("text filters, of lines", filters.sum::<u64>() as f64 / self.bytes as f64, 0.0126);
        at_most("segment objects per GB", live.len() as f64 / self.gigabytes(), 20.0);
        let (merged, folded) = (count("seg/") - live.len(), count("log/"));
        // Readers with an older view may still need these objects.
        println!("{:<50} {:>10}", "merged or folded objects, deleted after a while", merged + folded);
        println!("{:<50} {:>10}", "other objects", objects.len() - live.len() - merged - folded);
        Ok(())
    }
}

async fn copy_catalog(bucket: &S3Handle) -> Result<Arc<MemoryStore>> {
    let store = Arc::new(MemoryStore::new());
    for (key, _) in bucket.objects(BUCKET).iter().filter(|(key, _)| key.starts_with("cat/")) {
        store.put(key, bucket.object(BUCKET, key).with_context(|| format!("{key} is gone"))?).await?;
    }
    Ok(store)
}

/// Keys of the segment objects that queries read, from a copy of the catalog's objects.
pub(crate) async fn live_segments(store: Arc<MemoryStore>) -> Result<HashSet<Arc<str>>> {
    let catalog = Catalog::new(store, SHARD_ZERO);
    let root = catalog.newest_root().await?.context("nothing was folded")?;
    let content = catalog.content(Arc::new(root), None).await?;
    Ok(content.entries().map(|entry| entry.object.clone()).collect())
}
