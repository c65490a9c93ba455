//! The exit of a snapshot. Here duplicates are merged, hidden rows are dropped, and the rest goes to the consumer.
//!
//! Reads plan and fetch asynchronously. [`Delivery::run`] takes the consumer to a query worker for each stretch of
//! work, so consumers are plain synchronous code.

use std::sync::Arc;

use futures::{Stream, StreamExt, TryStreamExt, stream};
use skald_copies::{Overlaps, RetryFilter};
use skald_logql_engine::{RowCounts, eval::Table};
use skald_model::{GroupedRows, Labels, Rows, RowsBuilder, Timestamp};
use skald_planner::Counter;
use skald_runtime::spawn_roaming;
use skald_segment::{Columns, Histogram, Matching, RowSource, Streams, merge};
use skald_server::TimeSlice;
use tokio::sync::mpsc;

use super::{
    choose::{
        pieces::Plan,
        prune::{self, SectionPages},
    },
    fetch::{Fetching, Page, ReadAhead, Reading, RowFeed, batches, fetch},
    in_order::in_order,
    open::{context::ReadContext, ingester_query::Content, recent::RecentRows, section::Section},
};
use crate::{
    cost::{RowPath, Timer, add},
    cpu::{Compute, ROWS_AT_ONCE},
    error::Failure,
};

/// Some rows of a snapshot. None of them is expired or deleted. None is in another batch too, unless the snapshot was
/// opened with [`AllRows::WITH_DUPLICATES`](super::AllRows::WITH_DUPLICATES).
///
/// Every read may yield `Rows`. Each documents the cheaper forms that it also yields.
pub(crate) enum Batch<'a> {
    /// Decoded rows.
    Rows(Rows),
    /// Rows with stubs in place of their lines, see [`Rows::stubs`].
    Stubs(Rows),
    /// The rows of a page, grouped for each of the selectors of a scan from position `first` on.
    Groups { first: usize, groups: Vec<GroupedRows> },
    /// Rows that have passed the stages of a log query, with only the cells of its columns.
    Table(Table),
    /// Rows that were counted in an index: one placeholder in `rows` for each group, and the group's size.
    Counts { rows: &'a Rows, counts: &'a [RowCounts] },
}

impl Batch<'_> {
    /// Returns the failure for a form that the consumer's kind of read must not yield.
    pub(crate) fn unrequested() -> Failure {
        Failure::internal("a snapshot yielded rows in a form that the query did not request")
    }
}

/// The receiver of a snapshot's rows.
pub(crate) trait Consumer: Send + 'static {
    /// Whether the rows count as processed, in the task's cost and against the tenant's read limit.
    const IS_METERED: bool = true;

    /// Returns whether it may end a scan with [`Failure::Enough`].
    fn may_end_scan(&self) -> bool {
        false
    }

    /// Consumes a batch, on a query worker.
    fn consume(&mut self, batch: Batch<'_>, time_slice: &TimeSlice) -> Result<(), Failure>;
}

/// The last operation that one kind of read runs on its pages, and the way of the answer to its consumer `C`.
pub(super) trait Answering<S, C>: Send + Sync + 'static {
    type Answer: Send + 'static;

    /// Computes the answer of a fetched page, on any worker.
    fn answer(&self, context: &ReadContext, page: &mut Page<S>) -> Result<Self::Answer, Failure>;

    /// Delivers it, in the order of the pages.
    fn deliver(&self, page: Page<S>, answer: Self::Answer, outlet: &mut Outlet<'_, C>) -> Result<(), Failure>;
}

/// The read of all rows of some pages. The function tells the consumer the section of the rows that follow.
struct BySection<C>(fn(&mut C, Arc<Section>));

impl<C: Consumer> Reading<()> for BySection<C> {}

impl<C: Consumer> Answering<(), C> for BySection<C> {
    type Answer = Matching;

    fn answer(&self, _: &ReadContext, page: &mut Page) -> Result<Matching, Failure> {
        page.lines()
    }

    fn deliver(&self, page: Page, answer: Matching, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        self.0(outlet.consumer, page.source.section.clone());
        outlet.matching(answer)
    }
}

/// Owner of the consumer during a read.
pub(super) struct Delivery<C> {
    context: Arc<ReadContext>,
    /// `None` while a job has the consumer, and after a job has failed.
    consumer: Option<C>,
}

impl<C: Consumer> Delivery<C> {
    pub(super) fn new(context: &Arc<ReadContext>, consumer: C) -> Self {
        Self { context: context.clone(), consumer: Some(consumer) }
    }

    /// Runs `work` on a query worker, with an outlet to the consumer.
    pub(super) async fn run<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Outlet<'_, C>) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let mut consumer = self.consumer.take().expect("a read ends at its first failure");
        let context = self.context.clone();
        let job = self.context.compute(move |_, time_slice| {
            match work(&mut Outlet { context: &context, time_slice, consumer: &mut consumer, asks_rows: true }) {
                result @ (Ok(_) | Err(Failure::Enough)) => Ok((consumer, result)),
                Err(failure) => Err(failure),
            }
        });
        let (consumer, result) = job.await?;
        self.consumer = Some(consumer);
        result
    }

    /// Delivers all rows that may have copies, merge by merge. The rows in `memory` have `content`.
    pub(super) async fn merge_copies(
        &mut self,
        plan: &Plan,
        mut memory: Vec<RecentRows>,
        content: Content,
    ) -> Result<(), Failure> {
        let with_memory = plan.inventory.merged_with_memory();
        let stored_only = plan.inventory.merge_batches(&plan.inventory.merged_times().without(&with_memory));
        for times in std::iter::once(&with_memory).chain(&stored_only) {
            // Variants are compared by their lines. The ingesters were asked for lines if their merge has variants.
            let has_variants = !plan.inventory.overlaps.times().intersection(times).is_empty();
            let content = if has_variants && memory.is_empty() { Content::Whole } else { content };
            // Copies are recognised by their content, so all columns are read.
            let pages = prune::pages(&self.context, plan.merged(times), &Columns::ALL).await?;
            let mut fetching = Fetching::for_merge(&self.context, content);
            let mut feeds = merged_feeds(&mut fetching, pages);
            feeds.extend(memory.drain(..).map(|rows| fetching.ingester(rows)));
            let overlaps = plan.inventory.overlaps.clone();
            if !feeds.is_empty() {
                self.run(move |outlet| outlet.merge(feeds, content, &overlaps)).await?;
            }
        }
        Ok(())
    }

    /// Delivers the rows of `sections` without a merge. `begin` tells the consumer whose rows follow.
    pub(super) async fn each_section(
        &mut self,
        sections: Vec<SectionPages>,
        begin: fn(&mut C, Arc<Section>),
    ) -> Result<(), Failure> {
        let pages: Vec<Page> = sections.into_iter().flat_map(|section| section.into_pages(|_| ())).collect();
        if pages.is_empty() {
            return Ok(());
        }
        self.pages(Arc::new(BySection(begin)), stream::iter([Ok(pages)])).await
    }

    /// Fetches pages that need no merge ahead of their delivery, and delivers their answers. They are `planned` meanwhile, in their
    /// stored order.
    pub(super) async fn pages<S: Send + Sync + 'static, R: Reading<S> + Answering<S, C>>(
        &mut self,
        reading: Arc<R>,
        planned: impl Stream<Item = Result<Vec<Page<S>>, Failure>> + Send + 'static,
    ) -> Result<(), Failure> {
        let (context, fetching) = (self.context.clone(), reading.clone());
        let fetcher = &self.context.attempt.storage.fetcher;
        let store = fetcher.thresholds.store;
        let planned =
            planned.map_ok(move |pages| stream::iter(batches(&store, pages)).map(Ok::<_, Failure>)).try_flatten();
        let mut fetched = ReadAhead::of(fetcher, false).run(planned, move |batch, mut reservation| {
            let (context, reading) = (context.clone(), fetching.clone());
            async move {
                let batch = batch?;
                for page in &batch {
                    page.source.section.record_rows(&context.attempt.cost, RowPath::Unmerged, page.plan().size().0);
                }
                let mut pages = fetch(&context, &reading, batch, Some(&mut reservation)).await?;
                let reservation = Arc::new(reservation);
                pages.iter_mut().for_each(|page| page.reservation = Some(reservation.clone()));
                Ok(pages)
            }
        });
        // A task of its own starts further batches while this one waits for a job.
        let (sender, mut ready) = mpsc::channel(1);
        let forwarding = spawn_roaming(async move {
            while let Some(batch) = fetched.next().await
                && sender.send(batch).await.is_ok()
            {}
        });
        while let Some(batch) = ready.recv().await {
            let (first, reading) = (batch?, reading.clone());
            if first.is_empty() {
                continue;
            }
            // The job goes on for as long as batches are ready, and so never waits for the bucket.
            let job = self.run(move |outlet| {
                let (cost, mut failure) = (&outlet.context.attempt.cost, None);
                let later = std::iter::from_fn(|| ready.try_recv().ok()?.map_err(|error| failure = Some(error)).ok());
                let pages = first.into_iter().chain(later.fuse().flatten());
                let counted = pages.inspect(|_| add(&cost.pages_read, 1));
                outlet.pages(reading, counted)?;
                failure.map_or(Ok(ready), Err)
            });
            ready = job.await?;
        }
        forwarding.await;
        Ok(())
    }

    pub(super) fn finish(self) -> C {
        self.consumer.expect("a read ends at its first failure")
    }
}

/// Starts fetching the pages of `sections` for a merge. Returns a feed for each section that has any.
pub(super) fn merged_feeds(fetching: &mut Fetching, sections: Vec<SectionPages>) -> Vec<RowFeed> {
    sections.into_iter().filter_map(|section| fetching.section(section.into_pages(|_| ()))).collect()
}

/// The way to the consumer, within one job.
pub(super) struct Outlet<'a, C> {
    pub(super) context: &'a Arc<ReadContext>,
    pub(super) time_slice: &'a TimeSlice,
    pub(super) consumer: &'a mut C,
    /// False for the rows of a page of which none is hidden. They may lack the columns that delete requests test.
    asks_rows: bool,
}

impl<C: Consumer> Outlet<'_, C> {
    /// Delivers each distinct row of `feeds` once. Rows within `overlaps` must be whole.
    pub(super) fn merge(&mut self, feeds: Vec<RowFeed>, content: Content, overlaps: &Overlaps) -> Result<(), Failure> {
        let attempt = &self.context.attempt;
        let mut merged = merge(feeds);
        let mut filter = RetryFilter::new(overlaps);
        let mut retries = 0;
        while let Some(rows) = attempt.cost.times.reading(|| merged.next())? {
            let merged_rows = rows.len();
            let charged = filter.heap_bytes();
            let rows = filter.keep(rows);
            attempt.budget.charge(filter.heap_bytes() - charged)?;
            retries += (merged_rows - rows.len()) as u64;
            self.rows(rows, content)?;
        }
        attempt.budget.release(filter.heap_bytes());
        if C::IS_METERED {
            add(&attempt.cost.duplicates, merged.stats().duplicates + retries);
        }
        Ok(())
    }

    /// Delivers the answers of fetched `pages`, which free workers help to compute.
    pub(super) fn pages<S: Send + 'static>(
        &mut self,
        reading: Arc<impl Answering<S, C>>,
        pages: impl Iterator<Item = Page<S>>,
    ) -> Result<(), Failure> {
        let shared = reading.clone();
        let answer = move |context: &ReadContext, page: &mut Page<S>| shared.answer(context, page);
        let Self { context, time_slice, .. } = *self;
        in_order(context, time_slice, pages, answer, |page, answer| {
            let asks_rows = page.source.asks_rows;
            reading.deliver(page, answer, &mut Outlet { context, time_slice, consumer: self.consumer, asks_rows })
        })
    }

    /// Like [`Outlet::rows`], for the rows of a page. Those that its search has left out count as processed.
    pub(super) fn matching(&mut self, matching: Matching) -> Result<(), Failure> {
        self.rows(self.context.attempt.cost.count_omitted(matching), Content::Whole)
    }

    /// Meters `rows`, which need no further merge, and delivers the visible ones.
    pub(super) fn rows(&mut self, mut rows: Rows, content: Content) -> Result<(), Failure> {
        let ReadContext { attempt, scope, .. } = &**self.context;
        if !scope.summarised.is_empty() {
            // Rows at these times have arrived during the task, and may be retries of rows that a summary has counted.
            rows = rows_at(rows, |at| !scope.summarised.has(at));
        }
        if C::IS_METERED {
            match content {
                Content::Whole => attempt.meter_rows(&rows)?,
                Content::Stubs { .. } => attempt.meter_stubs(&rows)?,
            }
        }
        self.metered_rows(rows, content)
    }

    /// Like [`Outlet::rows`], for rows that are metered already.
    pub(super) fn metered_rows(&mut self, rows: Rows, content: Content) -> Result<(), Failure> {
        self.time_slice.check()?;
        let _timer = Timer::start(&self.context.attempt.cost.times.evaluate);
        let rows = if self.asks_rows { self.context.visible().keep(rows)? } else { rows };
        if rows.is_empty() {
            return Ok(());
        }
        let batch = match content {
            Content::Whole => Batch::Rows(rows),
            Content::Stubs { .. } => Batch::Stubs(rows),
        };
        self.consumer.consume(batch, self.time_slice)
    }

    /// Delivers the counts of a piece of the table with these `streams`. Returns the number of rows.
    pub(super) fn counts(&mut self, streams: &Streams, counter: &Counter) -> Result<u64, Failure> {
        let cost = &self.context.attempt.cost;
        let _timer = Timer::start(&cost.times.evaluate);
        let mut sums = counter.sums(streams).peekable();
        let mut total = 0;
        let mut last: Option<(usize, Labels)> = None;
        while sums.peek().is_some() {
            self.time_slice.check()?;
            let mut rows = RowsBuilder::new();
            let mut counts = Vec::new();
            for sum in sums.by_ref().take(ROWS_AT_ONCE) {
                let level = (!sum.level.is_empty()).then_some((Histogram::LEVEL_KEY, sum.level.as_bytes()));
                last.take_if(|(stream, _)| *stream != sum.stream);
                let (_, labels) = last.get_or_insert_with(|| (sum.stream, counter.labels(&streams.get(sum.stream))));
                rows.push(labels, sum.at, 0, b"", level);
                counts.push(sum.counts);
                total += sum.counts.rows;
            }
            self.consumer.consume(Batch::Counts { rows: &rows.finish(), counts: &counts }, self.time_slice)?;
        }
        add(&cost.rows_counted, total);
        Ok(total)
    }
}

/// Returns the `rows` whose timestamps `keep` accepts.
pub(super) fn rows_at(rows: Rows, keep: impl Fn(Timestamp) -> bool) -> Rows {
    let kept: Vec<u32> = (0..rows.len() as u32).filter(|&row| keep(Timestamp(rows.timestamps[row as usize]))).collect();
    if kept.len() == rows.len() { rows } else { rows.gather(&kept) }
}
