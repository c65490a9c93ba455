//! Counts the values in one set of lines of a contrast.

use skald_logql::LogExpr;
use skald_model::{Direction, TimeRange};
use skald_patterns::contrast::{Count, FieldCounts, ValueCounts};
use skald_wire::{
    pb,
    task::{SampleRatio, SurveyKind},
};

use crate::{
    dispatch::Dispatcher,
    error::QueryError,
    explore::survey::{self, ALL_BYTES, run_surveys},
    request::{RangeRequest, RequestContext},
};

/// The lines of a log query in a range.
pub(super) struct LineSet {
    pub(super) log: LogExpr,
    pub(super) range: TimeRange,
    /// Whether its derived values are counted too.
    pub(super) is_deep: bool,
}

/// Counts all values of `set` in one pass, or `only` these. With a `sample`, the counts are estimates.
pub(super) async fn count_values(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    set: &LineSet,
    sample: Option<SampleRatio>,
    only: &[(String, String)],
) -> Result<ValueCounts, QueryError> {
    let lines = RangeRequest::of_lines(set.log.to_string(), set.range, 1, Direction::Forward);
    let splits: Vec<_> = survey::parts(&lines).into_iter().map(|(range, _)| (range, ALL_BYTES)).collect();
    let kind = SurveyKind::Values { only: only.to_vec(), derives: set.is_deep };
    let outcomes = run_surveys(dispatcher, request, &lines.query, &splits, sample, kind).await?;
    dispatcher.work(move || Ok(merged(outcomes))).await
}

fn merged(outcomes: Vec<pb::SurveyOutcome>) -> ValueCounts {
    let received = |pb::TextCount { text, lines, missed }| (text.into_boxed_str(), Count { lines, missed });
    let mut all = ValueCounts::default();
    for sent in outcomes.into_iter().flat_map(|outcome| outcome.values) {
        let mut counts = ValueCounts::default();
        (counts.lines, counts.unlisted_max, counts.seen_values) = (sent.lines, sent.unlisted_max, sent.seen_values);
        for pb::FieldCounts { present, parsers, values, unlisted_max, buckets, bucket_lines } in sent.fields {
            let (name, present) = received(present.unwrap_or_default());
            let mut field = FieldCounts::new(present, parsers, unlisted_max);
            field.values.extend(values.into_iter().map(received));
            field.buckets.extend(buckets.into_iter().zip(bucket_lines));
            counts.insert(&name, field);
        }
        all.merge(counts);
    }
    all
}
