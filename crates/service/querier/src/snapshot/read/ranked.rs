//! Reads the rows that may win a ranking, in two passes over the pages with columns.
//!
//! 1. The ranked label and the labels of `per` tighten a [`RankBound`]. No line is fetched.
//! 2. The few pages that may still have a winner are asked again, and restore the rows that reach the bound.
//!
//! Rows that may be hidden or have copies, and pages of text, are restored in any case. They do not move the bound.

use std::{
    mem::take,
    num::NonZeroU64,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use futures::{TryStreamExt, stream};
use parking_lot::{Mutex, RwLock};
use skald_logql_engine::{
    LogParams,
    eval::{LabelPlan, RankBound, RankedRows},
};
use skald_model::{Direction, Ranking, Rows, TimeRange, TimeSet, coverage::Mark};
use skald_planner::{Action, Need, Piece};
use skald_segment::{Columns, Lines, Matching, Selection};
use skald_wire::task::TooLarge;

use super::{
    column_labels::{ColumnLabels, Labelled},
    delete_search::{self, Effort},
    scan::{COLUMNS_GAIN, jobs},
};
use crate::{
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::{
        AllRows, Attempt, Scope, Snapshot,
        choose::{
            pieces::Plan,
            prune::{self, SectionPages},
        },
        delivery::{Answering, Batch, Consumer, Delivery, Outlet},
        fetch::{Next, Page, ReadAhead, Reading, batches, fetch},
        open::{context::ReadContext, ingester_query::Content},
    },
};

/// Number of pages that may wait for the second pass. Each holds its plan.
const WAITING_PAGES_MAX: usize = 1024;

/// A ranking, with the findings of its first pass.
pub(crate) struct RankedRequest {
    ranking: Ranking,
    /// Read limit in bytes of lines.
    bytes_max: Option<NonZeroU64>,
    /// `None` if the query needs whole lines.
    labels: Option<ColumnLabels>,
    bound: RwLock<RankBound>,
    /// The number of pages that have moved the bound.
    numbered: AtomicUsize,
    /// Those that wait for the second pass, with their numbers.
    waiting: Mutex<Vec<(usize, Page<Winners>)>>,
}

/// The rows of a page that reach the bound, once the second pass has found them.
type Winners = Option<Selection>;

impl RankedRequest {
    /// Compiles the request of a picker with the same `ranking` and `params`. CPU-bound.
    pub(crate) fn new(
        attempt: &Attempt,
        scope: &Scope,
        ranking: &Ranking,
        params: LogParams,
        bytes_max: Option<NonZeroU64>,
    ) -> Self {
        Self {
            ranking: ranking.clone(),
            bytes_max,
            labels: scope.pushed_down().and_then(|log| LabelPlan::of_ranking(log, ranking)).map(ColumnLabels::new),
            bound: RwLock::new(RankBound::new(ranking, params, &attempt.budget)),
            numbered: AtomicUsize::new(0),
            waiting: Mutex::default(),
        }
    }

    /// Returns the reader of labels if the rows of `page` may move the bound.
    fn labels_of(&self, page: &Page<Winners>) -> Option<&ColumnLabels> {
        if page.plan().has_columns() && !page.source.asks_rows { self.labels.as_ref() } else { None }
    }

    /// Fails with [`Failure::TooLarge`] if `plan` exceeds the read limit. CPU-bound.
    fn check_size(&self, plan: &Plan) -> Result<(), Failure> {
        let Some(bytes_max) = self.bytes_max else { return Ok(()) };
        let length = |(from, to): TimeRange| to.0.abs_diff(from.0) as f64;
        let mut bytes = 0;
        for (section, Piece { slice, action }) in plan.iter() {
            let gain = match action {
                Action::Columns(_) => COLUMNS_GAIN,
                Action::Rows(_) | Action::Merge => 1,
                _ => continue,
            };
            let times = slice.times.intersection(&TimeSet::from(section.entry.times()));
            let share = times.ranges().iter().copied().map(length).sum::<f64>() / length(section.entry.times());
            let of_streams: u64 = slice.streams_in(&**section).map(|stream| stream.raw_bytes).sum();
            bytes += (of_streams as f64 * share) as u64 / gain;
        }
        if bytes > bytes_max.get() { Err(Failure::TooLarge(TooLarge::Bytes(bytes))) } else { Ok(()) }
    }

    /// Returns the pages of `sections`. Those of a small read are fetched whole, which saves the round trips of both passes.
    fn pages(&self, context: &ReadContext, sections: Vec<SectionPages>) -> Vec<Page<Winners>> {
        let mut pages: Vec<_> = sections.into_iter().flat_map(|section| section.into_pages(|_| None)).collect();
        let storage = &context.attempt.storage;
        let bytes = pages.iter().map(|page| page.plan().bytes()).sum();
        if storage.trusts_plans && storage.fetcher.thresholds.store.materialises_late(bytes) {
            pages.iter_mut().for_each(|page| page.is_whole = self.labels_of(page).is_none());
        }
        pages
    }

    /// Drops the waiting pages that cannot have a winner. Runs the second pass if more than `pages_max` are left.
    async fn restore<C: Consumer>(
        self: &Arc<Self>,
        context: &Arc<ReadContext>,
        delivery: &mut Delivery<C>,
        pages_max: usize,
    ) -> Result<(), Failure> {
        if self.waiting.lock().len() <= pages_max {
            return Ok(());
        }
        let request = self.clone();
        let job = context.compute(move |_, _| {
            let (numbers, mut waiting) = (request.bound.write().pages()?, request.waiting.lock());
            waiting.retain(|(number, _)| numbers.contains(number));
            Ok(if waiting.len() > pages_max { take(&mut *waiting) } else { Vec::new() })
        });
        let pages = job.await?.into_iter().map(|(_, page)| page).collect();
        let (fetcher, second) = (&context.attempt.storage.fetcher, Arc::new(SecondPass(self.clone())));
        let (batches, shared) = (batches(&fetcher.thresholds.store, pages), (context.clone(), second.clone()));
        let mut fetched = ReadAhead::of(fetcher, false).run(stream::iter(batches), move |pages, mut reserved| {
            let (context, second) = shared.clone();
            async move { Ok((fetch(&context, &second, pages, Some(&mut reserved)).await?, reserved)) }
        });
        while let Some((pages, _reserved)) = fetched.try_next().await? {
            let second = second.clone();
            delivery.run(move |outlet| outlet.pages(second, pages.into_iter())).await?;
        }
        Ok(())
    }
}

impl Snapshot<AllRows> {
    /// Passes whole rows to `consumer`, among them all winners of the ranking.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if that may exceed the read limit.
    pub(crate) async fn read_ranked<C: Consumer>(self, request: RankedRequest, consumer: C) -> Result<C, Failure> {
        if request.bytes_max.is_some() {
            self.check_index_size()?;
        }
        let request = Arc::new(request);
        let planned = request.clone();
        let begun = self.begin_read(move |context, inventory, time_slice| {
            let need = if planned.labels.is_some() { Need::Columns } else { Need::Lines };
            let plan = Plan::new(context, inventory, need, time_slice)?;
            planned.check_size(&plan).map(|()| plan)
        });
        let (mut snapshot, mut unread) = begun.await?;
        let context = &snapshot.context.clone();
        let mut delivery = Delivery::new(context, consumer);
        let effort = if snapshot.reads_all { Effort::AllRows } else { Effort::Bounded };
        while let Some((mut plan, recent)) = snapshot.plan_next(&mut unread).await? {
            if request.labels.is_some()
                && let Some(narrowed) = delete_search::replan(context, &plan, unread.planner.clone(), effort).await?
            {
                plan = narrowed;
            }
            plan.record(&context.attempt.cost);
            // Time decides among equal values, so the best sections come first.
            let mut unique = plan.unique();
            let is_forward = request.bound.read().direction() == Direction::Forward;
            unique
                .sort_by_key(|slice| if is_forward { slice.section.entry.tmin.0 } else { !slice.section.entry.tmax.0 });
            for slices in jobs(&unique) {
                let pages = request.pages(context, prune::pages(context, slices.to_vec(), &Columns::ALL).await?);
                delivery.pages(request.clone(), stream::iter([Ok(pages)])).await?;
                request.restore(context, &mut delivery, WAITING_PAGES_MAX).await?;
            }
            // Waiting pages would keep the indexes of their portion in memory.
            request.restore(context, &mut delivery, 0).await?;
            delivery.merge_copies(&plan, recent, snapshot.query.content()).await?;
        }
        Ok(delivery.finish())
    }
}

/// The answer of a page in the first pass.
pub(crate) enum FirstAnswer {
    Ranked { rows: Box<RankedRows>, searched: usize, whole_rows: usize },
    Restored(Matching),
}

impl Reading<Winners> for RankedRequest {
    fn ask(&self, _: &ReadContext, page: &mut Page<Winners>) -> Result<Next, Failure> {
        let Some(labels) = self.labels_of(page) else { return Err(Batch::unrequested()) };
        labels.missing_ranges(page).map(Next::keep_after)
    }
}

impl<C: Consumer> Answering<Winners, C> for RankedRequest {
    type Answer = FirstAnswer;

    fn answer(&self, _: &ReadContext, page: &mut Page<Winners>) -> Result<FirstAnswer, Failure> {
        let Some(labels) = self.labels_of(page) else { return page.lines().map(FirstAnswer::Restored) };
        let Labelled { searched, labels, .. } = labels.read(page)?;
        let whole_rows = labels.whole_rows();
        Ok(FirstAnswer::Ranked { rows: Box::new(RankedRows::new(labels, &self.ranking)), searched, whole_rows })
    }

    /// Moves the bound, because only this runs exactly once for each page.
    fn deliver(&self, mut page: Page<Winners>, answer: FirstAnswer, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        let (rows, searched, whole_rows) = match answer {
            FirstAnswer::Ranked { rows, searched, whole_rows } => (rows, searched, whole_rows),
            FirstAnswer::Restored(matching) => return outlet.matching(matching),
        };
        let attempt = &outlet.context.attempt;
        attempt.meter_share(page.plan(), searched as u64)?;
        add(&attempt.cost.rows_from_columns, searched.saturating_sub(whole_rows) as u64);
        let number = self.numbered.fetch_add(1, Relaxed);
        self.bound.write().add(&rows, number)?;
        // The reservation ends here, and the bytes stay in the cache.
        page.reader.clear();
        page.reservation = None;
        self.waiting.lock().push((number, page));
        Ok(())
    }
}

/// The read of the pages that may have a winner.
struct SecondPass(Arc<RankedRequest>);

impl Reading<Winners> for SecondPass {
    const ASKS_WHOLE_PAGES: bool = true;

    fn ask(&self, _: &ReadContext, page: &mut Page<Winners>) -> Result<Next, Failure> {
        if page.state.is_none() {
            let Some(labels) = self.0.labels_of(page) else { return Err(Batch::unrequested()) };
            if !page.is_whole
                && let Some(missing) = labels.missing_ranges(page)?
            {
                return Ok(Next::Fetch(missing));
            }
            let Labelled { mut rows, labels, .. } = labels.read(page)?;
            let (ranked, bound, all) = (RankedRows::new(labels, &self.0.ranking), self.0.bound.read(), rows.len());
            rows.retain(|row, _| bound.admits(&ranked, row));
            Mark::RankBound.hit_if(rows.len() < all);
            if rows.is_empty() {
                return Ok(Next::Drop);
            }
            page.state = Some(rows);
        }
        Ok(Next::keep_after(page.reader.missing_ranges(&mut Lines::all())?))
    }
}

impl<C: Consumer> Answering<Winners, C> for SecondPass {
    type Answer = Rows;

    fn answer(&self, _: &ReadContext, page: &mut Page<Winners>) -> Result<Rows, Failure> {
        Ok(page.reader.answer(&mut Lines { among: page.state.as_ref(), ..Lines::all() })?.rows)
    }

    fn deliver(&self, _: Page<Winners>, rows: Rows, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        outlet.metered_rows(rows, Content::Whole)
    }
}
