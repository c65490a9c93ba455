//! Demotion: the choice of labels whose values are stored as structured metadata.
//!
//! A demoted label stays on its stream with the value [`DEMOTED_VALUE`]. Except for [`Cardinality`], the choice depends
//! only on the labels and the limits, so all distributors make the same one.

use skald_limits::{DemoteLabels, Limits};
use skald_logql::label_names;
use skald_model::{DEMOTED_VALUE, Labels, SERVICE_NAME_LABEL, Timestamp};

use crate::cardinality::Cardinality;

/// Last words of label names that are commonly selected by and have few values, as in `k8s_namespace_name`.
const WELL_KNOWN: [&str; 17] = [
    "app",
    "application",
    "cluster",
    "component",
    "container",
    "deployment",
    "env",
    "environment",
    "host",
    "hostname",
    "index",
    "job",
    "level",
    "namespace",
    "region",
    "service",
    "team",
];

/// Last words of label names that commonly have many values.
const DYNAMIC: [&str; 16] = [
    "addr", "address", "filename", "hash", "id", "instance", "ip", "path", "pid", "pod", "port", "time", "uid", "url",
    "user", "uuid",
];

/// A value with this many digits is probably an identifier, an address or a time.
const IDENTIFIER_DIGITS: usize = 6;

/// The demotion settings of one tenant.
#[derive(Clone, Copy, Debug)]
pub struct Demotion<'l>(&'l Limits);

impl<'l> Demotion<'l> {
    /// Uses the settings in `limits`.
    pub fn new(limits: &'l Limits) -> Self {
        Self(limits)
    }

    /// Returns whether demotion can bring `labels` within `max_label_names_per_series`.
    pub fn fixes_names(self, labels: &Labels) -> bool {
        let counted = || labels.iter().filter(|&(name, _)| name != SERVICE_NAME_LABEL);
        let names_max = self.0.max_label_names_per_series as usize;
        let excess = counted().count().saturating_sub(names_max);
        counted().filter(|(name, _)| !self.is_exempt(name)).count() <= names_max
            && !exceeds(excess, self.0.max_structured_metadata_entries_count as usize)
    }

    /// Returns whether demotion can store a label whose value exceeds `max_label_value_length`.
    pub fn fixes_value(self, name: &str, value: &str) -> bool {
        self.is_exempt(name) && !exceeds(name.len() + value.len(), self.0.max_structured_metadata_size.as_usize())
    }

    /// Returns whether a setting other than `max_values` may demote this label of a stream with `count` labels.
    pub fn may_demote(self, name: &str, value: &str, count: usize) -> bool {
        let is_over_limit = exceeds(count, self.0.max_label_names_per_series as usize)
            || exceeds(value.len(), self.0.max_label_value_length as usize);
        // A client's own `DEMOTED_VALUE` is demoted for every tenant, because queries look for its value in the rows.
        value == DEMOTED_VALUE || self.is_listed(name) || (self.0.demote_labels.over_limit && is_over_limit)
    }

    /// Returns the labels to store for a valid stream, or `None` if no label is demoted. `dynamic` has the tenant's
    /// counts, if `max_values` is set, and the timestamp of the stream's newest line.
    pub fn apply(self, labels: &Labels, mut dynamic: Option<(&mut Cardinality, Timestamp)>) -> Option<Labels> {
        let settings = &self.0.demote_labels;
        if dynamic.is_none() && !labels.iter().any(|(name, value)| self.may_demote(name, value, labels.len())) {
            return None;
        }
        let mut pairs: Vec<_> = labels.iter().collect();
        for (name, value) in pairs.iter_mut().filter(|(name, _)| self.is_demotable(name)) {
            let is_demoted = self.is_listed(name)
                || (settings.over_limit && exceeds(value.len(), self.0.max_label_value_length as usize))
                || dynamic.as_mut().is_some_and(|(counts, newest)| counts.count_value(name, value, *newest));
            if is_demoted {
                *value = DEMOTED_VALUE;
            }
        }
        if settings.over_limit {
            self.demote_excess(&mut pairs);
        }
        let stored = pairs.iter().any(|&(_, value)| value == DEMOTED_VALUE).then(|| Labels::from_pairs(pairs));
        if let Some((counts, _)) = dynamic {
            counts.count_stream(stored.as_ref().unwrap_or(labels));
        }
        stored
    }

    /// Demotes the least useful labels until the others are within `max_label_names_per_series`.
    fn demote_excess(self, pairs: &mut [(&str, &str)]) {
        let is_counted = |&(name, value): &(&str, &str)| name != SERVICE_NAME_LABEL && value != DEMOTED_VALUE;
        let counted = pairs.iter().filter(|pair| is_counted(pair)).count();
        let names_max = self.0.max_label_names_per_series as usize;
        if !exceeds(counted, names_max) {
            return;
        }
        let mut candidates: Vec<_> =
            pairs.iter_mut().filter(|pair| is_counted(pair) && self.is_demotable(pair.0)).collect();
        candidates.sort_by_cached_key(|pair| (Rank::of(pair.0, pair.1), pair.0.len(), pair.0));
        candidates.into_iter().rev().take(counted - names_max).for_each(|pair| pair.1 = DEMOTED_VALUE);
    }

    /// Returns whether the label `name` is demoted rather than rejected when it exceeds a limit.
    fn is_exempt(self, name: &str) -> bool {
        (self.0.demote_labels.over_limit || self.is_listed(name)) && self.is_demotable(name)
    }

    fn is_listed(self, name: &str) -> bool {
        self.0.demote_labels.names.iter().any(|listed| listed == name)
    }

    fn is_demotable(self, name: &str) -> bool {
        DemoteLabels::is_demotable(name, &self.0.enforced_labels)
    }
}

/// The use of a label for selecting streams, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    WellKnown,
    Ordinary,
    Dynamic,
}

impl Rank {
    fn of(name: &str, value: &str) -> Self {
        let word = name.strip_suffix("_name").unwrap_or(name).rsplit('_').next().unwrap_or_default();
        let is_in = |words: &[&str]| words.iter().any(|known| known.eq_ignore_ascii_case(word));
        if is_in(&WELL_KNOWN) {
            Self::WellKnown
        } else if is_in(&DYNAMIC) || value.bytes().filter(u8::is_ascii_digit).count() >= IDENTIFIER_DIGITS {
            Self::Dynamic
        } else {
            Self::Ordinary
        }
    }
}

/// Returns whether `count` exceeds `limit`, where 0 means unlimited.
fn exceeds(count: usize, limit: usize) -> bool {
    limit > 0 && count > limit
}

/// Returns the name under which metadata is stored if a demoted label takes its `name`. It is the name that queries
/// show for metadata beside a label of the same name, renamed further while it `is_taken`.
pub fn displaced_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut name = label_names::renamed(name);
    while is_taken(&name) {
        name = label_names::renamed(&name);
    }
    name
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn demoted_labels() {
        const TWO: &str = "{max_label_names_per_series: 2, enforced_labels: [zz]}";
        const SHORT: &str = "{max_label_value_length: 3}";
        const LISTED: &str = "{demote_labels: {names: [pod, ip]}}";
        // (limits, labels, the demoted names)
        for (limits, labels, expect) in [
            ("{}", "a=1 pod=2", ""),
            ("{}", "a=__demoted__ service_name=__demoted__ b=1", "a service_name"),
            (LISTED, "a=1 pod=2", "pod"),
            (SHORT, "a=123 b=1234", "b"),
            (TWO, "a=1 b=2 service_name=s", ""),
            (TWO, "b=1 a=2 c=3", "c"),
            (TWO, "aaa=1 b=2 c=3", "aaa"),
            (TWO, "a=1 b=2 k8s_namespace_name=n container=c", "a b"),
            (TWO, "ip=1 container_id=2 colour=red flavour=mint", "container_id ip"),
            (TWO, "a=20261226 colour=red flavour=mint", "a"),
            (TWO, "app=1 __own__=2 zz=3", "app"),
        ] {
            let limits: Limits = yaml_serde::from_str(limits).unwrap();
            let labels = Labels::from_pairs(labels.split(' ').filter_map(|pair| pair.split_once('=')));
            let stored = Demotion::new(&limits).apply(&labels, None);
            let is_expected = |name| expect.split(' ').any(|demoted| demoted == name);
            let pairs =
                labels.iter().map(|(name, value)| (name, if is_expected(name) { DEMOTED_VALUE } else { value }));
            assert_eq!(stored, (!expect.is_empty()).then(|| Labels::from_pairs(pairs)), "{labels}");
        }
    }

    #[test]
    fn displaced_metadata_gets_the_first_free_name() {
        assert_eq!(displaced_name("pod", |_| false), "pod_extracted");
        assert_eq!(displaced_name("pod", |name| name == "pod_extracted"), "pod_extracted_extracted");
    }

    /// No label passes `max_values`, but together they make 256,000 streams.
    #[test]
    fn streams_stay_below_their_limit() {
        let limits: Limits = yaml_serde::from_str("{demote_labels: {max_values: 100}}").unwrap();
        for distributors in [1, 3] {
            let mut counts: Vec<_> = (0..distributors).map(|_| Cardinality::default()).collect();
            let (mut streams, mut last) = (HashSet::new(), None);
            for i in 0..20_000u64 {
                let (random, now) = (crate::line_id::mix(i, 0), Timestamp(i as i64));
                let pairs =
                    [("a", random % 40), ("b", (random >> 16) % 40), ("c", (random >> 32) % 80), ("env", i % 2)];
                let labels = Labels::from_pairs(pairs.map(|(name, value)| (name, value.to_string())));
                let counts = &mut counts[i as usize % distributors];
                counts.refresh(&limits, distributors, now);
                last = Demotion::new(&limits).apply(&labels, Some((counts, now)));
                streams.insert(last.clone().unwrap_or(labels));
            }
            assert!((streams.len() as u64) < limits.max_global_streams_per_user, "{} streams", streams.len());
            assert_eq!(last.unwrap().get("env"), Some("1"));
        }
    }
}
