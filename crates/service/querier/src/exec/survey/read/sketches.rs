//! Feeds a survey the heads and sketches of pages, in place of their rows.

use futures::future::try_join_all;
use skald_segment::SketchPlan;

use super::{Reader, SECTIONS_AT_ONCE, Survey};
use crate::{error::Failure, prune::Remaining};

impl<S: Survey> Reader<S> {
    /// Removes from `sections` the pages whose heads and sketches tell the survey all that their rows would.
    pub(super) async fn summarise(mut self, sections: &mut [Remaining<'_>]) -> Result<Self, Failure> {
        if self.survey.sketch_sink().is_none() {
            return Ok(self);
        }
        let attempt = self.attempt.clone();
        for sections in sections.chunks_mut(SECTIONS_AT_ONCE) {
            let take = |part: &mut Remaining<'_>| (part.section.index.clone(), std::mem::take(&mut part.pages));
            let parts: Vec<_> = sections.iter_mut().map(take).collect();
            let (mut reader, planned) = self
                .work(move |reader, _| {
                    let plan = |(index, pages): (std::sync::Arc<_>, Vec<_>)| {
                        (SketchPlan::new(&index, &pages, |page| reader.takes_all_rows(page)), pages)
                    };
                    Ok(parts.into_iter().map(plan).collect::<Vec<_>>())
                })
                .await?;
            let fetches = sections.iter().zip(&planned).map(async |(part, (plan, _))| match plan {
                Some(SketchPlan { area, ranges, .. }) => {
                    attempt
                        .fetcher
                        .filters(&attempt.counters, &attempt.tenant, &part.section.object, area, ranges)
                        .await
                }
                None => Ok(Vec::new()),
            });
            let fetched = try_join_all(fetches.collect::<Vec<_>>()).await?;
            for ((part, (plan, mut pages)), fetched) in sections.iter_mut().zip(planned).zip(fetched) {
                let summarise = move |reader: &mut Self, _: &_| {
                    let planned = plan.zip(reader.survey.sketch_sink());
                    let faults = planned.map(|(plan, sink)| plan.summarise(&fetched, &mut pages, sink));
                    Ok((pages, faults.unwrap_or_default()))
                };
                let faults;
                (reader, (part.pages, faults)) = reader.work(summarise).await?;
                for fault in faults {
                    tracing::warn!(tenant = %attempt.tenant, object = %part.section.object, %fault, "damaged sketches");
                }
            }
            self = reader;
        }
        Ok(self)
    }
}
