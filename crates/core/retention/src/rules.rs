//! Retention periods of a tenant's streams.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use skald_limits::{Limits, StreamRetention};
use skald_logql::{Matcher, ParseError, demoted, only_values, parse_matchers};
use skald_model::{Labels, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A retention period. Ordered from shortest to forever.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Keep {
    /// Until they are this old.
    For(Duration),
    /// They never expire.
    Forever,
}

impl Keep {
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
/// If several rules of `retention_stream` match a stream, the highest priority wins, then the shortest period. If none
/// matches, the tenant's `retention_period` applies.
#[derive(Clone, Debug)]
pub struct Retention(Arc<Rules>);

#[derive(Debug)]
struct Rules {
    default: Keep,
    /// In the order in which they are tried.
    rules: Vec<Rule>,
    /// Indexes of rules that require specific label values, by label name and value. With one rule per team, a stream
    /// is tested only against the rules of its own team.
    by_value: BTreeMap<String, HashMap<String, Vec<usize>>>,
    /// Indexes of all other rules.
    others: Vec<usize>,
    /// Names of the labels that the rules test.
    names: BTreeSet<String>,
    shortest: Keep,
    longest: Keep,
    fingerprint: u64,
}

#[derive(Clone, Debug)]
struct Rule {
    matchers: Vec<Matcher>,
    priority: i64,
    keep: Keep,
}

impl Rules {
    fn new(default: Keep, mut rules: Vec<Rule>, fingerprint: u64) -> Self {
        rules.sort_by(|a, b| b.priority.cmp(&a.priority).then(a.keep.cmp(&b.keep)));
        let (mut by_value, mut others) = (BTreeMap::<_, HashMap<_, Vec<usize>>>::new(), Vec::new());
        for (index, rule) in rules.iter().enumerate() {
            match rule.matchers.iter().find_map(|matcher| Some((matcher.name(), only_values(matcher)?))) {
                Some((name, values)) => {
                    let of_name = by_value.entry(name.to_owned()).or_default();
                    values.into_iter().for_each(|value| of_name.entry(value).or_default().push(index));
                }
                None => others.push(index),
            }
        }
        let keeps = || rules.iter().map(|rule| rule.keep);
        let (shortest, longest) = (keeps().fold(default, Keep::min), keeps().fold(default, Keep::max));
        let names = rules.iter().flat_map(|rule| &rule.matchers).map(|matcher| matcher.name().to_owned()).collect();
        Self { default, rules, by_value, others, names, shortest, longest, fingerprint }
    }

    /// Returns the distinct periods that rows of a stream with demoted labels may have, shortest first.
    fn possible(&self, labels: &Labels) -> Vec<Keep> {
        let (mut periods, mut fallback) = (BTreeSet::new(), self.default);
        for rule in self.rules.iter().filter(|rule| demoted::may_match(&rule.matchers, labels)) {
            if !demoted::tests_rows(&rule.matchers, labels) {
                fallback = rule.keep;
                break;
            }
            periods.insert(rule.keep);
        }
        periods.insert(fallback);
        periods.into_iter().collect()
    }

    /// Returns the first of the ascending `indexes` below `before` whose rule matches, or else `before`.
    fn first(&self, indexes: &[usize], before: usize, labels: &Labels) -> usize {
        let matches = |index: &&usize| self.rules[**index].matchers.iter().all(|matcher| matcher.matches(labels));
        indexes.iter().take_while(|index| **index < before).find(matches).copied().unwrap_or(before)
    }
}

/// Returns whether the selector of `rule` names the label `name`.
pub fn selects_by(rule: &StreamRetention, name: &str) -> bool {
    skald_logql::parse_matchers(&rule.selector).is_ok_and(|matchers| matchers.iter().any(|it| it.name() == name))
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
        let mut fingerprint = xxh3_64_with_seed(format!("{default:?}").as_bytes(), 0);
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
        Ok(Self(Arc::new(Rules::new(default, rules, fingerprint))))
    }

    /// Returns rules under which nothing expires.
    pub fn forever() -> Self {
        Self(Arc::new(Rules::new(Keep::Forever, Vec::new(), 0)))
    }

    /// Returns the retention period of the stream `labels`. If it depends on demoted labels, returns the longest that a
    /// row may have.
    pub fn of(&self, labels: &Labels) -> Keep {
        let rules = &*self.0;
        if !rules.rules.is_empty() && demoted::is_in(labels) {
            return rules.possible(labels).last().copied().unwrap_or(rules.default);
        }
        self.of_restored(labels)
    }

    /// Returns the retention period of a stream with its real values, even if one is spelled like the placeholder.
    pub(crate) fn of_restored(&self, labels: &Labels) -> Keep {
        let rules = &*self.0;
        let of_value = rules.by_value.iter().filter_map(|(name, values)| values.get(labels.get(name)?));
        let lists = of_value.chain([&rules.others]);
        let first = lists.fold(rules.rules.len(), |first, indexes| rules.first(indexes, first, labels));
        rules.rules.get(first).map_or(rules.default, |rule| rule.keep)
    }

    /// Returns the periods below [`Retention::of`] that rows of the stream may have, shortest first. There are none
    /// unless the period depends on demoted labels.
    pub fn shorter(&self, labels: &Labels) -> Vec<Keep> {
        if self.uniform().is_some() || !demoted::is_in(labels) {
            return Vec::new();
        }
        let mut periods = self.0.possible(labels);
        periods.pop();
        periods
    }

    /// Names of the labels that decide the period of a stream.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.names.iter().map(String::as_str)
    }

    /// Divides `streams` into those whose rows may have the same periods. A section with only one such class expires as a whole.
    pub fn classes<T>(&self, streams: Vec<T>, labels: impl Fn(&T) -> &Labels) -> Vec<Vec<T>> {
        if self.uniform().is_some() {
            return vec![streams];
        }
        let mut classes: BTreeMap<(Keep, Vec<Keep>), Vec<T>> = BTreeMap::new();
        for stream in streams {
            let labels = labels(&stream);
            classes.entry((self.of(labels), self.shorter(labels))).or_default().push(stream);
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

    /// A hash of the rules, for checking whether an earlier decision is still valid.
    pub fn fingerprint(&self) -> u64 {
        self.0.fingerprint
    }

    /// Returns the earliest timestamp that each distinct period keeps at `now`, from the shortest period to the longest.
    pub fn horizons(&self, now: Timestamp) -> impl Iterator<Item = Timestamp> {
        let mut keeps: Vec<Keep> = self.0.rules.iter().map(|rule| rule.keep).chain([self.0.default]).collect();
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

#[cfg(test)]
mod tests {
    use skald_limits::{Period, StreamRetention};

    use super::*;

    fn rules(period_days: u64, streams: &[(&str, i64, u64)]) -> Retention {
        let stream = |&(selector, priority, days): &(&str, i64, u64)| StreamRetention {
            selector: selector.into(),
            priority,
            period: Period::days(days),
        };
        let limits = Limits {
            retention_period: Period::days(period_days),
            retention_stream: streams.iter().map(stream).collect(),
            ..Limits::default()
        };
        Retention::new(&limits).unwrap()
    }

    #[test]
    fn the_highest_priority_decides_and_among_equals_the_shortest_period() {
        let labels = Labels::from_pairs([("ns", "dev"), ("app", "web")]);
        // period, rules as selector, priority, days → days kept, 0 for ever
        type Case<'a> = (u64, &'a [(&'a str, i64, u64)], u64);
        let cases: [Case<'_>; 8] = [
            (0, &[], 0),
            (30, &[], 30),
            (30, &[("{ns=\"prod\"}", 9, 1)], 30),
            (30, &[("{ns=\"dev\"}", 1, 2)], 2),
            (30, &[("{ns=\"dev\"}", 1, 90)], 90),
            (30, &[("{ns=\"dev\"}", 1, 2), ("{app=~\"w.*\"}", 2, 7)], 7),
            (30, &[("{ns=\"dev\"}", 2, 7), ("{app=\"web\"}", 2, 3)], 3),
            (0, &[("{ns=\"dev\", app!=\"web\"}", 2, 7)], 0),
        ];
        for (period, streams, days) in cases {
            let expect = Keep::from_period(Period::days(days).0);
            assert_eq!(rules(period, streams).of(&labels), expect, "{period} {streams:?}");
        }
    }

    #[test]
    fn rules_that_are_found_by_value_decide_as_when_all_are_tried() {
        let mut random = 7u64;
        let mut below = |max: u64| {
            random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
            (random >> 33) % max
        };
        for _ in 0..300 {
            let streams: Vec<StreamRetention> = (0..below(12))
                .map(|_| {
                    let (a, b) = (below(4), below(4));
                    let matcher = match below(7) {
                        0 => format!("x=~\"{a}|{b}\""),
                        1 => format!("x=~\"[{a}{b}]\""),
                        2 => format!("x=~\"|{a}\", y=\"{b}\""),
                        3 => format!("x!=\"{a}\", y!~\"{b}.*\""),
                        4 => format!("x=\"{a}\", y=\"{b}\""),
                        5 => format!("y=\"{a}\", x!=\"{b}\""),
                        _ => format!("x=\"{a}\""),
                    };
                    let selector = format!("{{z=~\".+\", {matcher}}}");
                    StreamRetention { selector, priority: below(3) as i64, period: Period::days(below(5)) }
                })
                .collect();
            let limits = Limits { retention_stream: streams, ..Limits::default() };
            let rules = Retention::new(&limits).unwrap();
            for (x, y) in (0..5).flat_map(|x| (0..5).map(move |y| (x, y))) {
                let text = |value: u64| if value == 4 { String::new() } else { value.to_string() };
                let labels = Labels::from_pairs([("x", text(x)), ("y", text(y)), ("z", "1".to_owned())]);
                let tried = rules.0.rules.iter().find(|rule| rule.matchers.iter().all(|m| m.matches(&labels)));
                let expect = tried.map_or(rules.0.default, |rule| rule.keep);
                assert_eq!(rules.of(&labels), expect, "{labels} {:?}", limits.retention_stream);
            }
        }
    }

    #[test]
    fn bounds_over_all_streams() {
        let days = |n: u64| Keep::For(Duration::from_secs(n * 86_400));
        let mixed = rules(0, &[("{a=\"b\"}", 1, 2), ("{c=\"d\"}", 1, 5)]);
        assert_eq!((mixed.shortest(), mixed.longest(), mixed.uniform()), (days(2), Keep::Forever, None));
        assert_eq!(rules(7, &[]).uniform(), Some(days(7)));
        assert_eq!(Retention::forever().uniform(), Some(Keep::Forever));
        assert_ne!(mixed.fingerprint(), rules(0, &[("{a=\"b\"}", 1, 3), ("{c=\"d\"}", 1, 5)]).fingerprint());
    }

    #[test]
    fn cuts_change_with_what_is_hidden() {
        let day = |n: i64| Timestamp::from_secs(n * 86_400);
        let rules = rules(30, &[("{a=\"b\"}", 1, 10)]);
        let cut = |from, to| rules.cut(day(from), day(to), day(100));
        assert_eq!(cut(95, 96), Some(0));
        assert_eq!(cut(90, 91), Some(0));
        assert_eq!(cut(89, 91), None);
        let (short, all) = (cut(80, 81), cut(60, 61));
        assert!(short.is_some() && short != Some(0) && all.is_some() && all != short);
        assert_eq!(cut(85, 86), short);
        assert_eq!(Retention::forever().cut(day(1), day(2), day(9)), Some(0));
    }

    #[test]
    fn a_bad_selector_is_named() {
        let stream = StreamRetention { selector: "{a=}".into(), priority: 1, period: Period::days(1) };
        let limits = Limits { retention_stream: vec![stream], ..Limits::default() };
        let error = Retention::new(&limits).unwrap_err().to_string();
        assert!(error.starts_with("retention_stream[0].selector '{a=}': "), "{error}");
    }
}
