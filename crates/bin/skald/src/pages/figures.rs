//! The figures of status pages that come from the metrics of this process.

use std::collections::BTreeMap;

/// Sums the series of `metric` in the text of `/metrics` by the values of `label`.
pub(super) fn sums_by<'a>(metrics: &'a str, metric: &str, label: &str) -> BTreeMap<&'a str, f64> {
    let sample = |line: &'a str| {
        let (labels, number) = line.strip_prefix(metric)?.strip_prefix('{')?.rsplit_once("} ")?;
        let value =
            labels.split(',').find_map(|pair| pair.strip_prefix(label)?.strip_prefix("=\"")?.strip_suffix('"'))?;
        Some((value, number.parse::<f64>().ok()?))
    };
    let mut sums = BTreeMap::new();
    for (value, number) in metrics.lines().filter_map(sample) {
        *sums.entry(value).or_default() += number;
    }
    sums
}

pub(super) fn size(bytes: f64) -> String {
    match [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "KB")].into_iter().find(|(unit, _)| bytes >= *unit) {
        Some((unit, name)) => format!("{:.1} {name}", bytes / unit),
        None => format!("{bytes} B"),
    }
}
