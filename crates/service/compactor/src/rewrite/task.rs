//! A task: the piece of a job that one core does, with a reader and packs of its own.

use std::collections::{HashMap, VecDeque};

use skald_catalog::{Entry, keys};
use skald_copies::{Identity, Origin};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Retention, Visible};
use skald_runtime::blocking;

use super::{
    adopt,
    copies::Indexed,
    group::{Group, Input, TargetRun},
    lifetime::Lifetime,
    pack::{PackSettings, Packs, Section, Uploads},
    pages::{read_indexes, read_slices},
    reader::Reader,
    rows::{RowCounts, merge_into, merge_to_vec, write_new},
    slices::{self, SLICE_RAW_BYTES, Slice, StreamSize},
    split::{Capacity, GroupPart, split},
    stored::without_stored,
    variants,
};
use crate::{
    background,
    error::CompactError,
    rules::{LimitsOf, Removed, Rules},
};

/// Memory of a group's indexes up to which its waiting parts keep them.
const KEPT_INDEX_BYTES_MAX: usize = 16 << 20;

/// Output of a task, or of all tasks of a job.
#[derive(Default)]
pub(crate) struct Rewritten {
    /// Entries of the new sections.
    pub(crate) entries: Vec<Entry>,
    /// Total size of the new packs.
    pub(crate) bytes: u64,
    pub(crate) rows: RowCounts,
    /// Rows removed by delete requests.
    pub(crate) removed: Removed,
}

impl Rewritten {
    pub(super) fn add(&mut self, other: Self) {
        self.entries.extend(other.entries);
        self.bytes += other.bytes;
        self.rows.add(other.rows);
        self.removed.merge(other.removed);
    }
}

/// A task in progress.
pub(super) struct Task<'a> {
    reader: Reader,
    fetched_bytes_max: u64,
    packs: Packs,
    rules: &'a Rules,
    limits: LimitsOf,
    retentions: HashMap<TenantId, Retention>,
    rows: RowCounts,
    removed: Removed,
}

impl<'a> Task<'a> {
    /// Begins a task that reads `groups`, `fetched_bytes_max` at a time, and writes packs whose keys are dated `created`.
    pub(super) fn new(
        settings: &PackSettings,
        reader: Reader,
        groups: &[Group],
        fetched_bytes_max: u64,
        rules: &'a Rules,
        created: Timestamp,
    ) -> Self {
        Self {
            reader,
            fetched_bytes_max,
            packs: Packs::new(settings.clone(), created, Lifetime::of(groups, created)),
            rules,
            limits: settings.limits.clone(),
            retentions: HashMap::new(),
            rows: RowCounts::default(),
            removed: Removed::default(),
        }
    }

    /// Adopts what it can of `group`, and merges the rest. A large rest is returned as parts for further tasks instead.
    pub(super) async fn rewrite_group(
        &mut self,
        group: &Group,
        capacity: Capacity,
    ) -> Result<Vec<GroupPart>, CompactError> {
        let tenant = &group.key.tenant;
        let retention = self.retention(tenant);
        let is_fold = group.inputs.iter().all(|input| keys::parse_log_key(&input.object).is_some());
        let (visible, requests) = self.rules.visible(tenant, &retention, group.time_range(), is_fold).await?;
        let indexes = read_indexes(&self.reader, &group.inputs).await?;
        // Each group gets its own run id, even within one window, because groups may duplicate each other's rows.
        let run = group.target_run.unwrap_or_else(|| TargetRun { run_id: self.packs.new_run(), late: false });
        let overlaps = variants::overlaps(&group.inputs, &indexes);
        // Copying decodes no pages, so it has their memory too.
        let held_max = 2 * self.fetched_bytes_max;
        let candidates = adopt::candidates(group, &indexes, &self.packs, &retention, &visible, &overlaps, held_max);
        let mut rest =
            Box::pin(adopt::adopt(&self.reader, group, indexes, candidates, run, held_max, &mut self.packs)).await?;
        let adopted = row_count(&group.inputs) - row_count(&rest.inputs);
        self.rows.add(RowCounts { read: adopted, adopted, ..RowCounts::default() });

        // A part needs nothing of the root, so that any compactor can merge it.
        let needs_root = !requests.is_empty() || group.time_range().0 < self.rules.cutoff(tenant);
        let count = capacity.parts(&rest.inputs);
        if count > 1 && !needs_root && group.is_self_contained() {
            let parts = split(&slices::sizes(&rest.indexes), count, SLICE_RAW_BYTES);
            let index_bytes: usize = rest.indexes.iter().map(|index| index.heap_bytes()).sum();
            let indexes = (index_bytes <= KEPT_INDEX_BYTES_MAX).then_some(rest.indexes);
            // A part takes its sources from its inputs, also on another compactor, and the copied ones are not among them.
            if let Some((input, sources)) = rest.inputs.first_mut().zip(group.common_sources()) {
                input.section.sources = sources;
            }
            let group = Group::new(group.key.clone(), rest.inputs);
            return Ok(parts
                .into_iter()
                .map(|slices| GroupPart { group: group.clone(), run_id: run.run_id, slices, indexes: indexes.clone() })
                .collect());
        }
        let visible = Box::pin(self.merge(group, &rest, run, None, visible)).await?;
        for (request, deletion) in requests.iter().zip(visible.deletions()) {
            self.rules.review(request, deletion);
            self.removed.add(request.number, group.inputs.len() as u64, deletion.marked());
        }
        Ok(Vec::new())
    }

    pub(super) async fn merge_part(&mut self, part: &GroupPart) -> Result<(), CompactError> {
        let group = &part.group;
        let visible = Visible::new(self.retention(&group.key.tenant), self.rules.now(), Vec::new());
        let indexes = match &part.indexes {
            Some(indexes) => indexes.clone(),
            None => read_indexes(&self.reader, &group.inputs).await?,
        };
        let indexed = Indexed { inputs: group.inputs.clone(), indexes };
        let run = TargetRun { run_id: part.run_id, late: false };
        Box::pin(self.merge(group, &indexed, run, Some(&part.slices), visible)).await?;
        Ok(())
    }

    /// Returns the output, which may be committed once the uploads have finished.
    pub(super) async fn finish(self) -> Result<(Rewritten, Uploads), CompactError> {
        let (mut entries, bytes, uploads) = Box::pin(self.packs.finish()).await?;
        for entry in &mut entries {
            let retention = self.retentions.get(entry.tenant());
            entry.keep = retention.map(|retention| self.rules.class_of(&entry.section, retention));
        }
        Ok((Rewritten { entries, bytes, rows: self.rows, removed: self.removed }, uploads))
    }

    /// Merges these inputs of `group` into `run`, in one section per retention class. With `part`, takes only those slices.
    async fn merge(
        &mut self,
        group: &Group,
        Indexed { inputs, indexes }: &Indexed,
        run: TargetRun,
        part: Option<&[Slice]>,
        mut visible: Visible,
    ) -> Result<Visible, CompactError> {
        let identity = identity(&self.limits, group).await?;
        let overlaps = variants::overlaps(inputs, indexes);
        let section =
            Section { key: group.key.clone(), level: run.level(), run_id: run.run_id, sources: group.sources() };
        let classes = self.retention(&group.key.tenant).classes(slices::sizes(indexes), |size| &size.labels);
        let reader = &self.reader;
        let _labels = reader.claim(classes.iter().flatten().map(StreamSize::merge_bytes).sum()).await;
        for streams in &classes {
            self.packs.begin(section.clone()).await?;
            // A slice's range of streams can include streams of other classes, which must be skipped.
            let only = (classes.len() > 1).then_some(&streams[..]);
            let slices = part.map_or_else(|| slices::cut(streams, SLICE_RAW_BYTES), <[Slice]>::to_vec);
            let mut fetched = VecDeque::new();
            for (number, slice) in slices.iter().enumerate() {
                if fetched.is_empty() {
                    fetched = read_slices(reader, inputs, indexes, &slices[number..], only, self.fetched_bytes_max)
                        .await?
                        .into();
                }
                let pages = fetched.pop_front().expect("at least one slice is read");
                let writer = self.packs.take()?;
                let retried = if variants::may_have_retries(&overlaps, slice, streams) { &inputs[..] } else { &[] };
                let is_merge_enough = retried.is_empty() && group.existing.is_empty() && group.imported.is_empty();
                let (writer, counts, returned) = if is_merge_enough {
                    background::compute(move || merge_into(pages, visible, writer)).await??
                } else {
                    let (merged, counts, returned) =
                        background::compute(move || merge_to_vec(pages, visible)).await??;
                    let new = without_stored(reader, retried, Origin::Same, merged).await?;
                    let new = without_stored(reader, &group.existing, Origin::Any, new).await?;
                    let new = without_stored(reader, &group.imported, Origin::Pushed(identity.clone()), new).await?;
                    let write = move || write_new(&new, writer, counts);
                    let (writer, counts) = background::compute(write).await??;
                    (writer, counts, returned)
                };
                visible = returned;
                self.rows.add(counts);
                self.packs.put_back(writer).await?;
            }
        }
        Ok(visible)
    }

    fn retention(&mut self, tenant: &TenantId) -> Retention {
        self.retentions.entry(tenant.clone()).or_insert_with(|| self.rules.retention(tenant)).clone()
    }
}

/// Compiles the rule for comparing the rows of `group` with imported ones, if there are any.
async fn identity(limits: &LimitsOf, group: &Group) -> Result<Identity, CompactError> {
    if group.imported.is_empty() {
        return Ok(Identity::default());
    }
    let limits = limits(&group.key.tenant);
    blocking(move || Identity::new(&limits)).await.map_err(CompactError::from_blocking)
}

pub(super) fn row_count(inputs: &[Input]) -> u64 {
    inputs.iter().map(|input| input.section.rows).sum()
}
