//! Binary operators between two vectors, and the matching of their series.

use hashbrown::HashMap;
use skald_logql::{
    QueryError,
    syntax::ast::{Binary, BinaryOp, Group, VectorMatching},
};
use skald_model::{Labels, LabelsBuilder};

use super::{ABSENT, Growth, StepSeries, binary::combine_present, is_absent};

/// Evaluates `left op right` over `steps` steps.
///
/// # Errors
/// Several series match on a side that allows only one.
pub(crate) fn vector_with_vector(
    binary: &Binary,
    left: Vec<StepSeries>,
    right: Vec<StepSeries>,
    steps: usize,
    growth: &mut Growth,
) -> Result<Vec<StepSeries>, QueryError> {
    let mut result = if binary.op.is_set() {
        set_operation(binary, left, right, steps)
    } else {
        match binary.matching.as_ref().and_then(|matching| matching.group.as_ref()) {
            Some(group) => many_to_one(binary, group, left, right, steps, growth)?,
            None => one_to_one(binary, left, right, steps)?,
        }
    };
    result.retain(|series| !series.values.iter().all(|value| is_absent(*value)));
    Ok(result)
}

/// Returns the labels by which a series is matched.
fn signature(labels: &Labels, matching: Option<&VectorMatching>, builder: &mut LabelsBuilder) -> Labels {
    let Some(VectorMatching { on, labels: names, .. }) = matching else { return labels.clone() };
    if !on && names.is_empty() {
        return labels.clone();
    }
    builder.clear();
    for (name, value) in labels.iter().filter(|(name, _)| names.iter().any(|n| n == name) == *on) {
        builder.push(name, value);
    }
    builder.build()
}

/// The series of one operand, grouped by signature. Series with equal signatures may follow each other in time. On a
/// side that allows only one match, it is an error if two of them have a value at the same step.
struct Side {
    index: HashMap<Labels, usize>,
    groups: Vec<Vec<StepSeries>>,
}

impl Side {
    fn new(series: Vec<StepSeries>, matching: Option<&VectorMatching>) -> Self {
        let mut side = Self { index: HashMap::new(), groups: Vec::new() };
        let mut builder = LabelsBuilder::new();
        for series in series {
            let signature = signature(&series.labels, matching, &mut builder);
            let at = *side.index.entry(signature).or_insert(side.groups.len());
            if at == side.groups.len() {
                side.groups.push(Vec::new());
            }
            side.groups[at].push(series);
        }
        side
    }

    fn get(&self, signature: &Labels) -> Option<&[StepSeries]> {
        self.index.get(signature).map(|at| self.groups[*at].as_slice())
    }

    fn has_clash(&self) -> bool {
        self.groups.iter().any(|group| clash(group, |_| true))
    }
}

/// Returns whether two series of a group have a value at the same step, among the steps that are `relevant`.
fn clash(group: &[StepSeries], relevant: impl Fn(usize) -> bool) -> bool {
    let [first, rest @ ..] = group else { return false };
    !rest.is_empty() && (0..first.values.len()).any(|step| has_two_values(group, step) && relevant(step))
}

fn has_two_values(group: &[StepSeries], step: usize) -> bool {
    group.iter().filter(|series| !is_absent(series.values[step])).take(2).count() == 2
}

/// Merges the values of a group without clashes into one series.
fn overlay(group: &[StepSeries], steps: usize) -> Vec<f64> {
    let mut values = vec![ABSENT; steps];
    for series in group {
        for (value, other) in values.iter_mut().zip(&series.values) {
            if !is_absent(*other) {
                *value = *other;
            }
        }
    }
    values
}

fn duplicates_on_one_side() -> QueryError {
    QueryError::BadRequest(
        "found duplicate series on the right hand-side;many-to-many matching not allowed: matching labels must be unique on one side"
            .to_owned(),
    )
}

fn one_to_one(
    binary: &Binary,
    left: Vec<StepSeries>,
    right: Vec<StepSeries>,
    steps: usize,
) -> Result<Vec<StepSeries>, QueryError> {
    let matching = binary.matching.as_ref();
    let right = Side::new(right, matching);
    if right.has_clash() {
        return Err(duplicates_on_one_side());
    }
    let left = Side::new(left, matching);
    let mut out = Vec::new();
    // The labels left by `on` or `ignoring` are both the signature and the result's labels.
    for (labels, at) in left.index {
        let Some(other) = right.get(&labels).map(|other| overlay(other, steps)) else { continue };
        let group = &left.groups[at];
        if clash(group, |step| !is_absent(other[step])) {
            return Err(QueryError::BadRequest(
                "multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)"
                    .to_owned(),
            ));
        }
        let values = overlay(group, steps).iter().zip(&other).map(|(l, r)| combine_present(binary, *l, *r)).collect();
        out.push(StepSeries { labels, values });
    }
    Ok(out)
}

fn many_to_one(
    binary: &Binary,
    group: &Group,
    left: Vec<StepSeries>,
    right: Vec<StepSeries>,
    steps: usize,
    growth: &mut Growth,
) -> Result<Vec<StepSeries>, QueryError> {
    let matching = binary.matching.as_ref();
    let (many, one) = if group.left { (left, right) } else { (right, left) };
    let one = Side::new(one, matching);
    if one.has_clash() {
        return Err(duplicates_on_one_side());
    }
    let mut builder = LabelsBuilder::new();
    let mut out: Vec<StepSeries> = Vec::new();
    // For each result series, the steps at which it has a match, even if a comparison filtered the value out.
    let mut matched: Vec<Vec<bool>> = Vec::new();
    let mut index: HashMap<Labels, usize> = HashMap::new();
    let many_len = many.len();
    for many in many {
        let others = one.get(&signature(&many.labels, matching, &mut builder)).unwrap_or_default();
        for other in others {
            let labels = included(&many.labels, &other.labels, &group.include, &mut builder);
            skald_job::spend(steps + labels.heap_bytes() + group.include.len());
            let at = *index.entry(labels).or_insert_with_key(|labels| {
                // The first series take the place of the operand's, whose values are charged already.
                let values_bytes = if out.len() < many_len { 0 } else { steps * size_of::<f64>() };
                growth.add(labels.heap_bytes() + values_bytes);
                out.push(StepSeries { labels: labels.clone(), values: vec![ABSENT; steps] });
                matched.push(vec![false; steps]);
                out.len() - 1
            });
            let pairs = many.values.iter().zip(&other.values).enumerate();
            for (step, (many, other)) in pairs.filter(|(_, (many, other))| !is_absent(**many) && !is_absent(**other)) {
                if std::mem::replace(&mut matched[at][step], true) {
                    return Err(QueryError::BadRequest(
                        "multiple matches for labels: grouping labels must ensure unique matches".to_owned(),
                    ));
                }
                let (left, right) = if group.left { (*many, *other) } else { (*other, *many) };
                out[at].values[step] = combine_present(binary, left, right);
            }
        }
    }
    Ok(out)
}

/// Returns the labels of `many`, with those in `include` taken from `one`. A label that is empty in `one` is removed.
fn included(many: &Labels, one: &Labels, include: &[String], builder: &mut LabelsBuilder) -> Labels {
    if include.is_empty() {
        return many.clone();
    }
    builder.clear();
    many.iter()
        .filter(|(name, _)| !include.iter().any(|i| i == name))
        .for_each(|(name, value)| builder.push(name, value));
    one.iter()
        .filter(|(name, _)| include.iter().any(|i| i == name))
        .for_each(|(name, value)| builder.push(name, value));
    builder.build()
}

fn set_operation(binary: &Binary, left: Vec<StepSeries>, right: Vec<StepSeries>, steps: usize) -> Vec<StepSeries> {
    let matching = binary.matching.as_ref();
    let mut builder = LabelsBuilder::new();
    // For each signature, the steps at which the deciding side has a value.
    let mut present: HashMap<Labels, Vec<bool>> = HashMap::new();
    let deciding = if binary.op == BinaryOp::Or { &left } else { &right };
    for series in deciding {
        let steps_of =
            present.entry(signature(&series.labels, matching, &mut builder)).or_insert_with(|| vec![false; steps]);
        for (present, value) in steps_of.iter_mut().zip(&series.values) {
            *present |= !is_absent(*value);
        }
    }
    let mut mask = |mut series: StepSeries, keep_present: bool| {
        let decided = present.get(&signature(&series.labels, matching, &mut builder));
        for (i, value) in series.values.iter_mut().enumerate() {
            if decided.is_some_and(|decided| decided[i]) != keep_present {
                *value = ABSENT;
            }
        }
        series
    };
    match binary.op {
        BinaryOp::And => left.into_iter().map(|series| mask(series, true)).collect(),
        BinaryOp::Unless => left.into_iter().map(|series| mask(series, false)).collect(),
        _ => {
            let added: Vec<StepSeries> = right.into_iter().map(|series| mask(series, false)).collect();
            union(left, added)
        }
    }
}

/// Returns the series of both sides, merging those with equal labels. These never have values at the same step.
fn union(mut left: Vec<StepSeries>, added: Vec<StepSeries>) -> Vec<StepSeries> {
    let index: HashMap<Labels, usize> = left.iter().enumerate().map(|(i, series)| (series.labels.clone(), i)).collect();
    for series in added {
        match index.get(&series.labels) {
            Some(at) => {
                for (current, value) in left[*at].values.iter_mut().zip(series.values) {
                    if is_absent(*current) {
                        *current = value;
                    }
                }
            }
            None => left.push(series),
        }
    }
    left
}
