//! The state while one query is planned in one page: its inputs so far, and the codes whose rows may still pass.

use std::{ops::Range, rc::Rc};

use skald_model::LineCondition;

use super::{
    inputs::{Inputs, Needs},
    search::{Goal, SearchPlan},
};
use crate::{
    columns::page_head::{MALFORMED, PageHead},
    error::SegmentError,
    select::FetchedPage,
};

/// Plans one query in one page.
pub(super) struct QueryPlanner<'p, 'a> {
    pub(super) page: &'p FetchedPage<'a>,
    pub(super) may_fetch: bool,
    pub(super) inputs: Inputs,
    /// The head, if a step has needed it.
    pub(super) head: Option<Rc<PageHead<'a>>>,
    /// The ascending codes that no filter has ruled out. The first use of the head or of the path index fills it.
    pub(super) codes: Vec<usize>,
}

impl<'p, 'a> QueryPlanner<'p, 'a> {
    pub(super) fn new(page: &'p FetchedPage<'a>, may_fetch: bool) -> Self {
        Self { page, may_fetch, inputs: Inputs::default(), head: None, codes: Vec::new() }
    }

    /// Asks for the description without waiting for it, so that it arrives in the same round as the path index.
    pub(super) fn request_description(&mut self) {
        self.inputs.ranges.extend(self.page.read.description_chunk().map(|planned| planned.range()));
    }

    /// Returns the shapes and the heads of the columns. Planning stops here until the description is at hand.
    pub(super) fn head(&mut self) -> Result<Rc<PageHead<'a>>, SegmentError> {
        if let Some(head) = &self.head {
            return Ok(head.clone());
        }
        self.request_description();
        let head = self.page.head()?;
        self.learn_codes(head.all_codes())?;
        Ok(self.head.insert(head).clone())
    }

    /// Notes the codes that rows may have. The description and the path index must agree on them.
    pub(super) fn learn_codes(&mut self, all: Range<usize>) -> Result<(), SegmentError> {
        match &self.inputs.all_codes {
            Some(known) if *known != all => return Err(self.page.read.fail_lines(MALFORMED)),
            Some(_) => {}
            None => (self.codes, self.inputs.all_codes) = (all.clone().collect(), Some(all)),
        }
        Ok(())
    }

    /// Returns whether the heads have shown that no row passes.
    pub(super) fn passes_nothing(&self) -> bool {
        self.inputs.all_codes.is_some() && self.codes.is_empty()
    }

    /// Returns the ascending `codes` without the codes that a filter has ruled out.
    pub(super) fn remaining(&self, codes: &[u16]) -> Vec<usize> {
        let codes = codes.iter().map(|&code| usize::from(code));
        if self.inputs.all_codes.as_ref().is_some_and(|all| all.len() == self.codes.len()) {
            return codes.collect();
        }
        codes.filter(|code| self.codes.binary_search(code).is_ok()).collect()
    }

    /// Returns false if the extracted columns are corrupt, or will not be fetched. The shapes have their values too.
    pub(super) fn may_use_extracted(&self) -> bool {
        self.page.read.extracted.as_ref().is_some_and(|planned| match self.page.fetched.get(planned) {
            Some(bytes) => crc32fast::hash(&bytes) == planned.chunk.crc,
            None => self.may_fetch,
        })
    }

    /// Plans a search for `condition` in the rows of all remaining codes.
    pub(super) fn search_all(&mut self, condition: &LineCondition, goal: Goal<'_>) -> Result<SearchPlan, SegmentError> {
        let head = self.head()?;
        Ok(SearchPlan::new(&head, condition, goal, &self.codes, &mut self.inputs))
    }

    /// Returns all that the handles so far need.
    pub(super) fn finish(&mut self) -> Result<Needs, SegmentError> {
        self.inputs.needs(self.page.read, self.head.as_deref())
    }
}
