//! A scan that yields only whole rows.

use skald_planner::Need;
use skald_segment::Columns;

use super::{deliver_pages, jobs};
use crate::{
    error::Failure,
    snapshot::{AllRows, Consumer, Snapshot, delivery::Delivery, feed::Fetching, plan::Plan, prune},
};

impl Snapshot<AllRows> {
    /// Passes all rows to `consumer` with all their columns, including the arrival numbers.
    pub(crate) async fn scan_whole<C: Consumer>(mut self, consumer: C) -> Result<C, Failure> {
        let mut unread;
        (self, unread) =
            self.begin_read(|context, layout, time_slice| Plan::new(context, layout, Need::Lines, time_slice)).await?;
        let mut delivery = Delivery::new(&self.context, consumer);
        while let Some((plan, recent)) = self.plan_next(&mut unread).await? {
            plan.pieces.iter().for_each(|pieces| self.context.attempt.cost.record_pieces(pieces));
            let unique = plan.unique();
            for slices in jobs(&unique) {
                let sections = prune::pages(&self.context, slices.to_vec(), &Columns::ALL).await?;
                // `_fetching` must outlive the job, since dropping it cancels the fetches.
                let (_fetching, pages) = Fetching::pages(&self.context, sections);
                delivery.run(move |outlet| deliver_pages(pages, false, outlet)).await?;
            }
            delivery.merge_copies(&plan, recent, self.query.content()).await?;
        }
        Ok(delivery.finish())
    }
}
