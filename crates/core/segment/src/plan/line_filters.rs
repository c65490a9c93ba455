//! Plans the line filters of a query: a search of the columns for each, and the examples of the rows that these searches
//! leave undecided.

use std::sync::Arc;

use skald_model::{FieldReader, QueryProfile, ShapeUse, coverage::Mark};

use super::{
    grouping::Grouping,
    planner::QueryPlanner,
    printing::Uses,
    search::{Goal, SearchPlan},
};
use crate::{
    columns::{
        encoding::ColumnHead,
        page_head::PageHead,
        page_shape::{ColumnFacts, PageShape},
    },
    error::SegmentError,
};

/// The line filters that the full-text index does not decide.
#[derive(Debug)]
pub(crate) struct LineFilterPlan {
    /// Each with the number of its [test](QueryProfile::line_tests).
    pub(crate) searches: Vec<(usize, SearchPlan)>,
    /// The filters run on one line for all undecided rows that agree in the slots which a match can reach.
    pub(crate) undecided: Grouping,
}

/// Plans the searches, and rules out the codes whose lines cannot have a text that a filter requires.
pub(super) fn searches(
    planner: &mut QueryPlanner<'_, '_>,
    profile: &Arc<QueryProfile>,
) -> Result<Vec<(usize, SearchPlan)>, SegmentError> {
    let hits = planner.page.read.hits_for(profile);
    let mut searches = Vec::new();
    for (number, test) in profile.line_tests.iter().enumerate() {
        if planner.passes_nothing() || hits.is_some_and(|hits| hits.of_test(number).is_some()) {
            continue;
        }
        let search = planner.search_all(&test.condition, if test.is_exact { Goal::Decide } else { Goal::Narrow })?;
        if !test.is_negative {
            let is_possible = search.possible_codes();
            planner.codes.retain(|&code| is_possible[code]);
        }
        searches.push((number, search));
    }
    Ok(searches)
}

impl LineFilterPlan {
    /// Completes the plan for the codes that remain. Returns `None` if there are no `searches`.
    pub(super) fn new(
        planner: &mut QueryPlanner<'_, '_>,
        searches: Vec<(usize, SearchPlan)>,
        reader: &dyn FieldReader,
    ) -> Result<Option<Self>, SegmentError> {
        let Some(filters) = reader.line_filters() else { return Ok(None) };
        if searches.is_empty() {
            return Ok(None);
        }
        let head = planner.head()?;
        let mut codes = planner.codes.clone();
        if searches.iter().all(|(number, _)| reader.profile().line_tests[*number].is_exact) {
            let undecided: Vec<Vec<bool>> = searches.iter().map(|(_, search)| search.undecided_codes(&head)).collect();
            codes.retain(|&code| undecided.iter().any(|is_undecided| is_undecided[code]));
        }
        let facts = ColumnFacts::default();
        let mut uses = vec![None; head.shapes.len()];
        for &code in &codes {
            let compared = PageShape::new(&head, code, &facts).and_then(|shape| filters.filtered_slots(&shape));
            Mark::FilterReach.hit_if(compared.is_some());
            uses[code] = compared.map(|compared| Arc::new(ShapeUse { compared, ..ShapeUse::default() }));
        }
        let undecided = Grouping::of_shapes(&head, Uses(uses), &codes, compares_unique_values, &mut planner.inputs);
        Ok(Some(Self { searches, undecided }))
    }
}

/// Returns whether the filters read values that cost more to group than to filter.
fn compares_unique_values(head: &PageHead<'_>, code: usize, used: &ShapeUse) -> bool {
    used.compared.iter().any(|&slot| {
        use ColumnHead::{Identifiers, Instants, Objects, Pooled, Texts};
        let column = &head.columns[head.slot_columns[code][slot]];
        matches!(column, Identifiers { .. } | Instants { .. } | Objects { .. } | Pooled(_) | Texts { .. })
    })
}
