//! The part of a query that an ingester applies, so that it sends fewer rows.

use std::mem::take;

use memchr::memmem::Finder;
use skald_logql::{LineConditions, Pipeline, parse_log_task, syntax::ast::Stage};
use skald_memtable::StreamRows;
use skald_model::{LineCondition, StreamBatch, Timestamp};
use skald_wire::{RpcError, pb};

/// Cost of selecting a batch, in bytes that could be encoded in the same time.
const BATCH_COST: u64 = 32;
/// Bytes that are sorted, sent and evaluated in the time that it takes to encode one.
const SENT_BYTES: u64 = 3;
/// Bytes that are searched for text in that time.
const SEARCHED_BYTES: u64 = 16;

/// The filters of a query.
#[derive(Default)]
pub(super) struct Filter {
    /// `None` if every row passes.
    pub(super) pipeline: Option<Pipeline>,
    /// `None` if the filters require no text.
    search: Option<Search>,
}

impl Filter {
    /// Compiles the filters of `request`, and gives it the limit that goes with them.
    pub(super) fn compile(request: &mut pb::QueryRows, now: Timestamp) -> Result<Self, RpcError> {
        let is_marked = !request.changed_query.is_empty();
        if is_marked {
            (request.query, request.limit) = (take(&mut request.changed_query), request.changed_limit);
        }
        if request.query.is_empty() {
            return Ok(Self::default());
        }
        let mut log = parse_log_task(&request.query).map_err(|e| RpcError::Invalid(e.to_string()))?;
        // The caller is a querier of 1.4.0, which selects other rows.
        if !is_marked && log.has_changed_meaning() {
            request.limit = 0;
            return Ok(Self::default());
        }
        // The stages after the last filter drop no row, and the querier runs them anyway.
        let last = log.stages.iter().rposition(Stage::is_filter);
        let Some(last) = last else { return Ok(Self::default()) };
        log.stages.truncate(last + 1);
        let pipeline = Pipeline::compile(&log, now).map_err(|e| RpcError::Invalid(e.to_string()))?;
        Ok(Self { pipeline: Some(pipeline), search: Search::of(&LineConditions::of(&log).given(&|_| true)) })
    }

    /// Drops the batches that lack a required text, without decoding them. Stops early once `is_cancelled`.
    pub(super) fn skip_batches(&self, streams: &mut Vec<StreamRows>, is_cancelled: &dyn Fn() -> bool) {
        let Some(search) = &self.search else { return };
        for stream in streams.iter_mut().take_while(|_| !is_cancelled()) {
            stream.batches.retain(|batch| search.may_match(batch));
        }
        streams.retain(|stream| !stream.batches.is_empty());
    }

    /// Estimates the cost of a query over `streams`, in bytes that could be encoded in the same time.
    pub(super) fn cost(&self, streams: &[StreamRows], has_limit: bool) -> u64 {
        let batches = streams.iter().flat_map(|stream| &stream.batches);
        let selecting = batches.clone().count() as u64 * BATCH_COST;
        let bytes: u64 = batches.map(|batch| batch.bytes().len() as u64).sum();
        match (&self.search, &self.pipeline) {
            (Some(_), _) => selecting + bytes / SEARCHED_BYTES,
            // The first batches fill the limit.
            (None, None) if has_limit => selecting,
            (None, _) => selecting + bytes / SENT_BYTES,
        }
    }
}

/// A [`LineCondition`] for the bytes of a batch, which contain each line unchanged.
enum Search {
    Text(Box<Finder<'static>>),
    All(Vec<Search>),
    Any(Vec<Search>),
}

impl Search {
    /// Returns `None` if any batch may meet `condition`.
    fn of(condition: &LineCondition) -> Option<Self> {
        match condition {
            LineCondition::Always | LineCondition::Literal { case_insensitive: true, .. } => None,
            LineCondition::Literal { bytes, .. } => Some(Self::Text(Box::new(Finder::new(&**bytes).into_owned()))),
            LineCondition::All(parts) => {
                let parts: Vec<Self> = parts.iter().filter_map(Self::of).collect();
                (!parts.is_empty()).then_some(Self::All(parts))
            }
            LineCondition::Any(parts) => parts.iter().map(Self::of).collect::<Option<_>>().map(Self::Any),
        }
    }

    fn may_match(&self, batch: &StreamBatch) -> bool {
        match self {
            Self::Text(finder) => finder.find(batch.bytes()).is_some(),
            Self::All(parts) => parts.iter().all(|part| part.may_match(batch)),
            Self::Any(parts) => parts.iter().any(|part| part.may_match(batch)),
        }
    }
}
