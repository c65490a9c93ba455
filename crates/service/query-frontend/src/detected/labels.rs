//! Detected labels: stream labels that are useful for browsing logs.

use std::collections::{BTreeMap, BTreeSet};

use crate::streams::StreamSizes;

/// Labels that are always shown, because users look for them.
const ALWAYS: [&str; 4] = ["cluster", "namespace", "instance", "pod"];

/// Returns the cardinality of each label of `streams`, omitting labels whose values are all identifiers.
pub(crate) fn labels(streams: &StreamSizes) -> BTreeMap<&str, usize> {
    let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, value) in streams.keys().flat_map(|labels| labels.iter()) {
        values.entry(name).or_default().insert(value);
    }
    values.retain(|name, values| ALWAYS.contains(name) || !only_identifiers(values));
    values.into_iter().map(|(name, values)| (name, values.len())).collect()
}

/// Returns whether every value is a UUID or a number. A label with only 0 and 1 is a flag, not an identifier.
fn only_identifiers(values: &BTreeSet<&str>) -> bool {
    let flag = values.iter().all(|value| matches!(*value, "0" | "1"));
    !flag && values.iter().all(|value| value.parse::<f64>().is_ok() || is_uuid(value))
}

fn is_uuid(value: &str) -> bool {
    let dash = |at| matches!(at, 8 | 13 | 18 | 23);
    value.len() == 36
        && value.bytes().enumerate().all(|(at, b)| if dash(at) { b == b'-' } else { b.is_ascii_hexdigit() })
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;

    #[test]
    fn identifiers_are_left_out() {
        let stream = |pairs: &[(&str, &str)]| (Labels::from_pairs(pairs.iter().copied()), (1, 1));
        let uuid = "6ba7b810-9dad-11d1-80b4-00c04fd430c8";
        let streams = StreamSizes::from([
            stream(&[("app", "a"), ("id", uuid), ("pid", "17"), ("pod", "1"), ("leader", "0")]),
            stream(&[("app", "b"), ("id", "9"), ("pid", "18"), ("leader", "1")]),
            stream(&[("app", "b"), ("mixed", "9")]),
            stream(&[("app", "b"), ("mixed", "x")]),
        ]);
        let expect = BTreeMap::from([("app", 2), ("leader", 2), ("mixed", 2), ("pod", 1)]);
        assert_eq!(labels(&streams), expect);
    }
}
