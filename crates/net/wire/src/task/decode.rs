//! Conversion of messages to typed tasks.

use std::num::NonZeroU64;

use skald_model::{Direction, LinePosition, Pick, RankOrder, Ranking, StreamRange, TenantId, Timestamp};

use super::{
    FreshnessTask, LeafTask, Listing, LogTask, MetricTask, PickTask, SampleRatio, StreamsTask, SurveyKind, SurveyTask,
    Task, TooLarge, requested_range,
};
use crate::{
    RpcError,
    pb::{self, pick_task, query_task::Task as Message, survey_task::Question},
};

/// The reason why a request has no task to run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// This version or the scheduler lacks the kind of task or survey.
    #[error("a request without a task")]
    UnknownTask,
    /// Its tenant or shard is malformed.
    #[error(transparent)]
    Malformed(#[from] RpcError),
}

/// Validates a request and returns its tenant and task. LogQL stays text, because parsing it is CPU-bound work.
///
/// # Errors
/// If the request is malformed, or its task is unknown.
pub fn decode(request: pb::ExecuteRequest) -> Result<(TenantId, Task), DecodeError> {
    let tenant = TenantId::new(&request.tenant).map_err(|error| RpcError::Invalid(error.to_string()))?;
    let task = match request.task.and_then(|task| task.task).ok_or(DecodeError::UnknownTask)? {
        Message::Log(task) => Task::Log(task.into()),
        Message::Pick(task) => Task::Pick(task.try_into()?),
        Message::Metric(task) => Task::Metric(task.into()),
        Message::Leaf(task) => Task::Leaf(task.try_into()?),
        Message::Streams(selection) => Task::Streams(selection.into()),
        Message::Freshness(task) => Task::Freshness(task.into()),
        Message::Survey(task) => Task::Survey(task.try_into()?),
    };
    Ok((tenant, task))
}

impl TryFrom<pb::PickTask> for PickTask {
    type Error = DecodeError;

    fn try_from(message: pb::PickTask) -> Result<Self, DecodeError> {
        let pick = match message.pick.ok_or(DecodeError::UnknownTask)? {
            // The limit of the task is the count.
            pick_task::Pick::Largest(label) => {
                Pick::Ranked(Ranking { order: RankOrder::Top(label), count: u32::MAX, per: Vec::new() })
            }
            pick_task::Pick::Ranked(pb::Ranking { label, descending, count, per }) => {
                let order = match (label.is_empty(), descending) {
                    (true, false) => RankOrder::First,
                    (true, true) => RankOrder::Last,
                    (false, false) => RankOrder::Bottom(label),
                    (false, true) => RankOrder::Top(label),
                };
                Pick::Ranked(Ranking { order, count, per })
            }
            pick_task::Pick::HashedFrom(hash) => Pick::HashedFrom(hash),
            pick_task::Pick::Near(pb::NearPositions { positions, before, after }) => {
                let positions = positions.iter().map(|at| LinePosition {
                    stream: at.stream,
                    timestamp: at.timestamp,
                    arrival: at.arrival,
                });
                Pick::Near { positions: positions.collect(), before, after }
            }
        };
        Ok(Self {
            log: message.log.ok_or(DecodeError::UnknownTask)?.into(),
            pick,
            context_filters: message.context_filters,
        })
    }
}

impl From<pb::LogTask> for LogTask {
    fn from(message: pb::LogTask) -> Self {
        let pb::LogTask { query, from_ns, to_ns, limit, backward, bytes_max, columns } = message;
        let direction = if backward { Direction::Backward } else { Direction::Forward };
        let (range, bytes_max) = (requested_range(from_ns, to_ns), NonZeroU64::new(bytes_max));
        Self { query, range, limit, direction, bytes_max, columns }
    }
}

impl From<pb::MetricTask> for MetricTask {
    fn from(message: pb::MetricTask) -> Self {
        let pb::MetricTask {
            query,
            start_ns,
            end_ns,
            step_ns,
            bytes_max,
            without_metadata,
            divisible,
            largest,
            enough_series,
        } = message;
        let bytes_max = NonZeroU64::new(bytes_max);
        Self {
            bytes_max,
            without_metadata,
            divisible,
            largest,
            enough_series,
            ..Self::new(query, start_ns, end_ns, step_ns)
        }
    }
}

impl TryFrom<pb::LeafTask> for LeafTask {
    type Error = RpcError;

    fn try_from(message: pb::LeafTask) -> Result<Self, RpcError> {
        let streams = match &message.streams {
            Some(shard) => shard.try_into()?,
            None => StreamRange::all(),
        };
        Ok(Self {
            metric: message.metric.unwrap_or_default().into(),
            streams,
            kept: message.kept.map(|kept| kept.names),
        })
    }
}

impl From<pb::Selection> for StreamsTask {
    fn from(message: pb::Selection) -> Self {
        let streams = match (message.counts, message.sums) {
            (false, None) if message.all_values => Listing::AllValues,
            (false, None) => Listing::Streams,
            (false, Some(sums)) => Listing::Sums(sums.names),
            (true, None) => Listing::Counts,
            (true, Some(_)) => Listing::Totals,
        };
        Self {
            selector: message.matchers,
            range: requested_range(message.from_ns, message.to_ns),
            listing: message.labels.map_or(streams, |labels| Listing::labels(labels.name)),
            divisible: message.divisible,
        }
    }
}

impl From<pb::FreshnessTask> for FreshnessTask {
    fn from(message: pb::FreshnessTask) -> Self {
        let parts = message.parts.iter().map(|part| (Timestamp(part.from_ns), Timestamp(part.to_ns))).collect();
        Self { range: (Timestamp(message.from_ns), Timestamp(message.to_ns)), parts }
    }
}

impl TryFrom<pb::SurveyTask> for SurveyTask {
    type Error = DecodeError;

    fn try_from(message: pb::SurveyTask) -> Result<Self, DecodeError> {
        let pb::SurveyTask { query, from_ns, to_ns, bytes_max, sample_ppm, question } = message;
        let kind = match question.ok_or(DecodeError::UnknownTask)? {
            Question::Fields(pb::FieldsRequest { name, limit, all, own_names }) => {
                SurveyKind::Fields { name, limit, all, own_names }
            }
            Question::Values(pb::ValuesRequest { only, derives }) => {
                let only = only.into_iter().map(|only| (only.field, only.value)).collect();
                SurveyKind::Values { only, derives }
            }
            Question::Examples(limit) => SurveyKind::Examples { limit },
            Question::MaskedExamples(limit) => SurveyKind::MaskedExamples { limit },
            Question::Words(pb::WordsRequest { patterns, known }) => SurveyKind::Words { patterns, known },
            Question::Counts(pb::CountsRequest { patterns, step_ns }) => SurveyKind::Counts { patterns, step_ns },
        };
        let sample = (1..SampleRatio::WHOLE_PPM).contains(&sample_ppm).then_some(SampleRatio { ppm: sample_ppm });
        Ok(Self { query, range: requested_range(from_ns, to_ns), bytes_max, sample, kind })
    }
}

impl TryFrom<pb::ShardsOutcome> for TooLarge {
    type Error = RpcError;

    fn try_from(message: pb::ShardsOutcome) -> Result<Self, RpcError> {
        if message.streams.is_empty() {
            return Ok(Self::Bytes(message.bytes));
        }
        let shards = message.streams.iter().map(StreamRange::try_from).collect::<Result<_, _>>()?;
        let (are_enough, span_ns) = (message.long_pages, message.page_span_ns);
        Ok(if are_enough || span_ns > 0 {
            Self::LongPages { shards, are_enough, span_ns }
        } else {
            Self::Shards(shards)
        })
    }
}
