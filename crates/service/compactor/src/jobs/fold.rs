//! Folding: turns flushed objects into sections that store every row once.

use std::{
    collections::{BTreeMap, HashSet},
    time::Duration,
};

use skald_catalog::{Change, DayShape, Entry, FoldPolicy, MergePolicy, NewDays, View, day_of, plan_days, plan_fold};
use skald_model::{CommitVector, Timestamp, Writer};
use skald_runtime::blocking;
use skald_segment::{SectionKey, is_worth_adopting};

use super::context::Context;
use crate::{
    config::CompactorConfig,
    division::Division,
    error::CompactError,
    rewrite::{CopyProbe, Copying, Group, Input, Reader, read_indexes},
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
            if let Some(object) = object
                && seq > self.probed.get(writer)
                && division.owns_log(writer)
            {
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
        let days = Box::pin(new_days(context, &upto, now)).await?;
        let FoldInput { groups, objects, ended } =
            FoldInput::select(context.state.view(), &upto, &days, &context.config.merge);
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

/// Decides which past days a fold up to the positions `upto` writes as one window.
async fn new_days(context: &Context, upto: &CommitVector, now: Timestamp) -> Result<NewDays, CompactError> {
    let (view, policy) = (context.state.view(), &context.config.merge);
    let objects: Vec<_> =
        view.unfolded().filter(|(writer, seq, _)| *seq <= upto.get(writer)).filter_map(|item| item.2).collect();
    let flushed = objects.iter().flat_map(|object| &object.directory.sections);
    let mut days = plan_days(flushed, view.content().entries(), now, policy);
    for (day, shape) in std::mem::take(&mut days.doubtful) {
        let mut inputs = Vec::new();
        for object in &objects {
            let sections = object.directory.sections.iter().filter(|section| day_of(&section.key) == day);
            inputs.extend(sections.map(|section| Input::from(Entry::flushed(&object.object, section))));
        }
        let streams = streams_of_widest_window(context, &inputs).await?;
        days.decide(day, DayShape { streams, ..shape }, now, policy);
    }
    Ok(days)
}

/// Counts the distinct streams of each window of `inputs`, as its merge would find them. Returns the highest count.
async fn streams_of_widest_window(context: &Context, inputs: &[Input]) -> Result<u64, CompactError> {
    let reader = Reader::direct(context.state.catalog().store().clone()).reserving(context.rewriter.memory());
    let indexes = read_indexes(&reader, inputs).await?;
    let counted = blocking(move || {
        let mut windows: BTreeMap<Timestamp, HashSet<u64>> = BTreeMap::new();
        for index in &indexes {
            let streams = index.streams().iter().map(|stream| stream.labels().hash64());
            windows.entry(index.key().window_start).or_default().extend(streams);
        }
        windows.values().map(|streams| streams.len() as u64).max().unwrap_or_default()
    });
    counted.await.map_err(CompactError::from_blocking)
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
    fn select(view: &View, upto: &CommitVector, days: &NewDays, policy: &MergePolicy) -> Self {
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
            group.copying = if must_encode(&group, days) { Copying::Nothing } else { Copying::Flushed };
            group.compared_with_imports(view.content())
        });
        Self { groups: groups.collect(), objects, ended }
    }
}

/// No merge follows the fold of a single flush. So in a backfill, the fold itself builds the full-text index of a divided
/// day's window, and joins the sections of a promoted day if all are small.
fn must_encode(group: &Group, days: &NewDays) -> bool {
    let is_one_flush = group.inputs.iter().all(|input| input.object == group.inputs[0].object);
    let is_large = |input: &Input| is_worth_adopting(input.section.raw_bytes, input.section.streams);
    let is_thin_day = days.promoted.contains(&group.key) && !group.inputs.iter().any(is_large);
    is_one_flush && (is_thin_day || days.divided.contains(&day_of(&group.key)))
}
