//! Runs the steps of an ordered read. Several are fetched concurrently, then delivered in order.

use std::{collections::VecDeque, sync::Arc};

use futures::{StreamExt, stream};
use skald_model::TimeSet;
use skald_segment::Columns;

use super::{
    OrderedRead,
    prefilter::Pages,
    steps::{ReadStep, SpanPlan, StepInput},
};
use crate::{
    error::Failure,
    snapshot::{
        choose::{pieces::Plan, prune},
        delivery::{Consumer, Delivery, merged_feeds, rows_at},
        fetch::{Fetching, ReadAhead, Reservation, RowFeed, Whole, fetch},
        open::ingester_query::Content,
    },
};

/// A step that is ready for delivery.
enum Prefetched {
    Pages(Pages),
    /// A merge whose pages are being fetched. The [`Fetching`] must outlive the merge, since dropping it cancels the
    /// fetches.
    Merge(Vec<RowFeed>, TimeSet, Fetching),
}

impl OrderedRead {
    /// Delivers the rows of a span that are within the horizon.
    pub(super) async fn run_plan<C: Consumer>(
        self: &Arc<Self>,
        SpanPlan { pieces, steps, unlikely_steps, .. }: SpanPlan,
        delivery: &mut Delivery<C>,
    ) -> Result<(), Failure> {
        let pieces = Arc::new(pieces);
        for mut steps in [steps, unlikely_steps] {
            steps.retain(|step| !self.request.horizon.excludes(step.span));
            self.run_steps(steps, &pieces, delivery).await?;
        }
        Ok(())
    }

    /// Delivers the rows of sorted `steps`, up to the first that is beyond the horizon.
    async fn run_steps<C: Consumer>(
        self: &Arc<Self>,
        steps: Vec<ReadStep>,
        pieces: &Arc<Plan>,
        delivery: &mut Delivery<C>,
    ) -> Result<(), Failure> {
        let has_merges = steps.iter().any(|step| matches!(step.input, StepInput::Merge(_)));
        // Without filters the first merge usually fills the limit.
        let ahead =
            ReadAhead::of(&self.context.attempt.storage.fetcher, has_merges && self.context.scope.takes_every_row());
        let (read, planned) = (self.clone(), pieces.clone());
        let mut steps = ahead.run(stream::iter(steps), move |step, mut reserved| {
            let (read, pieces) = (read.clone(), planned.clone());
            // The failure of a step beyond the horizon does not matter.
            async move { Ok((step.span, read.prefetch(step, &pieces, &mut reserved).await, reserved)) }
        });
        while let Some(step) = steps.next().await {
            let (span, prefetched, _reserved) = step?;
            // Steps are sorted, so all later ones are beyond the horizon too.
            if self.request.horizon.excludes(span) {
                break;
            }
            let read = self.clone();
            match prefetched? {
                Prefetched::Pages(pages) => delivery.run(move |outlet| outlet.pages(read, pages.into_iter())).await?,
                Prefetched::Merge(mut feeds, times, _fetching) => {
                    let overlaps = pieces.inventory.overlaps.clone();
                    let job = delivery.run(move |outlet| {
                        let in_memory = read.in_memory.iter().map(|rows| rows_at(rows.clone(), |at| times.has(at)));
                        let in_memory = in_memory.filter(|rows| !rows.is_empty());
                        feeds.extend(in_memory.map(|rows| RowFeed::Memory(VecDeque::from([rows]))));
                        outlet.merge(feeds, Content::Whole, &overlaps)
                    });
                    job.await?;
                }
            }
        }
        Ok(())
    }

    async fn prefetch(&self, step: ReadStep, pieces: &Plan, reserved: &mut Reservation) -> Result<Prefetched, Failure> {
        let horizon = &self.request.horizon;
        match step.input {
            _ if horizon.excludes(step.span) => Ok(Prefetched::Pages(Vec::new())),
            StepInput::Pages(mut pages) => {
                pages.retain(|page| !horizon.excludes(page.state.span));
                fetch(&self.context, &Arc::new(Whole), pages, Some(reserved)).await.map(Prefetched::Pages)
            }
            StepInput::Merge(times) => {
                reserved.grow_for_buffers().await;
                let pages = prune::pages(&self.context, pieces.merged(&times), &Columns::ALL).await?;
                let mut fetching = Fetching::for_merge(&self.context, Content::Whole);
                Ok(Prefetched::Merge(merged_feeds(&mut fetching, pages), times, fetching))
            }
        }
    }
}
