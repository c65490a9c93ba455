//! Compiles a query to the columns that it reads in one page. This is the physical plan of a query engine.
//!
//! A page has a column for each field, and a query needs few of them. The plan names the query's filters, group keys and
//! samples, each with its columns. It is plain data, made from the page's path index and description, which
//! [`crate::columns`] explains with *shape* and *code*. So the bytes to fetch are known before any row is read.
//!
//! ```text
//! sum by (path) (count_over_time({app="shop"} | json | status >= 500 [1m]))
//!
//! filter   status   column 4, in the rows of all codes
//! key      path     column 2, in the rows of the codes 1 and 3
//! example  {"path":"_","status":_} for the codes 1 and 3, and {"status":_} for the others
//! bytes    the times of the rows, their codes, and the payloads of the columns 2 and 4
//! ```
//!
//! Storage knows no LogQL. It groups the rows that the query cannot tell apart, and the ordinary stages then run on one
//! *example* line for each group. Groups that differ only in their keys share an example.
//!
//! Each label has a *role*, which says how its column is used:
//!
//! | Role | Example | Use |
//! |---|---|---|
//! | tested | `status >= 500` | deselects rows |
//! | keyed | `by (path)` | makes groups, and its value is carried beside the example |
//! | sampled | `unwrap took` | gives each row a number |
//! | hashed | a label outside `avg by (…)` | gives each row a hash, which tells its series apart |
//! | compared | a label in a template | makes groups, each with an example of its own |
//!
//! Planning may need bytes itself: the path index, or a description that is not in the section's index. It then stops with
//! [`crate::Fault::NotFetched`], and begins again once they have arrived.
//!
//! # Reading path
//!
//! 1. `crates/core/logql-engine/src/fields/roles/backward.rs`: `run()` goes from the result of a query back to the stored
//!    line, and gives each label its role. That holds for all pages.
//! 2. [`crate::plan::query`]: `plan()` lists the steps of planning one page.
//! 3. [`crate::plan::paths`]: `paths()` looks up the columns of those labels in the page's path index.
//! 4. `crates/core/logql-engine/src/fields/probe.rs`: `path_use()` answers for the query. It runs the real parser once on a
//!    line with only that path, and so learns the label and its role. [`FieldReader`] is this contract with storage.
//! 5. [`crate::plan::fields`]: `add_shapes()` asks the query about the shapes of the remaining rows, as `pattern` and
//!    `regexp` need. `finish()` turns both answers into filters, keys and samples.
//! 6. [`crate::plan::inputs`]: `column()` hands out the handle of a column, and thereby adds its bytes to the fetch.
//! 7. [`crate::read::reader`]: `ask()` returns the bytes that the plan lacks, or else runs it.
//! 8. [`crate::execute::query`]: `groups()` lists the steps of running it.
//! 9. `crates/core/logql-engine/src/eval/range_state/groups.rs`: `push_groups()` runs the stages on the examples, which
//!    gives each group its series. Each row is then counted in that series, in the step that its time falls into.

mod fields;
mod grouping;
mod inputs;
mod labels;
mod line_filters;
mod paths;
mod planner;
mod printing;
mod query;
mod search;
mod terms;
mod times;

use std::{ops::Range, sync::Arc};

use skald_model::{FieldReader, LineCondition, coverage::Mark};

use crate::{error::SegmentError, select::FetchedPage};
pub(crate) use fields::{FieldsPlan, HashedLabel, KeyColumn, TestPlan};
pub(crate) use grouping::{Grouping, MemberText};
pub(crate) use inputs::{Codes, ColumnHandle, ColumnRead, Holders, Inputs, Needs, Place};
pub(crate) use labels::LabelPlan;
pub(crate) use line_filters::LineFilterPlan;
use planner::QueryPlanner;
pub(crate) use printing::{Measuring, Printing};
pub(crate) use query::QueryPlan;
pub(crate) use search::SearchPlan;
pub(crate) use search::{ColumnSearch, Goal, Hit, LiteralLocations, Node, Searched};
pub(crate) use terms::{TermColumns, TermPlan};
pub use times::Precision;

/// Plans one operation on a page, and collects the bytes that it reads.
pub struct PagePlanner<'p, 'a> {
    pub(crate) page: &'p FetchedPage<'a>,
    /// False if no further bytes will come, so that the plan must do without the optional chunks that are missing.
    may_fetch: bool,
    /// The plans of queries from earlier rounds.
    known: &'p mut Vec<Arc<QueryPlan>>,
    pub(crate) ranges: Vec<Range<u64>>,
    /// True if the plan may still change, because it needs extracted columns whose checksum is not verified yet.
    pub(crate) is_provisional: bool,
}

impl<'p, 'a> PagePlanner<'p, 'a> {
    pub(crate) fn new(page: &'p FetchedPage<'a>, may_fetch: bool, known: &'p mut Vec<Arc<QueryPlan>>) -> Self {
        Self { page, may_fetch, known, ranges: Vec::new(), is_provisional: false }
    }

    /// Plans to read all selected chunks.
    pub(crate) fn whole_page(&mut self) {
        let FetchedPage { read, fetched, .. } = *self.page;
        if fetched.ranges.is_empty() {
            self.ranges.extend(read.ranges.iter().cloned());
        } else {
            self.ranges.extend(read.chunks.iter().map(|planned| planned.range()));
        }
    }

    /// Plans to select rows by their times. Returns the precision that they will have.
    pub(crate) fn times(&mut self, wanted: Precision) -> Result<Precision, SegmentError> {
        times::plan(self.page, wanted, &mut self.ranges)
    }

    /// Plans to find the rows that may meet `condition`.
    pub(crate) fn search(&mut self, condition: &LineCondition) -> Result<SearchPlan, SegmentError> {
        let mut planner = QueryPlanner::new(self.page, self.may_fetch);
        let search = planner.search_all(condition, Goal::Narrow);
        self.ranges.append(&mut planner.inputs.ranges);
        let search = search?;
        self.ranges.append(&mut planner.finish()?.ranges);
        Ok(search)
    }

    /// Plans to group the rows for `reader`, whose query implies `condition`.
    pub(crate) fn query(
        &mut self,
        reader: &mut dyn FieldReader,
        condition: &LineCondition,
    ) -> Result<Arc<QueryPlan>, SegmentError> {
        let mut planner = QueryPlanner::new(self.page, self.may_fetch);
        let known = self.known.iter().position(|plan| Arc::ptr_eq(&plan.profile, reader.profile()));
        let known = known.map(|at| self.known.swap_remove(at));
        let plan = match known.filter(|plan| !plan.needs.reads_extracted || planner.may_use_extracted()) {
            Some(plan) => plan,
            None => {
                let planned = QueryPlan::plan(&mut planner, reader, condition);
                self.ranges.append(&mut planner.inputs.ranges);
                Arc::new(planned?)
            }
        };
        self.ranges.extend(plan.needs.ranges.iter().cloned());
        let FetchedPage { read, fetched, .. } = *self.page;
        let lacks_extracted = read.extracted.as_ref().is_some_and(|planned| !fetched.has(&planned.range()));
        Mark::ExtractedColumns.hit_if(plan.needs.reads_extracted);
        self.is_provisional |= plan.needs.reads_extracted && lacks_extracted;
        if self.may_fetch {
            self.known.push(plan.clone());
        }
        Ok(plan)
    }
}

/// Plans a query in a page whose chunks are all at hand, for the rows that have one of the ascending `codes`.
pub(crate) fn plan_among(
    page: &FetchedPage<'_>,
    codes: Vec<usize>,
    reader: &mut dyn FieldReader,
    condition: &LineCondition,
) -> Result<QueryPlan, SegmentError> {
    let mut planner = QueryPlanner::new(page, false);
    planner.head()?;
    planner.codes = codes;
    QueryPlan::plan(&mut planner, reader, condition)
}
