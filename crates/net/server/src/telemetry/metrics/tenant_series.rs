//! The limit on series that name a tenant. It works on the encoded text, and so covers the metrics of every service.
//!
//! Tenants keep their series in the order in which they first appeared, so the same ones are named at every scrape. The
//! series of the others are added up, so sums over all tenants stay right. A tenant without series loses its place.

use std::collections::{BTreeMap, HashMap};

const TENANT_LABELS: [&str; 2] = ["tenant", "user"];
/// Labels whose values tenants choose. They would leave the sums unbounded.
const CHOSEN_LABELS: [&str; 2] = ["rule", "rule_group"];
/// The value of both kinds of labels in a sum.
const OTHER: &str = "__other__";

pub(super) struct TenantSeries {
    series_max: usize,
    /// The position of each tenant in the order of appearance.
    ranks: HashMap<String, usize>,
    next_rank: usize,
    /// The sums of counters at the last scrape, by series.
    counters: HashMap<String, CounterSum>,
}

/// A sum of counters. It must not fall when a tenant leaves it, which would look like a restart of the process.
#[derive(Clone, Copy, Default)]
struct CounterSum {
    current: f64,
    /// The part of the tenants that have left the sum.
    departed: f64,
}

/// A line of the text that names a tenant.
struct Sample<'a> {
    name: &'a str,
    labels: Vec<(&'a str, &'a str)>,
    tenant: &'a str,
    value: f64,
}

impl TenantSeries {
    pub(super) fn new(series_max: usize) -> Self {
        Self { series_max, ranks: HashMap::new(), next_rank: 0, counters: HashMap::new() }
    }

    /// Applies the limit to OpenMetrics `text`.
    pub(super) fn limit(&mut self, text: String) -> String {
        let previous = std::mem::take(&mut self.counters);
        let Some(first_unnamed) = self.first_unnamed(&text) else { return text };
        let mut out = String::new();
        let mut sums: Vec<(String, f64)> = Vec::new();
        for line in text.lines() {
            // A comment ends the samples of a metric.
            if line.starts_with('#') {
                for (series, sum) in sums.drain(..) {
                    let sum = self.with_departed(&series, sum, &previous);
                    out.push_str(&format!("{series} {sum}\n"));
                }
            }
            match Sample::parse(line)
                .filter(|sample| sample.tenant == OTHER || self.ranks[sample.tenant] >= first_unnamed)
            {
                Some(sample) => sample.add_to(&mut sums),
                None => out.extend([line, "\n"]),
            }
        }
        out
    }

    /// Adds the part of departed tenants to `sum`, if `series` is a counter.
    fn with_departed(&mut self, series: &str, sum: f64, previous: &HashMap<String, CounterSum>) -> f64 {
        if !series.split_once('{').is_some_and(|(name, _)| name.ends_with("_total")) {
            return sum;
        }
        let before = previous.get(series).copied().unwrap_or_default();
        let departed = before.departed + (before.current - sum).max(0.0);
        self.counters.insert(series.to_owned(), CounterSum { current: sum, departed });
        sum + departed
    }

    /// Ranks the tenants of `text`, and returns the first rank that exceeds the limit.
    fn first_unnamed(&mut self, text: &str) -> Option<usize> {
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        for sample in text.lines().filter_map(Sample::parse) {
            let rank = *self.ranks.entry(sample.tenant.to_owned()).or_insert(self.next_rank);
            self.next_rank = self.next_rank.max(rank + 1);
            *counts.entry(rank).or_default() += 1;
        }
        self.ranks.retain(|_, rank| counts.contains_key(rank));
        let mut total = 0;
        for (rank, count) in counts {
            total += count;
            if total > self.series_max {
                return Some(rank);
            }
        }
        None
    }
}

impl<'a> Sample<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (name, rest) = line.split_once('{')?;
        if line.starts_with('#') {
            return None;
        }
        let (mut rest, value) = rest.rsplit_once("} ")?;
        let mut labels = Vec::new();
        while let Some((label, quoted)) = rest.split_once("=\"") {
            let end = closing_quote(quoted)?;
            labels.push((label.trim_start_matches(','), &quoted[..end]));
            rest = &quoted[end + 1..];
        }
        let tenant = labels.iter().find(|(label, _)| TENANT_LABELS.contains(label))?.1;
        Some(Self { name, labels, tenant, value: value.parse().ok()? })
    }

    fn add_to(&self, sums: &mut Vec<(String, f64)>) {
        // These are gauges such as the time of an evaluation, whose sum would mean nothing.
        if self.name.ends_with("_seconds") {
            return;
        }
        let labels = self.labels.iter().map(|&(label, value)| {
            let value = if TENANT_LABELS.contains(&label) || CHOSEN_LABELS.contains(&label) { OTHER } else { value };
            format!("{label}=\"{value}\"")
        });
        let series = format!("{}{{{}}}", self.name, Vec::from_iter(labels).join(","));
        match sums.iter_mut().find(|(known, _)| *known == series) {
            Some((_, sum)) => *sum += self.value,
            None => sums.push((series, self.value)),
        }
    }
}

fn closing_quote(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate() {
        if byte == b'"' && !is_escaped {
            return Some(at);
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &str = r#"# TYPE lines counter
lines_total{reason="x",tenant="a"} 1
lines_total{reason="x",tenant="first"} 2
lines_total{reason="x",tenant="b"} 4
lines_total{reason="y",tenant="b"} 8
# TYPE rules gauge
rules{rule_group="\",user=\"first\"} ",user="a"} 1.5
rules{rule_group="g",user="b"} 2
# TYPE last_seconds gauge
last_seconds{user="b"} 9
last_seconds{route="r"} 9
# EOF
"#;

    const LIMITED: &str = r#"# TYPE lines counter
lines_total{reason="x",tenant="first"} 2
lines_total{reason="x",tenant="__other__"} 5
lines_total{reason="y",tenant="__other__"} 8
# TYPE rules gauge
rules{rule_group="__other__",user="__other__"} 3.5
# TYPE last_seconds gauge
last_seconds{route="r"} 9
# EOF
"#;

    #[test]
    fn the_place_of_a_gone_tenant_goes_to_the_next_and_sums_never_fall() {
        let text = |samples: &[(&str, u32)]| {
            let lines = samples.iter().map(|(tenant, value)| format!("lines_total{{tenant=\"{tenant}\"}} {value}\n"));
            lines.collect::<String>() + "# EOF\n"
        };
        let scrapes: [(&[(&str, u32)], &[(&str, u32)]); 4] = [
            (&[("a", 1), ("b", 20), ("c", 300)], &[("a", 1), (OTHER, 320)]),
            (&[("c", 300), ("b", 20)], &[("b", 20), (OTHER, 320)]),
            (&[("a", 1), ("c", 305), ("b", 20)], &[("b", 20), (OTHER, 326)]),
            (&[("d", 4)], &[("d", 4)]),
        ];
        let mut series = TenantSeries::new(1);
        for (samples, expected) in scrapes {
            assert_eq!(series.limit(text(samples)), text(expected));
        }
        assert_eq!((series.ranks.len(), series.counters.len()), (1, 0));
    }

    #[test]
    fn later_tenants_are_added_up() {
        for (series_max, expected) in [(7, ALL), (2, LIMITED), (1, LIMITED)] {
            let mut series = TenantSeries::new(series_max);
            series.limit("lines_total{tenant=\"first\"} 1\n# EOF\n".to_owned());
            assert_eq!(series.limit(ALL.to_owned()), expected);
        }
    }
}
