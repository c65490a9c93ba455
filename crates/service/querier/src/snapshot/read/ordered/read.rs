//! Runs the steps of an ordered read. Several are fetched and decoded concurrently, then delivered in order.

use std::sync::Arc;

use futures::{StreamExt, stream};
use skald_copies::Overlaps;
use skald_model::TimeSet;
use skald_segment::Columns;

use super::{
    OrderedRead, STEPS_AHEAD,
    columns::Candidates,
    decode::Decoded,
    plan::{ReadStep, SpanPlan, StepInput},
};
use crate::{
    cost::Timer,
    error::Failure,
    snapshot::{
        choose::{plan::Plan, prune},
        delivery::{Consumer, Delivery, Outlet, rows_at},
        fetch::{Fetching, Lease, RowFeed, window_for},
        open::ingester_query::Content,
    },
};

/// Memory limit for pages with unrestored rows. Restoring is deferred because later pages may displace these rows.
const WAITING_BYTES_MAX: u64 = 8 << 20;

/// A step that is ready for delivery.
enum Prefetched {
    Pages(Decoded),
    /// A merge whose pages are being fetched. The [`Fetching`] must outlive the merge, since dropping it cancels the
    /// fetches.
    Merge(Vec<RowFeed>, TimeSet, Arc<Overlaps>, Fetching),
}

impl OrderedRead {
    /// Delivers the rows of a span that are within the horizon.
    pub(super) async fn run_plan<C: Consumer>(
        self: &Arc<Self>,
        plan: SpanPlan,
        delivery: &mut Delivery<C>,
    ) -> Result<(), Failure> {
        let SpanPlan { pieces, steps, mut unlikely_steps, .. } = plan;
        let pieces = Arc::new(pieces);
        self.run_steps(steps, pieces.clone(), delivery).await?;
        unlikely_steps.retain(|step| !self.request.horizon.excludes(step.span));
        if unlikely_steps.is_empty() {
            return Ok(());
        }
        self.run_steps(unlikely_steps, pieces, delivery).await
    }

    /// Delivers the rows of sorted `steps`, up to the first that is beyond the horizon.
    async fn run_steps<C: Consumer>(
        self: &Arc<Self>,
        steps: Vec<ReadStep>,
        pieces: Arc<Plan>,
        delivery: &mut Delivery<C>,
    ) -> Result<(), Failure> {
        let has_merges = steps.iter().any(|step| matches!(step.input, StepInput::Merge(_)));
        // Without filters the first merge usually fills the limit.
        let ahead = if has_merges && self.context.scope.takes_every_row() { 1 } else { STEPS_AHEAD };
        let read = self.clone();
        let prefetch = move |step: ReadStep, mut lease: Lease| {
            let (read, pieces) = (read.clone(), pieces.clone());
            async move {
                let span = step.span;
                // The failure of a step beyond the horizon does not matter.
                let prefetched = read.prefetch(step, pieces, &mut lease).await;
                Ok((span, prefetched, lease))
            }
        };
        let mut steps = window_for(&self.context, ahead).run(stream::iter(steps), prefetch);
        let mut waiting = Vec::new();
        let mut waiting_bytes = 0;
        while let Some(step) = steps.next().await {
            let (span, prefetched, _lease) = step?;
            // Steps are sorted, so all later ones are beyond the horizon too.
            if self.request.horizon.excludes(span) {
                break;
            }
            let mut prefetched = prefetched?;
            if let Prefetched::Pages(Decoded { candidates, .. }) = &mut prefetched {
                waiting_bytes += candidates.iter().map(Candidates::bytes).sum::<u64>();
                waiting.append(candidates);
                if waiting_bytes > WAITING_BYTES_MAX {
                    *candidates = std::mem::take(&mut waiting);
                    waiting_bytes = 0;
                }
            }
            self.clone().deliver(prefetched, delivery).await?;
        }
        self.clone().deliver(Prefetched::Pages(Decoded { rows: Vec::new(), candidates: waiting }), delivery).await
    }

    async fn prefetch(
        self: Arc<Self>,
        step: ReadStep,
        pieces: Arc<Plan>,
        lease: &mut Lease,
    ) -> Result<Prefetched, Failure> {
        if self.request.horizon.excludes(step.span) {
            return Ok(Prefetched::Pages(Decoded::default()));
        }
        match step.input {
            StepInput::Pages(batch) => self.decode(batch, lease, step.widens).await.map(Prefetched::Pages),
            StepInput::Merge(times) => {
                // Its feeds have buffers of their own, so a wide window must not start many merges.
                lease.grow(lease.part_of_window(STEPS_AHEAD)).await;
                let pages = prune::pages(&self.context, pieces.merged(&times), &Columns::ALL).await?;
                let mut fetching = Fetching::for_merge(&self.context, Content::Whole);
                Ok(Prefetched::Merge(fetching.sections(pages), times, pieces.inventory.overlaps.clone(), fetching))
            }
        }
    }

    async fn deliver<C: Consumer>(
        self: Arc<Self>,
        step: Prefetched,
        delivery: &mut Delivery<C>,
    ) -> Result<(), Failure> {
        match step {
            Prefetched::Pages(Decoded { rows, candidates }) if rows.is_empty() && candidates.is_empty() => Ok(()),
            Prefetched::Pages(decoded) => delivery.run(move |outlet| self.deliver_decoded(decoded, outlet)).await,
            Prefetched::Merge(mut feeds, times, overlaps, _fetching) => {
                let job = delivery.run(move |outlet| {
                    let in_memory = self.in_memory.iter().map(|rows| rows_at(rows.clone(), |at| times.has(at)));
                    feeds.extend(in_memory.filter(|rows| !rows.is_empty()).map(RowFeed::memory));
                    outlet.merge(feeds, Content::Whole, &overlaps, |_| {})
                });
                job.await
            }
        }
    }

    fn deliver_decoded<C: Consumer>(&self, decoded: Decoded, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        for rows in decoded.rows {
            outlet.metered_rows(rows, Content::Whole)?;
        }
        // One page at a time, since each may move the horizon and spare lines of the next.
        for candidates in decoded.candidates {
            let restoring = Timer::start(&self.context.attempt.cost.times.decode);
            let rows = candidates.restore(&self.request.horizon)?;
            drop(restoring);
            outlet.metered_rows(rows, Content::Whole)?;
        }
        Ok(())
    }
}
