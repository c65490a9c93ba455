//! The input of a rewrite: groups of sections, as selected by a job.

use std::{collections::BTreeSet, sync::Arc};

use skald_catalog::{Content, Entry, MergePolicy};
use skald_model::{CommitVector, Timestamp, imported};
use skald_segment::{Level, SectionEntry, SectionKey};

/// The merge that joins a day holds the indexes of this many windows.
const WINDOWS_OF_A_DAY: u64 = 12;

/// One section to read.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    /// Key of its object.
    pub(crate) object: Arc<str>,
    /// Location and metadata of the section.
    pub(crate) section: SectionEntry,
    /// Numbers of the pages that are left out, because they are recorded as lost.
    pub(crate) skipped_pages: BTreeSet<u32>,
}

impl From<Entry> for Input {
    fn from(entry: Entry) -> Self {
        Self { object: entry.object, section: entry.section, skipped_pages: BTreeSet::new() }
    }
}

/// The inputs that may be copied instead of encoded again.
#[derive(Clone, Debug)]
pub(crate) enum Copying {
    Nothing,
    /// Complete flushed sections, for a fold.
    Flushed,
    /// The inputs at the positions `large`, if a compactor has encoded them. For a merge, whose output should have
    /// [index weights](SectionEntry::index_weight) of at most `weight_max` together.
    Merged {
        large: BTreeSet<usize>,
        weight_max: u64,
    },
    /// Sections that a compactor has encoded, for a job that only moves them to another object.
    Encoded,
}

/// Sections of one tenant that become part of one run of one window.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    /// Tenant and window of the output.
    pub(crate) key: SectionKey,
    pub(crate) inputs: Vec<Input>,
    pub(crate) copying: Copying,
    /// The existing run that the output joins. `None` starts a new run.
    pub(super) target_run: Option<TargetRun>,
    /// Sections of the target run. Input rows that they already hold are dropped.
    pub(super) existing: Vec<Input>,
    /// Sections with rows from Loki. Pushed copies of these rows are dropped.
    pub(super) imported: Vec<Input>,
    /// Generation of the root that names the `imported` sections.
    generation: u64,
}

impl Group {
    /// A group whose output is a new run.
    pub(crate) fn new(key: SectionKey, inputs: Vec<Input>) -> Self {
        let (existing, imported) = Default::default();
        Self { key, inputs, copying: Copying::Nothing, target_run: None, existing, imported, generation: 0 }
    }

    /// Divides `inputs` into groups whose [index weights](SectionEntry::index_weight) add up to at most `weight_max`.
    pub(crate) fn bounded(key: &SectionKey, mut inputs: Vec<Input>, weight_max: u64) -> Vec<Self> {
        let total = inputs.iter().map(|input| input.section.index_weight()).fold(0, u64::saturating_add);
        if total > weight_max {
            // Copies are dropped only within a group.
            inputs.sort_by_cached_key(|input| (input.section.first.clone(), input.section.tmin));
        }
        let mut groups: Vec<Self> = Vec::new();
        let mut weight = 0u64;
        for input in inputs {
            let own = input.section.index_weight();
            weight = weight.saturating_add(own);
            match groups.last_mut() {
                Some(group) if weight <= weight_max => group.inputs.push(input),
                _ => {
                    groups.push(Self::new(key.clone(), vec![input]));
                    weight = own;
                }
            }
        }
        groups
    }

    /// A group that rewrites one section, keeping its run and level.
    pub(crate) fn single(entry: &Entry) -> Self {
        let run = TargetRun { run_id: entry.section.run_id, late: entry.section.level == Level::LATE };
        let inputs = vec![Input::from(entry.clone())];
        Self { target_run: Some(run), ..Self::new(entry.section.key.clone(), inputs) }
    }

    /// A group that moves one section to another object.
    pub(crate) fn moving(entry: &Entry) -> Self {
        Self { copying: Copying::Encoded, ..Self::single(entry) }
    }

    /// Lets a merge copy the large sections of its window. Those of shorter windows are encoded, which joins their day.
    pub(crate) fn copying_large(self, policy: &MergePolicy) -> Self {
        let is_large = |section: &SectionEntry| {
            section.key == self.key && !imported::has_imported(&section.sources) && policy.is_worth_copying([section])
        };
        let large = (0..self.inputs.len()).filter(|&position| is_large(&self.inputs[position].section)).collect();
        Self { copying: Copying::Merged { large, weight_max: policy.group_streams_max / WINDOWS_OF_A_DAY }, ..self }
    }

    /// Makes the output join `run`, which consists of the `existing` sections.
    pub(crate) fn joining(self, run: Option<TargetRun>, existing: Vec<Input>) -> Self {
        Self { target_run: run, existing, ..self }
    }

    /// Makes the rewrite drop the pushed rows that an import has already brought into `content`.
    pub(crate) fn compared_with_imports(self, content: &Content) -> Self {
        if !imported::has_pushed(&self.sources()) {
            return self;
        }
        let (from, through) = self.time_range();
        let overlapping = content.find(&self.key.tenant, from..through.saturating_add(1));
        let is_imported = |entry: &&Entry| imported::has_imported(&entry.section.sources);
        let imported = overlapping.filter(is_imported).cloned().map(Input::from).collect();
        Self { imported, generation: content.root().generation, ..self }
    }

    /// Compares with no imported section in the `damaged` objects. Copies of its rows stay until a later merge.
    pub(crate) fn ignore_imports_in(&mut self, damaged: &BTreeSet<String>) {
        self.imported.retain(|input| !damaged.contains(&*input.object));
    }

    /// Whether the output is a new run of all rows of the inputs, and depends on no other section.
    pub(super) fn is_self_contained(&self) -> bool {
        let is_whole = self.inputs.iter().all(|input| input.skipped_pages.is_empty());
        is_whole && self.target_run.is_none() && self.existing.is_empty() && self.imported.is_empty()
    }

    /// Earliest and latest timestamp of the inputs.
    pub(super) fn time_range(&self) -> (Timestamp, Timestamp) {
        let from = self.inputs.iter().map(|input| input.section.tmin).min().unwrap_or_default();
        (from, self.inputs.iter().map(|input| input.section.tmax).max().unwrap_or_default())
    }

    /// The sources of the output.
    pub(super) fn sources(&self) -> CommitVector {
        let mut sources = CommitVector::new();
        self.inputs.iter().for_each(|input| sources.merge(&input.section.sources));
        if !self.imported.is_empty() {
            sources.raise(&imported::compared_source(), self.generation);
        }
        sources
    }

    /// The sources that all sections of the output must have, also the copied ones. The planner takes a run with different
    /// sources for the output of a fold, and would merge it again and again.
    pub(super) fn common_sources(&self) -> Option<CommitVector> {
        matches!(self.copying, Copying::Merged { .. }).then(|| self.sources())
    }
}

/// An existing run that new sections join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetRun {
    pub(crate) run_id: u128,
    /// Whether the rows arrived after the run was written.
    pub(crate) late: bool,
}

impl TargetRun {
    /// The level of the sections that join the run.
    pub(super) fn level(self) -> Level {
        if self.late { Level::LATE } else { Level::FOLDED }
    }
}
