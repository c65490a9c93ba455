//! The plan of one query in one page, and the steps that make it.

use std::sync::Arc;

use skald_model::{FieldReader, LineCondition, QueryProfile, coverage::Mark};

use super::{
    fields::{FieldUses, FieldsPlan},
    inputs::{Codes, Needs},
    labels::LabelPlan,
    line_filters::{self, LineFilterPlan},
    planner::QueryPlanner,
    printing::Measuring,
    terms::TermPlan,
};
use crate::{error::SegmentError, select::PageRead};

/// All that one query does with the selected rows of one page, in the order of execution.
#[derive(Debug, Default)]
pub struct QueryPlan {
    pub(crate) profile: Arc<QueryProfile>,
    /// The rows that the heads do not rule out. The other steps cover only these.
    pub(crate) rows: Codes,
    pub(crate) labels: LabelPlan,
    pub(crate) line_filters: Option<LineFilterPlan>,
    /// The terms of its plain search, by their numbers.
    pub(crate) terms: Vec<TermPlan>,
    /// `None` if no parser reads the lines, so that labels and metadata alone make the groups.
    pub(crate) fields: Option<FieldsPlan>,
    /// Present if the sample of a row is the length of its line.
    pub(crate) lengths: Option<Measuring>,
    pub(crate) needs: Needs,
}

impl QueryPlan {
    /// Plans the query of `reader`, which implies `condition`.
    pub(super) fn plan(
        planner: &mut QueryPlanner<'_, '_>,
        reader: &mut dyn FieldReader,
        condition: &LineCondition,
    ) -> Result<Self, SegmentError> {
        let (read, profile) = (planner.page.read, reader.profile().clone());
        let labels = LabelPlan::new(read, reader, &mut planner.inputs);
        let mut plan = Self { profile: profile.clone(), labels, ..Self::default() };
        if !read.needs_lines(&profile) {
            if read.hits_for(&profile).is_some() {
                plan.terms = TermPlan::of_all(planner, reader)?;
            }
            return Ok(Self { needs: planner.finish()?, ..plan });
        }
        if searches_shapes(read, &profile) {
            planner.request_description();
        }

        // Filters rule out codes first, the cheapest analysis ahead, so that no later step reads the columns of these codes.
        let mut uses = if profile.parses_lines { Some(FieldUses::of_paths(planner, reader)?) } else { None };
        let searches = line_filters::searches(planner, &profile)?;
        if let Some(uses) = &mut uses {
            uses.add_shapes(planner, reader)?;
        }
        if planner.passes_nothing() {
            Mark::HeadTest.hit();
            return Ok(Self { profile, rows: planner.inputs.codes(&[]), ..Self::default() });
        }

        plan.line_filters = LineFilterPlan::new(planner, searches, reader)?;
        plan.terms = TermPlan::of_all(planner, reader)?;
        plan.fields = uses.map(|uses| uses.finish(planner, reader, condition)).transpose()?;
        if profile.reads_lengths {
            plan.lengths = Some(Measuring::new(&*planner.head()?, &planner.codes, &mut planner.inputs));
        }
        if planner.inputs.all_codes.is_some() {
            plan.rows = planner.inputs.codes(&planner.codes);
        }
        Ok(Self { needs: planner.finish()?, ..plan })
    }
}

/// Returns whether the query is likely to search or measure whole lines, for which the path index is not enough.
fn searches_shapes(read: &PageRead, profile: &Arc<QueryProfile>) -> bool {
    let hits = read.hits_for(profile);
    let mut terms = profile.search.iter().flat_map(|search| search.terms.iter().enumerate());
    profile.reads_lengths
        || (0..profile.line_tests.len()).any(|test| hits.is_none_or(|hits| hits.of_test(test).is_none()))
        || terms.any(|(at, term)| read.lacking(term).is_none() && hits.is_none_or(|hits| hits.of_term(at).is_none()))
}
