//! Looks up the words of a scan in the full-text indexes of its sections, after the text filters have pruned their pages.
//!
//! The hits only select rows. The pages of a section with a damaged index are searched as if it had none.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{FieldReader, coverage::Mark};
use skald_segment::{FullTextIndex, PageHits, PageRead, SegmentError, VocabularyLookup, WordQuery};

use super::request::ScanRequest;
use crate::{
    cost::{Timer, add},
    cpu::Compute,
    error::Failure,
    snapshot::{choose::prune::SectionPages, open::context::ReadContext},
};

/// Number of sections that one job looks up concurrently, to hide the bucket's latency. Each holds its vocabulary.
const LOOKUPS_AT_ONCE: usize = 16;

/// Gives the pages of `sections` their hits, and removes those in which no row can match.
pub(super) async fn select_rows(
    context: &Arc<ReadContext>,
    request: &Arc<ScanRequest>,
    sections: Vec<SectionPages>,
) -> Result<Vec<SectionPages>, Failure> {
    let has_filters = context.scope.pushed_down().is_some() && request.reads_fields();
    let has_index = || sections.iter().any(|section| usable_index(section).is_some());
    if !has_filters || request.words.get().is_some_and(Option::is_none) || !has_index() {
        return Ok(sections);
    }
    let _timer = Timer::start(&context.attempt.cost.times.filters);
    let compiled = request.clone();
    let job = context.compute(move |context, time_slice| {
        let of_readers =
            compiled.with_readers(|readers| Ok(WordQuery::of(readers.iter().map(FieldReader::profile))))?;
        let query = compiled.words.get_or_init(|| of_readers.map(Arc::new));
        let gain = context.attempt.storage.fetcher.thresholds.full_text_gain_min;
        let mut planned = Vec::with_capacity(sections.len());
        for section in sections {
            time_slice.check()?;
            let lookup = usable_index(&section).cloned().zip(query.clone());
            planned.push((lookup.filter(|(index, query)| index.has_gain(gain, query, &section.pages)), section));
        }
        Ok(planned)
    });
    let lookups = job.await?.into_iter().map(|(lookup, section)| look_up(context, request, lookup, section));
    stream::iter(lookups).buffered(LOOKUPS_AT_ONCE).try_collect().await
}

/// Pages whose rows may be hidden are restored whatever the index says.
fn usable_index(SectionPages { section, pages, asks_rows, .. }: &SectionPages) -> Option<&Arc<FullTextIndex>> {
    let page_bytes = || pages.iter().map(PageRead::bytes).sum();
    section.index.full_text().filter(|index| !asks_rows && index.is_worth_reading(page_bytes()))
}

async fn look_up(
    context: &Arc<ReadContext>,
    request: &Arc<ScanRequest>,
    lookup: Option<(Arc<FullTextIndex>, Arc<WordQuery>)>,
    mut pruned: SectionPages,
) -> Result<SectionPages, Failure> {
    let Some((index, query)) = lookup else { return Ok(pruned) };
    let lookup = VocabularyLookup::new(index, query.clone(), pruned.pages.iter().map(|read| read.page).collect());
    let hits = match find(context, &pruned.section.object, lookup).await? {
        Ok(hits) => hits,
        Err(fault) => {
            tracing::warn!(
                tenant = %context.attempt.tenant, object = %pruned.section.object, %fault,
                "damaged full-text index; the query reads the lines instead, so it is slower but complete"
            );
            return Ok(pruned);
        }
    };
    pruned.section.reserve(hits.iter().map(PageHits::heap_bytes).sum::<usize>() as u64)?;
    let request = request.clone();
    let job = context.compute(move |context, time_slice| {
        let cost = &context.attempt.cost;
        for (mut page, hits) in std::mem::take(&mut pruned.pages).into_iter().zip(hits) {
            time_slice.check()?;
            let has_hits = page.use_hits(&query, hits);
            if request.with_readers(|readers| Ok(readers.iter_mut().any(|reader| page.may_match(reader))))? {
                add(&cost.pages_selected_by_index, has_hits.into());
                pruned.pages.push(page);
            } else {
                Mark::FullTextSkip.hit();
                add(&cost.pages_skipped_by_index, 1);
            }
        }
        Ok(pruned)
    });
    job.await
}

/// Returns the hits of each page, or the damage in the index of `object`.
async fn find(
    context: &Arc<ReadContext>,
    object: &str,
    lookup: VocabularyLookup,
) -> Result<Result<Vec<PageHits>, SegmentError>, Failure> {
    let fetched = fetch(context, object, lookup.ranges()).await?;
    let job = context.compute(move |context, _| {
        let reservation = context.attempt.budget.reservation();
        reservation.grow(lookup.memory_bytes())?;
        Ok(lookup.evaluate(&fetched))
    });
    let lookup = match job.await? {
        Ok(lookup) => lookup,
        Err(fault) => return Ok(Err(fault)),
    };
    let fetched = fetch(context, object, lookup.ranges()).await?;
    let job = context.compute(move |context, _| {
        let reservation = context.attempt.budget.reservation();
        reservation.grow(lookup.memory_bytes())?;
        Ok(lookup.evaluate(&fetched))
    });
    job.await
}

/// Each range is cached on its own, because searches for other words share only some.
async fn fetch(context: &ReadContext, object: &str, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, Failure> {
    let attempt = &context.attempt;
    attempt.fetch(attempt.read("filter", object, ranges.chunks(1).collect())).await
}
