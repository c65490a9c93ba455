//! Retention periods of a tenant's streams and rows.
//!
//! A matcher tests the stream's label. If the stream lacks it, the row's structured metadata has a say:
//!
//! - For the level and the names in `demote_labels.metadata`, its value takes the label's place.
//! - For other names, the rules are evaluated with and without the value, and the longest period applies. So neither an
//!   attribute that an application adds, nor a name that leaves the list, shortens a period.

mod table;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use skald_limits::Limits;
use skald_logql::{ParseError, parse_matchers};
use skald_model::{DEMOTED_VALUE, Labels, MetadataColumns, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::table::{Rule, Table};

/// Part of the fingerprint. It must rise whenever the same rules give a row another period, because sections that were
/// stored with the current fingerprint are dropped unread.
const EVALUATION_VERSION: u64 = 1;

/// Each unlisted name of a row's metadata that rules test doubles the evaluations. A row with more of them gets the
/// longest period that any values could give it.
const UNLISTED_VALUES_MAX: usize = 6;

/// A retention period. Ordered from shortest to forever.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Keep {
    /// Until they are this old.
    For(Duration),
    /// They never expire.
    Forever,
}

impl Keep {
    /// No period is shorter.
    const SHORTEST: Self = Self::For(Duration::ZERO);

    /// `0` means for ever, as in limits.
    pub fn from_period(period: Duration) -> Self {
        if period.is_zero() { Self::Forever } else { Self::For(period) }
    }

    /// Returns the earliest timestamp that is still kept at `now`.
    pub fn since(self, now: Timestamp) -> Timestamp {
        match self {
            Self::For(period) => now.earlier_by(period),
            Self::Forever => Timestamp::MIN,
        }
    }
}

/// An invalid selector in `retention_stream`.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("retention_stream[{index}].selector '{selector}': {source}")]
pub struct SelectorError {
    /// Index of the rule.
    index: usize,
    /// Its text.
    selector: String,
    /// The parse error.
    source: ParseError,
}

/// The retention rules of one tenant; clones share them.
///
/// If several rules of `retention_stream` match a row, the highest priority wins, then the shortest period. If none
/// matches, the tenant's `retention_period` applies.
#[derive(Clone, Debug)]
pub struct Retention(Arc<Rules>);

#[derive(Debug)]
struct Rules {
    table: Table,
    /// Names of the labels that the rules test.
    names: BTreeSet<String>,
    /// Those of them whose metadata takes the place of a missing label.
    tested: BTreeSet<String>,
    shortest: Keep,
    longest: Keep,
    shortest_by_metadata: Keep,
    fingerprint: u64,
}

impl Rules {
    fn new(table: Table, names: BTreeSet<String>, tested: BTreeSet<String>, fingerprint: u64) -> Self {
        let shortest = table.periods().fold(Keep::Forever, Keep::min);
        let longest = table.periods().fold(Keep::SHORTEST, Keep::max);
        let shortest_by_metadata = table.shortest_by_metadata(|name| tested.contains(name));
        Self { table, names, tested, shortest, longest, shortest_by_metadata, fingerprint }
    }

    /// Returns whether metadata of this name can only lengthen the periods of the stream's rows.
    fn only_lengthens(&self, stream: &Labels, name: &str) -> bool {
        stream.get(name).is_none() && !self.tested.contains(name)
    }

    /// Returns the period of a row of `stream` that has these `values` for the labels that its rows decide.
    fn of_row(&self, stream: &Labels, values: &[(&str, &[u8])]) -> Keep {
        let of_row = |name: &str| values.iter().find(|(own, _)| *own == name).map_or(&[][..], |(_, value)| value);
        let value = |name: &str| own_value(stream, name).unwrap_or_else(|| of_row(name));
        let present = values.iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| *name);
        let unlisted: Vec<&str> = present.filter(|name| self.only_lengthens(stream, name)).collect();
        if unlisted.len() > UNLISTED_VALUES_MAX {
            let periods = self.table.possible(|name| (!unlisted.contains(&name)).then(|| value(name)), Keep::SHORTEST);
            return periods.into_iter().fold(Keep::SHORTEST, Keep::max);
        }
        // Each bit leaves out one value. With all or none of them, a second value could undo what the first has lengthened.
        let without = |left_out: u32| {
            let is_left_out =
                |name: &str| unlisted.iter().position(|it| *it == name).is_some_and(|bit| (left_out >> bit) & 1 == 1);
            self.table.decide(|name| if is_left_out(name) { &[] } else { value(name) })
        };
        (0..1 << unlisted.len()).map(without).fold(Keep::SHORTEST, Keep::max)
    }
}

/// Returns the value of a stream's label, unless it is missing or demoted.
fn own_value<'a>(stream: &'a Labels, name: &str) -> Option<&'a [u8]> {
    stream.get(name).filter(|value| *value != DEMOTED_VALUE).map(str::as_bytes)
}

impl Retention {
    /// Compiles the rules in `limits`, by which queries hide rows.
    ///
    /// # Errors
    /// The first selector that does not parse.
    pub fn new(limits: &Limits) -> Result<Self, SelectorError> {
        Self::with_default(limits, Keep::from_period(limits.retention_period.0))
    }

    /// Like [`Retention::new`], with `default` in place of `retention_period`. Whatever removes rows takes it from
    /// [`HeldPeriod::for_removal`](crate::HeldPeriod::for_removal).
    ///
    /// # Errors
    /// The first selector that does not parse.
    pub fn with_default(limits: &Limits, default: Keep) -> Result<Self, SelectorError> {
        let mut fingerprint = xxh3_64_with_seed(format!("{default:?}").as_bytes(), EVALUATION_VERSION);
        let mut rules = Vec::with_capacity(limits.retention_stream.len());
        for (index, stream) in limits.retention_stream.iter().enumerate() {
            let matchers = parse_matchers(&stream.selector).map_err(|source| SelectorError {
                index,
                selector: stream.selector.clone(),
                source,
            })?;
            let keep = Keep::from_period(stream.period.0);
            let text = format!("{}\n{}\n{keep:?}", stream.selector, stream.priority);
            fingerprint = xxh3_64_with_seed(text.as_bytes(), fingerprint);
            rules.push(Rule { matchers, priority: stream.priority, keep });
        }
        let names: BTreeSet<String> = rules.iter().flat_map(|rule| &rule.matchers).map(|it| it.name().into()).collect();
        let tested: BTreeSet<String> =
            names.iter().filter(|name| limits.demote_labels.tests_metadata(name)).cloned().collect();
        for name in &tested {
            fingerprint = xxh3_64_with_seed(name.as_bytes(), fingerprint);
        }
        Ok(Self(Arc::new(Rules::new(Table::new(default, rules), names, tested, fingerprint))))
    }

    /// Returns rules under which nothing expires.
    pub fn forever() -> Self {
        Self(Arc::new(Rules::new(Table::new(Keep::Forever, Vec::new()), BTreeSet::new(), BTreeSet::new(), 0)))
    }

    /// Returns the longest period that a row of the stream `labels` may have.
    pub fn of(&self, labels: &Labels) -> Keep {
        self.uniform().or_else(|| self.possible(labels).pop()).unwrap_or(Keep::Forever)
    }

    /// Returns the period that Loki gives the stream, whose rules see no metadata.
    pub fn of_labels_alone(&self, labels: &Labels) -> Keep {
        self.0.table.decide(|name| labels.get(name).unwrap_or_default().as_bytes())
    }

    /// Returns the distinct periods that rows of the stream `labels` may have, shortest first. There is at least one,
    /// and more only if a rule names a label that the stream lacks or has demoted.
    pub fn possible(&self, labels: &Labels) -> Vec<Keep> {
        self.possible_with(labels, |_| true)
    }

    /// Like [`Retention::possible`], for rows that have no metadata but that whose names `is_stored` accepts.
    pub fn possible_with(&self, labels: &Labels, is_stored: impl Fn(&str) -> bool) -> Vec<Keep> {
        let rules = &*self.0;
        let value = |name: &str| own_value(labels, name).or_else(|| (!is_stored(name)).then_some(&[][..]));
        if rules.names.iter().all(|name| value(name).is_some()) {
            return vec![rules.table.decide(|name| value(name).unwrap_or_default())];
        }
        let without_unlisted =
            |name: &str| if rules.only_lengthens(labels, name) { Some(&[][..]) } else { value(name) };
        let shortest =
            rules.table.possible(without_unlisted, Keep::SHORTEST).into_iter().fold(Keep::Forever, Keep::min);
        rules.table.possible(value, shortest).into_iter().collect()
    }

    /// Returns a function that gives the period of a row of `stream`, by its index in `metadata`.
    pub(crate) fn of_rows<'a>(
        &'a self,
        stream: &'a Labels,
        metadata: &'a MetadataColumns,
    ) -> impl FnMut(usize) -> Keep {
        let open = self.names().filter(|name| own_value(stream, name).is_none());
        let mut values: Vec<(&str, &[u8])> = open.map(|name| (name, &[][..])).collect();
        let mut known: HashMap<Vec<(&str, &[u8])>, Keep> = HashMap::new();
        move |row| {
            values.iter_mut().for_each(|(name, value)| *value = metadata.value(name, row));
            if let Some(keep) = known.get(&values) {
                return *keep;
            }
            *known.entry(values.clone()).or_insert(self.0.of_row(stream, &values))
        }
    }

    /// Names of the labels and metadata that decide the period of a row.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.names.iter().map(String::as_str)
    }

    /// Returns the age from which metadata may decide whether a row has expired, not counting demoted labels.
    pub(crate) fn needs_metadata_after(&self) -> Keep {
        if self.0.shortest_by_metadata < self.longest() { self.0.shortest_by_metadata } else { Keep::Forever }
    }

    /// Divides `streams` into those whose rows may have the same periods. A section with only one such class expires as a whole.
    pub fn classes<T>(&self, streams: Vec<T>, labels: impl Fn(&T) -> &Labels) -> Vec<Vec<T>> {
        if self.uniform().is_some() {
            return vec![streams];
        }
        let mut classes: BTreeMap<Vec<Keep>, Vec<T>> = BTreeMap::new();
        for stream in streams {
            classes.entry(self.possible(labels(&stream))).or_default().push(stream);
        }
        classes.into_values().collect()
    }

    /// Returns the period shared by all streams, if there is only one.
    pub fn uniform(&self) -> Option<Keep> {
        let (shortest, longest) = (self.shortest(), self.longest());
        (shortest == longest).then_some(shortest)
    }

    /// The shortest period of any stream.
    pub fn shortest(&self) -> Keep {
        self.0.shortest
    }

    /// The longest period of any stream.
    pub fn longest(&self) -> Keep {
        self.0.longest
    }

    /// A hash of the rules and of all that gives them their meaning, for checking whether an earlier decision is still valid.
    pub fn fingerprint(&self) -> u64 {
        self.0.fingerprint
    }

    /// Returns the earliest timestamp that each distinct period keeps at `now`, from the shortest period to the longest.
    pub fn horizons(&self, now: Timestamp) -> impl Iterator<Item = Timestamp> {
        let mut keeps: Vec<Keep> = self.0.table.periods().collect();
        keeps.sort_unstable();
        keeps.dedup();
        keeps.into_iter().map(move |keep| keep.since(now))
    }

    /// Returns a key that identifies how retention affects results over `from..to`. It changes when a period starts or
    /// stops hiding the range. `None` while a period's cutoff is inside the range, because the result then changes
    /// constantly.
    pub fn cut(&self, from: Timestamp, to: Timestamp, now: Timestamp) -> Option<u64> {
        let mut cut = 0;
        for (i, since) in self.horizons(now).enumerate() {
            if since >= to {
                cut = i as u64 + 1;
            } else if since > from {
                return None;
            }
        }
        Some(if cut == 0 { 0 } else { xxh3_64_with_seed(&cut.to_le_bytes(), self.0.fingerprint) })
    }
}
