//! Lists streams from summaries. One replaces its sections if it can decide about each of its selected streams.

use std::collections::HashSet;

use skald_model::TimeSet;
use skald_planner::{Slice, presence};
use skald_segment::Resolution;

use super::{FoundStreams, restores};
use crate::{
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        context::ReadContext,
        ingester_query::StreamList,
        summaries::{ValidSummary, span_of},
    },
};

impl Snapshot<StreamList> {
    /// Adds the streams of summaries to `found`. Also returns the ids of the sections that these stand for.
    pub(super) async fn list_summaries(
        &mut self,
        mut found: FoundStreams,
    ) -> Result<(FoundStreams, HashSet<u64>), Failure> {
        let mut ids = HashSet::new();
        for group in self.windows.groups() {
            let candidates = self.windows.fetch(&self.context, group).await?;
            let job = self.context.compute(move |context, time_slice| {
                let mut times = Vec::new();
                for valid in candidates.into_iter().filter_map(|candidate| candidate.check(context)) {
                    time_slice.check()?;
                    if !add_streams(context, &valid, &mut found) {
                        continue;
                    }
                    ids.extend(valid.summary.sections().iter().map(|section| section.id));
                    times.extend_from_slice(valid.times.stretches());
                }
                Ok((found, ids, TimeSet::union(times)))
            });
            let times;
            (found, ids, times) = job.await?;
            self.unread = self.unread.without(&times);
        }
        self.unloaded.retain(|section| !ids.contains(&span_of(section).id));
        Ok((found, ids))
    }
}

/// Adds the streams of a summary that have visible rows in the range. Returns false if only sections can tell.
fn add_streams(context: &ReadContext, valid: &ValidSummary, found: &mut FoundStreams) -> bool {
    let range = context.scope.range;
    let table = valid.table(context, Resolution::StreamHours);
    let scope = Slice { streams: valid.is_selected.clone(), times: TimeSet::from(range) };
    let presences =
        presence(&table, &scope, &context.visible(), &restores(context, found.label_name(), valid.demoted_rows(range)));
    let is_decided = presences.iter().all(|stream| !stream.is_listed || (stream.is_certain && !stream.needs_labels));
    if is_decided {
        add(&context.attempt.cost.sections, 1);
        found.add_table(&table, None, &presences);
    }
    is_decided
}
