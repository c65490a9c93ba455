//! Plans the terms of a plain search, such as `timeout` or `status:500`.
//!
//! A term may be found in a row's labels, in its metadata, or in its line. In the line, the values of a field come from the
//! path index or from the shapes. The text of the term is searched like a line filter, in the rows that may lack the field.
//! Only the lines that none of these decide are restored.

use skald_model::{
    DETECTED_LEVEL, FieldConditions, FieldReader, Findings, Hidden, Lacking, LineShape, PathValue, Searcher, Shown,
    TermProfile, coverage::Mark, escapes,
};

use super::{
    grouping::{Grouping, MemberText, ReadsByColumn, compares_object},
    inputs::{Codes, ColumnRead, MetadataHandle},
    paths::{UsedPaths, Wanted},
    planner::QueryPlanner,
    printing::{Printing, Uses},
    search::{Goal, SearchPlan},
};
use crate::{
    columns::{
        encoding::ColumnHead,
        page_head::MALFORMED,
        page_shape::{ColumnFacts, PageShape},
    },
    error::SegmentError,
};

/// The places of one term in one page.
#[derive(Debug)]
pub(crate) struct TermPlan {
    /// The findings after which a row needs no further look.
    pub(crate) settled: Findings,
    /// The findings in the labels of each selected stream.
    pub(crate) of_streams: Vec<Findings>,
    pub(crate) metadata: Vec<MetadataHandle>,
    /// `None` if the labels, the full-text index or the text filters leave nothing to find in the lines.
    pub(crate) columns: Option<TermColumns>,
}

/// The work of one term on the lines of a page, in the order of execution.
#[derive(Debug, Default)]
pub(crate) struct TermColumns {
    /// The columns that are whole values of its field.
    pub(crate) values: Vec<ColumnRead>,
    /// The rows whose values of the field are in an excerpt of several slots.
    pub(crate) excerpts: Option<(Codes, Grouping)>,
    /// The rows that may have values which no shape shows, and the search that rules this out for most.
    pub(crate) hidden: Vec<(Codes, SearchPlan)>,
    /// The searches for its text as it is, and for the lines that may have the text behind escapes.
    pub(crate) text: Option<(SearchPlan, SearchPlan)>,
    /// The lines that these searches may leave undecided.
    pub(crate) lines: Option<Printing>,
}

impl TermPlan {
    /// Plans all terms of `reader`.
    pub(super) fn of_all(
        planner: &mut QueryPlanner<'_, '_>,
        reader: &mut dyn FieldReader,
    ) -> Result<Vec<Self>, SegmentError> {
        let profile = reader.profile().clone();
        let Some((search, searcher)) = profile.search.as_ref().zip(reader.searcher()) else { return Ok(Vec::new()) };
        let hits = planner.page.read.hits_for(&profile);
        let mut plans = Vec::with_capacity(search.terms.len());
        for (number, profile) in search.terms.iter().enumerate() {
            let is_indexed = hits.is_some_and(|hits| hits.of_term(number).is_some());
            let (columns, undecided) = Default::default();
            plans.push(TermPlanner { planner, searcher, number, profile, columns, undecided }.plan(is_indexed)?);
        }
        Ok(plans)
    }
}

struct TermPlanner<'t, 'p, 'a> {
    planner: &'t mut QueryPlanner<'p, 'a>,
    searcher: &'t mut dyn Searcher,
    number: usize,
    profile: &'t TermProfile,
    columns: TermColumns,
    /// The codes whose lines may have to be restored.
    undecided: Vec<usize>,
}

impl TermPlanner<'_, '_, '_> {
    fn plan(mut self, is_indexed: bool) -> Result<TermPlan, SegmentError> {
        let (read, profile) = (self.planner.page.read, self.profile);
        let conditions = if read.is_verbatim { &profile.verbatim_conditions } else { &profile.conditions };
        let settled = if conditions.field.is_some() { Findings::VALUE } else { Findings::TEXT };
        let of_streams: Vec<Findings> = read.in_streams(self.number, self.searcher).collect();
        let mut plan = TermPlan { settled, of_streams, metadata: Vec::new(), columns: None };
        if plan.of_streams.iter().all(|found| found.has(settled)) {
            return Ok(plan);
        }
        let lacking = read.lacking(profile);
        let mut has_text_beside = plan.of_streams.contains(&Findings::TEXT);
        for (position, planned) in read.chunks.iter().enumerate() {
            if let Some(key) = planned.key.as_deref().filter(|key| self.searcher.reads(self.number, key)) {
                has_text_beside |= lacking.is_none() && key != DETECTED_LEVEL;
                plan.metadata.push(self.planner.inputs.metadata(read, position));
            }
        }
        if is_indexed || lacking == Some(Lacking::All) {
            Mark::TermFilter.hit_if(!is_indexed);
            return Ok(plan);
        }

        let without_field = match &conditions.field {
            Some(field) => self.plan_field(field, has_text_beside)?,
            None if lacking.is_some() => return Ok(plan),
            None => self.planner.head().map(|_| self.planner.codes.clone())?,
        };
        if lacking.is_none() && !without_field.is_empty() {
            let (head, inputs) = (self.planner.head()?, &mut self.planner.inputs);
            let sure = SearchPlan::new(&head, &conditions.has_text, Goal::Decide, &without_field, inputs);
            let escaped = SearchPlan::new(&head, &conditions.may_have_text, Goal::Decide, &without_field, inputs);
            let (is_undecided, may_be_escaped) = (sure.undecided_codes(&head), escaped.possible_codes());
            self.undecided.extend(without_field.iter().filter(|&&code| is_undecided[code] || may_be_escaped[code]));
            self.columns.text = Some((sure, escaped));
        }
        if self.columns.text.is_some() || !self.columns.hidden.is_empty() {
            let head = self.planner.head()?;
            self.columns.lines = Some(Printing::of_lines(&head, &self.undecided, &mut self.planner.inputs));
        }
        Ok(TermPlan { columns: Some(self.columns), ..plan })
    }

    /// Plans the values of the field. Returns the ascending codes whose rows may have none.
    fn plan_field(&mut self, conditions: &FieldConditions, has_text_beside: bool) -> Result<Vec<usize>, SegmentError> {
        let Self { planner, searcher, number, .. } = self;
        let mut paths = UsedPaths::default();
        if let Some(wanted) = &self.profile.wanted {
            let use_of = &mut |value: &PathValue<'_>| searcher.path_use(*number, value);
            paths = planner.paths(&mut Wanted { paths: wanted, pair_labels: 0, use_of })?;
        } else {
            planner.head()?;
        }
        let (head, read) = (planner.head.clone(), planner.page.read);
        let mut has_field = vec![false; planner.inputs.all_codes.as_ref().map_or(0, |all| all.end)];
        for (member, _) in &paths.members {
            let mut codes = planner.remaining(&member.codes);
            codes.retain(|&code| !paths.is_doubtful(code));
            let Some(source) = member.sources.first() else { continue };
            if codes.is_empty() {
                continue;
            }
            Mark::TermPaths.hit();
            let text = MemberText::new(member, &codes, head.as_deref(), &mut planner.inputs);
            let (text, (column, texts)) =
                text.zip(source.head(head.as_deref())).ok_or_else(|| read.fail_lines(MALFORMED))?;
            self.columns.values.extend(text.columns);
            if member.presence.is_none() && is_always_filled(&column, texts) {
                codes.iter().for_each(|&code| has_field[code] = true);
            }
        }
        let doubtful: Vec<usize> = planner.codes.iter().copied().filter(|&code| paths.is_doubtful(code)).collect();
        if !doubtful.is_empty() {
            self.plan_shapes(&doubtful, conditions, has_text_beside, &mut has_field)?;
        }
        Ok(self.planner.codes.iter().copied().filter(|&code| !has_field[code]).collect())
    }

    /// Plans the values of the field in the shapes of `codes`, and marks the codes whose rows all have one.
    fn plan_shapes(
        &mut self,
        codes: &[usize],
        conditions: &FieldConditions,
        has_text_beside: bool,
        has_field: &mut [bool],
    ) -> Result<(), SegmentError> {
        let (head, facts) = (self.planner.head()?, ColumnFacts::default());
        let inputs = &mut self.planner.inputs;
        let (mut values, mut excerpts) = (ReadsByColumn::new(), vec![None; head.shapes.len()]);
        let (mut with_excerpt, mut after_key, mut anywhere) = (Vec::new(), Vec::new(), Vec::new());
        for &code in codes {
            let shape = PageShape::new(&head, code, &facts);
            let locations = self.searcher.locations(self.number, shape.as_ref().map(|shape| shape as &dyn LineShape));
            has_field[code] = locations.is_in_every_line;
            match locations.shown {
                Shown::Nothing => {}
                Shown::Slot(slot) => values.add(head.slot_columns[code][slot], (), code),
                Shown::Excerpt(used) => {
                    excerpts[code] = Some(used);
                    with_excerpt.push(code);
                }
            }
            match locations.hidden {
                None => {}
                Some(Hidden::AfterKey) => after_key.push(code),
                Some(Hidden::Anywhere) => anywhere.push(code),
            }
        }
        self.columns.values.extend(values.reads.iter().map(|(column, (), codes)| inputs.column(&head, *column, codes)));
        if !with_excerpt.is_empty() {
            let grouping = Grouping::of_shapes(&head, Uses(excerpts), &with_excerpt, compares_object, inputs);
            self.columns.excerpts = Some((inputs.codes(&with_excerpt), grouping));
        }
        for (codes, condition) in [(after_key, &conditions.after_key), (anywhere, &conditions.anywhere)] {
            if codes.is_empty() {
                continue;
            }
            let search = SearchPlan::new(&head, condition, Goal::Decide, &codes, inputs);
            // Text in a label or in metadata counts only if the line lacks the field, which only the whole line shows.
            let is_possible = search.possible_codes();
            self.undecided.extend(codes.iter().filter(|&&code| has_text_beside || is_possible[code]));
            self.columns.hidden.push((inputs.codes(&codes), search));
        }
        Ok(())
    }
}

/// Returns whether no value of a column is empty, or has an invalid escape.
fn is_always_filled(column: &ColumnHead<'_>, texts: &[u8]) -> bool {
    match column.listed(texts) {
        Some(mut values) => values.all(|value| !value.is_empty() && escapes::are_valid(value)),
        None => !column.may_have_empty_texts() && !column.whole_bytes(texts).contains(b'\\'),
    }
}
