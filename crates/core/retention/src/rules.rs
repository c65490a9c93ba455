//! Retention periods of a tenant's streams and rows.
//!
//! A matcher tests the stream's label. If the stream lacks it, the row's structured metadata has a say:
//!
//! - For the level and the names in `demote_labels.metadata`, its value takes the label's place.
//! - For other names, the rules are evaluated with and without the value, and the longest period applies. So neither an
//!   attribute that an application adds, nor a name that leaves the list, shortens a period.

mod compiled;
mod table;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use skald_limits::Limits;
use skald_logql::ParseError;
use skald_model::{Labels, MetadataColumns, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::compiled::{Compiled, own_value};
use crate::RuleSet;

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
    pub(crate) const SHORTEST: Self = Self::For(Duration::ZERO);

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
/// matches, the tenant's `retention_period` applies. The rules for removal also have earlier rule sets, and give a row
/// the longest of their periods.
#[derive(Clone, Debug)]
pub struct Retention(Arc<Rules>);

#[derive(Debug)]
struct Rules {
    configured: Compiled,
    earlier: Vec<Compiled>,
    /// Names of the labels that any of them tests.
    names: BTreeSet<String>,
    fingerprint: u64,
}

impl Retention {
    /// Compiles the rules in `limits`, by which queries hide rows. Whatever removes rows takes its rules from
    /// [`History::for_removal`](crate::History::for_removal).
    ///
    /// # Errors
    /// The first selector that does not parse.
    pub fn new(limits: &Limits) -> Result<Self, SelectorError> {
        Self::of_rule_set(&RuleSet::of(limits))
    }

    /// Compiles the periods of `rules`.
    ///
    /// # Errors
    /// The first selector that does not parse.
    pub fn of_rule_set(rules: &RuleSet) -> Result<Self, SelectorError> {
        Self::with_earlier(rules, [], Keep::Forever)
    }

    /// Compiles rules that keep each row that `configured` keeps, and up to `age_max` each that one of `earlier` keeps.
    ///
    /// # Errors
    /// The first selector of `configured` that does not parse.
    pub fn with_earlier<'a>(
        configured: &RuleSet,
        earlier: impl IntoIterator<Item = &'a RuleSet>,
        age_max: Keep,
    ) -> Result<Self, SelectorError> {
        // A selector that a later release rejects may have kept any row.
        let compile = |rules| Compiled::new(rules, age_max).unwrap_or_else(|_| Compiled::uniform(age_max));
        Ok(Self::of_parts(Compiled::new(configured, Keep::Forever)?, earlier.into_iter().map(compile).collect()))
    }

    /// Returns rules under which nothing expires.
    pub fn forever() -> Self {
        Self::of_parts(Compiled::uniform(Keep::Forever), Vec::new())
    }

    fn of_parts(configured: Compiled, mut earlier: Vec<Compiled>) -> Self {
        // Such as a rule set that differs only in its size. Without it, the stored classes stay valid.
        earlier.retain(|rules| rules.fingerprint != configured.fingerprint);
        let (mut names, mut fingerprint) = (configured.names.clone(), configured.fingerprint);
        for rules in &earlier {
            names.extend(rules.names.iter().cloned());
            let text = format!("{}\n{:?}", rules.fingerprint, rules.longest);
            fingerprint = xxh3_64_with_seed(text.as_bytes(), fingerprint);
        }
        Self(Arc::new(Rules { configured, earlier, names, fingerprint }))
    }

    fn sets(&self) -> impl Iterator<Item = &Compiled> {
        [&self.0.configured].into_iter().chain(&self.0.earlier)
    }

    /// Returns the longest of the periods that the rule sets give.
    fn longest_of(&self, period: impl Fn(&Compiled) -> Keep) -> Keep {
        self.sets().map(period).fold(Keep::SHORTEST, Keep::max)
    }

    /// See [`RuleSet::shortened_period`].
    pub(crate) fn shortened_period(&self, earlier: &Self) -> Option<Keep> {
        self.0.configured.shortened_period(&earlier.0.configured)
    }

    /// Returns the longest period that a row of the stream `labels` may have.
    pub fn of(&self, labels: &Labels) -> Keep {
        self.uniform().or_else(|| self.possible(labels).pop()).unwrap_or(Keep::Forever)
    }

    /// Returns the period that Loki gives the stream, whose rules see no metadata.
    pub fn of_labels_alone(&self, labels: &Labels) -> Keep {
        self.longest_of(|rules| rules.table.decide(|name| labels.get(name).unwrap_or_default().as_bytes()))
    }

    /// Returns the distinct periods that rows of the stream `labels` may have, shortest first. There is at least one,
    /// and more only if a rule names a label that the stream lacks or has demoted.
    pub fn possible(&self, labels: &Labels) -> Vec<Keep> {
        self.possible_with(labels, |_| true)
    }

    /// Like [`Retention::possible`], for rows that have no metadata but that whose names `is_stored` accepts.
    pub fn possible_with(&self, labels: &Labels, is_stored: impl Fn(&str) -> bool) -> Vec<Keep> {
        let mut periods = self.0.configured.possible(labels, &is_stored);
        for rules in &self.0.earlier {
            let others = rules.possible(labels, &is_stored);
            let shortest = periods.first().max(others.first()).copied();
            periods.extend(others);
            periods.retain(|keep| Some(*keep) >= shortest);
            periods.sort_unstable();
            periods.dedup();
        }
        periods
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
            *known.entry(values.clone()).or_insert(self.longest_of(|rules| rules.of_row(stream, &values)))
        }
    }

    /// Names of the labels and metadata that decide the period of a row.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.names.iter().map(String::as_str)
    }

    /// Returns the age from which metadata may decide whether a row has expired, not counting demoted labels.
    pub(crate) fn needs_metadata_after(&self) -> Keep {
        self.sets().map(|rules| rules.needs_metadata_after).fold(Keep::Forever, Keep::min)
    }

    /// Divides `streams` into those whose rows may have the same periods. A section with only one such class expires as a whole.
    pub fn classes<T>(&self, streams: Vec<T>, labels: impl Fn(&T) -> &Labels) -> Vec<Vec<T>> {
        if self.has_one_class() {
            return vec![streams];
        }
        let mut classes: BTreeMap<Vec<Vec<Keep>>, Vec<T>> = BTreeMap::new();
        for stream in streams {
            // By each rule set, so that the section still expires as a whole once a change is applied or undone.
            let class = self.sets().map(|rules| rules.possible(labels(&stream), &|_| true)).collect();
            classes.entry(class).or_default().push(stream);
        }
        classes.into_values().collect()
    }

    /// Returns true if [`Retention::classes`] never divides streams.
    pub fn has_one_class(&self) -> bool {
        self.sets().all(|rules| rules.shortest == rules.longest)
    }

    /// Returns the period shared by all streams, if there is only one.
    pub fn uniform(&self) -> Option<Keep> {
        let (shortest, longest) = (self.shortest(), self.longest());
        (shortest == longest).then_some(shortest)
    }

    /// A period that every row has at least.
    pub fn shortest(&self) -> Keep {
        self.longest_of(|rules| rules.shortest)
    }

    /// The longest period of any stream.
    pub fn longest(&self) -> Keep {
        self.longest_of(|rules| rules.longest)
    }

    /// A hash of the rules and of all that gives them their meaning, for checking whether an earlier decision is still valid.
    pub fn fingerprint(&self) -> u64 {
        self.0.fingerprint
    }

    /// Returns the earliest timestamp that each distinct period keeps at `now`, from the shortest period to the longest.
    pub fn horizons(&self, now: Timestamp) -> impl Iterator<Item = Timestamp> {
        let shortest = self.shortest();
        let mut keeps: Vec<Keep> = self.sets().flat_map(|rules| rules.table.periods()).collect();
        keeps.retain(|keep| *keep >= shortest);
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
