//! Cached ranges of steps, and the gaps between them. Pure.

use std::{collections::HashMap, time::Duration};

use bytes::Bytes;
use prost::Message;
use skald_model::{
    TimeSet,
    varint::{self, Reader},
};
use skald_wire::pb;

use super::{
    reach::Reach,
    validity::{Revalidation, Validators},
};
use crate::dispatch::split::StepSplit;

/// The first byte of an encoded entry.
const VERSION: u8 = 3;

/// Maximum age of the results that a rewritten cache entry takes over. They hold labels and values of lines, and the
/// tiers count an entry's age from its last write.
pub const RESULT_REWRITE_AGE_MAX: Duration = Duration::from_hours(2);

/// Cached result for consecutive steps of one split.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Extent {
    pub(crate) steps: StepSplit,
    pub(crate) result: pb::MetricOutcome,
}

/// The cache entry of one split.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Extents {
    /// Valid for all extents.
    validators: Validators,
    /// Ascending and disjoint.
    extents: Vec<Extent>,
    /// No extent was computed before this time.
    begun_ns: i64,
}

impl Extents {
    /// Decodes a cache entry. A malformed entry counts as empty.
    pub(crate) fn decode(bytes: &Bytes) -> Self {
        decode(bytes).unwrap_or_default()
    }

    /// Encodes the extents as a cache entry.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = vec![VERSION];
        self.validators.encode(&mut out);
        varint::put_u64(&mut out, self.extents.len() as u64);
        for extent in &self.extents {
            varint::put_i64(&mut out, extent.steps.start_ns);
            varint::put_i64(&mut out, extent.steps.end_ns);
            varint::put_bytes(&mut out, &extent.result.encode_to_vec());
        }
        varint::put_i64(&mut out, self.begun_ns);
        out.into()
    }

    /// Returns whether the results are too old to be written again.
    pub(crate) fn is_old(&self, now_ns: i64) -> bool {
        Duration::from_nanos(now_ns.abs_diff(self.begun_ns)) >= RESULT_REWRITE_AGE_MAX
    }

    pub(crate) fn drop_sums(&mut self, times: &TimeSet) {
        self.validators.drop_sums(times);
    }

    /// Begins the entry anew if it is empty, or too old to be written again. Returns true if it did.
    pub(crate) fn restart_if_old(&mut self, validators: Validators, now_ns: i64) -> bool {
        if !self.is_old(now_ns) && !self.extents.is_empty() {
            return false;
        }
        *self = Self { validators, extents: Vec::new(), begun_ns: now_ns };
        true
    }

    /// Drops the steps whose rows may have changed, given the `validators` of a lookup.
    pub(crate) fn revalidate(&mut self, validators: &Validators, reach: &Reach, step_ns: i64) -> Revalidation {
        let extents = &mut self.extents;
        self.validators.revalidate(validators, |unchanged| {
            let times = reach.steps_reading_only(unchanged);
            for extent in std::mem::take(extents) {
                let valid = times
                    .ranges()
                    .iter()
                    .filter_map(|(from, to)| steps_within(extent.steps, from.0, to.0 - 1, step_ns));
                let valid: Vec<StepSplit> = valid.collect();
                if valid == [extent.steps] {
                    extents.push(extent);
                } else {
                    extents.extend(valid.into_iter().map(|steps| Extent { steps, result: cut(&extent.result, steps) }));
                }
            }
            reach.times_of(extents.iter().map(|extent| extent.steps))
        })
    }

    /// Divides the requested steps into cached results and gaps to compute, both ascending.
    pub(crate) fn lookup(&self, requested: StepSplit, step_ns: i64) -> (Vec<Extent>, Vec<StepSplit>) {
        let mut cached = Vec::new();
        let mut gaps = Vec::new();
        let mut next = requested.start_ns;
        for extent in &self.extents {
            let start_ns = extent.steps.start_ns.max(next);
            let end_ns = extent.steps.end_ns.min(requested.end_ns);
            if start_ns > end_ns {
                continue;
            }
            if next < start_ns {
                gaps.push(StepSplit { start_ns: next, end_ns: start_ns - step_ns });
            }
            let steps = StepSplit { start_ns, end_ns };
            cached.push(Extent { steps, result: cut(&extent.result, steps) });
            next = end_ns + step_ns;
        }
        if next <= requested.end_ns {
            gaps.push(StepSplit { start_ns: next, end_ns: requested.end_ns });
        }
        (cached, gaps)
    }

    /// Adds an extent, unless it overlaps a cached one. Adjacent extents are joined.
    pub(crate) fn insert(&mut self, extent: Extent, step_ns: i64) {
        let overlaps = |e: &Extent| e.steps.start_ns <= extent.steps.end_ns && extent.steps.start_ns <= e.steps.end_ns;
        if self.extents.iter().any(overlaps) {
            return;
        }
        let at = self.extents.partition_point(|e| e.steps.start_ns < extent.steps.start_ns);
        self.extents.insert(at, extent);
        let mut joined: Vec<Extent> = Vec::with_capacity(self.extents.len());
        for extent in self.extents.drain(..) {
            match joined.last_mut() {
                Some(last) if last.steps.end_ns + step_ns == extent.steps.start_ns => {
                    last.steps.end_ns = extent.steps.end_ns;
                    append(&mut last.result, extent.result);
                }
                _ => joined.push(extent),
            }
        }
        self.extents = joined;
    }
}

fn decode(bytes: &Bytes) -> Option<Extents> {
    let mut reader = Reader::new(bytes);
    if reader.u8()? != VERSION {
        return None;
    }
    let validators = Validators::decode(&mut reader)?;
    let extents = (0..reader.count()?).map(|_| {
        let steps = StepSplit { start_ns: reader.i64()?, end_ns: reader.i64()? };
        let result = pb::MetricOutcome::decode(reader.bytes()?).ok()?;
        Some(Extent { steps, result })
    });
    let extents = extents.collect::<Option<_>>()?;
    Some(Extents { validators, extents, begun_ns: reader.i64()? })
}

/// Returns the `steps` in `first_ns..=last_ns`, if there are any.
fn steps_within(steps: StepSplit, first_ns: i64, last_ns: i64, step_ns: i64) -> Option<StepSplit> {
    if first_ns > steps.end_ns || last_ns < steps.start_ns {
        return None;
    }
    let start_ns = steps.end_ns - (steps.end_ns - first_ns.max(steps.start_ns)) / step_ns * step_ns;
    let end_ns = steps.start_ns + (last_ns.min(steps.end_ns) - steps.start_ns) / step_ns * step_ns;
    (start_ns <= end_ns).then_some(StepSplit { start_ns, end_ns })
}

/// Returns the samples of `result` within `steps`.
pub(crate) fn cut(result: &pb::MetricOutcome, steps: StepSplit) -> pb::MetricOutcome {
    let (start_ms, end_ms) = (steps.start_ns.div_euclid(1_000_000), steps.end_ns.div_euclid(1_000_000));
    let series = result.series.iter().filter_map(|series| {
        let from = series.timestamps_ms.partition_point(|&t| t < start_ms);
        let to = series.timestamps_ms.partition_point(|&t| t <= end_ms);
        (from < to).then(|| pb::MetricSeries {
            labels: series.labels.clone(),
            timestamps_ms: series.timestamps_ms[from..to].to_vec(),
            values: series.values[from..to].to_vec(),
        })
    });
    pb::MetricOutcome { scalar: result.scalar, series: series.collect() }
}

/// Appends later samples.
pub(crate) fn append(result: &mut pb::MetricOutcome, later: pb::MetricOutcome) {
    result.scalar |= later.scalar;
    let mut positions: HashMap<Bytes, usize> =
        result.series.iter().enumerate().map(|(position, series)| (series.labels.clone(), position)).collect();
    for series in later.series {
        // `label_replace` can make series equal. They stay apart, so that the samples of each are ascending.
        match positions.remove(&series.labels) {
            Some(position) => {
                let existing = &mut result.series[position];
                existing.timestamps_ms.extend(series.timestamps_ms);
                existing.values.extend(series.values);
            }
            None => result.series.push(series),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: i64 = 1_000_000;

    /// Steps in milliseconds, ten apart; the value of a step is its time.
    fn extent(start: i64, end: i64) -> Extent {
        let times: Vec<i64> = (start..=end).step_by(10).collect();
        let values = times.iter().map(|&t| t as f64).collect();
        let series = pb::MetricSeries { labels: Bytes::new(), timestamps_ms: times, values };
        let result = pb::MetricOutcome { scalar: false, series: vec![series] };
        Extent { steps: steps(start, end), result }
    }

    fn steps(start: i64, end: i64) -> StepSplit {
        StepSplit { start_ns: start * MS, end_ns: end * MS }
    }

    fn in_ms(splits: impl IntoIterator<Item = StepSplit>) -> Vec<(i64, i64)> {
        splits.into_iter().map(|s| (s.start_ns / MS, s.end_ns / MS)).collect()
    }

    #[test]
    fn cached_and_missing_steps() {
        let mut extents = Extents::default();
        extents.insert(extent(100, 120), 10 * MS);
        extents.insert(extent(150, 160), 10 * MS);
        // (requested, cached, missing)
        type Case<'a> = ((i64, i64), &'a [(i64, i64)], &'a [(i64, i64)]);
        let table: &[Case<'_>] = &[
            ((100, 120), &[(100, 120)], &[]),
            ((110, 110), &[(110, 110)], &[]),
            ((80, 200), &[(100, 120), (150, 160)], &[(80, 90), (130, 140), (170, 200)]),
            ((130, 140), &[], &[(130, 140)]),
            ((120, 150), &[(120, 120), (150, 150)], &[(130, 140)]),
            ((0, 50), &[], &[(0, 50)]),
        ];
        for ((start, end), cached, missing) in table {
            let (got, gaps) = extents.lookup(steps(*start, *end), 10 * MS);
            assert_eq!(in_ms(got.iter().map(|e| e.steps)), *cached, "{start} {end}");
            assert_eq!(in_ms(gaps), *missing, "{start} {end}");
            for extent in got {
                let times = &extent.result.series[0].timestamps_ms;
                let ends = (extent.steps.start_ns / MS, extent.steps.end_ns / MS);
                assert_eq!((times[0], times[times.len() - 1]), ends);
            }
        }
    }

    #[test]
    fn equal_series_keep_their_samples() {
        let mut extents = Extents::default();
        for mut extent in [extent(100, 110), extent(120, 150)] {
            extent.result.series.extend_from_within(..);
            extents.insert(extent, 10 * MS);
        }
        let (cached, _) = extents.lookup(steps(110, 130), 10 * MS);
        let mut times: Vec<_> = cached[0].result.series.iter().flat_map(|s| s.timestamps_ms.clone()).collect();
        times.sort_unstable();
        assert_eq!(times, [110, 110, 120, 120, 130, 130]);
    }

    /// Validators with the same fingerprint for all times but the nanosecond `changed`.
    fn validators(changed: i64) -> Validators {
        let validators = [(i64::MIN, changed), (changed + 1, i64::MAX)];
        let validators = validators
            .map(|(from_ns, to_ns)| pb::Stamp {
                from_ns,
                to_ns,
                fingerprint: 7,
                is_sum: false,
                has_arrivals: Some(false),
            })
            .into();
        let outcome = pb::FreshnessOutcome { stamps: Some(pb::Stamps { stamps: validators }), ..Default::default() };
        Validators::of(&[vec![outcome]])
    }

    #[test]
    fn exactly_the_steps_that_read_a_changed_time_go() {
        // The length and the offset of each range.
        let queries: [&[(i64, i64)]; 5] = [
            &[(10 * MS, 0)],
            &[(25 * MS, 0)],
            &[(25 * MS, -20 * MS)],
            &[(5 * MS, 20 * MS)],
            &[(5 * MS, 0), (10 * MS, 30 * MS)],
        ];
        for ranges in queries {
            for changed in (70..190).step_by(5).flat_map(|ms: i64| ms * MS - 1..=ms * MS + 1) {
                let mut extents = Extents { validators: validators(0), extents: vec![extent(100, 160)], begun_ns: 0 };
                assert!(extents.revalidate(&validators(changed), &Reach::of_ranges(ranges), 10 * MS).has_changed);
                let kept = extents.extents.iter().flat_map(|extent| extent.result.series[0].timestamps_ms.clone());
                let mut expected: Vec<i64> = (100..=160).step_by(10).collect();
                expected.retain(|ms| {
                    ranges.iter().all(|&(range, offset)| !(0..range).contains(&(ms * MS - offset - changed)))
                });
                assert_eq!(kept.collect::<Vec<_>>(), expected, "{ranges:?} {changed}");
            }
        }
    }

    #[test]
    fn neighbours_join_and_entries_round_trip() {
        let mut extents = Extents { validators: validators(0), extents: Vec::new(), begun_ns: 7 };
        extents.insert(extent(130, 140), 10 * MS);
        extents.insert(extent(100, 120), 10 * MS);
        extents.insert(extent(160, 160), 10 * MS);
        // An overlapping extent is ignored.
        extents.insert(extent(140, 150), 10 * MS);
        assert_eq!(extents.extents, [extent(100, 140), extent(160, 160)]);
        assert_eq!(Extents::decode(&extents.encode()), extents);
        let truncated = extents.encode().slice(..extents.encode().len() - 1);
        assert_eq!(Extents::decode(&truncated), Extents::default());
        for broken in [&b""[..], b"\x07", b"\x03\x05\x01"] {
            assert_eq!(Extents::decode(&Bytes::from_static(broken)), Extents::default());
        }
    }
}
