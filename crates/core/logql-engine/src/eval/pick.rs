//! Evaluation of a [`Pick`] over rows in any order, in memory that depends only on the size of the result.
//!
//! Rows are chosen in each batch, and again whenever the chosen ones have doubled. Only those that are left at the end
//! get all their labels.
//!
//! A ranking with groups keeps the best lines of each group, and of these the best `limit`. A kept line can only be
//! displaced by a better one, so a line that was once beyond the limit never belongs to the result. The number of groups
//! therefore costs no memory.

use std::{hash::Hash, mem::take};

use hashbrown::HashMap;
use rapidhash::v3::rapidhash_v3;
use skald_logql::{
    Number, Optimizations, QueryError,
    budget::{Account, Budget},
    pipeline::{Passed, Program, runs},
    row::{NameId, Names, label_hash},
    stage::{Needed, unwrap::quantity},
    syntax::ast::{LabelFormatSource, LogExpr, NameOrMatcher, Stage},
};
use skald_model::{Direction, Labels, LinePosition, Pick, RankOrder, Ranking, Rows, STREAM_SHARD_LABEL, Timestamp};

use super::{
    log::LogEvaluator,
    log_params::{LogParams, directed},
};
use crate::entries::{LogEntries, LogEntry};

/// Sort key of a row, best first: its rank, its directed timestamp, its position, its hash and the hash of its group. The
/// first two are 0 for [`Pick::Near`].
type Key = (u128, i64, LinePosition, u64, u128);

/// Chooses lines of one log query. The rows must be free of duplicates.
#[derive(Debug)]
pub struct Picker {
    pick: Pick,
    params: LogParams,
    /// The stages as they were written.
    stages: Vec<Stage>,
    /// The query that is evaluated.
    log: LogExpr,
    program: Program,
    /// The label that ranks lines.
    label: Option<NameId>,
    /// The labels of a ranking's groups, with the hashes of their names.
    per: Vec<(NameId, u64)>,
    now: Timestamp,
    optimizations: Optimizations,
    rows: Vec<Rows>,
    /// One for each of `rows`.
    keys: Vec<Key>,
    /// Number of rows after the last compaction.
    compacted: usize,
    account: Account,
}

impl Picker {
    /// Compiles the query. The end of `params` is exclusive, and `now` is the value of `now` in templates.
    ///
    /// # Errors
    /// A pattern, template or regular expression is invalid.
    pub fn new(
        log: LogExpr,
        pick: Pick,
        params: LogParams,
        now: Timestamp,
        budget: &Budget,
    ) -> Result<Self, QueryError> {
        Self::with_optimizations(log, pick, Vec::new(), params, now, budget, Optimizations::On)
    }

    /// Compiles the query with or without optimisations. The neighbours of [`Pick::Near`] need not pass its stages, but
    /// must pass `context_filters`.
    ///
    /// # Errors
    /// Same as [`Picker::new`].
    pub fn with_optimizations(
        mut log: LogExpr,
        pick: Pick,
        context_filters: Vec<Stage>,
        mut params: LogParams,
        now: Timestamp,
        budget: &Budget,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        let stages = log.stages.clone();
        let mut names = Names::new();
        let mut label = None;
        let mut per = Vec::new();
        match &pick {
            Pick::Ranked(ranking) => {
                label = ranking.order.label().map(|name| names.id(name));
                per.extend(ranking.per.iter().map(|name| (names.id(name), Names::hash_of(name))));
                params.direction = ranking.order.direction(params.direction);
            }
            // One more line tells where to go on.
            Pick::HashedFrom(_) => params.limit = params.limit.saturating_add(1),
            Pick::Near { .. } => log.stages = context_filters,
        }
        let mut needed = Needed::none();
        label.iter().for_each(|label| needed.add(*label));
        per.iter().for_each(|(label, _)| needed.add(*label));
        let program = Program::with_optimizations(&log, names, needed, now, optimizations)?;
        let account = Account::new(budget.clone());
        Ok(Self {
            pick,
            params,
            stages,
            log,
            program,
            label,
            per,
            now,
            optimizations,
            rows: Vec::new(),
            keys: Vec::new(),
            compacted: 0,
            account,
        })
    }

    /// Returns the query whose rows it needs.
    pub fn query(&self) -> &LogExpr {
        &self.log
    }

    /// Processes rows that match the query's matchers.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub fn push(&mut self, rows: &Rows) -> Result<(), QueryError> {
        let candidates = self.candidates(rows)?;
        self.keep_best(rows, candidates)?;
        if self.keys.len() > 2 * self.compacted { self.compact() } else { Ok(()) }
    }

    /// Returns the chosen lines in order of time. [`merge_picked`] ranks them. For [`Pick::HashedFrom`], also returns
    /// the hash at which to go on, if lines are left.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub fn finish(mut self) -> Result<(LogEntries, Option<u64>), QueryError> {
        self.compact()?;
        let next_hash = self.drop_last_hash()?;
        let params = LogParams { limit: self.keys.len(), ..self.params };
        let evaluator = LogEvaluator::with_optimizations(&self.log, params, self.optimizations)?;
        let mut evaluator = evaluator.with_budget(self.account.budget());
        evaluator.set_now(self.now);
        self.rows.iter().try_for_each(|rows| evaluator.push(rows))?;
        Ok((evaluator.finish(), next_hash))
    }

    /// Leaves the rows with the largest hash to the next page, unless there are no others.
    fn drop_last_hash(&mut self) -> Result<Option<u64>, QueryError> {
        let has_more = matches!(self.pick, Pick::HashedFrom(_)) && self.keys.len() == self.params.limit;
        let Some(last) = self.keys.iter().map(|key| key.0 as u64).max() else { return Ok(None) };
        if !has_more {
            return Ok(None);
        }
        self.params.limit = self.keys.iter().filter(|key| key.0 < u128::from(last)).count();
        if self.params.limit == 0 {
            return Ok(last.checked_add(1));
        }
        self.compact()?;
        Ok(Some(last))
    }

    /// Returns the keys and indexes of the rows that can be chosen.
    fn candidates(&mut self, rows: &Rows) -> Result<Vec<(Key, u32)>, QueryError> {
        let LogParams { start, end, direction, .. } = self.params;
        let mut selection: Vec<u32> = (0..rows.len() as u32).collect();
        selection.retain(|row| (start.0..end.0).contains(&rows.timestamps[*row as usize]));
        self.program.filter_lines(rows, &mut selection);
        let is_near = matches!(self.pick, Pick::Near { .. });
        let is_reversed = matches!(self.pick, Pick::Ranked(_)) && direction == Direction::Backward;
        let mut candidates = Vec::new();
        for run in runs(rows, &selection) {
            let shown = shown_stream(if is_near { &self.stages } else { &[] }, &run.labels);
            let stream = shown.hash64();
            let base = self.program.base_labels(rows, &run);
            self.program.run(rows, &base, &run.selected, |passed| {
                let row = passed.row;
                let arrival = if is_reversed { !rows.arrivals[row] } else { rows.arrivals[row] };
                let position = LinePosition { stream, timestamp: rows.timestamps[row], arrival };
                let rank = match &self.pick {
                    Pick::Ranked(ranking) => {
                        let value = self.label.and_then(|label| passed.labels.get_text(passed.base, label));
                        rank_of(&ranking.order, value.as_deref())
                    }
                    Pick::HashedFrom(first) => {
                        Some(content_hash(&shown, rows, row)).filter(|hash| hash >= first).map(u128::from)
                    }
                    Pick::Near { .. } => Some(0),
                };
                let time = if is_near { 0 } else { directed(direction, position.timestamp) };
                let key = |rank| (rank, time, position, rows.row_hash(row), group_hash(&self.per, &passed));
                candidates.extend(rank.map(|rank| (key(rank), row as u32)));
                Ok::<_, QueryError>(())
            })?;
        }
        self.program.end_batch();
        Ok(candidates)
    }

    fn keep_best(&mut self, rows: &Rows, mut candidates: Vec<(Key, u32)>) -> Result<(), QueryError> {
        skald_job::spend(size_of_val(&*candidates));
        if let Pick::Near { positions, before, after } = &self.pick {
            candidates = near(candidates, positions, *before as usize, *after as usize);
        } else if let Pick::Ranked(ranking) = &self.pick
            && !ranking.per.is_empty()
        {
            candidates.sort_unstable();
            let mut admits = group_quota(ranking);
            candidates = candidates.into_iter().filter(|(key, _)| admits(key.4)).take(self.params.limit).collect();
        } else if candidates.len() > self.params.limit {
            candidates.select_nth_unstable(self.params.limit);
            candidates.truncate(self.params.limit);
        }
        if candidates.is_empty() {
            return Ok(());
        }
        candidates.sort_unstable_by_key(|(_, row)| *row);
        let (keys, selection): (Vec<Key>, Vec<u32>) = candidates.into_iter().unzip();
        let kept = rows.gather(&selection);
        // A compaction copies them.
        self.account.add(2 * (kept.heap_bytes() + size_of_val(&*keys)))?;
        self.rows.push(kept);
        self.keys.extend(keys);
        Ok(())
    }

    fn compact(&mut self) -> Result<(), QueryError> {
        let rows: Rows = take(&mut self.rows).into_iter().collect();
        let candidates = take(&mut self.keys).into_iter().zip(0..).collect();
        self.account = Account::new(self.account.budget().clone());
        self.keep_best(&rows, candidates)?;
        self.compacted = self.keys.len();
        Ok(())
    }
}

/// Returns the candidates at `positions`, and their neighbours in the same stream.
fn near(mut candidates: Vec<(Key, u32)>, positions: &[LinePosition], before: usize, after: usize) -> Vec<(Key, u32)> {
    candidates.sort_unstable();
    let mut kept = Vec::new();
    for stream in candidates.chunk_by(|(a, _), (b, _)| a.2.stream == b.2.stream) {
        let ((_, _, first, ..), _) = stream[0];
        let positions = &positions[positions.partition_point(|position| position.stream < first.stream)..];
        let mut done = 0;
        for position in positions.iter().take_while(|position| position.stream == first.stream) {
            let from = stream.partition_point(|(key, _)| key.2 < *position).saturating_sub(before).max(done);
            done = (stream.partition_point(|(key, _)| key.2 <= *position) + after).clamp(from, stream.len());
            kept.extend_from_slice(&stream[from..done]);
        }
    }
    kept
}

/// Merges results of pickers, and keeps the best `limit` lines, best first.
pub fn merge_picked(parts: Vec<LogEntries>, pick: &Pick, direction: Direction, limit: usize) -> LogEntries {
    let Pick::Ranked(ranking) = pick else { return LogEntries::interleave(parts, direction) };
    let mut all = LogEntries::interleave(parts, ranking.order.direction(direction));
    if let Some(label) = ranking.order.label() {
        all.sort_by_key(|entry| rank_of(&ranking.order, Some(value_of(entry, label))).unwrap_or(u128::MAX));
    }
    let groups = all.iter().map(|entry| ranking.per.iter().map(|label| value_of(entry, label)).collect::<Vec<_>>());
    let is_best: Vec<bool> = groups.map(group_quota(ranking)).collect();
    let mut is_best = is_best.into_iter();
    let mut kept = 0;
    all.retain(|_| {
        let is_kept = is_best.next() == Some(true) && kept < limit;
        kept += usize::from(is_kept);
        is_kept
    });
    all
}

fn value_of<'a>(entry: LogEntry<'a>, label: &str) -> &'a str {
    entry.labels().find(|(name, _)| *name == label).map_or("", |(_, value)| value)
}

/// Returns a function that is called with the group of each line, best first, and tells whether the line is chosen.
fn group_quota<G: Hash + Eq>(ranking: &Ranking) -> impl FnMut(G) -> bool + use<G> {
    let count = u64::from(ranking.count);
    let mut sizes: HashMap<G, u64> = HashMap::new();
    move |group| {
        let size = sizes.entry(group).or_default();
        *size += 1;
        *size <= count
    }
}

fn group_hash(per: &[(NameId, u64)], passed: &Passed<'_>) -> u128 {
    let hash = |&(label, name_hash): &(NameId, u64)| {
        label_hash(name_hash, passed.labels.get_text(passed.base, label).unwrap_or_default().as_bytes())
    };
    per.iter().map(hash).fold(0, u128::wrapping_add)
}

/// Returns the rank of a line whose ranking label has `value`, smaller for better lines, or `None` if it is left out.
fn rank_of(order: &RankOrder, value: Option<&str>) -> Option<u128> {
    match order {
        RankOrder::First | RankOrder::Last => Some(0),
        RankOrder::Top(_) => value_rank(value?),
        RankOrder::Bottom(_) => value_rank(value?).map(|rank| !rank),
    }
}

/// Returns the labels that tell streams apart for [`Pick::Near`]: those that `stages` leave as they are. A result has
/// no others. The shards of a stream count as one.
pub fn shown_stream(stages: &[Stage], stream: &Labels) -> Labels {
    let own = stream.iter().filter(|(name, _)| *name != STREAM_SHARD_LABEL);
    Labels::from_pairs(own.filter(|(name, value)| !stages.iter().any(|stage| changes(stage, name, value))))
}

fn changes(stage: &Stage, name: &str, value: &str) -> bool {
    match stage {
        Stage::Drop(items) => lists(items, name, value),
        Stage::Keep(items) => !lists(items, name, value),
        Stage::LabelFormat(formats) => formats.iter().any(|format| {
            format.label == name || matches!(&format.source, LabelFormatSource::Label(source) if source == name)
        }),
        _ => false,
    }
}

fn lists(items: &[NameOrMatcher], name: &str, value: &str) -> bool {
    items.iter().any(|item| match item {
        NameOrMatcher::Name(listed) => listed == name,
        NameOrMatcher::Matcher(matcher) => matcher.name() == name && matcher.matches_value(value),
    })
}

/// Maps a number, duration or size to an integer that is smaller for larger values.
fn value_rank(text: &str) -> Option<u128> {
    let Number { rounded, remainder } = Number::new(text, quantity(text)?);
    let low = i16::MAX.abs_diff(remainder);
    Some((u128::from(float_rank(rounded)) << u16::BITS) | u128::from(low))
}

/// Maps a float to an integer that is smaller for larger values.
pub(super) fn float_rank(value: f64) -> u64 {
    if value.is_sign_negative() { value.to_bits() } else { i64::MAX as u64 - value.to_bits() }
}

/// Returns a hash that all copies of a row share, even if one has a demoted label among its metadata.
fn content_hash(stream: &Labels, rows: &Rows, row: usize) -> u64 {
    let metadata = rows.metadata.row(row).filter(|(name, _)| stream.get(name).is_none());
    let texts = metadata.flat_map(|(name, value)| [name.as_bytes(), value]).chain([rows.lines.get(row)]);
    texts.fold(stream.hash64(), |hash, text| rapidhash_v3(&(hash ^ rapidhash_v3(text)).to_le_bytes()))
}
