//! `topk`, `bottomk`: at each step, the k series of a group with the largest or smallest values.
//!
//! Series keep their labels. NaN ranks last. Ties go to the series whose labels sort first, so the result is
//! independent of the order in which series are found.
//!
//! There may be very many series, so they are processed one by one and only the best values so far are kept.

use std::{cmp::Ordering, collections::BTreeMap};

use skald_logql::{QueryError, syntax::ast::Grouping};

use super::{ABSENT, SeriesSet, StepSeries, TrimmedValues, groups::Groups, label_sets::compare};

/// The number of series to select per group, and from which end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    pub(super) k: usize,
    /// Whether to select the largest values instead of the smallest.
    pub(super) top: bool,
}

/// The value of a series at one step.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    value: f64,
    series: u32,
}

/// The candidates of one group at one step: the best k, and fewer than k others.
#[derive(Default)]
struct Best {
    candidates: Vec<Candidate>,
    /// The worst of the best k when they were last chosen.
    threshold: Option<Candidate>,
}

/// Selects from `input` at each of `steps` steps.
///
/// # Errors
/// The budget is exceeded.
pub(super) fn select(
    mut input: SeriesSet,
    grouping: Option<&Grouping>,
    choice: Choice,
    steps: usize,
) -> Result<Vec<StepSeries>, QueryError> {
    let mut groups = Groups::new(grouping, &input);
    let mut best: Vec<Best> = Vec::new();
    let mut values = TrimmedValues::default();
    for series in 0..input.len() {
        if !input.take(series, &mut values) {
            continue;
        }
        let group = groups.of(&input, series);
        if group * steps == best.len() {
            input.account.add(steps * size_of::<Best>())?;
            best.resize_with(best.len() + steps, Best::default);
        }
        let mut grown = 0;
        for (step, value) in values.present() {
            grown += choice.offer(&mut best[group * steps + step], Candidate { value, series }, &input);
        }
        input.account.add_small(grown)?;
    }

    let mut chosen: BTreeMap<u32, Vec<f64>> = BTreeMap::new();
    for (at, mut best) in best.into_iter().enumerate() {
        choice.cut(&mut best, &input);
        for Candidate { value, series } in best.candidates {
            chosen.entry(series).or_insert_with(|| vec![ABSENT; steps])[at % steps] = value;
        }
    }
    let labelled = |(series, values)| Ok(StepSeries { labels: input.labels_of(series)?, values });
    let mut chosen: Vec<StepSeries> = chosen.into_iter().map(labelled).collect::<Result<_, QueryError>>()?;
    chosen.sort_by_key(|series| series.labels.hash64());
    Ok(chosen)
}

impl Choice {
    /// Adds a candidate if it may be among the best. Returns the growth in bytes.
    #[inline]
    fn offer(self, best: &mut Best, candidate: Candidate, input: &SeriesSet) -> usize {
        if best.threshold.is_some_and(|threshold| self.order(candidate, threshold, input).is_gt()) {
            return 0;
        }
        let before = best.candidates.capacity();
        best.candidates.push(candidate);
        if best.candidates.len() >= self.k.saturating_mul(2) {
            self.cut(best, input);
        }
        (best.candidates.capacity() - before) * size_of::<Candidate>()
    }

    /// Keeps only the best k candidates.
    fn cut(self, best: &mut Best, input: &SeriesSet) {
        if let Some(last) = self.k.checked_sub(1)
            && best.candidates.len() > self.k
        {
            let (_, worst, _) = best.candidates.select_nth_unstable_by(last, |a, b| self.order(*a, *b, input));
            best.threshold = Some(*worst);
        }
        best.candidates.truncate(self.k);
    }

    /// Orders candidates best first, with NaN last. Several series may have equal labels.
    #[inline]
    fn order(self, a: Candidate, b: Candidate, input: &SeriesSet) -> Ordering {
        let by_value = match (a.value.is_nan(), b.value.is_nan()) {
            (false, false) if self.top => b.value.partial_cmp(&a.value).unwrap_or(Ordering::Equal),
            (false, false) => a.value.partial_cmp(&b.value).unwrap_or(Ordering::Equal),
            (a, b) => a.cmp(&b),
        };
        let labels = |candidate: Candidate| input.labels.get(input.set_of(candidate.series));
        by_value.then_with(|| compare(labels(a), labels(b))).then(a.series.cmp(&b.series))
    }
}
