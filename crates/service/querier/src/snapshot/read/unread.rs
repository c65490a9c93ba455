//! The rows of a snapshot that no summary has answered, portion by portion.

use std::{mem::take, sync::Arc};

use skald_model::TimeSet;
use skald_server::TimeSlice;
use skald_wire::task::{INDEXED_BYTES_MAX, LISTED_BYTES_MAX, TooLarge};

use crate::{
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{
            inventory::Inventory,
            pieces::Plan,
            portions::{self, Portion},
            summaries::ValidSummary,
        },
        delivery::{Consumer, Delivery, Outlet},
        open::{
            context::ReadContext,
            ingester_query::{AllRows, Content, IngesterQuery},
            recent::{self, MemoryRows, RECEIVED_BYTES_MAX, RecentRows},
            section,
        },
    },
};

/// Makes the plan of a portion, on a query worker.
pub(crate) type Planner = Arc<dyn Fn(&ReadContext, Inventory, &TimeSlice) -> Result<Plan, Failure> + Send + Sync>;

/// What is left of a read of all rows.
pub(crate) struct Unread {
    pub(crate) portions: std::vec::IntoIter<Portion>,
    /// The ingesters' rows, which belong to the first portion.
    recent: Vec<RecentRows>,
    pub(crate) planner: Planner,
    /// The plan of the first portion, if it is made already.
    first: Option<Plan>,
}

impl<Q: IngesterQuery> Snapshot<Q> {
    /// Fails with [`Failure::TooLarge`] if the indexes would not fit in memory. For tasks that can be split by time.
    pub(crate) fn check_index_size(&self) -> Result<(), Failure> {
        self.check_raw_bytes(INDEXED_BYTES_MAX)
    }

    /// Like [`Snapshot::check_index_size`], for tasks that read next to no pages.
    pub(crate) fn check_listing_size(&self) -> Result<(), Failure> {
        self.check_raw_bytes(LISTED_BYTES_MAX)
    }

    fn check_raw_bytes(&self, bytes_max: u64) -> Result<(), Failure> {
        let scope = &self.context.scope;
        let streams = scope.streams();
        let opened = self.unloaded.iter().filter(|(_, entry)| section::may_hold(entry, &scope.expr.matchers, &streams));
        let opened_bytes: u64 = opened.map(|listed| self.context.verdicts.raw_bytes(listed)).sum();
        let bytes = opened_bytes + self.windows.omitted_bytes(&self.unread);
        if bytes > bytes_max { Err(Failure::TooLarge(TooLarge::Bytes(bytes))) } else { Ok(()) }
    }

    /// Returns a snapshot whose view has all sections at the unread times.
    pub(crate) async fn unabridged(mut self) -> Result<Self, Failure> {
        if take(&mut self.windows).omitted_bytes(&self.unread) == 0 { Ok(self) } else { self.reopen().await }
    }

    /// Opens a new snapshot of the unread times. Each time is still answered by a single snapshot, and so each row once.
    async fn reopen(self) -> Result<Self, Failure> {
        let Self { context, query, memory, unread, .. } = self;
        drop(memory);
        let scope = context.compute(move |context, _| Ok(context.scope.rest(&unread))).await?;
        Box::pin(Self::open(&context.attempt, scope, query)).await
    }

    /// Divides `all` into at least one portion.
    pub(crate) async fn divide(&mut self, mut all: Portion) -> Result<Vec<Portion>, Failure> {
        assert!(!self.windows.is_abridged, "an abridged view lacks rows");
        let thresholds = &self.context.attempt.storage.fetcher.thresholds;
        let bytes_max = thresholds.portion_bytes;
        let weight = portions::weight(&all.sections);
        // Codes take a third of the memory of labels. Parts would each plan and read the sections at their borders again.
        let uses_codes = self.context.scope.labels.is_some() && all.has_many_streams(thresholds);
        if weight <= bytes_max || (uses_codes && weight <= thresholds.undivided_bytes) {
            return Ok(vec![all]);
        }
        let memory_times = self.memory_times.clone();
        let job = self.context.compute(move |context, _| {
            let streams = context.scope.streams();
            let matchers = &context.scope.expr.matchers;
            let skipped =
                all.sections.extract_if(.., |(_, entry)| !section::may_hold(entry, matchers, &streams)).count();
            add(&context.attempt.cost.sections_skipped, skipped as u64);
            Ok(if portions::weight(&all.sections) <= bytes_max {
                vec![all]
            } else {
                all.divide(&memory_times, bytes_max)
            })
        });
        job.await
    }

    /// Calls `count` with each valid summary, on a query worker. It returns the times that it has answered.
    pub(super) async fn count_in_summaries<C: Consumer>(
        &mut self,
        consumer: C,
        count: impl Fn(&ValidSummary, &mut Outlet<'_, C>) -> Result<TimeSet, Failure> + Clone + Send + 'static,
    ) -> Result<C, Failure> {
        let mut delivery = Delivery::new(&self.context, consumer);
        for group in self.windows.groups() {
            let candidates = self.windows.fetch(&self.context, group).await?;
            let count = count.clone();
            let job = delivery.run(move |outlet| {
                let mut counted = Vec::new();
                for candidate in candidates {
                    outlet.time_slice.check()?;
                    if let Some(summary) = candidate.check(outlet.context) {
                        counted.extend_from_slice(count(&summary, outlet)?.ranges());
                    }
                }
                Ok(TimeSet::union(counted))
            });
            let counted = job.await?;
            self.unread = self.unread.without(&counted);
            self.unloaded.retain(|(_, entry)| self.unread.overlaps(entry.times()));
        }
        Ok(delivery.finish())
    }
}

impl Snapshot<AllRows> {
    /// Begins to read the ingesters' rows and the sections. Returns the snapshot to go on with.
    pub(crate) async fn begin_read(
        mut self,
        planner: impl Fn(&ReadContext, Inventory, &TimeSlice) -> Result<Plan, Failure> + Send + Sync + 'static,
    ) -> Result<(Self, Unread), Failure> {
        let planner: Planner = Arc::new(planner);
        loop {
            let bytes_max = if self.query.drops_copies() { RECEIVED_BYTES_MAX } else { 0 };
            let recent = recent::receive(&self.context.attempt, take(&mut self.memory), bytes_max).await?;
            self.memory_rows = recent::known(&recent);
            self.reads_all = !self.context.scope.page_filter.is_search();
            let all = Portion { times: self.unread.clone(), sections: take(&mut self.unloaded) };
            let mut portions = self.divide(all).await?;
            let mut first = None;
            // Stubs differ between variants. Only the indexes show whether there are any, so this portion cannot wait.
            if !recent.is_empty() && self.query.content() != Content::Whole {
                let portion = if portions.len() == 1 { portions.remove(0) } else { portions[0].clone() };
                let plan = self.plan(portion, planner.clone()).await?;
                if !plan.inventory.overlaps.times().intersection(&plan.inventory.merged_with_memory()).is_empty() {
                    drop(recent);
                    self.query.require_lines();
                    self = self.reopen().await?;
                    continue;
                }
                first = Some(plan);
            }
            return Ok((self, Unread { portions: portions.into_iter(), recent, planner, first }));
        }
    }

    /// Plans the next portion. Also returns its rows in ingesters, which the first merge takes.
    pub(crate) async fn plan_next(&mut self, unread: &mut Unread) -> Result<Option<(Plan, Vec<RecentRows>)>, Failure> {
        let plan = match (unread.first.take(), unread.portions.next()) {
            (Some(plan), _) => plan,
            (None, Some(portion)) => self.plan(portion, unread.planner.clone()).await?,
            (None, None) => return Ok(None),
        };
        self.memory_rows = MemoryRows::Plain;
        Ok(Some((plan, take(&mut unread.recent))))
    }

    pub(crate) async fn plan(&mut self, portion: Portion, planner: Planner) -> Result<Plan, Failure> {
        self.load(portion, move |context, inventory, time_slice| planner(context, inventory, time_slice)).await
    }
}
