//! Reads the indexes and pages of input sections.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{Rows, TimeSet};
use skald_runtime::blocking;
use skald_segment::{
    Columns, IndexSize, PageRead, RowSource, SectionEntry, SectionIndex, SegmentError, StreamSet, plan_streams,
};

use super::{
    group::Input,
    reader::{LONE_ALLOWANCE, Reader},
    requests::{self, requests},
    slices::{Slice, StreamSize},
};
use crate::{background, error::CompactError};

/// Concurrent reads of inputs: all those of a full fold, in one round trip.
pub(super) const INPUT_READS_MAX: usize = 64;

/// Pages of one input that are fetched together outside a merge.
pub(crate) const PAGES_AT_ONCE: usize = 64;

/// An index up to this size is decoded in place, which is cheaper than a change of threads.
const SMALL_INDEX_BYTES: usize = 16 << 10;

/// Slices that are fetched together. Bounds the plans of rows that compress very well.
const SLICES_MAX: usize = 8;

/// The pages of one input for each of some slices.
type Plan = Vec<Vec<PageRead>>;

/// Reads the indexes of `inputs`, in order.
pub(crate) async fn read_indexes(reader: &Reader, inputs: &[Input]) -> Result<Vec<Arc<SectionIndex>>, CompactError> {
    let reads: Vec<_> = inputs.iter().map(|input| read_index(reader, &input.object, &input.section)).collect();
    stream::iter(reads).buffered(INPUT_READS_MAX).try_collect().await
}

/// Reads and decodes the index of `section`.
pub(crate) async fn read_index(
    reader: &Reader,
    object: &Arc<str>,
    section: &SectionEntry,
) -> Result<Arc<SectionIndex>, CompactError> {
    let bytes = reader.index(object, &section.index).await?;
    let mut claim = None;
    if let Some(memory) = &reader.index_memory {
        let size = IndexSize::of(section, &bytes).map_err(CompactError::damaged(object))?;
        claim = Some(memory.claim(size.map_or(0, |size| size.whole_bytes)).await);
    }
    let decoded = if bytes.len() <= SMALL_INDEX_BYTES {
        SectionIndex::decode(section, &bytes)
    } else {
        let section = section.clone();
        blocking(move || SectionIndex::decode(&section, &bytes)).await.map_err(CompactError::from_blocking)?
    };
    let index = decoded.map(Arc::new).map_err(CompactError::damaged(object))?;
    if let Some((memory, claim)) = reader.index_memory.as_ref().zip(claim) {
        memory.assign(claim, &index).await;
    }
    Ok(index)
}

/// Passes the rows of `pages` to `add`, which runs off the runtime, and returns the `sum`.
pub(crate) async fn add_rows<S: Send + 'static>(
    mut pages: PagesSource,
    mut sum: S,
    add: impl Fn(&mut S, &Rows) + Send + 'static,
) -> Result<S, CompactError> {
    let added = background::compute(move || {
        while let Some(rows) = pages.next().map_err(|(object, error)| CompactError::damaged(&object)(error))? {
            skald_job::spend(rows.raw_bytes() as usize);
            add(&mut sum, &rows);
        }
        Ok(sum)
    });
    added.await?
}

/// Fetches the pages of the first few `slices` in one round trip: of at least one, and of as many as fit into `bytes_max`.
/// Returns each slice's source from each input. `only` restricts them to the given streams.
pub(super) async fn read_slices(
    reader: &Reader,
    inputs: &[Input],
    indexes: &[Arc<SectionIndex>],
    slices: &[Slice],
    only: Option<&[StreamSize]>,
    bytes_max: u64,
) -> Result<Vec<Vec<PagesSource>>, CompactError> {
    let mut plans: Vec<Plan> = inputs.iter().map(|_| Plan::default()).collect();
    let allowance = bytes_max / inputs.len().max(1) as u64;
    let mut sources: Vec<Vec<PagesSource>> = Vec::new();
    for slice in slices.iter().take(SLICES_MAX) {
        for (plan, index) in plans.iter_mut().zip(indexes) {
            plan.push(plan_slice(index, slice, only));
        }
        if !sources.is_empty() && plans.iter().map(|plan| fetched_bytes(plan, allowance)).sum::<u64>() > bytes_max {
            plans.iter_mut().for_each(|plan| plan.truncate(sources.len()));
            break;
        }
        sources.push(Vec::new());
    }
    let reads: Vec<_> =
        inputs.iter().zip(plans).map(|(input, plan)| fetch_plan(reader, input, plan, allowance)).collect();
    let fetched: Vec<_> = stream::iter(reads).buffered(INPUT_READS_MAX).try_collect().await?;
    for of_input in fetched {
        sources.iter_mut().zip(of_input).for_each(|(of_slice, source)| of_slice.push(source));
    }
    Ok(sources)
}

/// Bytes that the requests for `plan` return, with the gaps between their ranges.
fn fetched_bytes(plan: &Plan, allowance: u64) -> u64 {
    requests::bytes(&requests(&ranges_of(plan), allowance))
}

fn ranges_of(plan: &Plan) -> Vec<Range<u64>> {
    plan.iter().flatten().flat_map(|page| page.ranges.iter().cloned()).collect()
}

fn plan_slice(index: &SectionIndex, slice: &Slice, only: Option<&[StreamSize]>) -> Vec<PageRead> {
    let streams = index.streams();
    let mut selected = StreamSet::from(streams.between(&slice.first, &slice.last));
    if let Some(only) = only {
        selected = selected.filter(|number| {
            let labels = streams.get(number).labels();
            only.binary_search_by(|size| size.labels.cmp(&labels)).is_ok()
        });
    }
    let times = TimeSet::union([(slice.from, slice.to)]);
    plan_streams(index, &selected, &times, &Columns::ALL).pages
}

/// Fetches those `pages` of one input that are not recorded as lost.
pub(crate) async fn fetch_pages(
    reader: &Reader,
    input: &Input,
    pages: Vec<PageRead>,
) -> Result<PagesSource, CompactError> {
    Ok(fetch_plan(reader, input, vec![pages], LONE_ALLOWANCE).await?.remove(0))
}

async fn fetch_plan(
    reader: &Reader,
    input: &Input,
    mut plan: Plan,
    allowance: u64,
) -> Result<Vec<PagesSource>, CompactError> {
    plan.iter_mut().for_each(|pages| pages.retain(|page| !input.skipped_pages.contains(&page.page)));
    let mut fetched = reader.pages(&input.object, &ranges_of(&plan), allowance).await?.into_iter();
    let mut sources = Vec::new();
    for planned in plan {
        let mut pages = Vec::new();
        for page in planned {
            let bytes: Vec<Bytes> = fetched.by_ref().take(page.ranges.len()).collect();
            pages.push((page, bytes));
        }
        sources.push(PagesSource { object: input.object.clone(), pages: pages.into_iter() });
    }
    Ok(sources)
}

/// The rows of one input's pages, decoded one page at a time.
pub(crate) struct PagesSource {
    object: Arc<str>,
    pages: std::vec::IntoIter<(PageRead, Vec<Bytes>)>,
}

impl RowSource for PagesSource {
    type Error = (Arc<str>, SegmentError);

    fn next(&mut self) -> Result<Option<Rows>, Self::Error> {
        let Some((page, bytes)) = self.pages.next() else { return Ok(None) };
        page.decode(&bytes).map(Some).map_err(|source| (self.object.clone(), source))
    }
}
