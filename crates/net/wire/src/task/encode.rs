//! Conversion of typed tasks to messages.

use skald_model::{Direction, Pick, RankOrder, Ranking, StreamRange};

use super::{
    FreshnessTask, LeafTask, Listing, LogTask, MetricTask, PickTask, StreamsTask, SurveyKind, SurveyTask, Task,
    TooLarge,
};
use crate::pb::{self, pick_task, query_task::Task as Message, survey_task::Question};

impl From<Task> for pb::QueryTask {
    fn from(task: Task) -> Self {
        let message = match task {
            Task::Log(task) => Message::Log(log(task)),
            Task::Pick(task) => Message::Pick(pick(task)),
            Task::Metric(task) => Message::Metric(metric(task)),
            Task::Leaf(task) => Message::Leaf(leaf(task)),
            Task::Streams(task) => Message::Streams(streams(task)),
            Task::Freshness(task) => Message::Freshness(freshness(task)),
            Task::Survey(task) => Message::Survey(survey(task)),
        };
        Self { task: Some(message) }
    }
}

fn log(task: LogTask) -> pb::LogTask {
    let LogTask { query, range: (from, to), limit, direction, bytes_max, columns } = task;
    let backward = direction == Direction::Backward;
    let bytes_max = bytes_max.map_or(0, u64::from);
    pb::LogTask { query, from_ns: from.0, to_ns: to.0, limit, backward, bytes_max, columns }
}

fn pick(task: PickTask) -> pb::PickTask {
    let pick = match task.pick {
        Pick::Ranked(Ranking { order, count, per }) => pick_task::Pick::Ranked(pb::Ranking {
            label: order.label().unwrap_or_default().to_owned(),
            descending: matches!(order, RankOrder::Last | RankOrder::Top(_)),
            count,
            per,
        }),
        Pick::HashedFrom(hash) => pick_task::Pick::HashedFrom(hash),
        Pick::Near { positions, before, after } => {
            let positions = positions.iter().map(|at| pb::LinePosition {
                stream: at.stream,
                timestamp: at.timestamp,
                arrival: at.arrival,
            });
            pick_task::Pick::Near(pb::NearPositions { positions: positions.collect(), before, after })
        }
    };
    pb::PickTask { log: Some(log(task.log)), pick: Some(pick), context_filters: task.context_filters }
}

fn metric(task: MetricTask) -> pb::MetricTask {
    let MetricTask { query, start, end, step_ns, bytes_max, without_metadata, divisible, largest, enough_series } =
        task;
    let bytes_max = bytes_max.map_or(0, u64::from);
    pb::MetricTask {
        query,
        start_ns: start.0,
        end_ns: end.0,
        step_ns,
        bytes_max,
        without_metadata,
        divisible,
        largest,
        enough_series,
    }
}

fn leaf(task: LeafTask) -> pb::LeafTask {
    let streams = (task.streams != StreamRange::all()).then(|| (&task.streams).into());
    pb::LeafTask { metric: Some(metric(task.metric)), streams, kept: task.kept.map(|names| pb::KeptLabels { names }) }
}

// The tenant of a selection stays empty, because the enclosing request carries it.
fn streams(task: StreamsTask) -> pb::Selection {
    let StreamsTask { selector, range: (from, to), listing, divisible } = task;
    let labels = listing.label_name().map(|name| pb::LabelsRequest { name: name.to_owned(), seen_from_ns: 0 });
    let counts = matches!(listing, Listing::Counts | Listing::Totals);
    let all_values = listing == Listing::AllValues;
    let sums = match listing {
        Listing::Sums(names) => Some(pb::SumsRequest { names }),
        Listing::Totals => Some(pb::SumsRequest::default()),
        _ => None,
    };
    pb::Selection {
        tenant: String::new(),
        matchers: selector,
        from_ns: from.0,
        to_ns: to.0,
        labels,
        counts,
        sums,
        all_values,
        divisible,
        standby: None,
    }
}

fn freshness(FreshnessTask { range: (from, to), parts }: FreshnessTask) -> pb::FreshnessTask {
    let parts = parts.into_iter().map(|(from, to)| pb::TimeRange { from_ns: from.0, to_ns: to.0 }).collect();
    pb::FreshnessTask { matchers: "{}".into(), from_ns: from.0, to_ns: to.0, parts }
}

fn survey(task: SurveyTask) -> pb::SurveyTask {
    let SurveyTask { query, range: (from, to), bytes_max, sample, kind } = task;
    let question = match kind {
        SurveyKind::Fields { name, limit, all, own_names } => {
            Question::Fields(pb::FieldsRequest { name, limit, all, own_names })
        }
        SurveyKind::Values { only, derives } => {
            let only = only.into_iter().map(|(field, value)| pb::FieldValue { field, value }).collect();
            Question::Values(pb::ValuesRequest { only, derives })
        }
        SurveyKind::Examples { limit } => Question::Examples(limit),
        SurveyKind::MaskedExamples { limit } => Question::MaskedExamples(limit),
        SurveyKind::Words { patterns, known } => Question::Words(pb::WordsRequest { patterns, known }),
        SurveyKind::Counts { patterns, step_ns } => Question::Counts(pb::CountsRequest { patterns, step_ns }),
    };
    let sample_ppm = sample.map_or(0, |ratio| ratio.ppm);
    pb::SurveyTask { query, from_ns: from.0, to_ns: to.0, bytes_max, sample_ppm, question: Some(question) }
}

impl From<TooLarge> for pb::ShardsOutcome {
    fn from(size: TooLarge) -> Self {
        match size {
            TooLarge::Bytes(bytes) => Self { bytes, ..Self::default() },
            TooLarge::Shards(shards) => Self { streams: shards.iter().map(Into::into).collect(), ..Self::default() },
            TooLarge::LongPages { shards, are_enough, span_ns } => {
                Self { long_pages: are_enough, page_span_ns: span_ns, ..TooLarge::Shards(shards).into() }
            }
        }
    }
}
