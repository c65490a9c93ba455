//! Which rows a delete request means.

use std::ops::Range;

use skald_logql::{Matcher, ParseError, Pipeline, QueryError, parse_log_selector_allow_empty};
use skald_model::{Labels, Rows, Timestamp};

/// Why a text is no query to delete by.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum DeletionError {
    /// It does not parse.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A pattern or template in it is none.
    #[error(transparent)]
    Query(#[from] QueryError),
}

/// The rows of one delete request: those of matching streams, within its time, that pass its pipeline.
#[derive(Debug)]
pub struct Deletion {
    matchers: Vec<Matcher>,
    /// `None`: every row of a matching stream.
    pipeline: Option<Pipeline>,
    from: Timestamp,
    through: Timestamp,
    /// Rows that arrived under a later number are not meant.
    arrived_by: Option<u64>,
    passed: Vec<u32>,
    marked: u64,
}

impl Deletion {
    /// The rows of `query` in `from..=through`.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub fn new(query: &str, from: Timestamp, through: Timestamp) -> Result<Self, DeletionError> {
        let log = parse_log_selector_allow_empty(query)?;
        let pipeline = if log.stages.is_empty() { None } else { Some(Pipeline::compile(&log, through)?) };
        Ok(Self { matchers: log.matchers, pipeline, from, through, arrived_by: None, passed: Vec::new(), marked: 0 })
    }

    /// The same without rows that arrived under a number above `arrival`.
    pub fn arrived_by(self, arrival: u64) -> Self {
        Self { arrived_by: Some(arrival), ..self }
    }

    /// True when it may mean rows of `from..to`.
    pub fn touches(&self, from: Timestamp, to: Timestamp) -> bool {
        self.from < to && self.through >= from
    }

    /// True when it may mean rows of the stream.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// True when it means every row of `from..=through` that belongs to a matching stream.
    pub fn takes_all(&self, from: Timestamp, through: Timestamp) -> bool {
        self.pipeline.is_none() && self.from <= from && self.through >= through
    }

    /// How many rows it has marked so far, without those that others had marked before.
    pub fn marked(&self) -> u64 {
        self.marked
    }

    /// True when whole lines decide.
    pub fn needs_lines(&self) -> bool {
        self.pipeline.as_ref().is_some_and(Pipeline::needs_lines)
    }

    /// True when structured metadata may decide.
    pub fn needs_metadata(&self) -> bool {
        self.pipeline.as_ref().is_some_and(Pipeline::needs_metadata)
    }

    /// Marks in `hidden` the rows that it means.
    ///
    /// # Errors
    /// When its pipeline fails.
    pub(crate) fn mark(&mut self, rows: &Rows, hidden: &mut [bool]) -> Result<(), QueryError> {
        let time = self.from.0..=self.through.0;
        let arrived_by = self.arrived_by;
        let is_covered = |i: usize| {
            time.contains(&rows.timestamps[i]) && arrived_by.is_none_or(|arrival| rows.arrivals[i] <= arrival)
        };
        let streams: Vec<Range<usize>> =
            rows.streams().filter(|(labels, _)| self.matches(labels)).map(|(_, range)| range).collect();
        if !streams.iter().cloned().flatten().any(is_covered) {
            return Ok(());
        }
        let marked = &mut self.marked;
        let mut mark = |i: usize| {
            if is_covered(i) && !std::mem::replace(&mut hidden[i], true) {
                *marked += 1;
            }
        };
        let Some(pipeline) = &mut self.pipeline else {
            streams.into_iter().flatten().for_each(mark);
            return Ok(());
        };
        pipeline.select(rows, &mut self.passed)?;
        let mut passed = self.passed.iter().map(|&i| i as usize).peekable();
        for range in streams {
            while passed.next_if(|&i| i < range.start).is_some() {}
            while let Some(i) = passed.next_if(|&i| i < range.end) {
                mark(i);
            }
        }
        Ok(())
    }
}
