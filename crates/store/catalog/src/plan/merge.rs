//! Plans merges of folded sections as a pure function of a root's entries.
//!
//! Each fold adds a run to every window for which it has rows. While a window is open, only its small runs are merged,
//! and only if there are many. Once it is closed, all its runs are merged into one, and that merge copies the large
//! sections of the earlier ones. Finally, a day's windows are merged into one if that [pays off](super::days). So one merge
//! encodes a row for its window, and one more if its day is joined. Sections that are too small to be copied, or a small
//! share of their window, are encoded again.
//!
//! A copied section gets the run and the sources of the merge's other output. So no plan depends on what a merge copies.
//!
//! Rows that arrive after that are late. They are deduplicated against the window's run and join it as additional
//! sections, so that a few lines do not cause an old window to be rewritten.
//!
//! The planner has no state. Only the sizes and ages of runs decide, so every compactor computes the same plan.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use skald_model::{TenantId, Timestamp, imported};
use skald_segment::{Level, SectionKey};

use super::{
    days::{day_of, should_promote},
    pieces::{Piece, by_piece, is_futile},
    policy::MergePolicy,
};
use crate::{
    keys,
    state::{DAY_NS, Entry, age},
};

/// Number of large adopted sections in one merge. Each has rows of all streams, so a page of each is in memory throughout.
const ADOPTED_SECTIONS_MAX: u64 = 64;
/// An adopted section counts at most this many times its size against the limit of a job. Small ones have small pages.
const ADOPTED_WEIGHT_MAX: u64 = 8;

/// A run of an open window counts as the result of a merge if it has this many times the lines of the median run.
const FINISHED_FACTOR: u64 = 3;

/// Reason for a merge, most urgent first. Duplicates and many runs cost queries the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MergeReason {
    /// All runs of a closed window become one.
    Close,
    /// An open window has many small runs.
    Open,
    /// Late rows join the run of their window.
    Late,
    /// The small windows of a day become one.
    Promote,
    /// Live sections move out of mostly dead objects, so that these can be deleted. Each group is one section, which
    /// keeps its run and level. See [`plan_moves`](crate::plan_moves).
    Move,
}

impl MergeReason {
    /// Whether the merge may copy the large sections of earlier merges. The other merges exist to leave fewer sections.
    pub fn may_copy(self) -> bool {
        matches!(self, Self::Close | Self::Late)
    }
}

/// Sections of one tenant that become one run of one window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeGroup {
    /// Tenant and window of the output.
    pub key: SectionKey,
    /// The sections that the merge replaces.
    pub inputs: Vec<Entry>,
    /// The run that late inputs join. Rows that it already holds are dropped from the inputs. If empty, the inputs form
    /// a new run.
    pub existing: Vec<Entry>,
}

/// Groups that are merged together, so that their results share objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeJob {
    /// Reason for the merge.
    pub reason: MergeReason,
    /// The groups. Within one plan, no section is in more than one group.
    pub groups: Vec<MergeGroup>,
}

/// Plans the merges of `entries` at `now`, most urgent first. The plan is empty for a fully merged shard.
///
/// Tenants and UTC days are independent, so `entries` may be a whole root or only some whole days. With `eager`, every
/// window counts as closed and late runs do not wait.
pub fn plan_merges<'a>(
    entries: impl IntoIterator<Item = &'a Entry>,
    now: Timestamp,
    eager: bool,
    policy: &MergePolicy,
) -> Vec<MergeJob> {
    let mut days: BTreeMap<(i64, &TenantId), Vec<&Entry>> = BTreeMap::new();
    for entry in entries {
        let day = entry.section.key.window_start.0.div_euclid(DAY_NS);
        days.entry((day, entry.tenant())).or_default().push(entry);
    }
    let planner = Planner { now, eager, policy };
    let mut groups: Vec<(MergeReason, MergeGroup)> = Vec::new();
    // Most days have a single section, and so nothing to merge.
    for sections in days.values().filter(|sections| sections.len() > 1) {
        planner.day(sections, &mut groups);
    }
    groups.retain(|(_, group)| !is_futile(&group.inputs, &group.existing));
    planner.jobs(groups)
}

struct Planner<'a> {
    now: Timestamp,
    eager: bool,
    policy: &'a MergePolicy,
}

/// The sections of one run within a window.
struct Run<'a> {
    id: u128,
    /// Timestamp of its earliest row.
    from: Timestamp,
    bytes: u64,
    streams: u64,
    sections: Vec<&'a Entry>,
}

impl Run<'_> {
    /// Whether a fold has adopted sections of the run. Unlike those that it writes, they have sources of their own.
    fn has_adopted(&self) -> bool {
        let sections = self.sections.iter().map(|entry| &entry.section);
        let mut folded =
            sections.filter(|section| section.level == Level::FOLDED && !imported::has_imported(&section.sources));
        folded.next().is_some_and(|first| folded.any(|section| section.sources != first.sources))
    }

    fn raw_bytes(&self) -> u64 {
        self.sections.iter().map(|entry| entry.section.raw_bytes).fold(0, u64::saturating_add)
    }

    /// The bytes that the run counts as in a job of at most `bytes_max`.
    fn weight(&self, bytes_max: u64) -> u64 {
        if !self.has_adopted() {
            return self.bytes;
        }
        let by_count = (bytes_max / ADOPTED_SECTIONS_MAX).saturating_mul(self.sections.len() as u64);
        by_count.clamp(self.bytes, self.bytes.saturating_mul(ADOPTED_WEIGHT_MAX))
    }
}

impl Planner<'_> {
    /// Plans the groups of one tenant's day.
    fn day(&self, sections: &[&Entry], groups: &mut Vec<(MergeReason, MergeGroup)>) {
        let promoted = sections.iter().any(|entry| entry.section.key.window_len == DAY_NS as u64);
        let mut windows: BTreeMap<(Timestamp, u64), Vec<&Entry>> = BTreeMap::new();
        for &entry in sections {
            // Once the day is one window, later sections belong to that window too.
            let key = if promoted { day_of(&entry.section.key) } else { key(entry) };
            windows.entry((key.window_start, key.window_len)).or_default().push(entry);
        }
        if !promoted && should_promote(sections, self.now, self.policy) {
            groups.push((MergeReason::Promote, group(day_of(&sections[0].section.key), sections, &[])));
            return;
        }
        for ((start, len), sections) in windows {
            let key = SectionKey { window_start: start, window_len: len, ..key(sections[0]) };
            self.window(key, sections, groups);
        }
    }

    /// Plans the groups of one window.
    fn window(&self, key: SectionKey, sections: Vec<&Entry>, groups: &mut Vec<(MergeReason, MergeGroup)>) {
        let mut runs: BTreeMap<u128, Run<'_>> = BTreeMap::new();
        for entry in sections {
            let id = entry.section.run_id;
            let from = entry.section.tmin;
            let run = runs.entry(id).or_insert(Run { id, from, bytes: 0, streams: 0, sections: Vec::new() });
            run.from = run.from.min(from);
            run.bytes += entry.section.stored_bytes;
            run.streams = run.streams.saturating_add(entry.section.index_weight());
            run.sections.push(entry);
        }
        let mut runs: Vec<Run<'_>> = runs.into_values().collect();
        runs.sort_by_key(|run| (run.bytes, run.id));
        let end = key.window_start.saturating_add(i64::try_from(key.window_len).unwrap_or(i64::MAX));
        if !self.eager && !self.passed(end, self.policy.close_grace) {
            runs.retain(|run| run.bytes < self.policy.open_run_bytes_max);
            self.leave_out_finished(&mut runs);
            runs.truncate(fitting(runs.iter().map(|run| run.streams), self.policy.group_streams_max));
            if runs.len() >= self.policy.open_runs_max {
                groups.push((MergeReason::Open, merged(key, &runs)));
            }
            return;
        }
        if self.are_shares_of_a_fold(&runs) {
            return;
        }
        let Some(largest) = runs.pop() else { return };
        if runs.is_empty() {
            if self.should_join(&largest) {
                groups.push((MergeReason::Close, merged(key, &[largest])));
            } else {
                groups.extend(self.pieces(key, &largest));
            }
            return;
        }
        let others: u64 = runs.iter().map(|run| run.bytes).sum();
        if others.saturating_mul(self.policy.late_factor) < largest.bytes {
            groups.extend(self.late(key, &runs, &largest));
            return;
        }
        runs.push(largest);
        let merged = |runs: &[Run<'_>]| (MergeReason::Close, merged(key.clone(), runs));
        if first_batch_len(&runs, self.policy) == runs.len() {
            groups.push(merged(&runs));
            return;
        }
        // Too large for one run. Merge runs that are adjacent in time, so that a query for part of the window opens few
        // runs, and few of them can share duplicates.
        runs.sort_by_key(|run| (run.from, run.id));
        let batches: Vec<_> = batches(&runs, self.policy)
            .filter(|runs| self.gains(runs) || runs.iter().any(|run| self.should_join(run)))
            .map(merged)
            .collect();
        if !batches.is_empty() {
            groups.extend(batches);
            return;
        }
        // Any small runs left beside full ones hold late rows. Merge them with each other once there are many.
        runs.sort_by_key(|run| (run.bytes, run.id));
        let mut small = &runs[..first_batch_len(&runs, self.policy)];
        while !small.is_empty() && !self.gains(small) {
            small = &small[..small.len() - 1];
        }
        if small.len() >= self.policy.late_pieces_max {
            groups.push(merged(small));
        }
    }

    /// Removes the results of earlier merges from the `runs` of an open window, if the close can copy them.
    ///
    /// An entry does not say whether a merge or a fold wrote it, so a run is judged by its size among the others. Less than
    /// half of the runs are removed, which bounds the number that queries open.
    fn leave_out_finished(&self, runs: &mut Vec<Run<'_>>) {
        let mut sizes: Vec<u64> = runs.iter().map(Run::raw_bytes).collect();
        sizes.sort_unstable();
        let Some(median) = sizes.get(sizes.len() / 2) else { return };
        runs.retain(|run| {
            run.raw_bytes() < median.saturating_mul(FINISHED_FACTOR)
                || run.has_adopted()
                || !self.policy.is_worth_copying(run.sections.iter().map(|entry| &entry.section))
        });
    }

    /// Whether a run of a closed window is worth a merge even on its own, because a fold has adopted its sections. Further
    /// folds of a backlog are awaited, even if planning is eager.
    fn should_join(&self, run: &Run<'_>) -> bool {
        let mut created = run.sections.iter().filter_map(|entry| keys::created_at(&entry.object));
        run.bytes <= self.policy.job_bytes_max
            && run.has_adopted()
            && created.any(|at| age(at, self.now) >= self.policy.close_grace)
    }

    /// Whether several compactors have just adopted these runs, each from logs of its own. Like the single run that one
    /// compactor would have made of them, they await further folds.
    fn are_shares_of_a_fold(&self, runs: &[Run<'_>]) -> bool {
        let mut run_of_writer = HashMap::new();
        for run in runs {
            let mut sources = run.sections.iter().flat_map(|entry| entry.section.sources.iter());
            let is_fresh = run.bytes <= self.policy.job_bytes_max && run.has_adopted() && !self.should_join(run);
            if !is_fresh || sources.any(|(writer, _)| *run_of_writer.entry(writer).or_insert(run.id) != run.id) {
                return false;
            }
        }
        runs.len() > 1
    }

    /// Whether merging these runs pays off. It does not if one is much larger than all the others together.
    fn gains(&self, runs: &[Run<'_>]) -> bool {
        let bytes: u64 = runs.iter().map(|run| run.bytes).sum();
        let largest = runs.iter().map(|run| run.bytes).max().unwrap_or_default();
        runs.len() > 1 && (bytes - largest).saturating_mul(self.policy.late_factor) >= largest
    }

    /// Plans joining the `late` runs to the window's run, batched with all that arrived in the same hour.
    fn late(&self, key: SectionKey, late: &[Run<'_>], run: &Run<'_>) -> Option<(MergeReason, MergeGroup)> {
        let interval = i64::try_from(self.policy.late_age.as_nanos()).unwrap_or(i64::MAX).max(1);
        let sections = late.iter().flat_map(|run| &run.sections);
        // Use fixed intervals rather than age, so that the late runs of many tenants become one job.
        let old = sections.clone().any(|entry| {
            let created = keys::created_at(&entry.object).unwrap_or(Timestamp::MIN);
            created.0.div_euclid(interval) < self.now.0.div_euclid(interval)
                || age(created, self.now) > self.policy.late_age
        });
        if !self.eager && !old && late.len() < self.policy.late_pieces_max {
            return None;
        }
        let inputs: Vec<&Entry> = sections.copied().collect();
        Some((MergeReason::Late, group(key, &inputs, &run.sections)))
    }

    /// Plans merging the late pieces of one run with each other, once there are many.
    fn pieces(&self, key: SectionKey, run: &Run<'_>) -> Option<(MergeReason, MergeGroup)> {
        let (late, existing): (Vec<&Entry>, Vec<&Entry>) =
            run.sections.iter().partition(|entry| entry.section.level == Level::LATE);
        // Without an existing section to join, the merged pieces would get a new run id.
        if late.len() <= self.policy.late_pieces_max || existing.is_empty() {
            return None;
        }
        let mut pieces = by_piece(&late);
        while self.has_oversized(&pieces) {
            pieces.pop();
        }
        let are_many = pieces.len() > self.policy.late_pieces_max;
        let inputs: Vec<&Entry> = pieces.into_iter().flat_map(|piece| piece.sections).collect();
        are_many.then(|| (MergeReason::Late, group(key, &inputs, &existing)))
    }

    /// Whether the last and largest of the `pieces` is too much for a job, or too large to be rewritten for the others.
    fn has_oversized(&self, pieces: &[Piece<'_>]) -> bool {
        let Some((largest, others)) = pieces.split_last() else { return false };
        let others: u64 = others.iter().map(|piece| piece.bytes).sum();
        let outweighs = others.saturating_mul(self.policy.late_factor) < largest.bytes;
        let is_large = largest.bytes >= self.policy.open_run_bytes_max;
        let sections = pieces.iter().flat_map(|piece| &piece.sections);
        let streams = sections.fold(0u64, |sum, entry| sum.saturating_add(entry.section.index_weight()));
        let fits = others + largest.bytes <= self.policy.job_bytes_max && streams <= self.policy.group_streams_max;
        (outweighs && is_large) || !fits
    }

    fn passed(&self, end: Timestamp, grace: Duration) -> bool {
        end.later_by(grace) <= self.now
    }

    /// Batches groups with the same reason into jobs within the size limits.
    fn jobs(&self, mut groups: Vec<(MergeReason, MergeGroup)>) -> Vec<MergeJob> {
        groups.sort_by_key(|(reason, _)| *reason);
        let mut jobs: Vec<MergeJob> = Vec::new();
        let (mut bytes, mut sections) = (0, 0);
        for (reason, group) in groups {
            let size: u64 = group.inputs.iter().map(|entry| entry.section.stored_bytes).sum();
            let count = group.inputs.len();
            (bytes, sections) = (bytes + size, sections + count);
            let fits = bytes <= self.policy.job_bytes_max && sections <= self.policy.job_sections_max;
            match jobs.last_mut() {
                Some(job) if job.reason == reason && fits => job.groups.push(group),
                _ => {
                    jobs.push(MergeJob { reason, groups: vec![group] });
                    (bytes, sections) = (size, count);
                }
            }
        }
        jobs
    }
}

fn key(entry: &Entry) -> SectionKey {
    entry.section.key.clone()
}

/// Splits `runs` into consecutive batches that fit into one merge, with at least one run each.
fn batches<'a, 'b>(runs: &'a [Run<'b>], policy: &MergePolicy) -> impl Iterator<Item = &'a [Run<'b>]> {
    let mut rest = runs;
    std::iter::from_fn(move || {
        let (first, behind) = rest.split_at(first_batch_len(rest, policy).max(1).min(rest.len()));
        rest = behind;
        (!first.is_empty()).then_some(first)
    })
}

/// Number of leading runs that fit into one merge.
fn first_batch_len(runs: &[Run<'_>], policy: &MergePolicy) -> usize {
    let by_bytes = fitting(runs.iter().map(|run| run.weight(policy.job_bytes_max)), policy.job_bytes_max);
    let by_streams = fitting(runs.iter().map(|run| run.streams), policy.group_streams_max);
    by_bytes.min(by_streams)
}

/// Number of leading `sizes` whose sum is at most `max`.
fn fitting(sizes: impl Iterator<Item = u64>, max: u64) -> usize {
    let sums = sizes.scan(0u64, |sum, size| {
        *sum = sum.saturating_add(size);
        Some(*sum)
    });
    sums.take_while(|&sum| sum <= max).count()
}

fn merged(key: SectionKey, runs: &[Run<'_>]) -> MergeGroup {
    let inputs: Vec<&Entry> = runs.iter().flat_map(|run| run.sections.iter().copied()).collect();
    group(key, &inputs, &[])
}

fn group(key: SectionKey, inputs: &[&Entry], existing: &[&Entry]) -> MergeGroup {
    let owned = |entries: &[&Entry]| entries.iter().map(|&entry| entry.clone()).collect();
    MergeGroup { key, inputs: owned(inputs), existing: owned(existing) }
}
