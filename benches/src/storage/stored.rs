//! Reports the contents of the bucket after the final fold.

use std::{collections::HashSet, sync::Arc};

use anyhow::{Context, Result};
use bytes::Bytes;
use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_testkit::s3::S3Handle;

use super::{Run, at_most, shares::shares};
use crate::process::BUCKET;

/// Target for stored bytes per line byte. The random parts of the lines and the smallest possible filter already take
/// 0.155 (`docs/decisions/field-columns.md`).
const STORED_MAX: f64 = 0.175;

/// Prefixes of the objects that last beside the segments: the catalog, summaries with window filters, and usage.
const LASTING_PREFIXES: [&str; 3] = ["cat/", "sum/", "usage/"];

impl Run {
    pub(super) async fn stored(&self) -> Result<()> {
        let objects = self.store.handle.objects(BUCKET);
        let live = live_segments(&objects, |key| read(&self.store.handle, key)).await?;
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

/// Size of the lasting objects among `objects`, which are all keys of a bucket with their sizes. Folded and replaced
/// objects stay for a grace period, and do not count.
pub(crate) async fn live_bytes(objects: &[(String, u64)], read: impl Fn(&str) -> Result<Bytes>) -> Result<u64> {
    let segments = live_segments(objects, read).await?;
    let is_live = |key: &str| segments.contains(key) || LASTING_PREFIXES.iter().any(|prefix| key.starts_with(prefix));
    Ok(objects.iter().filter(|(key, _)| is_live(key)).map(|(_, size)| size).sum())
}

/// The [`live_bytes`] of a bucket in memory.
pub(crate) async fn live_bytes_in(bucket: &S3Handle) -> Result<u64> {
    live_bytes(&bucket.objects(BUCKET), |key| read(bucket, key)).await
}

fn read(bucket: &S3Handle, key: &str) -> Result<Bytes> {
    bucket.object(BUCKET, key).with_context(|| format!("{key} is gone"))
}

/// Keys of the segment objects that queries read.
async fn live_segments(objects: &[(String, u64)], read: impl Fn(&str) -> Result<Bytes>) -> Result<HashSet<Arc<str>>> {
    let store = Arc::new(MemoryStore::new());
    for (key, _) in objects.iter().filter(|(key, _)| key.starts_with("cat/")) {
        store.put(key, read(key)?).await?;
    }
    let catalog = Catalog::new(store, SHARD_ZERO);
    let root = catalog.newest_root().await?.context("nothing was folded")?;
    let content = catalog.content(Arc::new(root), None).await?;
    Ok(content.entries().map(|entry| entry.object.clone()).collect())
}
