//! Rewrites folded sections of an older segment format, one step for each request.
//!
//! The caller repeats the request and so sets the rate. The bucket alone shows what is left, so any compactor can go on.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    ops::Range,
    sync::Arc,
};

use futures::{StreamExt, stream};
use serde::Serialize;
use skald_catalog::{Catalog, CatalogError, Change, Content, Entry, EntryKey, format_range, plan_merges};
use skald_model::{SegmentFormat, TimeRange, Timestamp};
use skald_segment::SectionEntry;

use super::context::Context;
use crate::{error::CompactError, notify::Notifier, rewrite::Group, summary::FoldSummary};

/// Stored bytes for each core at which a step takes no further object. A step then lasts well under a minute.
const STEP_BYTES: u64 = 32 << 20;

/// Objects whose formats are read at a time. Each takes a request of a few bytes.
const READS_MAX: usize = 32;

/// The sections of a time range, by their format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Progress {
    /// The number of the format that this compactor writes.
    pub(crate) format: u8,
    /// Sections of that format.
    pub(crate) done: Amount,
    /// Folded sections of another format.
    pub(crate) left: Amount,
    /// Flushed sections of another format. A fold replaces them.
    pub(crate) unfolded: Amount,
    /// Sections of damaged objects, unless they are known to have the format.
    pub(crate) unreadable: Amount,
    /// Sections that this step has replaced.
    pub(crate) rewritten: Amount,
    /// Whether this step was discarded, because another job changed its sections.
    pub(crate) is_lost: bool,
}

/// A number of sections and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Amount {
    pub(crate) sections: u64,
    pub(crate) stored_bytes: u64,
}

impl Amount {
    fn add(&mut self, section: &SectionEntry) {
        self.sections += 1;
        self.stored_bytes += section.stored_bytes;
    }
}

/// Finds and rewrites the sections of other formats.
pub(crate) struct ReformatJob {
    context: Context,
    notifier: Notifier,
    /// The formats of each live object that has been read. Objects never change.
    formats: HashMap<Arc<str>, Vec<SegmentFormat>>,
}

impl ReformatJob {
    /// Creates the job. It takes turns with the other users of the rewriter of `context`.
    pub(crate) fn new(context: Context, notifier: Notifier) -> Self {
        Self { context, notifier, formats: HashMap::new() }
    }

    /// Counts the sections with rows in `times`.
    pub(crate) async fn survey(&mut self, times: TimeRange) -> Result<Progress, CompactError> {
        Ok(self.find(times).await?.0)
    }

    /// Rewrites the oldest few objects with rows in `times` that have another format, and counts what is left.
    pub(crate) async fn step(&mut self, times: TimeRange) -> Result<Progress, CompactError> {
        let (progress, left) = self.find(times).await?;
        let context = &mut self.context;
        Box::pin(context.time.prepare()).await;
        context.recorder.tick().await;
        context.begin_job().await;
        let now = Timestamp(context.wall_clock.now_ns());
        let inputs = choose(context, left, now);
        if inputs.is_empty() {
            return Ok(progress);
        }
        let change = Change { removed: inputs.iter().map(Entry::key).collect(), ..Change::default() };
        let outcome = context.rewrite_and_commit(inputs.iter().map(Group::single).collect(), change, now).await;
        if let Some(object) = outcome.as_ref().err().and_then(CompactError::unreadable_object) {
            // Healing examines it, and the next steps leave it out.
            tracing::warn!(
                object,
                "cannot read an object to rewrite it in another segment format; skipping it until the compactor has \
                 checked it for damage"
            );
            context.state.suspect(object.to_owned());
            return Ok(Progress { is_lost: true, ..self.survey(times).await? });
        }
        let written = outcome?;
        context.metrics.count(&FoldSummary { merges: written.commits(), ..written });
        let mut rewritten = Amount::default();
        if written.is_committed() {
            inputs.iter().for_each(|entry| rewritten.add(&entry.section));
            self.notifier.publish(context.state.view().root()).await;
            tracing::info!(format = progress.format, sections = rewritten.sections, "rewrote sections");
        }
        Ok(Progress { rewritten, is_lost: !written.is_committed(), ..self.survey(times).await? })
    }

    /// Returns the counts, and the readable folded sections of another format.
    async fn find(&mut self, (from, to): TimeRange) -> Result<(Progress, Vec<Entry>), CompactError> {
        let format = SegmentFormat::NEWEST;
        self.context.division = self.notifier.division().undivided();
        let Context { state, division, .. } = &mut self.context;
        state.refresh().await?;
        Box::pin(state.observe(division, &self.notifier.neighbours.watermarks(), true)).await?;
        let content = state.content();
        let damaged = state.damaged_objects();
        let mut flushed = Vec::new();
        for object in state.view().unfolded().filter_map(|(_, _, object)| object) {
            let sections = object.directory.sections.iter().filter(|section| section.overlaps(from, to));
            flushed.extend(sections.map(|section| Entry::new(object.object.clone(), section.clone())));
        }
        let folded: Vec<&Entry> = content.entries().filter(|entry| entry.section.overlaps(from, to)).collect();
        self.read_formats(&content, &folded).await?;

        let mut progress = Progress { format: format as u8, ..Progress::default() };
        let mut left = Vec::new();
        for (entry, is_folded) in folded.into_iter().map(|it| (it, true)).chain(flushed.iter().map(|it| (it, false))) {
            let amount = match self.formats.get(&entry.object) {
                Some(formats) if *formats == [format] => &mut progress.done,
                Some(_) if damaged.contains(&*entry.object) => &mut progress.unreadable,
                Some(_) if is_folded => {
                    left.push(entry.clone());
                    &mut progress.left
                }
                Some(_) => &mut progress.unfolded,
                None => &mut progress.unreadable,
            };
            amount.add(&entry.section);
        }
        Ok((progress, left))
    }

    /// Reads the unknown formats of the `folded` sections and of all flushed objects. Forgets objects that are gone.
    async fn read_formats(&mut self, content: &Content, folded: &[&Entry]) -> Result<(), CatalogError> {
        let state = &self.context.state;
        let mut live: HashSet<Arc<str>> = content.entries().map(|entry| entry.object.clone()).collect();
        let mut unknown: BTreeMap<Arc<str>, Vec<Range<u64>>> = BTreeMap::new();
        // All sections of a folded object have one format.
        for entry in folded.iter().filter(|entry| !self.formats.contains_key(&entry.object)) {
            unknown.insert(entry.object.clone(), vec![format_range(&entry.section)]);
        }
        for object in state.view().unfolded().filter_map(|(_, _, object)| object) {
            live.insert(object.object.clone());
            if !self.formats.contains_key(&object.object) {
                unknown.insert(object.object.clone(), object.directory.sections.iter().map(format_range).collect());
            }
        }
        self.formats.retain(|object, _| live.contains(object));
        let mut reads = Vec::new();
        for (object, ranges) in unknown {
            reads.push(read(state.catalog().clone(), object, ranges));
        }
        let mut reads = stream::iter(reads).buffer_unordered(READS_MAX);
        while let Some(found) = reads.next().await {
            self.formats.extend(found?);
        }
        Ok(())
    }
}

/// Returns the key and the formats of a readable `object`.
async fn read(
    catalog: Catalog,
    object: Arc<str>,
    ranges: Vec<Range<u64>>,
) -> Result<Option<(Arc<str>, Vec<SegmentFormat>)>, CatalogError> {
    let Some(mut formats) = catalog.formats(&object, &ranges).await? else { return Ok(None) };
    formats.dedup();
    Ok(Some((object, formats)))
}

/// Returns the sections of one step: those of `left` in the objects with the oldest rows.
fn choose(context: &Context, mut left: Vec<Entry>, now: Timestamp) -> Vec<Entry> {
    // A due merge changes their format anyway, and would lose its commit to this step.
    let merges = plan_merges(context.state.view().content().entries(), now, false, &context.config.merge);
    let inputs = merges.iter().flat_map(|job| &job.groups).flat_map(|group| &group.inputs);
    let merged: BTreeSet<EntryKey> = inputs.map(Entry::key).collect();
    left.retain(|entry| !merged.contains(&entry.key()));

    let mut objects: BTreeMap<Arc<str>, Vec<Entry>> = BTreeMap::new();
    left.into_iter().for_each(|entry| objects.entry(entry.object.clone()).or_default().push(entry));
    let mut objects: Vec<Vec<Entry>> = objects.into_values().collect();
    objects.sort_by_cached_key(|entries| entries.iter().map(|entry| entry.section.tmin).min());
    let policy = &context.config.merge;
    let bytes_max = policy.job_bytes_max.min(STEP_BYTES * context.rewriter.tasks_max() as u64);
    let mut chosen = Vec::new();
    let mut bytes = 0;
    for entries in objects {
        bytes += entries.iter().map(|entry| entry.section.stored_bytes).sum::<u64>();
        chosen.extend(entries);
        if bytes >= bytes_max || chosen.len() >= policy.job_sections_max {
            break;
        }
    }
    chosen
}
