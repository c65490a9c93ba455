//! The state machine that reads a page from as few of its bytes as an operation needs.

use std::{cmp::Reverse, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::TimeSet;

use super::operations::PageOperation;
use crate::{
    error::{Fault, SegmentError},
    object::page::joined,
    plan::{PagePlanner, QueryPlan},
    select::{Fetched, FetchedPage, PageRead},
};

/// Larger descriptions and plans are made again after a fetch. Kept, they would take more memory than the columns.
const KEPT_BYTES_MAX: usize = 64 << 10;

/// A page with the bytes that it has been given so far. It does no I/O.
///
/// The caller [asks](PageReader::ask) for an operation's answer, [supplies](PageReader::supply) the ranges that the reply lacks, and asks
/// again. A page names all ranges that it knows of at once, so only its path index, its description and its extracted columns
/// can each add a round.
#[derive(Debug)]
pub struct PageReader {
    page: PageRead,
    ranges: Vec<Range<u64>>,
    bytes: Vec<Bytes>,
    /// True if it was given all that its last operation lacked.
    may_answer: bool,
    /// The plans of queries whose bytes it waits for.
    plans: Vec<Arc<QueryPlan>>,
}

/// A page's reply to an operation.
pub enum Reply<T> {
    /// The bytes to supply first.
    Missing(MissingRanges),
    /// The answer.
    Answer(T),
}

impl<T> Reply<T> {
    /// Converts the answer, if it is one.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Reply<U> {
        match self {
            Self::Missing(missing) => Reply::Missing(missing),
            Self::Answer(answer) => Reply::Answer(convert(answer)),
        }
    }
}

/// The bytes that a page lacks.
#[derive(Debug)]
pub struct MissingRanges {
    /// Ranges of the object, ascending and disjoint.
    pub ranges: Vec<Range<u64>>,
    /// False if these will only tell which others the answer needs.
    pub is_all: bool,
}

impl PageReader {
    /// Begins to read `page`, without any bytes.
    pub fn new(page: PageRead) -> Self {
        Self { page, ranges: Vec::new(), bytes: Vec::new(), may_answer: false, plans: Vec::new() }
    }

    /// Returns the selected page.
    pub fn page(&self) -> &PageRead {
        &self.page
    }

    /// Returns the answer of `operation`, or the bytes that it lacks.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn ask<Q: PageOperation>(&mut self, operation: &mut Q) -> Result<Reply<Q::Answer>, SegmentError> {
        if self.may_answer {
            match self.answer(operation) {
                // The bytes were supplied for another operation.
                Err(error) if error.fault == Fault::NotFetched => {}
                result => return result.map(Reply::Answer),
            }
        }
        match self.missing_ranges(operation)? {
            Some(missing) => Ok(Reply::Missing(missing)),
            None => self.answer(operation).map(Reply::Answer),
        }
    }

    /// Asks until the page answers, for a caller that can `read` any range without waiting.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn ask_with<Q: PageOperation>(
        &mut self,
        operation: &mut Q,
        mut read: impl FnMut(&Range<u64>) -> Bytes,
    ) -> Result<Q::Answer, SegmentError> {
        loop {
            let missing = match self.ask(operation)? {
                Reply::Answer(answer) => return Ok(answer),
                Reply::Missing(missing) => missing,
            };
            let fetched: Vec<Bytes> = missing.ranges.iter().map(&mut read).collect();
            self.supply(missing, &mut fetched.into_iter());
        }
    }

    /// The first half of [`PageReader::ask`], for a caller that wants the answer later or on another thread.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn missing_ranges<Q: PageOperation>(
        &mut self,
        operation: &mut Q,
    ) -> Result<Option<MissingRanges>, SegmentError> {
        let fetched = Fetched::new(&self.ranges, &self.bytes);
        let page = FetchedPage::new(&self.page, fetched);
        let mut planner = PagePlanner::new(&page, true, &mut self.plans);
        let planned = operation.plan(&mut planner);
        let PagePlanner { mut ranges, is_provisional, .. } = planner;
        ranges.retain(|range| !fetched.has(range));
        let is_all = match planned {
            Ok(_) => !is_provisional,
            Err(error) if error.fault == Fault::NotFetched && !ranges.is_empty() => false,
            Err(error) => return Err(error),
        };
        drop(page);
        if !ranges.is_empty() && self.kept_bytes() > KEPT_BYTES_MAX {
            self.page.shapes.iter_mut().for_each(|shapes| shapes.forget());
            if self.kept_bytes() > KEPT_BYTES_MAX {
                self.plans.clear();
            }
        }
        Ok((!ranges.is_empty()).then(|| MissingRanges { ranges: joined(ranges), is_all }))
    }

    /// The second half of [`PageReader::ask`], once `operation` lacks nothing.
    ///
    /// # Errors
    /// As [`PageRead::decode`], also if it does lack bytes.
    pub fn answer<Q: PageOperation>(&mut self, operation: &mut Q) -> Result<Q::Answer, SegmentError> {
        let page = FetchedPage::new(&self.page, Fetched::new(&self.ranges, &self.bytes));
        let plan = operation.plan(&mut PagePlanner::new(&page, false, &mut self.plans))?;
        operation.execute(plan, page)
    }

    /// Takes the bytes of the `missing` ranges, which are the next items of `fetched`.
    pub fn supply(&mut self, missing: MissingRanges, fetched: &mut impl Iterator<Item = Bytes>) {
        let mut parts: Vec<_> = missing.ranges.into_iter().zip(fetched).collect();
        parts.extend(self.ranges.drain(..).zip(self.bytes.drain(..)));
        parts.sort_unstable_by_key(|(range, _)| (range.start, Reverse(range.end)));
        parts.dedup_by(|(inner, _), (outer, _)| inner.end <= outer.end);
        (self.ranges, self.bytes) = parts.into_iter().unzip();
        self.may_answer = missing.is_all;
    }

    /// Restricts later answers to the rows in `times`.
    pub fn narrow(&mut self, times: &TimeSet) {
        self.page.times = self.page.times.intersection(times).into();
    }

    /// Returns the memory that it holds besides the supplied bytes.
    pub fn kept_bytes(&self) -> usize {
        let plans: usize = self.plans.iter().map(|plan| size_of::<QueryPlan>() + plan.needs.heap_bytes).sum();
        plans + self.page.shapes.as_ref().map_or(0, |shapes| shapes.heap_bytes())
    }

    /// Frees all that it has been given or has found out.
    pub fn clear(&mut self) {
        (self.ranges, self.bytes, self.may_answer) = Default::default();
        self.plans.clear();
        self.page.shapes.iter_mut().for_each(|shapes| shapes.forget());
    }
}
