//! Groups the range selectors of a metric query, so that those with the same rows read them once.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
};

use skald_logql::{LineConditions, LogExpr, SearchCondition, required_numbers, required_values};
use skald_logql_engine::RangeNeed;
use skald_model::StreamRange;
use skald_wire::task::MetricTask;

use crate::snapshot::{Attempt, ScanRequest, Scope};

/// Number of scans up to which each pair is tested for sharing.
const SHARED_SCANS_MAX: usize = 16;

/// A group of range selectors that read the same rows.
pub(super) struct Scan {
    pub(super) scope: Scope,
    pub(super) request: Arc<ScanRequest>,
    /// Indexes of the selectors in the evaluator.
    pub(super) selectors: Vec<usize>,
}

/// Groups range selectors into scans of `streams`. Leaves out selectors whose whole range has expired.
pub(super) fn scans(attempt: &Attempt, needs: &[RangeNeed], task: &MetricTask, streams: &StreamRange) -> Vec<Scan> {
    let mut groups: Vec<Vec<&RangeNeed>> = Vec::new();
    let mut positions = HashMap::new();
    for need in needs {
        let position = *positions.entry((need.selector.to_string(), need.from, need.to)).or_insert(groups.len());
        match groups.get_mut(position) {
            Some(group) => group.push(need),
            None => groups.push(vec![need]),
        }
    }
    if groups.len() <= SHARED_SCANS_MAX {
        groups = join(groups);
    }
    groups.iter().filter_map(|group| scan(attempt, group, task, streams)).collect()
}

/// Joins the groups of which one reads all rows of the other, such as the two sides of a ratio.
fn join(groups: Vec<Vec<&RangeNeed>>) -> Vec<Vec<&RangeNeed>> {
    let mut joined: Vec<Vec<&RangeNeed>> = Vec::new();
    for group in groups {
        match joined.iter_mut().find(|other| can_share(other, &group)) {
            Some(other) => other.extend(group),
            None => joined.push(group),
        }
    }
    joined
}

/// Returns whether one scan for both groups reads no more pages than one of them alone, and in the same form.
fn can_share(a: &[&RangeNeed], b: &[&RangeNeed]) -> bool {
    let both: Vec<&RangeNeed> = a.iter().chain(b).copied().collect();
    if !both.iter().all(|need| reads_alike(need, a[0])) {
        return false;
    }
    let common = common_selector(&both);
    prunes_alike(&common, &common_selector(a)) || prunes_alike(&common, &common_selector(b))
}

/// Selectors that take counts stay apart, because an index may answer one of them alone.
fn reads_alike(a: &RangeNeed, b: &RangeNeed) -> bool {
    a.selector.matchers == b.selector.matchers
        && (a.from, a.to) == (b.from, b.to)
        && a.needs_lines == b.needs_lines
        && a.only_lengths == b.only_lengths
        && a.fields.is_some() == b.fields.is_some()
        && !a.takes_counts
}

fn prunes_alike(a: &LogExpr, b: &LogExpr) -> bool {
    let searched = |log| SearchCondition::of(log).map(|search| search.on_lines_alone());
    LineConditions::of(a).given(&|_| false) == LineConditions::of(b).given(&|_| false)
        && required_values(a) == required_values(b)
        && required_numbers(a) == required_numbers(b)
        && searched(a) == searched(b)
}

/// Returns the matchers and the first stages that all selectors of a group have in common.
fn common_selector(group: &[&RangeNeed]) -> LogExpr {
    let mut common = group[0].selector.clone();
    for need in &group[1..] {
        let equal = common.stages.iter().zip(&need.selector.stages).take_while(|(a, b)| a == b).count();
        common.stages.truncate(equal);
    }
    common
}

fn scan(attempt: &Attempt, group: &[&RangeNeed], task: &MetricTask, streams: &StreamRange) -> Option<Scan> {
    let (&first, others) = group.split_first().expect("a group has a selector");
    let mut need = first.clone();
    need.selector = common_selector(group);
    let scope = Scope::of_rows(attempt, Arc::new(need.selector.clone()), (first.from, first.to))?;
    for other in others {
        widen(&mut need, other);
    }
    (need.from, need.to) = scope.range();
    // Selectors with the same bounds have the same range and offset, and so the same gaps.
    let scope = scope.using_times(need.windows_with_gaps());
    let fields = group.iter().map(|need| need.fields.clone()).collect();
    Some(Scan {
        scope: scope.in_shard(streams.clone()).using_labels(need.labels.clone()).with_windows(),
        request: Arc::new(ScanRequest {
            need,
            fields,
            words: OnceLock::new(),
            filter: OnceLock::new(),
            idle_readers: Default::default(),
            bytes_max: task.bytes_max,
            divisible: task.divisible,
            lists_series: task.enough_series > 0 && task.start == task.end,
        }),
        selectors: group.iter().map(|need| need.index).collect(),
    })
}

/// Adds the requirements of `other` to `need`.
fn widen(need: &mut RangeNeed, other: &RangeNeed) {
    need.only_lengths &= other.only_lengths;
    need.needs_lines |= other.needs_lines;
    need.needs_metadata |= other.needs_metadata;
    need.takes_counts &= other.takes_counts;
    need.takes_minutes &= other.takes_minutes;
    match (&mut need.labels, &other.labels) {
        (Some(labels), Some(more)) => labels.extend(more.iter().cloned()),
        _ => need.labels = None,
    }
}
