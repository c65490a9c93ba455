//! The columns of a page of format 2 that an operation will load. They follow from its description alone.

use skald_model::{FieldReader, LineCondition, LineKind, Outcome};

use super::{
    open::OpenPage,
    page_head::PageHead,
    projection::Projection,
    search_plan::{Goal, Searched},
    selection::Selection,
};
use crate::{
    columns::{
        WHOLE_LINE,
        analysis::{Analysis, Needs},
        directory::PageFields,
        places::Places,
    },
    error::Fault,
};

/// A page with more shapes that was fetched whole is not ruled out by its head, which would cost more than its columns.
const RULED_OUT_SHAPES_MAX: usize = 16;

/// With more shapes of text, all columns are fetched for a query that filters lines and then parses them. The analysis of
/// the shapes whose rows the filters drop would cost more than the bytes that it saves.
const FILTERED_SHAPES_MAX: usize = 24;

/// Each of these returns `None` if the description is malformed.
impl PageFields<'_> {
    /// Returns the chunks that give the lengths of the lines.
    pub(crate) fn needs_of_lengths(self) -> Option<Needs> {
        let mut columns = NeededColumns::new(self)?;
        columns.add_lengths();
        Some(columns.needs())
    }

    /// Returns the chunks that a search for `condition` reads.
    pub(crate) fn needs_of_search(self, condition: &LineCondition) -> Option<Needs> {
        let mut columns = NeededColumns::new(self)?;
        columns.add_search(condition, Goal::Narrow);
        Some(columns.needs())
    }

    /// Returns the chunks that grouping for `reader` reads. The reader must have begun the page.
    pub(crate) fn needs_of_groups(self, reader: &mut dyn FieldReader) -> Option<Needs> {
        if let Some(analysis) = self.analysis(reader) {
            return Some(analysis.needs.clone());
        }
        let mut columns = NeededColumns::new(self)?;
        let uses = columns.add_groups(reader).map(|projection| projection.0);
        let needs = columns.needs();
        if let Some((kept, reader)) = self.analysis.zip(reader.identity()) {
            let NeededColumns { places, filtered, .. } = columns;
            let filtered = filtered.map(|projection| projection.0);
            kept.get_or_init(|| Analysis { reader, uses, filtered, places, needs: needs.clone() });
        }
        Some(needs)
    }
}

/// The columns that the operations on a page need.
struct NeededColumns<'a> {
    head: PageHead<'a>,
    /// The codes whose rows may be read.
    codes: Vec<usize>,
    is_needed: Vec<bool>,
    /// The places of each search so far.
    places: Vec<Vec<Places>>,
    /// The slots that the line filters read, if the searches do not decide.
    filtered: Option<Projection>,
}

impl<'a> NeededColumns<'a> {
    fn new(fields: PageFields<'a>) -> Option<Self> {
        let head = PageHead::read(fields, 0)?;
        let is_needed = vec![false; head.columns.len()];
        Some(Self { codes: head.all_codes().collect(), is_needed, places: Vec::new(), filtered: None, head })
    }

    fn add_lengths(&mut self) {
        for &column in self.codes.iter().flat_map(|&code| &self.head.slot_columns[code]) {
            self.is_needed[column] |= self.head.columns[column].fixed_len().is_none();
        }
    }

    /// Adds the columns that a search for `condition` loads. Returns whether it decides for every row.
    fn add_search(&mut self, condition: &LineCondition, goal: Goal<'_>) -> bool {
        let searched = Searched::new(condition, goal);
        let places = self.head.places(&searched.literals, &self.codes, goal);
        places.iter().flat_map(|places| &places.searches).for_each(|search| self.is_needed[search.column] = true);
        let is_decided = self.head.is_decided(&searched, &places, &self.codes);
        self.places.push(places);
        is_decided
    }

    /// Adds the columns that grouping for `reader` loads. Returns its use of the shapes, if that was needed.
    fn add_groups(&mut self, reader: &mut dyn FieldReader) -> Option<Projection> {
        let is_text = |code: &&usize| self.head.shape(**code).is_some_and(|shape| shape.kind == LineKind::Text);
        let filters_and_parses = reader.parses_lines() && !reader.line_tests().is_empty();
        if filters_and_parses && self.codes.iter().filter(is_text).count() > FILTERED_SHAPES_MAX {
            self.is_needed.fill(true);
            return None;
        }
        let projection = reader.parses_lines().then(|| Projection::of(&self.head, self.codes.iter().copied(), reader));
        if let Some(projection) = &projection {
            let is_dropped = self.head.dropped_codes(projection, reader);
            self.codes.retain(|&code| !is_dropped[code]);
            self.add_slots(projection);
        }
        if reader.reads_lengths() {
            self.add_lengths();
        }

        // Lines for which the searches do not decide are restored, as far as the filters read them.
        let mut is_decided = true;
        for test in reader.line_tests() {
            is_decided &= self.add_search(&test.condition, Goal::of(test)) && test.is_exact;
        }
        if !is_decided {
            let filtered = Projection::of_filters(&self.head, self.codes.iter().copied(), reader);
            self.add_slots(&filtered);
            self.filtered = Some(filtered);
        }
        projection
    }

    fn add_slots(&mut self, projection: &Projection) {
        for &code in &self.codes {
            let is_whole = projection.has_exceptions(code);
            for (slot, &column) in self.head.slot_columns[code].iter().enumerate() {
                self.is_needed[column] = self.is_needed[column] || is_whole || projection.reads(code, slot);
            }
        }
    }

    fn needs(&self) -> Needs {
        let columns = (0..self.is_needed.len()).filter(|&column| self.is_needed[column]);
        let codes = self.head.codes_chunk.filter(|_| !self.codes.is_empty());
        let mut payloads: Vec<usize> =
            columns.clone().filter_map(|column| self.head.columns.chunk_of(column)).chain(codes).collect();
        payloads.sort_unstable();
        payloads.dedup();
        Needs {
            payloads,
            exact_timestamps: columns.into_iter().any(|column| self.head.columns[column].reads_timestamps()),
        }
    }
}

impl PageHead<'_> {
    /// Returns the codes that rows may have.
    fn all_codes(&self) -> impl Iterator<Item = usize> + use<> {
        WHOLE_LINE + usize::from(!self.has_whole_lines())..self.shapes.len()
    }

    /// Returns for each code whether a test drops all values that the head allows in one of its slots.
    fn dropped_codes(&self, projection: &Projection, reader: &mut dyn FieldReader) -> Vec<bool> {
        let mut is_dropped = vec![false; self.shapes.len()];
        if !reader.drops_by_value() {
            return is_dropped;
        }
        // By column, its last test and the result.
        let mut known = vec![None; self.columns.len()];
        for (code, used) in projection.0.iter().enumerate() {
            for tested in used.iter().filter(|used| !used.has_exceptions).flat_map(|used| &used.tested) {
                let column = self.slot_columns[code][tested.slot];
                let result = match known[column] {
                    Some((test, result)) if test == tested.test => result,
                    _ => self.drops_all(column, tested.test, reader),
                };
                known[column] = Some((tested.test, result));
                is_dropped[code] |= result;
            }
        }
        is_dropped
    }

    fn drops_all(&self, column: usize, test: usize, reader: &mut dyn FieldReader) -> bool {
        match self.listed(column) {
            Some(mut values) => values.all(|value| reader.test(test, value) == Outcome::Dropped),
            None => self.columns[column].number_range().is_some_and(|range| reader.drops_numbers(test, range)),
        }
    }
}

impl OpenPage<'_> {
    /// Locates the rows, and deselects those that the head shows to fail the label filters of `reader`. If that is all of
    /// them, it reads no payload. Grouping begins with this, because the columns of such rows may not be fetched.
    pub(crate) fn drop_by_head(
        &mut self,
        selection: &mut Selection,
        reader: &mut dyn FieldReader,
    ) -> Result<(), Fault> {
        let is_worth_it = !self.is_complete() || self.head.shapes.len() <= RULED_OUT_SHAPES_MAX;
        if !(self.head.is_described() && reader.parses_lines() && reader.drops_by_value() && is_worth_it) {
            return self.locate_rows();
        }
        let projection = Projection::of(&self.head, self.head.all_codes(), reader);
        let is_dropped = self.head.dropped_codes(&projection, reader);
        if self.head.all_codes().all(|code| is_dropped[code]) {
            *selection = Selection::default();
            return Ok(());
        }
        self.locate_rows()?;
        if is_dropped.contains(&true) {
            selection.retain_rows(|row| !is_dropped[self.code(row as u32)]);
        }
        Ok(())
    }
}
