//! Range aggregations: the samples of one window at one step.

use std::collections::BTreeMap;

use skald_logql::{
    MatchOp,
    syntax::{
        ast::{Conversion, Grouping, RangeAggregation, RangeOp},
        quote,
    },
};
use skald_model::Labels;

use super::{
    Map, Row, Vector, arrays,
    filter::{asks_for_errors, label_filter},
    log::selected,
    pipeline, quantity,
    record::Record,
};
use crate::raw_bytes;

/// A line's contribution to a range aggregation.
pub(super) struct Sample {
    pub(super) time: i64,
    /// All labels of the line.
    labels: Map,
    value: f64,
    /// An error that fails the query.
    pub(super) error: Option<&'static str>,
    /// True if the sample has an error that a filter asks for.
    is_asked: bool,
}

/// Returns the samples of the rows in any step's window, in the order of a forward log query.
pub(super) fn samples(
    range: &RangeAggregation,
    summed_by: Option<Grouping>,
    rows: &[Row],
    times: &[i64],
    lenient: bool,
) -> Vec<Sample> {
    let spreading = RangeAggregation { grouping: range.grouping.clone().or(summed_by), ..range.clone() };
    let log = &range.range.selector;
    let mut out = Vec::new();
    let mut records = Vec::new();
    let mut numbers = BTreeMap::new();
    let mut rows =
        Vec::from_iter(selected(log, rows).filter(|row| times.iter().any(|time| inside(range, row.time, *time))));
    rows.sort_by_cached_key(|row| (row.time, Labels::from_pairs(row.stream.iter()).hash64(), row.arrival));
    let asks = asks_for_errors(&range.range);
    for row in rows {
        let mut record = Record::new(row);
        if pipeline::run(&log.stages, &mut record, lenient && !asks) {
            records.extend(arrays::spread(record, &spreading));
        }
    }
    for mut record in records {
        let mut details = None;
        let bytes = matches!(range.op, RangeOp::BytesOverTime | RangeOp::BytesRate);
        let mut value = if bytes { raw_bytes::to_bytes(&record.line).len() as f64 } else { 1.0 };
        if let Some(unwrap) = &range.range.unwrap {
            let Some(text) = record.get(&unwrap.label).filter(|text| !text.is_empty()) else { continue };
            let read = match unwrap.conversion {
                Conversion::Number => quantity::number(&text),
                Conversion::Hash => Some(*numbers.entry(text.clone()).or_insert(out.len() as f64)),
                Conversion::Bytes => quantity::bytes(&text),
                Conversion::Duration | Conversion::DurationSeconds => quantity::duration(&text).map(|ns| ns / 1e9),
            };
            if read.is_none() {
                record.replace_error("SampleExtractionErr", true);
                // These details tell series apart. The generator avoids those of other conversions.
                let cause = if text.parse::<f64>().is_ok() { "value out of range" } else { "invalid syntax" };
                details = Some(format!("strconv.ParseFloat: parsing {}: {cause}", quote(&text)));
            }
            value = read.unwrap_or(0.0);
            if !unwrap.filters.iter().all(|filter| label_filter(filter, &mut record)) {
                continue;
            }
        }
        let by_error = range.grouping.as_ref().is_some_and(|g| !g.without && g.labels.iter().any(|l| l == "__error__"));
        let mut labels = record.series();
        labels.extend(details.map(|details| ("__error_details__".to_owned(), details)));
        let error = if asks || by_error { None } else { record.error };
        out.push(Sample { time: record.time, labels, value, error, is_asked: asks && record.error.is_some() });
    }
    out
}

fn inside(range: &RangeAggregation, sample: i64, step: i64) -> bool {
    let end = step - range.range.offset_ns;
    end - range.range.range_ns < sample && sample <= end
}

/// Applies a grouping to a label set. Without a grouping, all labels remain.
pub(super) fn grouped(labels: &Map, grouping: Option<&Grouping>) -> Map {
    let Some(grouping) = grouping else { return labels.clone() };
    let kept = |name: &String| grouping.labels.contains(name) != grouping.without;
    labels.iter().filter(|(name, _)| kept(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the series at one step.
pub(super) fn at(range: &RangeAggregation, samples: &[Sample], step: i64) -> Vector {
    let mut groups: BTreeMap<Map, Vec<(i64, f64)>> = BTreeMap::new();
    for sample in samples.iter().filter(|sample| inside(range, sample.time, step)) {
        let mut labels = grouped(&sample.labels, range.grouping.as_ref());
        if let Some(unwrap) = &range.range.unwrap
            && range.grouping.as_ref().is_none_or(|grouping| grouping.without)
        {
            labels.remove(&unwrap.label);
        }
        if sample.is_asked {
            let errors =
                ["__error__", "__error_details__"].into_iter().filter_map(|it| sample.labels.get_key_value(it));
            labels.extend(errors.map(|(name, value)| (name.clone(), value.clone())));
        }
        groups.entry(labels).or_default().push((sample.time, sample.value));
    }
    let end = step - range.range.offset_ns;
    groups.into_iter().map(|(labels, samples)| (labels, value(range, samples, end))).collect()
}

fn value(range: &RangeAggregation, mut samples: Vec<(i64, f64)>, end: i64) -> f64 {
    use RangeOp::*;
    samples.sort_by_key(|(time, _)| *time);
    let values: Vec<f64> = samples.iter().map(|(_, value)| *value).collect();
    let seconds = range.range.range_ns as f64 / 1e9;
    let sum = sum(&values);
    match range.op {
        CountOverTime | AbsentOverTime => values.len() as f64,
        ApproxCountDistinct => (0..values.len()).filter(|&i| !values[..i].contains(&values[i])).count() as f64,
        BytesOverTime | SumOverTime => sum,
        Rate | BytesRate => sum / seconds,
        AvgOverTime => sum / values.len() as f64,
        MinOverTime => extreme(&values, |a, b| a < b),
        MaxOverTime => extreme(&values, |a, b| a > b),
        StdvarOverTime => variance(&values),
        StddevOverTime => variance(&values).sqrt(),
        FirstOverTime => values[0],
        LastOverTime => {
            let latest = samples[samples.len() - 1].0;
            samples.iter().rev().find(|(time, _)| *time == latest).unwrap().1
        }
        QuantileOverTime => quantile(range.param.unwrap(), values),
        RateCounter => counter(&samples, end - range.range.range_ns, end) / seconds,
    }
}

/// Sums to full double precision, regardless of the order of the values.
pub(super) fn sum(values: &[f64]) -> f64 {
    let plain: f64 = values.iter().sum();
    if !plain.is_finite() {
        return plain;
    }
    // Non-overlapping parts whose exact sum is the exact sum of the values.
    let mut parts: Vec<f64> = Vec::new();
    for value in values {
        let mut x = *value;
        let mut kept = Vec::new();
        for part in parts {
            let (large, small) = if x.abs() < part.abs() { (part, x) } else { (x, part) };
            let high = large + small;
            let low = small - (high - large);
            if low != 0.0 {
                kept.push(low);
            }
            x = high;
        }
        kept.push(x);
        parts = kept;
    }
    parts.iter().sum()
}

/// Returns the minimum or maximum. The result is NaN only if there is no other value.
pub(super) fn extreme(values: &[f64], better: fn(f64, f64) -> bool) -> f64 {
    let numbers = values.iter().copied().filter(|value| !value.is_nan());
    numbers.reduce(|best, value| if better(value, best) { value } else { best }).unwrap_or(f64::NAN)
}

/// Returns the population variance.
pub(super) fn variance(values: &[f64]) -> f64 {
    // Use distances from the first value, so that equal values have zero variance however large they are.
    let distances: Vec<f64> = values.iter().map(|value| value - values[0]).collect();
    let mean = distances.iter().sum::<f64>() / values.len() as f64;
    let variance = distances.iter().map(|distance| (distance - mean).powi(2)).sum::<f64>() / values.len() as f64;
    if values.iter().any(|value| !value.is_finite()) { f64::NAN } else { variance }
}

fn quantile(q: f64, mut values: Vec<f64>) -> f64 {
    if q < 0.0 {
        return f64::NEG_INFINITY;
    }
    if q > 1.0 {
        return f64::INFINITY;
    }
    // NaN sorts first.
    values.sort_by(|a, b| b.is_nan().cmp(&a.is_nan()).then(a.partial_cmp(b).unwrap_or(std::cmp::Ordering::Equal)));
    let rank = q * (values.len() - 1) as f64;
    let (low, high) = (rank.floor() as usize, (rank.floor() as usize + 1).min(values.len() - 1));
    let weight = rank - rank.floor();
    values[low] * (1.0 - weight) + values[high] * weight
}

/// Returns the extrapolated increase of a counter between `start` and `end`.
fn counter(samples: &[(i64, f64)], start: i64, end: i64) -> f64 {
    let (first, last) = (samples[0], samples[samples.len() - 1]);
    if samples.len() < 2 || first.0 == last.0 {
        return 0.0;
    }
    let mut increase = last.1 - first.1;
    for pair in samples.windows(2) {
        if pair[1].1 < pair[0].1 {
            increase += pair[0].1;
        }
    }
    let seconds = |nanos: i64| nanos as f64 / 1e9;
    let sampled = seconds(last.0 - first.0);
    let between = sampled / (samples.len() - 1) as f64;
    let mut to_start = seconds(first.0 - start);
    let mut to_end = seconds(end - last.0);
    for gap in [&mut to_start, &mut to_end] {
        if *gap >= between * 1.1 {
            *gap = between / 2.0;
        }
    }
    if increase > 0.0 && first.1 >= 0.0 {
        let to_zero = sampled * (first.1 / increase);
        if to_zero < to_start {
            to_start = to_zero;
        }
    }
    increase * ((sampled + to_start + to_end) / sampled)
}

/// Returns the result of `absent_over_time`.
pub(super) fn absent(range: &RangeAggregation, present: &Vector) -> Vector {
    if !present.is_empty() {
        return Vec::new();
    }
    let matchers = &range.range.selector.matchers;
    let mut labels = Map::new();
    for matcher in matchers {
        let times = matchers.iter().filter(|other| other.name() == matcher.name()).count();
        if times == 1 && matcher.op() == MatchOp::Eq && !matcher.value().is_empty() {
            labels.insert(matcher.name().to_owned(), matcher.value().to_owned());
        }
    }
    vec![(labels, 1.0)]
}
