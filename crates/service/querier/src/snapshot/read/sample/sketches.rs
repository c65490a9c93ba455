//! Delivers the heads and sketches of pages in place of their rows.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use skald_segment::SketchPlan;

use super::{Survey, Surveyed, takes_all_rows};
use crate::{
    cpu::Compute,
    error::Failure,
    snapshot::{
        choose::prune::SectionPages,
        delivery::{Delivery, Outlet},
        open::context::ReadContext,
    },
};

/// Number of sections whose sketches are fetched at a time.
const SECTIONS_AT_ONCE: usize = 8;

/// The pages of a section, and the sketches that cover some of them.
type Planned = (SectionPages, Option<SketchPlan>);

/// Returns `sections` without the pages whose heads and sketches tell the survey all that their rows would.
pub(super) async fn summarise<S: Survey>(
    context: &Arc<ReadContext>,
    sections: Vec<SectionPages>,
    delivery: &mut Delivery<Surveyed<S>>,
) -> Result<Vec<SectionPages>, Failure> {
    let mut unread = Vec::with_capacity(sections.len());
    let mut sections = sections.into_iter();
    while sections.len() > 0 {
        let chunk = sections.by_ref().take(SECTIONS_AT_ONCE).collect();
        let planned = context.compute(move |context, _| Ok(plan(context, chunk))).await?;
        let fetched = try_join_all(planned.iter().map(|planned| fetch(context, planned))).await?;
        unread.extend(delivery.run(move |outlet| deliver(planned, fetched, outlet)).await?);
    }
    Ok(unread)
}

fn plan(context: &ReadContext, sections: Vec<SectionPages>) -> Vec<Planned> {
    let planned = sections.into_iter().map(|pages| {
        let plan = SketchPlan::new(&pages.section.index, &pages.pages, |_| takes_all_rows(context, pages.asks_rows));
        (pages, plan)
    });
    planned.collect()
}

async fn fetch(context: &ReadContext, (pages, plan): &Planned) -> Result<Vec<Bytes>, Failure> {
    let Some(SketchPlan { area, ranges, .. }) = plan else { return Ok(Vec::new()) };
    context.attempt.fetch_filters(&pages.section.object, Some(area), ranges).await
}

/// Delivers the sketches, and returns the pages that must still be read. These include pages with damaged sketches.
fn deliver<S: Survey>(
    planned: Vec<Planned>,
    fetched: Vec<Vec<Bytes>>,
    outlet: &mut Outlet<'_, Surveyed<S>>,
) -> Result<Vec<SectionPages>, Failure> {
    let tenant = &outlet.context.attempt.tenant;
    let mut unread = Vec::with_capacity(planned.len());
    for ((mut pages, plan), fetched) in planned.into_iter().zip(fetched) {
        outlet.time_slice.check()?;
        if let Some((plan, sink)) = plan.zip(outlet.consumer.survey.sketch_sink()) {
            for fault in plan.summarise(&fetched, &mut pages.pages, sink) {
                tracing::warn!(
                    %tenant, object = %pages.section.object, %fault,
                    "damaged sketches (field statistics); the query reads the pages instead, so it is slower but \
                     complete"
                );
            }
        }
        unread.push(pages);
    }
    Ok(unread)
}
