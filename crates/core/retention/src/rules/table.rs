//! Finds the rule that decides a period, also where the values of some labels are not known yet.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap},
};

use skald_logql::{Matcher, only_values};

use super::Keep;

#[derive(Debug)]
pub(super) struct Rule {
    pub(super) selector: String,
    pub(super) matchers: Vec<Matcher>,
    pub(super) priority: i64,
    pub(super) keep: Keep,
}

/// The rules of a tenant, and the period for lines that match none.
///
/// Its functions get the `value` of each label: empty if the label is missing, and `None` if it may be anything.
#[derive(Debug)]
pub(super) struct Table {
    default: Keep,
    /// In the order in which they are tried.
    rules: Vec<Rule>,
    /// The rules that require specific values, by label name. With one rule per team, a stream is tested only against
    /// the rules of its own team.
    by_name: BTreeMap<String, Requiring>,
    /// Indexes of all other rules, ascending.
    others: Vec<usize>,
}

/// Indexes of the rules that require specific values of one label.
#[derive(Debug, Default)]
struct Requiring {
    /// Ascending.
    by_value: HashMap<Vec<u8>, Vec<usize>>,
    longest_first: Vec<usize>,
}

impl Table {
    /// No period of the table is longer than `age_max`.
    pub(super) fn new(default: Keep, mut rules: Vec<Rule>, age_max: Keep) -> Self {
        rules.sort_by(|a, b| b.priority.cmp(&a.priority).then(a.keep.cmp(&b.keep)));
        rules.iter_mut().for_each(|rule| rule.keep = rule.keep.min(age_max));
        let (mut by_name, mut others) = (BTreeMap::<_, Requiring>::new(), Vec::new());
        for (index, rule) in rules.iter().enumerate() {
            let required = rule.matchers.iter().find_map(|matcher| Some((matcher.name(), only_values(matcher)?)));
            let Some((name, values)) = required else {
                others.push(index);
                continue;
            };
            let requiring = by_name.entry(name.to_owned()).or_default();
            requiring.longest_first.push(index);
            values.into_iter().for_each(|value| requiring.by_value.entry(value.into_bytes()).or_default().push(index));
        }
        for requiring in by_name.values_mut() {
            requiring.longest_first.sort_by_key(|&index| Reverse(rules[index].keep));
        }
        Self { default: default.min(age_max), rules, by_name, others }
    }

    /// Returns the period of each rule and the default one.
    pub(super) fn periods(&self) -> impl Iterator<Item = Keep> {
        self.rules.iter().map(|rule| rule.keep).chain([self.default])
    }

    /// Returns the period that applies if all values are known.
    pub(super) fn decide<'v>(&self, value: impl Fn(&str) -> &'v [u8]) -> Keep {
        self.period_at(self.first_certain(&|name| Some(value(name))))
    }

    /// Returns at least those periods from `shortest` on that may apply.
    pub(super) fn possible<'v>(&self, value: impl Fn(&str) -> Option<&'v [u8]>, shortest: Keep) -> BTreeSet<Keep> {
        let certain = self.first_certain(&value);
        let mut periods = BTreeSet::from_iter(Some(self.period_at(certain)).filter(|keep| *keep >= shortest));
        let open = self.by_name.iter().filter(|(name, _)| value(name).is_none()).flat_map(|(_, requiring)| {
            requiring.longest_first.iter().take_while(move |&&index| self.rules[index].keep >= shortest)
        });
        for &index in self.candidates(&value).flatten().chain(open).filter(|&&index| index < certain) {
            let Rule { matchers, keep, .. } = &self.rules[index];
            let may_match = |matcher: &Matcher| value(matcher.name()).is_none_or(|value| matcher.matches_bytes(value));
            if *keep >= shortest && !periods.contains(keep) && matchers.iter().all(may_match) {
                periods.insert(*keep);
            }
        }
        periods
    }

    /// Returns the shortest period that a line may gain or lose by metadata, if metadata replaces the labels that
    /// `is_tested` accepts, and can only lengthen a period otherwise.
    pub(super) fn shortest_by_metadata(&self, is_tested: impl Fn(&str) -> bool) -> Keep {
        let (mut shortest, mut longest_before, mut has_tested) = (Keep::Forever, Keep::SHORTEST, false);
        for (index, keep) in self.periods().enumerate() {
            let matchers = self.matchers_at(index);
            has_tested |= matchers.iter().any(|matcher| is_tested(matcher.name()));
            // A value may make an earlier rule match, or this one fail.
            if has_tested || longest_before > keep || matchers.iter().any(Matcher::matches_empty) {
                shortest = shortest.min(keep);
            }
            longest_before = longest_before.max(keep);
        }
        shortest
    }

    /// Returns the shortest period that this table may give a line to which the `earlier` table gives a longer one. It
    /// errs towards a shortening, since only equal selectors and disjoint values show which rules cannot share a line.
    pub(super) fn shortened_period(&self, earlier: &Self) -> Option<Keep> {
        let (last_then, last_now) = (self.last_deciding_in(earlier), earlier.last_deciding_in(self));
        let shortens = |now: usize| {
            (0..=last_then[now]).any(|then| {
                let (matchers, others) = (self.matchers_at(now), earlier.matchers_at(then));
                now <= last_now[then]
                    && self.period_at(now) < earlier.period_at(then)
                    && !excludes(matchers, others)
                    && !excludes(others, matchers)
            })
        };
        (0..=self.rules.len()).filter(|&now| shortens(now)).map(|now| self.period_at(now)).min()
    }

    /// Returns for each rule and for the default the last index in `other` that can decide for the same line. A rule of
    /// `other` with the same selector matches that line too.
    fn last_deciding_in(&self, other: &Self) -> Vec<usize> {
        let first: HashMap<&str, usize> =
            other.rules.iter().enumerate().rev().map(|(index, rule)| (rule.selector.as_str(), index)).collect();
        let same = self.rules.iter().map(|rule| first.get(rule.selector.as_str()).copied());
        same.chain([None]).map(|index| index.unwrap_or(other.rules.len())).collect()
    }

    /// Returns the index of the first rule that matches whatever the unknown values are, or else the number of rules.
    fn first_certain<'v>(&self, value: &impl Fn(&str) -> Option<&'v [u8]>) -> usize {
        let holds = |matcher: &Matcher| value(matcher.name()).is_some_and(|value| matcher.matches_bytes(value));
        self.candidates(value).fold(self.rules.len(), |first, indexes| {
            let mut earlier = indexes.iter().copied().take_while(|&index| index < first);
            earlier.find(|&index| self.rules[index].matchers.iter().all(holds)).unwrap_or(first)
        })
    }

    /// Returns the rules that require a value which is known to be there, and those that require none.
    fn candidates<'v>(&self, value: &impl Fn(&str) -> Option<&'v [u8]>) -> impl Iterator<Item = &Vec<usize>> {
        let of_values = self.by_name.iter().filter_map(move |(name, requiring)| requiring.by_value.get(value(name)?));
        of_values.chain([&self.others])
    }

    fn period_at(&self, index: usize) -> Keep {
        self.rules.get(index).map_or(self.default, |rule| rule.keep)
    }

    fn matchers_at(&self, index: usize) -> &[Matcher] {
        self.rules.get(index).map_or(&[], |rule| &rule.matchers)
    }
}

/// Returns true if one of `matchers` requires values that one of `others` rejects.
fn excludes(matchers: &[Matcher], others: &[Matcher]) -> bool {
    matchers.iter().any(|matcher| {
        let mut same_name = others.iter().filter(|other| other.name() == matcher.name());
        same_name.any(|other| {
            only_values(matcher).is_some_and(|values| values.iter().all(|value| !other.matches_bytes(value.as_bytes())))
        })
    })
}
