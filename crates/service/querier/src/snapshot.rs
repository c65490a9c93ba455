//! The one read path: a consistent snapshot of a tenant's rows in ingesters and in the bucket.
//!
//! This file has the protocol that keeps rows from being lost or doubled. The folders are the steps of a query:
//!
//! 1. `open` finds the rows in ingesters, and the sections that have all others.
//! 2. `choose` plans how each row is read, and leaves out the pages without a match.
//! 3. `fetch` gets the bytes that these pages ask for.
//! 4. `read` runs the operations of each kind of query on them.
//!
//! A *portion* is the sections whose indexes are loaded together. Its *inventory* has their selected streams, and the times
//! at which rows may have duplicates.
//!
//! Rows leave only through `delivery`, which merges duplicates, drops hidden rows and passes each [`Batch`] to a [`Consumer`].
//! `in_order` shares the work on pages among free workers.

mod attempt;
mod choose;
mod damage;
mod delivery;
mod fetch;
mod in_order;
mod open;
mod page_filter;
mod read;
mod scope;

use std::{ops::ControlFlow, sync::Arc};

use skald_model::{TimeSet, Writer};
use skald_segment::Level;
use skald_server::TimeSlice;
use skald_wire::pb;

pub(crate) use attempt::{Attempt, KnownDeletions, Storage};
pub(crate) use damage::diagnose;
pub(crate) use delivery::{Batch, Consumer};
pub(crate) use open::ingester_query::{AllRows, FirstRows, StreamList};
pub(crate) use read::{
    counts::{Detail, StreamCounts},
    listing::FoundStreams,
    ordered::{Horizon, OrderedRequest},
    ranked::RankedRequest,
    sample::{SampleSize, Survey},
    scan::ScanRequest,
    validators::cache_validators,
};
pub(crate) use scope::Scope;

use crate::{cost::add, cpu::Compute, error::Failure};
use choose::{
    duplicates::CopySearch,
    inventory::Inventory,
    portions::Portion,
    prune,
    summaries::{LargeWindows, span_of},
};
use open::{
    context::ReadContext,
    delete_keys::times_of,
    ingester_query::IngesterQuery,
    loki_imports::LokiImports,
    memory_sections,
    recent::MemoryRows,
    section::{self, Listed},
    view, window_filters,
};

/// The rows of a [`Scope`] at one moment. `Q` is the query to the ingesters, and decides how the snapshot can be read.
pub(crate) struct Snapshot<Q: IngesterQuery> {
    context: Arc<ReadContext>,
    query: Q,
    /// The ingesters' answer to `query`.
    memory: Q::Answer,
    /// Times of the rows in `memory`.
    memory_times: TimeSet,
    /// All that is known of those rows, besides their times.
    memory_rows: MemoryRows,
    /// Whether neither a limit nor a filter spares the read any pages.
    reads_all: bool,
    /// Sections of the view and of ingesters whose indexes are not loaded yet.
    unloaded: Vec<Listed>,
    /// The windows that may have summaries.
    windows: Arc<LargeWindows>,
    /// The times of the scope that no summary has answered.
    unread: TimeSet,
    /// The tenant's pending delete requests, and the finished ones that concern the range.
    deletes: Vec<pb::Deletion>,
}

impl<Q: IngesterQuery> Snapshot<Q> {
    /// Opens a snapshot that has every row of `scope` that was acknowledged before this call.
    ///
    /// # Errors
    /// If the ingesters miss their quorum or no gateway has a recent view.
    pub(crate) async fn open(
        attempt: &Arc<Attempt>,
        scope: impl Into<Arc<Scope>>,
        mut query: Q,
    ) -> Result<Self, Failure> {
        let scope = scope.into();
        // Ingesters know neither retention nor delete requests, so they must send the columns that these test.
        let mut applied = if query.hides_deleted() { attempt.known_deletions() } else { Vec::new() };
        let mut visible = attempt.visible_rows(applied.clone()).await?;
        query.adapt_to_visibility(&scope, &visible);
        loop {
            // 1. The ingesters. Each reports its rows and the flushed position of its log in one message.
            let requested = attempt.lost_writers();
            let mut responses = query.send(attempt, &scope).await?;
            attempt.views.lock().lacks_ingester |= !responses.silent.is_empty();

            // 2. A view that covers those positions. A row flushed meanwhile is in both, never in neither.
            let view = view::fetch(attempt, &scope, &responses.need, &responses.silent).await?;
            // The other replicas of a lost object's rows may be in the memory of an ingester that was not waited for.
            // Standbys keep theirs on disk, and return them only on request.
            let lost: Vec<Writer> = view.lost_replicas.iter().filter_map(|id| Writer::new(id)).collect();
            if lost.iter().any(|writer| !requested.contains(writer)) {
                attempt.add_lost_writers(&lost);
                continue;
            }
            add(&attempt.cost.sections_skipped, view.skipped);
            let mut unloaded = section::entries(view.sections)?;
            let is_intact = lost.is_empty() && attempt.storage.unreadable.is_empty();
            memory_sections::add::<Q>(attempt, &mut responses.by_ingester, &mut unloaded, is_intact)?;
            let (memory, memory_times) = Q::receive(attempt, responses.by_ingester).await?;

            // 3. The view's delete requests. If they test more than the ingesters have sent, these are asked again.
            let requests =
                [view.deletions.clone(), with_unfolded_rows(&view.finished, &unloaded, &memory_times)].concat();
            if query.hides_deleted() && requests != applied {
                attempt.remember_deletions(&view.deletions);
                let replaced = std::mem::replace(&mut applied, requests);
                attempt.storage.fetcher.caches.deletions.put_back(replaced, visible.take_deletions());
                visible = attempt.visible_rows(applied.clone()).await?;
                let may_have_rows = !Q::READS_ROWS || !memory_times.is_empty();
                if query.adapt_to_visibility(&scope, &visible) && may_have_rows {
                    continue;
                }
            }

            // 4. Imports from Loki. A merge would not recognise the pushed copies of their rows.
            let imports = if query.drops_copies() {
                LokiImports::load(attempt, &unloaded, &memory_times).await?
            } else {
                LokiImports::default()
            };
            // Finding those copies takes whole lines. New responses need a new view, so all steps repeat, at most once.
            let lacked_lines = !imports.is_empty() && query.require_lines();
            if lacked_lines && !memory_times.is_empty() {
                continue;
            }

            let windows = Arc::new(LargeWindows::new(view.windows, view.is_abridged, &scope, &unloaded, &memory_times));
            let unread = TimeSet::from(scope.range).without(&scope.summarised);

            // 5. Sections without a matching row. No copy of their rows can match, so no merge needs them either.
            let verdicts =
                Box::pin(window_filters::rule_out(attempt, &scope, &view.filtered_days, &mut unloaded)).await?;
            let searched_bytes = prune::searched_bytes(&unloaded, scope.range, attempt.cost.query_ns);
            let context =
                Arc::new(ReadContext::new(attempt.clone(), scope, visible, applied, imports, verdicts, searched_bytes));
            return Ok(Self {
                context,
                query,
                memory,
                memory_times,
                memory_rows: MemoryRows::Plain,
                reads_all: false,
                unloaded,
                windows,
                unread,
                deletes: [view.deletions, view.finished].concat(),
            });
        }
    }

    /// Completes [`Snapshot::open`] for one portion. These steps
    /// wait for the read because a log query usually fills its limit before it needs most indexes.
    ///
    /// `plan` turns the inventory into a plan of the read. It runs in the same job, to save a change of threads.
    async fn load<T: Send + 'static>(
        &mut self,
        Portion { times: span, sections: listed }: Portion,
        plan: impl FnOnce(&ReadContext, Inventory, &TimeSlice) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        // 4. The indexes of the sections.
        let ReadContext { attempt, scope, delete_keys, .. } = &*self.context;
        let listed_count = listed.len();
        let spans = if delete_keys.is_some() { listed.iter().map(span_of).collect() } else { Vec::new() };
        let sections = section::load(attempt, listed, &self.context.stream_need, &scope.streams()).await?;
        let loaded_count = sections.len();

        let drops_copies = self.query.drops_copies();
        let memory_times = self.memory_times.clone();
        let memory_rows = self.memory_rows.clone();
        let reads_all = self.reads_all;
        let job = self.context.compute(move |context, time_slice| {
            let scope = &context.scope;
            let sections = section::select(sections, &scope.expr.matchers, &scope.streams(), &span, time_slice)?;
            if let Some(keys) = &context.delete_keys {
                keys.recall(&spans, &sections);
            }
            let copies = vec![None; sections.len()];
            let inventory = Inventory {
                span,
                sections,
                copies,
                listed_count,
                loaded_count,
                memory_times,
                overlaps: Arc::default(),
            };
            if !drops_copies {
                return Ok(ControlFlow::Break(plan(context, inventory, time_slice)?));
            }

            // 5. The rows that may have copies. Only these need a merge.
            let search = CopySearch::new(context, inventory, memory_rows, reads_all);
            Ok(if search.needs_pages() {
                ControlFlow::Continue((search, plan))
            } else {
                ControlFlow::Break(plan(context, search.finish(), time_slice)?)
            })
        });
        match job.await? {
            ControlFlow::Break(planned) => Ok(planned),
            ControlFlow::Continue((search, plan)) => {
                let search = search.compare(&self.context).await?;
                self.context.compute(move |context, time_slice| plan(context, search.finish(), time_slice)).await
            }
        }
    }
}

/// Selects the `finished` requests that overlap rows in ingesters or in flushed objects.
///
/// Folded sections are free of their rows. But an ingester that was away, or whose volume was put back, may hold some,
/// and these must stay hidden until a fold removes them.
fn with_unfolded_rows(finished: &[pb::Deletion], sections: &[Listed], memory_times: &TimeSet) -> Vec<pb::Deletion> {
    if finished.is_empty() {
        return Vec::new();
    }
    let flushed = sections.iter().filter(|(_, entry)| entry.level == Level::FLUSHED).map(|(_, entry)| entry.times());
    let unfolded = TimeSet::union(flushed.chain(memory_times.ranges().iter().copied()));
    finished.iter().filter(|request| unfolded.overlaps(times_of(request))).cloned().collect()
}
