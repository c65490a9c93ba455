//! The bound that a row must reach to be among the winners of a ranking. Only those rows need their lines.
//!
//! Columns give the value and the time of a row, but neither the last digits of a large number nor the order of equal
//! timestamps. So the bound leaves out a row only if enough others are strictly better, and the
//! [`Picker`](super::Picker) decides among the rest.

use std::{collections::BTreeSet, mem::take};

use hashbrown::HashMap;
use skald_logql::{
    Number, QueryError,
    budget::{Account, Budget},
    row::{Names, label_hash},
    stage::unwrap::quantity,
};
use skald_model::{Direction, RankOrder, Ranking};

use super::{
    group_labels::GroupLabels,
    log_params::{LogParams, directed},
    pick::float_rank,
};

/// The rank of a row's value and its directed timestamp, best first.
type Key = (u64, i64);

/// Number of rows that are added at least before the bound is tightened.
const ADDED_MIN: usize = 64;

/// The rows of a page, with all that ranks them.
#[derive(Debug)]
pub struct RankedRows {
    labels: GroupLabels,
    /// For each group of storage that passes the stages, the value of its example or NaN, and the hash of its labels in `per`.
    of_groups: Vec<Option<(f64, u128)>>,
}

impl RankedRows {
    /// Takes the `labels` of [`LabelPlan::of_ranking`](super::LabelPlan::of_ranking).
    pub fn new(labels: GroupLabels, ranking: &Ranking) -> Self {
        let value = |example| match ranking.order.label() {
            Some(_) => labels.of_example(example, ranking.per.len()).map(|text| quantity(text).unwrap_or(f64::NAN)),
            None => Some(0.0),
        };
        let values: Vec<Option<f64>> = (0..labels.rows.examples.len()).map(value).collect();
        let name_hashes: Vec<u64> = ranking.per.iter().map(|name| Names::hash_of(name)).collect();
        let of_group = |group| {
            let value = values[labels.rows.example_of(group)]?;
            let hash = |(label, &name)| label_hash(name, labels.of_group(group, label).unwrap_or_default());
            let hashes = name_hashes.iter().enumerate().map(hash);
            labels.group_passes(group).then(|| (value, hashes.fold(0, u128::wrapping_add)))
        };
        skald_job::spend(labels.rows.sizes.len() * name_hashes.len());
        Self { of_groups: (0..labels.rows.sizes.len() as u32).map(of_group).collect(), labels }
    }
}

/// The best keys so far. Its memory depends on the limit, and not on the number of groups.
#[derive(Debug)]
pub struct RankBound {
    order: RankOrder,
    direction: Direction,
    count: u32,
    limit: usize,
    /// Rows that may be winners, each with its group and its page.
    best: Vec<(Key, u128, usize)>,
    /// Length of `best` after the bound was last tightened.
    tightened: usize,
    /// The key of the last winner once there are `limit`, and that of the last one in each group that has `count`.
    worst: Key,
    worst_of_groups: HashMap<u128, Key>,
    /// The pages of the rows that have left `best` although they tied with a winner.
    tied: BTreeSet<usize>,
    account: Account,
}

impl RankBound {
    /// Creates the bound of a [`Picker`](super::Picker) with the same arguments.
    pub fn new(ranking: &Ranking, params: LogParams, budget: &Budget) -> Self {
        Self {
            order: ranking.order.clone(),
            direction: ranking.order.direction(params.direction),
            count: if ranking.per.is_empty() { u32::MAX } else { ranking.count },
            limit: params.limit,
            best: Vec::new(),
            tightened: 0,
            worst: (u64::MAX, i64::MAX),
            worst_of_groups: HashMap::new(),
            tied: BTreeSet::new(),
            account: Account::new(budget.clone()),
        }
    }

    /// Returns the direction of time in which rows get worse.
    pub fn direction(&self) -> Direction {
        self.direction
    }

    /// Adds the `rows` of the page with this number. They must be visible and within the range, and be added only once.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub fn add(&mut self, rows: &RankedRows, page: usize) -> Result<(), QueryError> {
        let len = rows.labels.rows.groups.len();
        skald_job::spend(len);
        for step in 0..len {
            // The rows of a stream ascend in time, and the best ones spare the others.
            let row = if self.direction == Direction::Forward { step } else { len - 1 - step };
            if let Some((key, group)) = self.key(rows, row)
                && self.is_within(key, group)
            {
                self.best.push((key, group, page));
                if self.best.len() >= 2 * self.tightened + ADDED_MIN {
                    self.tighten()?;
                }
            }
        }
        Ok(())
    }

    /// Tightens the bound, and returns the numbers of the pages that may have a winner.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub fn pages(&mut self) -> Result<BTreeSet<usize>, QueryError> {
        self.tighten()?;
        Ok(self.best.iter().map(|(.., page)| page).chain(&self.tied).copied().collect())
    }

    /// Returns whether the row at this index of the selection may be a winner.
    pub fn admits(&self, rows: &RankedRows, row: usize) -> bool {
        self.key(rows, row).is_some_and(|(key, group)| self.is_within(key, group))
    }

    /// Returns the key and the group of a row, unless the ranking leaves it out.
    #[inline]
    fn key(&self, RankedRows { labels, of_groups }: &RankedRows, row: usize) -> Option<(Key, u128)> {
        let (of_example, group) = of_groups[labels.rows.groups[row] as usize]?;
        let value = labels.rows.sample(row).unwrap_or(of_example);
        let rank = if matches!(self.order, RankOrder::Bottom(_)) { !float_rank(value) } else { float_rank(value) };
        // Only their texts tell large numbers apart, and these come before the time.
        let time = if Number::is_ambiguous(value) { 0 } else { directed(self.direction, labels.rows.timestamps[row]) };
        (!value.is_nan()).then_some(((rank, time), group))
    }

    #[inline]
    fn is_within(&self, key: Key, group: u128) -> bool {
        key <= self.worst && self.worst_of_groups.get(&group).is_none_or(|worst| key <= *worst)
    }

    fn tighten(&mut self) -> Result<(), QueryError> {
        let mut rows = take(&mut self.best);
        skald_job::spend(size_of_val(&*rows));
        rows.sort_unstable();
        self.worst_of_groups.clear();
        let mut sizes: HashMap<u128, u32> = HashMap::new();
        for (key, group, page) in rows {
            if !self.is_within(key, group) {
                continue;
            }
            let size = sizes.entry(group).or_default();
            if *size == self.count || self.best.len() == self.limit {
                self.tied.insert(page);
                continue;
            }
            *size += 1;
            self.best.push((key, group, page));
            if *size == self.count {
                self.worst_of_groups.insert(group, key);
            }
            if self.best.len() == self.limit {
                self.worst = key;
            }
        }
        self.tightened = self.best.len();
        self.account = Account::new(self.account.budget().clone());
        // The list may double, and the tables take as much as the list.
        self.account.add(3 * size_of_val(&*self.best))
    }
}
