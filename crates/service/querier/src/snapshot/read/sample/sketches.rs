//! Delivers the heads and sketches of pages in place of their rows.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use skald_segment::SketchPlan;

use super::{SampleConsumer, takes_all_rows};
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
struct SectionSketches {
    pages: SectionPages,
    plan: Option<SketchPlan>,
    /// The ranges of `plan`, once they are fetched.
    fetched: Vec<Bytes>,
}

/// Returns `sections` without the pages whose heads and sketches tell the consumer all that their rows would.
pub(super) async fn summarise<C: SampleConsumer>(
    context: &Arc<ReadContext>,
    sections: Vec<SectionPages>,
    delivery: &mut Delivery<C>,
) -> Result<Vec<SectionPages>, Failure> {
    let mut unread = Vec::with_capacity(sections.len());
    let mut sections = sections.into_iter();
    while sections.len() > 0 {
        let chunk = sections.by_ref().take(SECTIONS_AT_ONCE).collect();
        let planned = context.compute(move |context, _| Ok(plan(context, chunk))).await?;
        let fetched = try_join_all(planned.into_iter().map(|sketches| fetch(context, sketches))).await?;
        unread.extend(delivery.run(move |outlet| deliver(fetched, outlet)).await?);
    }
    Ok(unread)
}

fn plan(context: &ReadContext, sections: Vec<SectionPages>) -> Vec<SectionSketches> {
    let planned = sections.into_iter().map(|pages| {
        let plan = SketchPlan::new(&pages.section.index, &pages.pages, |_| takes_all_rows(context, pages.asks_rows));
        SectionSketches { pages, plan, fetched: Vec::new() }
    });
    planned.collect()
}

async fn fetch(context: &ReadContext, mut sketches: SectionSketches) -> Result<SectionSketches, Failure> {
    if let Some(SketchPlan { area, ranges, .. }) = &sketches.plan {
        sketches.fetched = context.attempt.fetch_filters(&sketches.pages.section.object, Some(area), ranges).await?;
    }
    Ok(sketches)
}

/// Delivers the sketches, and returns the pages that must still be read. These include pages with damaged sketches.
fn deliver<C: SampleConsumer>(
    sections: Vec<SectionSketches>,
    outlet: &mut Outlet<'_, C>,
) -> Result<Vec<SectionPages>, Failure> {
    let tenant = &outlet.context.attempt.tenant;
    let mut unread = Vec::with_capacity(sections.len());
    for SectionSketches { mut pages, plan, fetched } in sections {
        outlet.time_slice.check()?;
        if let Some(plan) = plan
            && let Some(sink) = outlet.consumer.sketch_sink()
        {
            for fault in plan.summarise(&fetched, &mut pages.pages, sink) {
                tracing::warn!(%tenant, object = %pages.section.object, %fault, "damaged sketches");
            }
        }
        unread.push(pages);
    }
    Ok(unread)
}
