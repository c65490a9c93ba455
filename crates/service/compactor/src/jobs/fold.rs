//! Folding: turns flushed objects into sections that store every row once.

use std::{collections::BTreeMap, time::Duration};

use skald_catalog::{Change, Entry, FoldPolicy, MergePolicy, View, day_of, plan_days, plan_fold};
use skald_model::{CommitVector, Timestamp, Writer};
use skald_segment::SectionKey;

use super::context::Context;
use crate::{
    config::CompactorConfig,
    division::Division,
    error::CompactError,
    rewrite::{CopyProbe, Copying, Group, Input},
    summary::FoldSummary,
};

/// Time from finding copies to their fold. Further replicas flush meanwhile, and copies in different folds stay until a
/// merge.
const COPIES_DELAY: Duration = Duration::from_secs(30);

/// Folds the unfolded logs. The catalog records how far each log is consumed.
pub(crate) struct FoldJob {
    policy: FoldPolicy,
    watch: CopyWatch,
}

/// What is known about copies in the unfolded logs since the last fold.
#[derive(Default)]
struct CopyWatch {
    probe: CopyProbe,
    probed: CommitVector,
    found_at: Option<Duration>,
}

impl CopyWatch {
    /// Probes the new objects of the unfolded logs. Returns whether copies call for a fold.
    async fn is_due(&mut self, context: &Context) -> bool {
        let now = context.clock.now();
        if let Some(found_at) = self.found_at {
            return now.saturating_sub(found_at) >= COPIES_DELAY;
        }
        let new = self.new_sections(context.state.view(), &context.division);
        match self.probe.finds_copies(context.state.catalog().store(), new).await {
            Ok(found) => self.found_at = found.then_some(now),
            // The fold deals with damage.
            Err(error) => tracing::debug!(%error, "flushed objects could not be probed for copies"),
        }
        false
    }

    /// Returns the sections that are not probed yet, once more than one log has unfolded objects.
    fn new_sections(&mut self, view: &View, division: &Division) -> Vec<Input> {
        let mut new = Vec::new();
        let mut writers = view.unfolded().map(|(writer, ..)| writer).filter(|writer| division.owns_log(writer));
        if writers.next().is_none_or(|first| writers.all(|writer| writer == first)) {
            return new;
        }
        for (writer, seq, object) in view.unfolded() {
            if let Some(object) = object.filter(|_| seq > self.probed.get(writer) && division.owns_log(writer)) {
                let sections = object.directory.sections.iter();
                new.extend(sections.map(|section| Input::from(Entry::flushed(&object.object, section))));
                self.probed.raise(writer, seq);
            }
        }
        new
    }
}

impl FoldJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self { policy: config.policy.clone(), watch: CopyWatch::default() }
    }

    /// Runs one fold (C2 and C3), or returns `None` if none is due. `forced` ignores the thresholds of age and size.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        // Healing waits for the objects before a damaged one.
        let forced = forced || context.state.has_damaged_unfolded_object();
        self.policy.job_bytes_max = context.config.policy.job_bytes_max;
        self.policy.job_streams_max = context.config.merge.group_streams_max;
        let mut unfolded = context.state.unfolded_items();
        unfolded.retain(|item| context.division.owns_log(&item.writer));
        let mut planned = plan_fold(&unfolded, forced, &self.policy);
        if planned.is_none() {
            if !Box::pin(self.watch.is_due(context)).await {
                return Ok(None);
            }
            planned = plan_fold(&unfolded, true, &self.policy);
        }
        self.watch = CopyWatch::default();
        let Some(upto) = planned else { return Ok(None) };
        let now = Timestamp(context.wall_clock.now_ns());
        let FoldInput { groups, objects, ended } =
            FoldInput::select(context.state.view(), &upto, now, &context.config.merge);
        let change = Change { consumed: upto, ended, ..Change::default() };
        let written = context.rewrite_and_commit(groups, change, now).await?;
        let summary = FoldSummary { objects, folds: written.commits(), ..written };
        context.metrics.count(&summary);
        tracing::info!(
            committed = summary.is_committed(),
            generation = summary.generation,
            objects = summary.objects,
            sections = summary.sections,
            rows = summary.rows,
            adopted_rows = summary.adopted_rows,
            duplicates = summary.duplicates,
            written_bytes = summary.written_bytes,
            "folded"
        );
        Ok(Some(summary))
    }
}

/// The part of the unfolded logs that one fold consumes.
struct FoldInput {
    /// One group per tenant and window, or per tenant and day. More if their indexes are too large for one.
    groups: Vec<Group>,
    objects: u64,
    /// Writers whose SEAL the fold consumes.
    ended: Vec<Writer>,
}

impl FoldInput {
    /// Groups the sections in the unfolded logs of `view` up to the positions `upto`.
    fn select(view: &View, upto: &CommitVector, now: Timestamp, policy: &MergePolicy) -> Self {
        let flushed = view.unfolded().filter(|(writer, seq, _)| *seq <= upto.get(writer)).filter_map(|item| item.2);
        let flushed = flushed.flat_map(|object| &object.directory.sections);
        let days = plan_days(flushed, view.content().entries(), now, policy);
        let (mut objects, mut ended) = (0, Vec::new());
        let mut inputs: BTreeMap<SectionKey, Vec<Input>> = BTreeMap::new();
        for (writer, _, object) in view.unfolded().filter(|(writer, seq, _)| *seq <= upto.get(writer)) {
            let Some(object) = object else {
                ended.push(writer.clone());
                continue;
            };
            objects += 1;
            for section in &object.directory.sections {
                let day = Some(day_of(&section.key)).filter(|day| days.promoted.contains(day));
                let key = day.unwrap_or_else(|| section.key.clone());
                inputs.entry(key).or_default().push(Input::from(Entry::flushed(&object.object, section)));
            }
        }
        let groups =
            inputs.into_iter().flat_map(|(key, inputs)| Group::bounded(&key, inputs, policy.group_streams_max));
        let groups = groups.map(|mut group| {
            // No merge would follow to build the full-text index of such a window.
            let is_one_flush = group.inputs.iter().all(|input| input.object == group.inputs[0].object);
            if is_one_flush && days.divided.contains(&day_of(&group.key)) {
                group.copying = Copying::Nothing;
            }
            group.compared_with_imports(view.content())
        });
        Self { groups: groups.collect(), objects, ended }
    }
}
