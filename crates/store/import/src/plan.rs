//! Planning of one day: which parts of which chunks are missing, in the order of rows in a segment.
//!
//! Two external sorts keep memory independent of the size of the index. The first brings the index entries and journal
//! entries of a stream together by fingerprint (`scan`). The second orders the streams by labels (`join`). The result
//! is a temporary file that `slicer` reads once for each window.

mod join;
mod piece;
mod scan;
mod slicer;

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::Content;
use skald_loki_bucket::chunk_labels;
use skald_model::{Labels, TenantId, Timestamp};
use skald_runtime::blocking;
use tempfile::SpooledTempFile;

use crate::{
    cache::{ChunkCache, ChunkRead},
    context::Context,
    error::Result,
    journal,
    report::{Amount, ChunkCounts},
    source::Table,
};
use join::{Join, ListedStream};
pub(crate) use piece::ROW_OVERHEAD_BYTES;
pub(crate) use slicer::{Slice, Slicer};

/// Chunks fetched concurrently for their labels.
const LABEL_READS_MAX: usize = 16;

/// Size up to which a plan or an unpacked index file stays in memory.
const SPOOL_MEMORY_BYTES: usize = 16 << 20;

/// The plan of one day.
pub(crate) struct Plan {
    pub(crate) tenants: BTreeMap<TenantId, TenantPlan>,
    /// Time at which Loki wrote the day's newest index file. It had received all planned lines by then.
    pub(crate) indexed_at: Timestamp,
    /// The pending streams of all tenants, as records.
    file: SpooledTempFile,
}

/// One tenant's share of a [`Plan`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TenantPlan {
    /// Size according to the index.
    pub(crate) index: Amount,
    pub(crate) chunk_counts: ChunkCounts,
    /// Number of streams with pending parts.
    pub(crate) pending_streams: u64,
    /// Offset of the first of them in the plan's file.
    offset: u64,
}

/// Reads the day's index files and journal, and plans the rest.
pub(crate) async fn plan_day(
    context: &Arc<Context>,
    cache: &Arc<ChunkCache>,
    content: Arc<Content>,
    table: &mut Table<'_>,
) -> Result<Plan> {
    let (mut sorter, indexed_at) = scan::read_table(context, table).await?;
    if !context.settings.recheck {
        sorter = journal::load(context, table.day, sorter).await?;
    }
    let (own_context, day) = (context.clone(), table.day);
    let mut join = blocking(move || Join::new(own_context, content, day, sorter)).await??;
    let mut labelled = Vec::new();
    loop {
        let unlabelled;
        (join, unlabelled) = blocking(move || join.advance(labelled).map(|unlabelled| (join, unlabelled))).await??;
        if unlabelled.is_empty() {
            return blocking(move || join.finish(indexed_at)).await?;
        }
        let reads = unlabelled.into_iter().map(async |stream| {
            let labels = fetch_labels(context, cache, &stream).await;
            labels.map(|labels| ListedStream { labels, ..stream })
        });
        labelled = stream::iter(reads).buffered(LABEL_READS_MAX).try_collect().await?;
        // A stream without labels has only damaged chunks, and these have been reported.
        labelled.retain(|stream| stream.labels.is_some());
    }
}

/// Reads the labels of a boltdb-shipper stream from its first intact chunk. A pending one stays cached for decoding.
async fn fetch_labels(context: &Context, cache: &Arc<ChunkCache>, stream: &ListedStream) -> Result<Option<Labels>> {
    let pending = stream.pending.iter().map(|part| ChunkRead { chunk: part.chunk, keep: true });
    let in_doubt = stream.in_doubt.iter().map(|part| ChunkRead { chunk: part.chunk, keep: false });
    for read in Vec::from_iter(pending.chain(in_doubt)) {
        let Some((_, fetched)) = cache.get(&stream.tenant, &[read]).await?.pop() else { continue };
        match blocking(move || fetched.bytes().map(|object| chunk_labels(&object))).await?? {
            Ok(labels) => return Ok(Some(labels)),
            Err(error) => context.report_damaged_chunk(&stream.tenant, &read.chunk, error),
        }
    }
    Ok(None)
}
