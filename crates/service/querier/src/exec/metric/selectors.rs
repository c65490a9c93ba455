//! Groups the range selectors of a metric query, so that those with the same rows read them once.

use std::{collections::HashMap, sync::Arc};

use skald_logql::RangeNeed;
use skald_model::StreamRange;
use skald_wire::task::MetricTask;

use crate::snapshot::{Attempt, ScanRequest, Scope};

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
    groups.iter().filter_map(|group| scan(attempt, group, task, streams)).collect()
}

fn scan(attempt: &Attempt, group: &[&RangeNeed], task: &MetricTask, streams: &StreamRange) -> Option<Scan> {
    let (&first, others) = group.split_first().expect("a group has a selector");
    let scope = Scope::of_rows(attempt, Arc::new(first.selector.clone()), (first.from, first.to))?;
    let mut need = first.clone();
    for other in others {
        widen(&mut need, other);
    }
    (need.from, need.to) = scope.range();
    need.needs_metadata &= !task.without_metadata;
    let fields = group.iter().map(|need| need.fields.clone()).collect();
    Some(Scan {
        scope: scope.in_shard(streams.clone()),
        request: Arc::new(ScanRequest { need, fields, bytes_max: task.bytes_max, divisible: task.divisible }),
        selectors: group.iter().map(|need| need.index).collect(),
    })
}

/// Adds the requirements of `other` to `need`.
fn widen(need: &mut RangeNeed, other: &RangeNeed) {
    need.only_lengths &= other.only_lengths;
    need.needs_lines |= other.needs_lines;
    need.needs_metadata |= other.needs_metadata;
    need.takes_counts &= other.takes_counts;
    match (&mut need.labels, &other.labels) {
        (Some(labels), Some(more)) => labels.extend(more.iter().cloned()),
        _ => need.labels = None,
    }
}
