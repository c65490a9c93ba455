//! Merges the results of shards for one leaf. Labels stay encoded, and only the points that exist take memory.

use hashbrown::HashMap;
use skald_logql::budget::{Account, Budget};

use crate::{
    eval::{EncodedSeries, millis},
    metric::{ABSENT, LabelSets, SeriesSet, SeriesValues, Steps, Sum, TrimmedValues},
};

/// The way the shards' results for one leaf are merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Merge {
    /// Values of a series are added.
    Sum,
    /// The smallest value wins.
    Min,
    /// The largest value wins.
    Max,
    /// A value is present only if every shard has it.
    Everywhere,
    /// Every series comes from one shard.
    Disjoint,
    /// Not sharded: one task reads all streams.
    Unsharded,
}

/// The result of a leaf over all streams.
#[derive(Debug)]
pub struct MergedLeaf(pub(super) SeriesSet);

impl MergedLeaf {
    /// Charges the series and the groups that are built from it to `budget`.
    #[must_use]
    pub fn with_budget(self, budget: &Budget) -> Self {
        Self(SeriesSet { account: Account::new(budget.clone()), ..self.0 })
    }

    /// Merges the shards' results. Returns `None` if a series occurs in two shards and `merge` does not allow that.
    pub(super) fn of(merge: Merge, parts: Vec<Vec<EncodedSeries>>, steps: Steps) -> Option<Self> {
        let shards = parts.len();
        let parts: Vec<EncodedSeries> = parts.into_iter().flatten().collect();
        let mut labels = LabelSets::default();
        let mut firsts = Vec::new();
        let mut nexts = vec![None; parts.len()];
        for (at, part) in parts.iter().enumerate().rev() {
            skald_job::spend(part.labels.len());
            match labels.insert(&part.labels) {
                (_, true) => firsts.push(at),
                _ if matches!(merge, Merge::Disjoint | Merge::Unsharded) => return None,
                (series, false) => nexts[at] = Some(std::mem::replace(&mut firsts[series as usize], at)),
            }
        }
        let step_of = (0..steps.count).map(|step| (millis(steps.at(step)), step)).collect();
        let values = Box::new(ShardSeries { merge, shards, step_of, parts, firsts, nexts, points: Vec::new() });
        Some(Self(SeriesSet { labels, members: None, values, account: Account::new(Budget::unlimited()) }))
    }
}

/// The series of all shards. Those with equal labels form a list, in the order of the shards.
#[derive(Debug)]
struct ShardSeries {
    merge: Merge,
    shards: usize,
    /// The step of each time in milliseconds.
    step_of: HashMap<i64, usize>,
    parts: Vec<EncodedSeries>,
    /// The first part of each merged series.
    firsts: Vec<usize>,
    /// For each part, the next with the same labels.
    nexts: Vec<Option<usize>>,
    /// The steps and values of the series that is being merged.
    points: Vec<(usize, f64)>,
}

impl SeriesValues for ShardSeries {
    fn take(&mut self, series: u32, out: &mut TrimmedValues) {
        self.points.clear();
        for at in std::iter::successors(Some(self.firsts[series as usize]), |&at| self.nexts[at]) {
            let EncodedSeries { timestamps_ms, values, .. } = std::mem::take(&mut self.parts[at]);
            let points = timestamps_ms.iter().zip(values);
            self.points.extend(points.filter_map(|(time, value)| Some((*self.step_of.get(time)?, value))));
        }
        skald_job::spend(self.points.len());
        self.points.sort_by_key(|&(step, _)| step);
        out.first = self.points.first().map_or(0, |&(step, _)| step);
        out.values.clear();
        for points in self.points.chunk_by(|a, b| a.0 == b.0) {
            out.values.resize(points[0].0 - out.first, ABSENT);
            out.values.push(self.value(points));
        }
    }
}

impl ShardSeries {
    /// Merges the values that the shards have for one step.
    fn value(&self, points: &[(usize, f64)]) -> f64 {
        let first = points[0].1;
        let others = points[1..].iter().map(|&(_, value)| value);
        // Any number replaces a NaN.
        let extreme = |is_better: fn(&f64, &f64) -> bool| {
            others
                .clone()
                .fold(first, |best, value| if is_better(&value, &best) || best.is_nan() { value } else { best })
        };
        match self.merge {
            Merge::Sum if points.len() > 1 => {
                let mut sum = Sum::of((first, 0.0));
                others.for_each(|value| sum.add(value));
                sum.value()
            }
            Merge::Min => extreme(f64::lt),
            Merge::Max => extreme(f64::gt),
            Merge::Everywhere if points.len() < self.shards => ABSENT,
            Merge::Sum | Merge::Everywhere | Merge::Disjoint | Merge::Unsharded => first,
        }
    }
}
