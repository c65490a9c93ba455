//! One rule set with its selectors parsed: the periods that it gives to streams and rows.

use std::collections::BTreeSet;

use skald_limits::DemoteLabels;
use skald_logql::parse_matchers;
use skald_model::{DEMOTED_VALUE, Labels};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    Keep, SelectorError,
    table::{Rule, Table},
};
use crate::RuleSet;

/// Part of the fingerprint. It must rise whenever the same rules give a row another period, because sections that were
/// stored with the current fingerprint are dropped unread.
const EVALUATION_VERSION: u64 = 1;

/// Each unlisted name of a row's metadata that rules test doubles the evaluations. A row with more of them gets the
/// longest period that any values could give it.
const UNLISTED_VALUES_MAX: usize = 6;

#[derive(Debug)]
pub(super) struct Compiled {
    pub(super) table: Table,
    /// Names of the labels that the rules test.
    pub(super) names: BTreeSet<String>,
    /// Those of them whose metadata takes the place of a missing label.
    tested: BTreeSet<String>,
    pub(super) shortest: Keep,
    pub(super) longest: Keep,
    /// The age from which metadata may decide whether a row has expired.
    pub(super) needs_metadata_after: Keep,
    pub(super) fingerprint: u64,
}

impl Compiled {
    /// Compiles `rules`, with no period longer than `age_max`.
    pub(super) fn new(rules: &RuleSet, age_max: Keep) -> Result<Self, SelectorError> {
        let default = Keep::from_period(rules.period.0);
        let mut fingerprint = xxh3_64_with_seed(format!("{default:?}").as_bytes(), EVALUATION_VERSION);
        let mut parsed = Vec::with_capacity(rules.streams.len());
        for (index, stream) in rules.streams.iter().enumerate() {
            let selector = stream.selector.clone();
            let matchers = match parse_matchers(&selector) {
                Ok(matchers) => matchers,
                Err(source) => return Err(SelectorError { index, selector, source }),
            };
            let keep = Keep::from_period(stream.period.0);
            let text = format!("{selector}\n{}\n{keep:?}", stream.priority);
            fingerprint = xxh3_64_with_seed(text.as_bytes(), fingerprint);
            parsed.push(Rule { selector, matchers, priority: stream.priority, keep });
        }
        let names: BTreeSet<String> =
            parsed.iter().flat_map(|rule| &rule.matchers).map(|it| it.name().into()).collect();
        let listed = DemoteLabels { metadata: rules.metadata.clone(), ..DemoteLabels::default() };
        let tested: BTreeSet<String> = names.iter().filter(|name| listed.tests_metadata(name)).cloned().collect();
        for name in &tested {
            fingerprint = xxh3_64_with_seed(name.as_bytes(), fingerprint);
        }
        Ok(Self::of_table(Table::new(default, parsed, age_max), names, tested, fingerprint))
    }

    /// Rules that give every row the period `keep`.
    pub(super) fn uniform(keep: Keep) -> Self {
        Self::of_table(Table::new(keep, Vec::new(), Keep::Forever), BTreeSet::new(), BTreeSet::new(), 0)
    }

    fn of_table(table: Table, names: BTreeSet<String>, tested: BTreeSet<String>, fingerprint: u64) -> Self {
        let shortest = table.periods().fold(Keep::Forever, Keep::min);
        let longest = table.periods().fold(Keep::SHORTEST, Keep::max);
        let by_metadata = table.shortest_by_metadata(|name| tested.contains(name));
        let needs_metadata_after = if by_metadata < longest { by_metadata } else { Keep::Forever };
        Self { table, names, tested, shortest, longest, needs_metadata_after, fingerprint }
    }

    /// Returns whether metadata of this name can only lengthen the periods of the stream's rows.
    fn only_lengthens(&self, stream: &Labels, name: &str) -> bool {
        stream.get(name).is_none() && !self.tested.contains(name)
    }

    /// Returns the period of a row of `stream` that has these `values` for the labels that its rows decide.
    pub(super) fn of_row(&self, stream: &Labels, values: &[(&str, &[u8])]) -> Keep {
        let of_row = |name: &str| values.iter().find(|(own, _)| *own == name).map_or(&[][..], |(_, value)| value);
        let value = |name: &str| own_value(stream, name).unwrap_or_else(|| of_row(name));
        let present = values.iter().filter(|(name, value)| !value.is_empty() && self.names.contains(*name));
        let unlisted: Vec<&str> =
            present.map(|(name, _)| *name).filter(|name| self.only_lengthens(stream, name)).collect();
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

    /// Returns the distinct periods that rows of the stream `labels` may have, shortest first, if they have no metadata
    /// but that whose names `is_stored` accepts.
    pub(super) fn possible(&self, labels: &Labels, is_stored: &impl Fn(&str) -> bool) -> Vec<Keep> {
        let value = |name: &str| own_value(labels, name).or_else(|| (!is_stored(name)).then_some(&[][..]));
        if self.names.iter().all(|name| value(name).is_some()) {
            return vec![self.table.decide(|name| value(name).unwrap_or_default())];
        }
        let without_unlisted = |name: &str| if self.only_lengthens(labels, name) { Some(&[][..]) } else { value(name) };
        let shortest = self.table.possible(without_unlisted, Keep::SHORTEST).into_iter().fold(Keep::Forever, Keep::min);
        self.table.possible(value, shortest).into_iter().collect()
    }

    /// Returns the shortest period that these rules may give a row to which the `earlier` ones give a longer one.
    pub(super) fn shortened_period(&self, earlier: &Self) -> Option<Keep> {
        // Metadata that takes the place of a label may choose any period.
        if self.tested.iter().any(|name| earlier.names.contains(name) && !earlier.tested.contains(name)) {
            return Some(self.shortest).filter(|keep| *keep < earlier.longest);
        }
        self.table.shortened_period(&earlier.table)
    }
}

/// Returns the value of a stream's label, unless it is missing or demoted.
pub(super) fn own_value<'a>(stream: &'a Labels, name: &str) -> Option<&'a [u8]> {
    stream.get(name).filter(|value| *value != DEMOTED_VALUE).map(str::as_bytes)
}
