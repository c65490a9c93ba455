//! Typed query tasks, shared by the frontend and the querier.
//!
//! The frontend builds a [`Task`] and converts it to its protobuf message when it sends it. The querier validates the
//! message once, in [`decode()`], and all later code takes the typed values.

mod decode;
mod encode;

use std::{num::NonZeroU64, sync::Arc};

use skald_model::{Direction, Pick, StreamRange, TimeRange, Timestamp};

pub use decode::{DecodeError, decode};

/// Maximum bytes of lines in the sections of a task that can be split by time. The indexes of more would evict each
/// other from memory. Sections that summaries stand in for do not count.
pub const INDEXED_BYTES_MAX: u64 = 8 << 30;

/// The same for a [`StreamsTask`], which reads next to no pages.
pub const LISTED_BYTES_MAX: u64 = 256 << 30;

/// A unit of query work for one querier and one tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Lines of a log query.
    Log(LogTask),
    /// Lines for `top`, `context` or a cursor.
    Pick(PickTask),
    /// Steps of a metric query.
    Metric(MetricTask),
    /// One leaf of a sharded metric query.
    Leaf(LeafTask),
    /// Streams or their labels.
    Streams(StreamsTask),
    /// Validation of cached results.
    Freshness(FreshnessTask),
    /// Fields, example lines or pattern counts.
    Survey(SurveyTask),
}

/// Returns the range of a request from `from_ns` to `to_ns`. If both are equal, it has that single instant.
pub fn requested_range(from_ns: i64, to_ns: i64) -> TimeRange {
    (Timestamp(from_ns), Timestamp(to_ns).max(Timestamp(from_ns).next()))
}

/// Task that finds the first lines of a log query in its direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogTask {
    /// LogQL log query.
    pub query: String,
    /// Time range to search.
    pub range: TimeRange,
    /// Maximum number of entries.
    pub limit: u64,
    /// Order of the entries.
    pub direction: Direction,
    /// Read limit in bytes of lines. A larger task is not run and returns its size instead.
    pub bytes_max: Option<NonZeroU64>,
    /// The columns of a table, or none for whole entries. Entries may lack all that their cells do not need.
    pub columns: Vec<String>,
}

/// Task that reads all lines of a log query and returns some of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PickTask {
    /// The lines to read. Only a ranking obeys its read limit.
    pub log: LogTask,
    /// The lines to return.
    pub pick: Pick,
    /// Label filters that the neighbours of [`Pick::Near`] must pass, such as ` | pod="a"`. They skip the query's stages.
    pub context_filters: String,
}

/// Task that evaluates a metric query at the steps `start`, `start + step_ns` and so on, up to `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricTask {
    /// LogQL metric query.
    pub query: String,
    /// First step.
    pub start: Timestamp,
    /// Inclusive end of the steps.
    pub end: Timestamp,
    /// Time between steps; 0 evaluates `start` only.
    pub step_ns: i64,
    /// Read limit in bytes. A larger task returns shards, unless its streams cannot be divided.
    pub bytes_max: Option<NonZeroU64>,
    /// Whether series get stream labels only. The query may have filters on metadata, and `by` may name their keys.
    pub without_metadata: bool,
    /// Whether the frontend can split the task by time. If so, a task that is too large need not return any shards.
    pub divisible: bool,
    /// Number of series to keep, chosen by largest values. With 0, exceeding the tenant's series limit is an error.
    pub largest: u32,
    /// Unless this is 0, only the labels of the series matter: their values may be too low, and the task may stop once it has more.
    pub enough_series: u32,
}

impl MetricTask {
    /// Creates a task with no read limit and no options. Times are nanoseconds since the epoch.
    pub fn new(query: String, start_ns: i64, end_ns: i64, step_ns: i64) -> Self {
        let start = Timestamp(start_ns);
        let end = Timestamp(end_ns);
        Self {
            query,
            start,
            end,
            step_ns,
            bytes_max: None,
            without_metadata: false,
            divisible: false,
            largest: 0,
            enough_series: 0,
        }
    }
}

/// Task that evaluates one leaf of a metric query. The frontend merges the results, so no series limit applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeafTask {
    /// The leaf's expression and steps.
    pub metric: MetricTask,
    /// Shard of the streams to read.
    pub streams: StreamRange,
    /// The labels that its series need, if a hash can stand for the others.
    pub kept: Option<Vec<String>>,
}

/// Outcome of a task that is too large for one querier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TooLarge {
    /// The task would read about this many bytes of lines, and should be split by time.
    Bytes(u64),
    /// Shards that cover all streams of a metric task. There is only one if its streams cannot be divided.
    Shards(Vec<StreamRange>),
    /// Shards of a divisible metric task whose pages span so much time that each of its splits would read them again.
    LongPages {
        /// The shards.
        shards: Vec<StreamRange>,
        /// Whether there are enough shards to spread the work without a split by time.
        are_enough: bool,
        /// The mean time that a page spans, or 0 if the querier does not tell.
        span_ns: i64,
    },
}

/// Task that lists the matching streams or their labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsTask {
    /// LogQL stream selector; `{}` matches every stream. If filters on metadata follow, only the lines that pass count.
    pub selector: String,
    /// Time range in which a stream must have rows.
    pub range: TimeRange,
    /// Content of the result.
    pub listing: Listing,
    /// Whether the frontend can split the task by time. If so, a task that is too large returns its size.
    pub divisible: bool,
}

/// Content of the result of a [`StreamsTask`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Listing {
    /// Streams with their sizes, as estimated from indexes.
    Streams,
    /// Streams with their sizes, in which each row counts once. Rows that may have copies are read.
    Counts,
    /// The sum of [`Listing::Counts`], with the hash of each stream.
    Totals,
    /// The sizes of [`Listing::Streams`], summed by the labels with these names.
    Sums(Vec<String>),
    /// The values of each label of [`Listing::Streams`].
    AllValues,
    /// Names of the streams' labels.
    LabelNames,
    /// Values of the label with this name.
    LabelValues(String),
}

impl Listing {
    /// Lists the values of the label `name`, or all label names if `name` is empty.
    pub fn labels(name: String) -> Self {
        if name.is_empty() { Self::LabelNames } else { Self::LabelValues(name) }
    }

    /// Inverse of [`Listing::labels`]; `None` for listings of streams.
    pub fn label_name(&self) -> Option<&str> {
        match self {
            Self::Streams | Self::Counts | Self::Totals | Self::Sums(_) | Self::AllValues => None,
            Self::LabelNames => Some(""),
            Self::LabelValues(name) => Some(name),
        }
    }

    /// Returns the names of the labels whose values are listed, or `None` for all.
    pub fn labels_used(&self) -> Option<Vec<Arc<str>>> {
        match self {
            Self::Streams | Self::Counts | Self::Totals | Self::AllValues => None,
            Self::Sums(names) => Some(names.iter().map(|name| name.as_str().into()).collect()),
            Self::LabelNames => Some(Vec::new()),
            Self::LabelValues(name) => Some(vec![name.as_str().into()]),
        }
    }
}

/// Task that fingerprints all of a tenant's rows in a time range, to check whether cached results are still valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FreshnessTask {
    /// Time range to check.
    pub range: TimeRange,
    /// Parts of the range to get stamps for. They may overlap.
    pub parts: Vec<TimeRange>,
}

impl FreshnessTask {
    /// Creates a task whose range just contains `parts`.
    pub fn of_parts(parts: Vec<TimeRange>) -> Self {
        let from = parts.iter().map(|part| part.0).min().unwrap_or(Timestamp(0));
        let to = parts.iter().map(|part| part.1).max().unwrap_or(from);
        Self { range: (from, to), parts }
    }
}

/// Task that summarises the lines of a log query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SurveyTask {
    /// LogQL log query.
    pub query: String,
    /// Time range to read.
    pub range: TimeRange,
    /// Read limit in bytes of stored lines, above which the querier samples. Lines in columns count as a fraction.
    pub bytes_max: u64,
    /// The part of the lines that is read at most.
    pub sample: Option<SampleRatio>,
    /// Kind of summary.
    pub kind: SurveyKind,
}

/// The part of all lines that a sample has. It is the same for all tasks of a request, so their number does not affect the
/// size of the sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampleRatio {
    ppm: u32,
}

impl SampleRatio {
    const WHOLE_PPM: u32 = 1_000_000;

    /// Returns the ratio that takes `part` of `whole`, or `None` if that is all of it.
    pub fn of(part: u64, whole: u64) -> Option<Self> {
        let ppm = || u128::from(part) * u128::from(Self::WHOLE_PPM) / u128::from(whole);
        (part < whole).then(|| Self { ppm: (ppm() as u32).max(1) })
    }

    /// Returns it as a number between 0 and 1.
    pub fn get(self) -> f64 {
        f64::from(self.ppm) / f64::from(Self::WHOLE_PPM)
    }
}

/// Kind of summary that a [`SurveyTask`] computes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SurveyKind {
    /// Fields of the lines.
    Fields {
        /// If set, only this field is returned, with its values.
        name: Option<String>,
        /// Maximum number of fields, or of values of the named field.
        limit: u64,
        /// Whether to include the fields that neither `json` nor `logfmt` finds.
        all: bool,
        /// True if fields keep their characters beyond ASCII. Otherwise they have the names of their labels.
        own_names: bool,
    },
    /// Number of lines for each value of each label and field.
    Values {
        /// If not empty, only these fields and values are counted, and exactly.
        only: Vec<(String, String)>,
        /// Whether to count the templates of values and the buckets of numbers too.
        derives: bool,
    },
    /// Representative lines.
    Examples {
        /// Maximum number of lines.
        limit: u32,
    },
    /// Representatives of all lines in their masked form.
    MaskedExamples {
        /// Maximum number of lines.
        limit: u32,
    },
    /// Number of masked lines for each word in the gaps of patterns.
    Words {
        /// Patterns in the syntax of the `|>` filter, unquoted.
        patterns: Vec<String>,
        /// The words of the baseline. If there are any, the outcome has examples of the others.
        known: Vec<u64>,
    },
    /// Number of lines for each pattern and step.
    Counts {
        /// Patterns in the syntax of the `|>` filter, unquoted.
        patterns: Vec<String>,
        /// Length of a step.
        step_ns: i64,
    },
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use skald_model::Labels;

    use super::*;
    use crate::{
        RpcError,
        pb::{self, query_task::Task as Message},
    };

    fn decoded(tenant: &str, task: Option<Message>) -> Result<Task, DecodeError> {
        let task = Some(pb::QueryTask { task });
        decode(pb::ExecuteRequest { tenant: tenant.into(), task, ..Default::default() }).map(|(_, task)| task)
    }

    fn check(task: Task, message: Message) {
        assert_eq!(pb::QueryTask::from(task.clone()).task.as_ref(), Some(&message));
        assert_eq!(decoded("t", Some(message)), Ok(task));
    }

    #[test]
    fn log_and_metric_tasks_match_their_messages() {
        for (direction, backward) in [(Direction::Forward, false), (Direction::Backward, true)] {
            let task = LogTask {
                query: "q".into(),
                range: requested_range(1, 1),
                limit: 3,
                direction,
                bytes_max: NonZeroU64::new(4),
                columns: vec!["c".into()],
            };
            let (query, columns) = ("q".into(), vec!["c".into()]);
            let message = pb::LogTask { query, from_ns: 1, to_ns: 2, limit: 3, backward, bytes_max: 4, columns };
            check(Task::Log(task), Message::Log(message));
        }
        let metric = MetricTask {
            bytes_max: NonZeroU64::new(4),
            divisible: true,
            largest: 5,
            enough_series: 6,
            ..MetricTask::new("q".into(), 1, 2, 3)
        };
        let message = pb::MetricTask {
            query: "q".into(),
            start_ns: 1,
            end_ns: 2,
            step_ns: 3,
            bytes_max: 4,
            without_metadata: false,
            divisible: true,
            largest: 5,
            enough_series: 6,
        };
        check(Task::Metric(metric.clone()), Message::Metric(message.clone()));
        let shard = StreamRange { from: Labels::from_pairs([("app", "a")]), to: None };
        for (encoded, streams) in [(None, StreamRange::all()), (Some((&shard).into()), shard)] {
            let leaf = pb::LeafTask { metric: Some(message.clone()), streams: encoded, kept: None };
            check(Task::Leaf(LeafTask { metric: metric.clone(), streams, kept: None }), Message::Leaf(leaf));
        }
        for names in [Vec::new(), vec!["a".to_owned()]] {
            let kept = Some(pb::KeptLabels { names: names.clone() });
            let leaf = pb::LeafTask { metric: Some(message.clone()), streams: None, kept };
            let task = LeafTask { metric: metric.clone(), streams: StreamRange::all(), kept: Some(names) };
            check(Task::Leaf(task), Message::Leaf(leaf));
        }
    }

    #[test]
    fn other_tasks_match_their_messages() {
        use pb::survey_task::Question;
        let range = requested_range(1, 2);
        let all = pb::Selection { matchers: "{}".into(), from_ns: 1, to_ns: 2, ..Default::default() };
        let parts = vec![pb::TimeRange { from_ns: 1, to_ns: 2 }];
        let message = pb::FreshnessTask { matchers: "{}".into(), from_ns: 1, to_ns: 2, parts };
        let read_by_older: pb::Selection =
            prost::Message::decode(&prost::Message::encode_to_vec(&message)[..]).unwrap();
        assert_eq!(read_by_older, all);
        check(Task::Freshness(FreshnessTask::of_parts(vec![range])), Message::Freshness(message));
        for (listing, name) in
            [(Listing::Streams, None), (Listing::LabelNames, Some("")), (Listing::LabelValues("a".into()), Some("a"))]
        {
            let labels = name.map(|name| pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
            let task = StreamsTask { selector: "{}".into(), range, listing, divisible: false };
            check(Task::Streams(task), Message::Streams(pb::Selection { labels, ..all.clone() }));
        }
        let task = StreamsTask { selector: "{}".into(), range, listing: Listing::Counts, divisible: true };
        check(Task::Streams(task), Message::Streams(pb::Selection { counts: true, divisible: true, ..all.clone() }));
        let task = StreamsTask { selector: "{}".into(), range, listing: Listing::Totals, divisible: false };
        let sums = Some(pb::SumsRequest::default());
        check(Task::Streams(task), Message::Streams(pb::Selection { counts: true, sums, ..all.clone() }));
        for (kind, question) in [
            (
                SurveyKind::Fields { name: None, limit: 4, all: true, own_names: true },
                Question::Fields(pb::FieldsRequest { name: None, limit: 4, all: true, own_names: true }),
            ),
            (
                SurveyKind::Values { only: vec![("f".into(), "v".into())], derives: true },
                Question::Values(pb::ValuesRequest {
                    only: vec![pb::FieldValue { field: "f".into(), value: "v".into() }],
                    derives: true,
                }),
            ),
            (SurveyKind::Examples { limit: 4 }, Question::Examples(4)),
            (SurveyKind::MaskedExamples { limit: 4 }, Question::MaskedExamples(4)),
            (
                SurveyKind::Words { patterns: vec!["p".into()], known: vec![4] },
                Question::Words(pb::WordsRequest { patterns: vec!["p".into()], known: vec![4] }),
            ),
            (
                SurveyKind::Counts { patterns: vec!["p".into()], step_ns: 4 },
                Question::Counts(pb::CountsRequest { patterns: vec!["p".into()], step_ns: 4 }),
            ),
        ] {
            for (whole, sample_ppm) in [(0, 0), (1, 0), (8, 125_000), (u64::MAX, 1)] {
                let (question, sample) = (Some(question.clone()), SampleRatio::of(1, whole));
                let message =
                    pb::SurveyTask { query: "q".into(), from_ns: 1, to_ns: 2, bytes_max: 3, sample_ppm, question };
                let task = SurveyTask { query: "q".into(), range, bytes_max: 3, sample, kind: kind.clone() };
                check(Task::Survey(task), Message::Survey(message));
            }
        }
    }

    #[test]
    fn absent_read_limits_are_sent_as_zero() {
        check(Task::Metric(MetricTask::new(String::new(), 0, 0, 0)), Message::Metric(pb::MetricTask::default()));
    }

    #[test]
    fn sizes_of_large_tasks_match_their_messages() {
        let shard = StreamRange { from: Labels::from_pairs([("app", "a")]), to: None };
        for (size, message) in [
            (TooLarge::Bytes(7), pb::ShardsOutcome { bytes: 7, ..Default::default() }),
            (
                TooLarge::Shards(vec![shard.clone()]),
                pb::ShardsOutcome { streams: vec![(&shard).into()], ..Default::default() },
            ),
            (
                TooLarge::LongPages { shards: vec![shard.clone()], are_enough: true, span_ns: 9 },
                pb::ShardsOutcome { streams: vec![(&shard).into()], bytes: 0, long_pages: true, page_span_ns: 9 },
            ),
        ] {
            assert_eq!(pb::ShardsOutcome::from(size.clone()), message);
            assert_eq!(TooLarge::try_from(message), Ok(size));
        }
    }

    #[test]
    fn malformed_requests_are_rejected() {
        let unknown = Err(DecodeError::UnknownTask);
        assert_eq!(decoded("t", None), unknown);
        assert_eq!(decoded("t", Some(Message::Survey(pb::SurveyTask::default()))), unknown);
        assert_matches!(decoded("", Some(Message::Log(pb::LogTask::default()))), Err(DecodeError::Malformed(_)));
        let streams = Some(pb::StreamRange { from: vec![9].into(), ..Default::default() });
        let leaf = Message::Leaf(pb::LeafTask { metric: None, streams, kept: None });
        assert_eq!(decoded("t", Some(leaf)), Err(RpcError::Invalid("malformed labels".into()).into()));
    }
}
