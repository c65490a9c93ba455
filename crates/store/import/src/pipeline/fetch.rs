//! Fetches the chunks of a slice concurrently.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_loki_bucket::ChunkRef;

use crate::{
    cache::{ChunkCache, ChunkRead, Fetched},
    context::Context,
    error::Result,
    plan::Slice,
    source::{Bucket, Source},
};

/// Concurrent reads. Many hide the latency of small chunks, but large ones would take too much memory.
const SMALL_CHUNK_READS_MAX: usize = 48;
const LARGE_CHUNK_READS_MAX: usize = 8;

/// Uncompressed size from which a chunk counts as large.
const LARGE_CHUNK_BYTES: u64 = 2 << 20;

/// Limits of the chunks in a directory that one thread reads in a row. A switch of threads costs more than reading a
/// small file.
const BATCH_CHUNKS_MAX: usize = 64;
const BATCH_BYTES_MAX: u64 = 256 << 10;

/// The intact chunks of a slice.
pub(super) type Chunks = HashMap<ChunkRef, Fetched>;

pub(super) async fn fetch(context: &Context, cache: &Arc<ChunkCache>, slice: &Slice) -> Result<Chunks> {
    let (window, requested) = (slice.target.times(), context.settings.times);
    let mut reads = BTreeMap::new();
    for part in slice.pieces.iter().flat_map(|piece| &piece.parts) {
        // Windows are visited backwards in time, and the pieces of a stream forwards.
        let (from, to) = part.chunk.span();
        let keep = from.max(requested.0) < window.0 || part.times.1 < to.min(window.1).min(requested.1);
        reads.insert(part.chunk, (ChunkRead { chunk: part.chunk, keep }, part.chunk_bytes()));
    }
    let has_large = reads.values().any(|&(_, bytes)| bytes > LARGE_CHUNK_BYTES);
    let concurrency = if has_large { LARGE_CHUNK_READS_MAX } else { SMALL_CHUNK_READS_MAX };
    let batches = batches(&context.source, reads.into_values());
    let fetches = batches.iter().map(|batch| cache.get(&slice.target.key.tenant, batch));
    Ok(stream::iter(fetches).buffer_unordered(concurrency).try_concat().await?.into_iter().collect())
}

/// Groups reads, each with its chunk's uncompressed size. Those from an object store stay alone, to run concurrently.
fn batches(source: &Source, reads: impl Iterator<Item = (ChunkRead, u64)>) -> Vec<Vec<ChunkRead>> {
    let (mut batches, mut batch_bytes) = (Vec::<Vec<ChunkRead>>::new(), 0u64);
    for (read, bytes) in reads {
        batch_bytes = batch_bytes.saturating_add(bytes);
        match batches.last_mut() {
            Some(batch)
                if batch.len() < BATCH_CHUNKS_MAX
                    && batch_bytes <= BATCH_BYTES_MAX
                    && source.period_of(&batch[0].chunk) == source.period_of(&read.chunk)
                    && matches!(source.bucket(&read.chunk), Bucket::Directory(_)) =>
            {
                batch.push(read);
            }
            _ => {
                batches.push(vec![read]);
                batch_bytes = bytes;
            }
        }
    }
    batches
}
