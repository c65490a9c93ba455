//! Executes the plan of a day in three concurrent stages: fetch, decode, write.
//!
//! The stages are joined by queues of one slice. If one fails, the others are dropped, which leaves at most an object
//! that no root names.

mod batches;
mod commit;
mod decode;
mod deletes;
mod fetch;
mod pack;

use std::{collections::BTreeMap, sync::Arc};

use skald_copies::Origin;
use skald_model::TenantId;
use skald_runtime::blocking;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use crate::{
    append::Existing,
    cache::ChunkCache,
    context::Context,
    error::Result,
    plan::{Slice, Slicer},
    report::{Event, LineCounts},
};
pub(crate) use commit::Committer;
use decode::{Decoded, Decoder};
use fetch::{Chunks, fetch};
use pack::OpenPack;

/// Slices that wait between two stages.
const QUEUE_SLICES: usize = 1;

/// Imports all slices of `day`. `counts` receives the lines of every commit, even if a later one fails.
pub(crate) async fn run(
    context: &Arc<Context>,
    cache: &Arc<ChunkCache>,
    committer: &mut Committer,
    (day, slicer): (i64, Slicer),
    counts: &mut BTreeMap<TenantId, LineCounts>,
) -> Result<()> {
    let (fetched_sender, fetched) = channel(QUEUE_SLICES);
    let (decoded_sender, decoded) = channel(QUEUE_SLICES);
    tokio::try_join!(
        fetch_stage(context, cache, slicer, fetched_sender),
        decode_stage(context, fetched, decoded_sender),
        write_stage(context, committer, day, decoded, counts),
    )?;
    Ok(())
}

async fn fetch_stage(
    context: &Context,
    cache: &Arc<ChunkCache>,
    mut slicer: Slicer,
    out: Sender<(Slice, Chunks)>,
) -> Result<()> {
    loop {
        let slice;
        (slicer, slice) = blocking(move || slicer.next().map(|slice| (slicer, slice))).await??;
        let Some(slice) = slice else { return Ok(()) };
        let chunks = fetch(context, cache, &slice).await?;
        if out.send((slice, chunks)).await.is_err() {
            return Ok(());
        }
    }
}

async fn decode_stage(
    context: &Arc<Context>,
    mut input: Receiver<(Slice, Chunks)>,
    out: Sender<Decoded>,
) -> Result<()> {
    let (mut decoder, mut existing) = (Decoder::new(context.clone()), Existing::default());
    while let Some((slice, chunks)) = input.recv().await {
        let (chunks, mut stack) = (Arc::new(chunks), vec![slice]);
        while let Some(slice) = stack.pop() {
            let chunks = chunks.clone();
            let outcome;
            (decoder, outcome) =
                blocking(move || decoder.decode(&slice, &chunks).map(|outcome| (decoder, outcome))).await??;
            match outcome {
                decode::Outcome::Divided(halves) => stack.extend(halves.into_iter().rev()),
                decode::Outcome::Decoded(decoded) => {
                    let decoded = drop_present(context, &mut existing, decoded).await?;
                    if out.send(decoded).await.is_err() {
                        return Ok(());
                    }
                }
            }
        }
    }
    Ok(())
}

async fn drop_present(context: &Context, existing: &mut Existing, decoded: Decoded) -> Result<Decoded> {
    let Decoded { target, rows, mut counts, .. } = decoded;
    let origin = Origin::Imported(target.identity.clone());
    let (rows, copies) = existing.drop_present(&context.destination.catalog, &target.existing, origin, rows).await?;
    counts.present += copies;
    Ok(Decoded { target, rows, counts, ..decoded })
}

async fn write_stage(
    context: &Arc<Context>,
    committer: &mut Committer,
    day: i64,
    mut input: Receiver<Decoded>,
    counts: &mut BTreeMap<TenantId, LineCounts>,
) -> Result<()> {
    while let Some(first) = input.recv().await {
        let mut open = OpenPack::new(context.clone(), committer.next_position())?;
        let mut next = Some(first);
        while let Some(decoded) = next {
            let planned_bytes = decoded.planned_bytes;
            open = blocking(move || open.push(decoded).map(|()| open)).await??;
            context.emit(Event::Advanced(planned_bytes));
            next = if open.is_full() { None } else { input.recv().await };
        }
        let pack = blocking(move || open.finish()).await??;
        committer.commit(day, &pack).await?;
        for (tenant, lines) in pack.counts {
            *counts.entry(tenant).or_default() += lines;
        }
    }
    Ok(())
}
