//! Sums of usage over a time range, grouped by labels.
//!
//! Only received bytes are known for each stream, because streams share compressed pages. Stored bytes are divided by
//! the size of the streams' rows, and read bytes by what the selected streams received on that day.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    ops::Range,
};

use skald_logql::{MatchOp, Matcher, parse_matchers_allow_empty};
use skald_model::{DEMOTED_VALUE, Labels, TenantId};

use crate::{
    DAY_HOURS,
    account::{Account, Hours, Subject},
    refusal::INCOMPLETE_LABEL,
    summary::{Bytes, Row, Summary},
    table::Table,
};

pub(crate) const HOUR_SECONDS: i64 = 3600;

/// Memory of a group without its labels, and of one of its steps, including their part of the response.
const GROUP_BYTES: usize = 1024;
const STEP_BYTES: usize = 128;

/// The range and the groups of a report.
#[derive(Clone, Debug)]
pub struct Grouping {
    /// Hours since the epoch.
    pub hours: Range<i64>,
    /// Hours per sample; `None` for no samples.
    pub step_hours: Option<i64>,
    /// The labels to group by, besides the tenant.
    pub by: Vec<String>,
}

/// The streams of a tenant that a report covers. The default is all.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Conditions on their labels.
    pub matchers: Vec<Matcher>,
    /// Whether the user may see only some streams. Stored and read bytes would tell about the others.
    pub hides_streams: bool,
}

impl Selection {
    /// A stream is left out if the labels that would decide were not kept.
    pub(crate) fn includes(&self, stream: &Labels) -> bool {
        self.matchers.iter().all(|matcher| is_decided(matcher, stream) && matcher.matches(stream))
    }

    /// Returns false if the labels that were kept rule the stream out.
    pub(crate) fn may_include(&self, stream: &Labels) -> bool {
        self.matchers.iter().all(|matcher| !is_decided(matcher, stream) || matcher.matches(stream))
    }
}

fn is_decided(matcher: &Matcher, stream: &Labels) -> bool {
    match stream.get(matcher.name()) {
        Some(value) => value != DEMOTED_VALUE,
        None => !stream.is_empty() && stream.get(INCOMPLETE_LABEL).is_none(),
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    received: f64,
    stored: f64,
    read: f64,
}

#[derive(Debug, Default)]
struct Group {
    total: Sums,
    /// By their first hour.
    steps: BTreeMap<i64, Sums>,
}

/// Adds up days of usage.
#[derive(Debug)]
pub struct Report {
    grouping: Grouping,
    selections: BTreeMap<TenantId, Selection>,
    groups: BTreeMap<(TenantId, Labels), Group>,
}

impl Report {
    /// An empty report. A tenant without a selection is reported whole.
    pub fn new(grouping: Grouping, selections: BTreeMap<TenantId, Selection>) -> Self {
        Self { grouping, selections, groups: BTreeMap::new() }
    }

    /// Estimated size in memory.
    pub fn memory_bytes(&self) -> usize {
        let groups = self.groups.iter();
        groups.map(|((_, labels), group)| GROUP_BYTES + labels.heap_bytes() + STEP_BYTES * group.steps.len()).sum()
    }

    /// Adds the table of a `day` since the epoch. CPU-bound.
    ///
    /// # Errors
    /// The first error of `check_cancelled`.
    pub fn add_day<E>(
        &mut self,
        day: i64,
        table: &Table,
        check_cancelled: impl Fn() -> Result<(), E>,
    ) -> Result<(), E> {
        for (tenant, account) in &table.accounts {
            let selection = self.selection(tenant);
            let streams = Streams::of(account, |stream| self.group_of(&selection, stream));
            for (subject, hours) in &account.rows {
                check_cancelled()?;
                match subject {
                    Subject::Received(stream) => {
                        let Some(labels) = self.group_of(&selection, stream) else { continue };
                        self.add_hours((tenant.clone(), labels), day, hours, |sums, bytes| sums.received += bytes);
                    }
                    Subject::Refused(..) => {}
                    Subject::Read(_) if selection.hides_streams => {}
                    Subject::Read(selector) => {
                        let matchers = parse_matchers_allow_empty(selector).unwrap_or_default();
                        let mut weights = streams.matching(&matchers);
                        if weights.is_empty() {
                            weights.push((self.group_of(&selection, &Labels::from_pairs(equalities(&matchers))), 1.0));
                        }
                        for (labels, share) in shares(weights) {
                            self.add_hours((tenant.clone(), labels), day, hours, |sums, bytes| {
                                sums.read += share * bytes
                            });
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Divides a tenant's stored `bytes` among all its streams, whose lines have the given `volumes`.
    pub fn add_stored(&mut self, tenant: &TenantId, bytes: u64, mut volumes: Vec<(Labels, f64)>) {
        volumes.retain(|(_, volume)| *volume > 0.0);
        if volumes.is_empty() {
            volumes.push((Labels::empty(), 1.0));
        }
        let selection = self.selection(tenant);
        // Volumes have only the labels that the report needs, so one without any is an ordinary stream.
        let weights = volumes.iter().map(|(stream, volume)| {
            let is_selected = selection.matchers.iter().all(|matcher| matcher.matches(stream));
            (is_selected.then(|| self.grouped(stream)), *volume)
        });
        for (labels, share) in shares(weights.collect()) {
            self.groups.entry((tenant.clone(), labels)).or_default().total.stored += share * bytes as f64;
        }
    }

    /// Returns the total and the `limit` largest groups.
    pub fn finish(self, limit: usize) -> Summary {
        let mut total = Sums::default();
        let mut rows = Vec::new();
        for ((tenant, labels), group) in &self.groups {
            total.received += group.total.received;
            total.stored += group.total.stored;
            total.read += group.total.read;
            let steps = group.steps.iter();
            rows.push(Row {
                tenant: tenant.to_string(),
                labels: labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
                bytes: group.total.shown(self.selections.get(tenant).is_some_and(|selection| selection.hides_streams)),
                samples: steps
                    .map(|(hour, sums)| (hour * HOUR_SECONDS, whole(sums.received), whole(sums.read)))
                    .collect(),
            });
        }
        rows.sort_by_key(|row| Reverse(row.bytes));
        rows.truncate(limit);
        Summary {
            start: self.grouping.hours.start * HOUR_SECONDS,
            end: self.grouping.hours.end * HOUR_SECONDS,
            oldest: None,
            omitted: self.groups.len() - rows.len(),
            rows,
            total: total.shown(self.selections.values().any(|selection| selection.hides_streams)),
        }
    }

    fn selection(&self, tenant: &TenantId) -> Selection {
        self.selections.get(tenant).cloned().unwrap_or_default()
    }

    fn group_of(&self, selection: &Selection, stream: &Labels) -> Option<Labels> {
        selection.includes(stream).then(|| self.grouped(stream))
    }

    fn grouped(&self, stream: &Labels) -> Labels {
        Labels::from_pairs(stream.iter().filter(|(name, _)| self.grouping.by.iter().any(|by| by == name)))
    }

    fn add_hours(&mut self, key: (TenantId, Labels), day: i64, hours: &Hours, add: impl Fn(&mut Sums, f64)) {
        let hours = (day * DAY_HOURS..).zip(hours);
        let mut hours = hours.filter(|(hour, bytes)| **bytes > 0 && self.grouping.hours.contains(hour)).peekable();
        if hours.peek().is_none() {
            return;
        }
        let group = self.groups.entry(key).or_default();
        for (hour, &bytes) in hours {
            add(&mut group.total, bytes as f64);
            if let Some(step) = self.grouping.step_hours {
                add(group.steps.entry(hour - hour.rem_euclid(step)).or_default(), bytes as f64);
            }
        }
    }
}

impl Sums {
    fn shown(self, hides_streams: bool) -> Bytes {
        Bytes {
            received: whole(self.received),
            stored: (!hides_streams).then(|| whole(self.stored)),
            read: (!hides_streams).then(|| whole(self.read)),
        }
    }
}

/// The group of a stream, or `None` if it is not selected, and the stream's size.
type Weight = (Option<Labels>, f64);

/// The streams of an account, indexed by their labels.
#[derive(Default)]
struct Streams<'a> {
    all: Vec<(&'a Labels, Weight)>,
    by_pair: HashMap<(&'a str, &'a str), Vec<usize>>,
}

impl<'a> Streams<'a> {
    fn of(account: &'a Account, group_of: impl Fn(&Labels) -> Option<Labels>) -> Self {
        let mut streams = Self::default();
        for (index, (stream, hours)) in account.streams().enumerate() {
            streams.all.push((stream, (group_of(stream), hours.iter().map(|bytes| *bytes as f64).sum())));
            for pair in stream.iter() {
                streams.by_pair.entry(pair).or_default().push(index);
            }
        }
        streams
    }

    /// The weights of the streams that may match.
    fn matching(&self, matchers: &[Matcher]) -> Vec<Weight> {
        let fewest = equalities(matchers).filter_map(|pair| self.by_pair.get(&pair)).min_by_key(|found| found.len());
        let candidates = fewest.cloned().unwrap_or_else(|| (0..self.all.len()).collect());
        let candidates = candidates.into_iter().map(|index| &self.all[index]);
        candidates
            .filter(|(stream, _)| matchers.iter().all(|matcher| matcher.matches(stream) || is_demoted(matcher, stream)))
            .map(|(_, weight)| weight.clone())
            .collect()
    }
}

/// Returns each group's fraction of all weights.
fn shares(weights: Vec<Weight>) -> HashMap<Labels, f64> {
    let total: f64 = weights.iter().map(|(_, weight)| weight).sum();
    let mut shares = HashMap::<Labels, f64>::new();
    for (group, weight) in weights {
        let Some(group) = group else { continue };
        *shares.entry(group).or_default() += weight / total;
    }
    shares
}

fn equalities(matchers: &[Matcher]) -> impl Iterator<Item = (&str, &str)> {
    matchers.iter().filter(|matcher| matcher.op() == MatchOp::Eq).map(|matcher| (matcher.name(), matcher.value()))
}

fn is_demoted(matcher: &Matcher, stream: &Labels) -> bool {
    stream.get(matcher.name()) == Some(DEMOTED_VALUE)
}

fn whole(bytes: f64) -> u64 {
    bytes.round() as u64
}
