//! Brings the summary of one window up to date.

use std::{collections::BTreeSet, sync::Arc};

use skald_blob::{BlobError, BlobStore};
use skald_catalog::Entry;
use skald_memory::Memory;
use skald_model::Timestamp;
use skald_runtime::blocking;
use skald_segment::{
    Columns, Histogram, LineSelection, MetadataSelection, SectionIndex, SectionSpan, Summary, SummaryWriter, plan_read,
};

use super::copies;
use crate::{
    background,
    error::CompactError,
    rewrite::{Indexed, Input, PAGES_AT_ONCE, Reader, add_rows, fetch_pages},
};

/// Memory of a summary in the making, enough for about 100 000 streams. Further sections stay out of it.
const BUILDER_BYTES_MAX: usize = 64 << 20;

/// A summary of more streams than this is written only if they repeat or are a small part of the window.
const ALWAYS_WRITTEN_STREAMS_MAX: u64 = 4096;
/// Streams are a small part if their sections have this many stored bytes for each. A summary then adds about 2 %.
const STORED_BYTES_PER_STREAM_MIN: u64 = 2048;

/// The place of summaries, and the memory for making them.
#[derive(Clone, Copy)]
pub(crate) struct Output<'a> {
    pub(crate) store: &'a Arc<dyn BlobStore>,
    pub(crate) memory: &'a Memory,
}

/// Makes `object` the summary of `sections`. Returns whether it had to be written.
pub(crate) async fn update(output: Output<'_>, object: &str, sections: &[&Entry]) -> Result<bool, CompactError> {
    let builder = resume(&**output.store, object, sections).await?;
    extend(output, object, sections, builder).await
}

/// Adds the `sections` that `builder` lacks, if any, and writes it to `object`.
pub(super) async fn extend(
    output: Output<'_>,
    object: &str,
    sections: &[&Entry],
    mut builder: SummaryWriter,
) -> Result<bool, CompactError> {
    let named: BTreeSet<SectionSpan> = builder.sections().iter().copied().collect();
    let mut sections = sections.to_vec();
    sections.sort_by_cached_key(|entry| (!named.contains(&span(entry)), entry.section.tmin));
    let Output { store, memory } = output;
    let mut added = named.len();
    let reader = Reader::of_entries(store.clone(), sections.iter().skip(added).copied()).reserving(memory);
    while added < sections.len() && builder.heap_bytes() < BUILDER_BYTES_MAX {
        let batch = copies::first_indexes(&reader, &sections[added..]).await?;
        builder.add_inexact(&copies::times(&reader, &batch, &sections[..added]).await?);
        added += batch.inputs.len();
        let Indexed { inputs, indexes } = batch;
        for (input, index) in inputs.iter().zip(indexes) {
            builder = add(&reader, builder, input, index).await?;
        }
    }
    if added == named.len() {
        return Ok(false);
    }
    if is_second_copy(builder.streams() as u64, &sections[..added]) {
        if !named.is_empty() {
            store.delete(&[object.to_owned()]).await?;
        }
        return Ok(false);
    }
    let bytes = compute(move || builder.finish()).await??;
    tracing::debug!(object, sections = added, left_out = sections.len() - added, bytes = bytes.len(), "summarised");
    background::transfer(store.put(object, bytes.into())).await?;
    Ok(true)
}

/// Returns whether a summary with so many `streams` would mostly repeat the indexes of `sections`, at a noticeable cost.
fn is_second_copy(streams: u64, sections: &[&Entry]) -> bool {
    let in_sections: u64 = sections.iter().map(|entry| entry.section.streams).sum();
    let stored_bytes: u64 = sections.iter().map(|entry| entry.section.stored_bytes).sum();
    let do_repeat = in_sections >= 2 * streams;
    streams > ALWAYS_WRITTEN_STREAMS_MAX && !do_repeat && stored_bytes < streams * STORED_BYTES_PER_STREAM_MIN
}

/// Continues the stored summary if it is intact and names only `sections`. A fold then costs only its own indexes.
async fn resume(store: &dyn BlobStore, object: &str, sections: &[&Entry]) -> Result<SummaryWriter, CompactError> {
    let bytes = match background::transfer(store.get(object)).await {
        Err(BlobError::NotFound { .. }) => return Ok(SummaryWriter::default()),
        // It is replaced like a damaged one.
        Err(BlobError::NotServed { .. }) => Default::default(),
        bytes => bytes?,
    };
    let live: BTreeSet<SectionSpan> = sections.iter().copied().map(span).collect();
    match compute(move || SummaryWriter::resume(&Summary::decode(&bytes)?)).await? {
        Ok(builder) if builder.sections().iter().all(|section| live.contains(section)) => return Ok(builder),
        Ok(_) => {}
        Err(error) => tracing::warn!(
            object, %error,
            "a summary of line counts cannot be read; rebuilding it, and no lines are lost"
        ),
    }
    // It may have the labels of deleted streams, so it goes even if no new one can be written.
    store.delete(&[object.to_owned()]).await?;
    Ok(SummaryWriter::default())
}

async fn add(
    reader: &Reader,
    mut builder: SummaryWriter,
    input: &Input,
    index: Arc<SectionIndex>,
) -> Result<SummaryWriter, CompactError> {
    let span = SectionSpan::of(&input.object, &input.section);
    let added = compute(move || {
        if builder.add_section(span, &index) {
            return (builder, Vec::new());
        }
        let metadata = MetadataSelection::Keys(vec![Histogram::LEVEL_KEY.to_owned()]);
        let columns = Columns { lines: LineSelection::Lengths, metadata, arrivals: false };
        (builder, plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &columns).pages)
    });
    let (mut builder, uncounted) = added.await?;
    for pages in uncounted.chunks(PAGES_AT_ONCE) {
        let pages = fetch_pages(reader, input, pages.to_vec()).await?;
        builder = add_rows(pages, builder, SummaryWriter::add_rows).await?;
    }
    Ok(builder)
}

/// Runs `work` off the runtime.
async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, CompactError> {
    blocking(work).await.map_err(CompactError::from_blocking)
}

fn span(entry: &Entry) -> SectionSpan {
    SectionSpan::of(&entry.object, &entry.section)
}
