//! Detection of labels with too many values.
//!
//! Values are counted per hour of the clock, so all distributors forget at the same time and mostly agree.

use std::{
    collections::{HashMap, HashSet},
    mem,
};

use skald_limits::Limits;
use skald_model::{Labels, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

const HOUR_NS: i64 = 3600 * 1_000_000_000;

/// Hours for which a label stays demoted after it last had many values. A quiet night does not end a demotion.
const DEMOTED_HOURS: i64 = 24;

/// Maximum number of tracked label names. Further names are not counted until others are forgotten.
const NAMES_MAX: usize = 1000;

/// The new streams of an hour may use one in this many of `max_global_streams_per_user` before a label is demoted. The
/// rest is for the streams of the previous hour, and for those that demotion creates.
const STREAM_LIMIT_SHARE: u64 = 3;

/// Each demotion in an hour halves the number of new streams until the next one, at most this many times.
const HALVINGS_MAX: u32 = 3;

/// The label values and streams that one distributor has recently seen of one tenant.
#[derive(Debug, Default)]
pub struct Cardinality {
    /// `demote_labels.max_values`.
    values_max: usize,
    /// `max_global_streams_per_user`.
    stream_limit: u64,
    distributors: u64,
    hour: i64,
    names: HashMap<String, Name>,
    /// Hashes of the streams since the start of the hour or the last demotion.
    streams: HashSet<u64>,
    halvings: u32,
}

/// The newest timestamp of each value, by the hash of the value.
type Values = HashMap<u64, Timestamp>;

#[derive(Debug, Default)]
struct Name {
    /// Values in this hour.
    values: Values,
    demoted: Option<Demoted>,
}

#[derive(Debug)]
struct Demoted {
    since_hour: i64,
    /// The last hour with at least `values_min` values.
    renewed_hour: i64,
    values_min: usize,
    /// Values that were stored as labels before the demotion. Kept for at least an hour, for retries.
    earlier: Values,
}

impl Cardinality {
    /// Applies the current limits and removes expired counts. Call it before each push. A change of the limits
    /// forgets everything.
    pub fn refresh(&mut self, limits: &Limits, distributors: usize, now: Timestamp) {
        let (values_max, stream_limit) = (limits.demote_labels.max_values as usize, limits.max_global_streams_per_user);
        if (values_max, stream_limit) != (self.values_max, self.stream_limit) {
            *self = Self { values_max, stream_limit, ..Self::default() };
        }
        self.distributors = distributors as u64;
        let hour = now.as_nanos().div_euclid(HOUR_NS);
        if hour > self.hour {
            (self.hour, self.streams, self.halvings) = (hour, HashSet::new(), 0);
            self.names.retain(|_, name| name.start_hour(hour));
        }
    }

    /// Counts a value of a stream whose newest line is at `newest`. Returns whether the label is demoted.
    pub(crate) fn count_value(&mut self, name: &str, value: &str, newest: Timestamp) -> bool {
        if !self.names.contains_key(name) && self.names.len() < NAMES_MAX {
            self.names.insert(name.to_owned(), Name::default());
        }
        let Some(name) = self.names.get_mut(name) else { return false };
        name.count(xxh3_64(value.as_bytes()), newest, self.values_max, self.hour)
    }

    /// Counts a stream as it is stored. If there are too many, demotes the label with the most values. This catches
    /// labels that multiply the streams although each has few values.
    pub(crate) fn count_stream(&mut self, labels: &Labels) {
        if self.stream_limit == 0 {
            return;
        }
        self.streams.insert(labels.hash64());
        // Each distributor may be seeing different streams.
        let share = self.stream_limit / STREAM_LIMIT_SHARE / self.distributors.max(1);
        if self.streams.len() as u64 <= (share >> self.halvings).max(1) {
            return;
        }
        self.streams.clear();
        self.halvings = (self.halvings + 1).min(HALVINGS_MAX);
        let candidates = self.names.iter_mut().filter(|(_, name)| name.demoted.is_none() && name.values.len() > 1);
        if let Some((_, name)) = candidates.max_by_key(|(text, name)| (name.values.len(), *text)) {
            name.demote(self.hour);
        }
    }
}

impl Name {
    fn count(&mut self, value: u64, newest: Timestamp, values_max: usize, hour: i64) -> bool {
        let Some(demoted) = &mut self.demoted else {
            if self.values.len() >= values_max && !self.values.contains_key(&value) {
                self.demote(hour);
                return true;
            }
            self.values.entry(value).and_modify(|at| *at = newest.max(*at)).or_insert(newest);
            return false;
        };
        if demoted.renewed_hour < hour {
            self.values.insert(value, newest);
            if self.values.len() >= demoted.values_min {
                (demoted.renewed_hour, self.values) = (hour, Values::new());
            }
        }
        // Without newer lines this may be a retry, which must go to the same stream to be recognised as a duplicate.
        demoted.earlier.get(&value).is_none_or(|&stored| newest > stored)
    }

    fn demote(&mut self, hour: i64) {
        let earlier = mem::take(&mut self.values);
        // Half as many values renew the demotion, so that a label near the threshold does not change back and forth.
        let values_min = (earlier.len() / 2).max(2);
        self.demoted = Some(Demoted { since_hour: hour, renewed_hour: hour, values_min, earlier });
    }

    /// Forgets the values of the last hour. Returns whether the label is still demoted.
    fn start_hour(&mut self, hour: i64) -> bool {
        self.values = Values::new();
        let Some(demoted) = &mut self.demoted else { return false };
        if hour > demoted.since_hour + 1 {
            demoted.earlier = Values::new();
        }
        hour <= demoted.renewed_hour + DEMOTED_HOURS
    }
}

#[cfg(test)]
mod tests {
    use skald_limits::DemoteLabels;

    use super::*;

    fn limits(max_values: u32) -> Limits {
        Limits { demote_labels: DemoteLabels { max_values, ..DemoteLabels::default() }, ..Limits::default() }
    }

    #[test]
    fn a_label_is_demoted_renewed_and_forgotten() {
        let mut cardinality = Cardinality::default();
        // (max_values, hour, values, timestamp of their lines, the demoted ones)
        for (max_values, hour, values, newest, expect) in [
            (4, 1, "abcdabcd", 1, ""),
            (4, 2, "efghij", 2, "ij"),
            // A retry gets the same result, and newer lines are demoted.
            (4, 3, "efghij", 2, "ij"),
            (4, 3, "ef", 3, "ef"),
            (4, 4, "e", 2, "e"),
            (4, 27, "kl", 4, "kl"),
            (4, 51, "m", 5, "m"),
            (4, 52, "mnopq", 6, "q"),
            (9, 52, "r", 7, ""),
        ] {
            cardinality.refresh(&limits(max_values), 1, Timestamp(hour * HOUR_NS));
            let is_demoted = |value: &char| cardinality.count_value("pod", &value.to_string(), Timestamp(newest));
            assert_eq!(values.chars().filter(is_demoted).collect::<String>(), expect, "hour {hour}: {values}");
        }
    }

    #[test]
    fn the_state_is_bounded() {
        let mut cardinality = Cardinality::default();
        cardinality.refresh(&limits(5), 1, Timestamp(0));
        for i in 0..20_000 {
            cardinality.count_value(&format!("name{}", i % 2000), &i.to_string(), Timestamp(0));
            cardinality.count_stream(&Labels::from_pairs([("id", i.to_string())]));
        }
        let values = |name: &Name| name.values.len() + name.demoted.as_ref().map_or(0, |d| d.earlier.len());
        assert_eq!((cardinality.names.len(), cardinality.names.values().map(values).max()), (NAMES_MAX, Some(5)));
        assert!(cardinality.streams.len() < 5000);
    }
}
