//! Searches sections for the rows that delete requests hide, so that plans restore only the streams and minutes with a match.
//! `docs/decisions/planner.md` has the reasons.
//!
//! The filters of each request exclude pages and rows, as those of a query do. The requests themselves decide the remaining
//! rows. A search covers only the streams and times of its read. Rows that it has not covered stay doubtful, so no result
//! depends on it.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, atomic::Ordering::Relaxed},
};

use futures::stream;
use skald_logql::{LogExpr, Optimizations};
use skald_model::{LineCondition, Rows, TimeRange, TimeSet, Timestamp, common};
use skald_planner::{DeleteMatches, Slice, StreamTable};
use skald_retention::{Covered, Deletion};
use skald_segment::{
    Columns, LineSelection, Lines, Matches, MetadataSelection, PageRead, Precision, Reply, plan_streams,
};
use skald_server::{TimeSlice, query_text};

use super::unread::Planner;
use crate::{
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{inventory::Inventory, pieces::Plan, portions::Portion, prune},
        delivery::{Answering, Batch, Consumer, Delivery, Outlet},
        fetch::{Next, Page, Reading, Source},
        open::{context::ReadContext, ingester_query::IngesterQuery, section::SectionSlice},
        scope::Scope,
    },
};

/// Number of parts of sections that are searched together.
const PARTS_AT_ONCE: usize = 32;
/// With more requests, one pass over all rows costs less than the text filters of each.
const PRUNING_REQUESTS_MAX: usize = 64;
/// Approximate speedup of excluding a page by its text filter over restoring it.
const FILTER_GAIN: u64 = 256;

const TIMESTAMPS: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };

/// The rows that a read may search.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Effort {
    /// All selected ones, because it would otherwise restore them.
    AllRows,
    /// Up to [`FetchThresholds::delete_search_bytes`](crate::FetchThresholds::delete_search_bytes). Later reads go on.
    Bounded,
}

/// Searches the sections of `plan`. Returns a new plan if it has learned anything.
pub(super) async fn replan(
    context: &Arc<ReadContext>,
    plan: &Plan,
    planner: Planner,
    effort: Effort,
) -> Result<Option<Plan>, Failure> {
    if context.delete_keys.is_none() || !Box::pin(search(context, plan.inventory.sections.clone(), effort)).await? {
        return Ok(None);
    }
    let inventory = plan.inventory.clone();
    context.compute(move |context, time_slice| planner(context, inventory, time_slice).map(Some)).await
}

impl<Q: IngesterQuery> Snapshot<Q> {
    /// Like [`Snapshot::load`], with a bounded search before `plan`.
    pub(super) async fn load_and_search<T: Send + 'static>(
        &mut self,
        portion: Portion,
        plan: impl FnOnce(&ReadContext, Inventory, &TimeSlice) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        if self.context.delete_keys.is_none() {
            return self.load(portion, plan).await;
        }
        let inventory = self.load(portion, |_, inventory, _| Ok(inventory)).await?;
        Box::pin(search(&self.context, inventory.sections.clone(), Effort::Bounded)).await?;
        self.context.compute(move |context, time_slice| plan(context, inventory, time_slice)).await
    }
}

/// Searches those of the `selected` rows that no search has covered yet. Returns whether there were any.
async fn search(context: &Arc<ReadContext>, selected: Vec<SectionSlice>, effort: Effort) -> Result<bool, Failure> {
    let parts = context.compute(move |context, _| Ok(unsearched(context, &selected))).await?;
    let bytes_max = context.attempt.storage.fetcher.thresholds.delete_search_bytes;
    let bytes_left = || match effort {
        Effort::AllRows => u64::MAX,
        Effort::Bounded => bytes_max.saturating_sub(context.delete_search_bytes.load(Relaxed)),
    };
    if parts.is_empty() || bytes_left() == 0 {
        return Ok(false);
    }
    let own = context.with_own_requests().await?;
    for parts in parts.chunks(PARTS_AT_ONCE) {
        if bytes_left() == 0 {
            break;
        }
        match search_parts(&own, parts.to_vec(), bytes_left()).await {
            Ok(bytes) => add(&context.delete_search_bytes, bytes),
            // The query may not need the page that has failed. If it does, its own read reports the failure.
            Err(error) => {
                tracing::debug!(
                    error = query_text(&error),
                    "the search for deleted lines failed, so the query tests each line"
                );
                break;
            }
        }
    }
    Ok(true)
}

fn unsearched(context: &ReadContext, selected: &[SectionSlice]) -> Vec<SectionSlice> {
    let mut parts = Vec::new();
    for SectionSlice { section, slice, .. } in selected {
        if context.delete_keys.as_ref().is_some_and(|keys| keys.of(section).is_some()) {
            let known = section.delete_matches.lock().clone().unwrap_or_default();
            let slices = known.unsearched(&section.clip(slice)).into_iter();
            parts.extend(slices.map(|slice| SectionSlice { section: section.clone(), slice, asks_rows: false }));
        }
    }
    parts
}

/// The pages of a part that may have deleted rows, by number. Each has a condition that the lines of those rows meet.
type Candidates = HashMap<u32, LineCondition>;

/// Searches `parts` up to about `bytes_max`, and records the outcomes. Returns the bytes that count towards the bound.
async fn search_parts(context: &Arc<ReadContext>, parts: Vec<SectionSlice>, bytes_max: u64) -> Result<u64, Failure> {
    let job = context.compute(move |context, time_slice| Ok((prunings(context, &parts, time_slice)?, parts)));
    let (prunings, mut parts) = job.await?;
    let mut passing = Vec::new();
    for (scope, tested) in prunings {
        let sections = prune::passing(&context.pruning_by(scope), tested, &Columns::ALL).await?.into_iter();
        let numbers = |pages: &[PageRead]| Vec::from_iter(pages.iter().map(|read| read.page));
        passing.extend(sections.enumerate().map(|(part, it)| (part, numbers(&it.pages), it.condition)));
    }
    let job = context.compute(move |context, time_slice| {
        let mut candidates = vec![Candidates::new(); parts.len()];
        for (part, pages, condition) in passing {
            time_slice.check()?;
            for page in pages {
                let others = candidates[part].remove(&page);
                candidates[part].insert(page, LineCondition::any(others.into_iter().chain([(*condition).clone()])));
            }
        }
        Ok((pages(context, &mut parts, candidates, bytes_max), parts))
    });
    let ((pages, bytes), parts) = job.await?;

    let mut delivery = Delivery::new(context, Found(vec![BTreeMap::new(); parts.len()]));
    delivery.pages(Arc::new(Search), stream::iter([Ok(pages)])).await?;
    let Found(found) = delivery.finish();
    let job = context.compute(move |context, _| {
        for (SectionSlice { section, slice, .. }, matched) in parts.iter().zip(&found) {
            let Some(key) = context.delete_keys.as_ref().and_then(|keys| keys.of(section)) else { continue };
            let record = |matches: &mut DeleteMatches| matches.add(slice, matched);
            context.attempt.storage.fetcher.caches.delete_matches.update(key, record);
            record(Arc::make_mut(section.delete_matches.lock().get_or_insert_default()));
            add(&context.attempt.cost.late_reads.deletes, 1);
        }
        Ok(bytes)
    });
    job.await
}

/// Returns for each request that tests rows of `parts` the scope that prunes its pages, and those rows of each part.
fn prunings(
    context: &ReadContext,
    parts: &[SectionSlice],
    time_slice: &TimeSlice,
) -> Result<Vec<(Scope, Vec<SectionSlice>)>, Failure> {
    let count = context.visible().deletions().len();
    let together = if count > PRUNING_REQUESTS_MAX { count } else { 1 };
    let mut prunings = Vec::new();
    for first in (0..count).step_by(together) {
        time_slice.check()?;
        let visible = context.visible();
        let requests = &visible.deletions()[first..first + together];
        let tested = parts.iter().map(|part| SectionSlice { slice: tested(part, requests), ..part.clone() });
        let tested: Vec<_> = tested.collect();
        if tested.iter().any(|part| !part.slice.is_empty()) {
            let query = match requests {
                [request] => request.candidate_query(),
                _ => LogExpr { matchers: Vec::new(), stages: Vec::new() },
            };
            prunings.push((Scope::new(Arc::new(query), context.scope.range, Optimizations::On), tested));
        }
    }
    Ok(prunings)
}

/// Returns a slice of `part` that contains all rows that one of the `requests` must test.
fn tested(part: &SectionSlice, requests: &[Deletion]) -> Slice {
    let times = TimeSet::union(requests.iter().map(Deletion::times)).intersection(&part.slice.times);
    let names: Vec<Arc<str>> = requests.iter().flat_map(Deletion::matchers).map(|it| it.name().into()).collect();
    let table = part.section.streams();
    let mut grouping = table.grouping(names.iter().map(|name| &**name));
    let mut is_tested = Vec::new();
    let streams = part.slice.streams.filter(|number| {
        let stream = table.get(number);
        let group = grouping.group(&stream);
        if group == is_tested.len() {
            let labels = stream.labels_among(&names);
            let tests = |it: &Deletion| it.covers(&labels, common(times.hull(), it.times())) == Covered::AskRows;
            is_tested.push(requests.iter().any(tests));
        }
        is_tested[group]
    });
    Slice { streams, times }
}

/// Returns the pages of the `candidates`, each with the position of its part, and the bytes that they count as. Once these
/// reach `bytes_max`, it removes the streams from `parts` whose pages are left out.
fn pages(
    context: &ReadContext,
    parts: &mut [SectionSlice],
    candidates: Vec<Candidates>,
    bytes_max: u64,
) -> (Vec<Page<usize>>, u64) {
    let columns = prune::with_tested(context, TIMESTAMPS);
    let (mut pages, mut bytes) = (Vec::new(), 0);
    for (at, (part, mut candidates)) in parts.iter_mut().zip(candidates).enumerate() {
        let Slice { streams, times } = tested(part, context.visible().deletions());
        let has_begun_in_bound = bytes < bytes_max;
        for read in plan_streams(&part.section.index, &streams, &times, &columns).pages {
            let Some(condition) = candidates.remove(&read.page) else {
                bytes += read.size().1 / FILTER_GAIN;
                continue;
            };
            // Pages are sorted by stream. Each search completes at least one, or the next would begin at the same place.
            let completed = 0..part.section.index.pages()[read.page as usize].first_stream as usize;
            if bytes >= bytes_max && (!has_begun_in_bound || part.slice.streams.overlaps(completed.clone())) {
                part.slice.streams = part.slice.streams.intersection(&completed.into());
                break;
            }
            bytes += read.size().1;
            let source = Source { section: part.section.clone(), condition: Arc::new(condition), asks_rows: true };
            pages.push(Page::new(&Arc::new(source), read, at));
        }
    }
    let storage = &context.attempt.storage;
    let is_late = storage.fetcher.thresholds.store.materialises_late(pages.iter().map(|it| it.plan().bytes()).sum());
    for page in &mut pages {
        let can_search = page.plan().has_columns() && *page.source.condition != LineCondition::Always;
        page.is_whole = !(is_late && can_search && storage.trusts_plans);
    }
    (pages, bytes)
}

/// The minutes of the deleted rows in each part, by stream.
struct Found(Vec<BTreeMap<usize, Vec<TimeRange>>>);

impl Consumer for Found {
    fn consume(&mut self, _: Batch<'_>, _: &TimeSlice) -> Result<(), Failure> {
        Err(Batch::unrequested())
    }
}

/// The read of the candidates. No row leaves it.
struct Search;

impl Reading<usize> for Search {
    fn ask(&self, _: &ReadContext, page: &mut Page<usize>) -> Result<Next, Failure> {
        Ok(match page.reader.ask(&mut Matches { condition: &page.source.condition, precision: Precision::Exact })? {
            Reply::Missing(missing) => Next::Fetch(missing),
            Reply::Answer(found) if found.rows.is_empty() => Next::Drop,
            Reply::Answer(_) => Next::keep_after(page.reader.missing_ranges(&mut Lines::all())?),
        })
    }
}

impl Answering<usize, Found> for Search {
    type Answer = Rows;

    fn answer(&self, _: &ReadContext, page: &mut Page<usize>) -> Result<Rows, Failure> {
        Ok(page.lines()?.rows)
    }

    fn deliver(&self, page: Page<usize>, rows: Rows, outlet: &mut Outlet<'_, Found>) -> Result<(), Failure> {
        outlet.time_slice.check()?;
        // Rows that a request is too costly for stay doubtful, so that the queries that read them fail.
        let is_deleted = outlet.context.visible().deleted(&rows).unwrap_or_else(|_| vec![true; rows.len()]);
        let section = &page.source.section;
        for (labels, range) in rows.streams().filter(|(_, range)| is_deleted[range.clone()].contains(&true)) {
            let stream = section.streams().find(labels);
            let stream = stream.ok_or_else(|| Failure::internal("a page has a stream that its index lacks"))?;
            let minutes = outlet.consumer.0[page.state].entry(stream.number).or_default();
            for at in range.filter(|&row| is_deleted[row]).map(|row| Timestamp(rows.timestamps[row])) {
                let minute = section.resolution().whole_cells((at, at.next()));
                if minutes.last() != Some(&minute) {
                    minutes.push(minute);
                }
            }
        }
        Ok(())
    }
}
