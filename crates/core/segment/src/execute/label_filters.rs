//! Applies label filters column by column.
//!
//! Grouping by a field with many values, such as a duration, would leave one row in each group. A filter only sorts
//! those values into a few classes, and the rows that it drops need no group at all. The plan has tested the entries of a
//! dictionary already, so a row costs one lookup.

use std::net::Ipv4Addr;

use skald_model::{LabelTests, Outcome, coverage::Mark};

use super::{
    cells::{CellFinder, Cells},
    hits::Hits,
    open::{OpenPage, Values},
    partition::Partition,
    search::ValueSearch,
    selection::Selection,
};
use crate::{
    columns::encoding::LoadedColumn,
    encoding::buffer::OutputBuffer,
    error::Fault,
    plan::{Hit, Searched, TestPlan},
};

/// An outcome is kept as one byte: its class, or one of these.
const DROPPED: u8 = Outcome::CLASSES;
const UNKNOWN: u8 = DROPPED + 1;
const UNTESTED: u8 = UNKNOWN + 1;

/// Numbers below this are tested only once per page.
const CACHED_NUMBERS: usize = 1 << 14;

/// The outcomes by row, for each test whose outcomes differ within a shape.
#[derive(Default)]
pub(crate) struct Outcomes(Vec<Vec<u8>>);

impl Outcomes {
    /// Adds the `outcomes` of one test for the selected rows of a page of `rows`. `None` is for a row that is not tested.
    pub(crate) fn add(&mut self, rows: usize, selection: &Selection, outcomes: &[Option<Outcome>]) {
        let mut of_rows = vec![UNTESTED; rows];
        for (&row, outcome) in selection.rows().iter().zip(outcomes) {
            of_rows[row as usize] = outcome.map_or(UNTESTED, encode);
        }
        self.0.push(of_rows);
    }

    /// Separates the selected rows that the filters can tell apart.
    pub(crate) fn split(&self, selection: &Selection, partition: &mut Partition) {
        for of_rows in &self.0 {
            let outcomes = selection.rows().iter().map(|&row| of_rows[row as usize]);
            let mut is_present = [false; 256];
            outcomes.clone().for_each(|outcome| is_present[usize::from(outcome)] = true);
            // Small keys keep the partition from hashing. Untested rows are apart by their shapes or missing keys.
            let mut keys = [0; 256];
            let mut count = 0;
            for class in (0..usize::from(Outcome::CLASSES)).filter(|&class| is_present[class]) {
                keys[class] = count;
                count += 1;
            }
            if count > 1 {
                partition.split_all(count as usize, outcomes.clone().map(|outcome| keys[usize::from(outcome)]));
            }
            if is_present[usize::from(UNKNOWN)] {
                partition.isolate(outcomes.enumerate().filter(|(_, outcome)| *outcome == UNKNOWN).map(|(at, _)| at));
            }
        }
    }
}

impl OpenPage<'_> {
    /// Runs the `plans`, which are sorted by their tests, and deselects the rows that fail. The `whole` codes are left out.
    pub(super) fn test<'p>(
        &mut self,
        plans: impl Iterator<Item = &'p TestPlan>,
        whole: &[bool],
        tests: &mut dyn LabelTests,
        selection: &mut Selection,
    ) -> Result<Outcomes, Fault> {
        let plans: Vec<&TestPlan> = plans.collect();
        let mut outcomes = Vec::new();
        for columns in plans.chunk_by(|a, b| a.number == b.number) {
            let finder = CellFinder::skipping(selection, whole);
            let mut of_rows = None;
            for plan in columns {
                if let Some((values, cells)) = finder.read(self, &plan.read)? {
                    let of_rows = of_rows.get_or_insert_with(|| vec![UNTESTED; self.rows]);
                    test_column(plan, &values, cells, selection, tests, of_rows)?;
                }
            }
            if let Some(of_rows) = of_rows.as_ref().filter(|of_rows| of_rows.contains(&DROPPED)) {
                selection.retain_rows(|row| of_rows[row] != DROPPED);
            }
            outcomes.extend(of_rows);
        }
        Ok(Outcomes(outcomes))
    }
}

/// Writes the outcome of each of the `cells` to `of_rows`.
fn test_column(
    plan: &TestPlan,
    values: &Values<'_>,
    mut cells: Cells,
    selection: &Selection,
    tests: &mut dyn LabelTests,
    of_rows: &mut [u8],
) -> Result<(), Fault> {
    let rows = selection.rows();
    if let Some(outcomes) = test_typed(plan.number, values, &cells, selection, tests)? {
        let mut outcomes = outcomes.into_iter().map(encode);
        return cells
            .each(selection, |index, _| outcomes.next().map(|outcome| of_rows[rows[index] as usize] = outcome));
    }
    if let Some(required) = &plan.required {
        Mark::ValueSearch.hit();
        let hits = search(required, values, &cells, selection)?;
        let mut candidates = Vec::new();
        cells.each(selection, |index, position| {
            of_rows[rows[index] as usize] = DROPPED;
            candidates.extend((hits.get(index) != Hit::No).then_some((index as u32, position as u32)));
            Some(())
        })?;
        cells = Cells::Some(candidates);
    }
    Mark::TextTest.hit();
    let listed = plan.listed.iter().copied().map(encode).collect();
    let test = |value: &[u8]| encode(tests.test(plan.number, value));
    test_cells(values, &cells, selection, listed, test, |row, outcome| of_rows[row] = outcome)
}

/// Returns for each selected row whether its value may have the `required` text.
fn search(required: &Searched, values: &Values<'_>, cells: &Cells, selection: &Selection) -> Result<Hits, Fault> {
    let (prefix, suffix) = values.affixes();
    Hits::of_condition(required, &mut |number| {
        let literal = &required.literals[number];
        let Some(cuts) = literal.cuts_between(prefix, suffix) else { return Ok(Hits::All(Hit::Maybe)) };
        let mut hits = vec![Hit::No; selection.len()];
        let may_print = &|part: &[u8]| !part.contains(&b'\\');
        ValueSearch { values, selection, literal, cuts, may_print }.mark(&|| cells, Hit::Yes, &mut hits)?;
        Ok(Hits::of(hits))
    })
}

/// Returns the outcome of each cell, if they are numbers or addresses that the test takes without their text.
fn test_typed(
    test: usize,
    values: &Values<'_>,
    cells: &Cells,
    selection: &Selection,
    tests: &dyn LabelTests,
) -> Result<Option<Vec<Outcome>>, Fault> {
    if let Some(numbers) = cells.floats(values, selection)? {
        return Ok(tests.test_numbers(test, &numbers).inspect(|_| Mark::NumberTest.hit()));
    }
    let LoadedColumn::Addresses(stored) = &values.stored else { return Ok(None) };
    let mut addresses = Vec::with_capacity(selection.len());
    cells.each(selection, |_, position| {
        stored.get(position).map(|&bits| addresses.push(Ipv4Addr::from_bits(bits as u32)))
    })?;
    Ok(tests.test_addresses(test, &addresses).inspect(|_| Mark::AddressTest.hit()))
}

/// Calls `set` with the row and the outcome of each cell. `known` may have the outcomes of the first entries of a dictionary.
pub(super) fn test_cells(
    column: &Values<'_>,
    cells: &Cells,
    selection: &Selection,
    mut known: Vec<u8>,
    mut test: impl FnMut(&[u8]) -> u8,
    mut set: impl FnMut(usize, u8),
) -> Result<(), Fault> {
    let values = &column.stored;
    let rows = selection.rows();
    match values {
        LoadedColumn::Dictionary { texts, codes } => {
            known.extend(texts.iter().skip(known.len()).map(|text| test(text.of(&column.head))));
            let codes = &codes[..];
            return cells.each(selection, |index, position| {
                set(rows[index] as usize, *known.get(usize::from(*codes.get(position)?))?);
                Some(())
            });
        }
        LoadedColumn::Constant => known.resize(1, UNTESTED),
        // The head lists no entries of a large dictionary. Each is tested when a row has it.
        LoadedColumn::Coded { len, .. } => known.resize(*len, UNTESTED),
        LoadedColumn::Numbers { .. } => known.resize(CACHED_NUMBERS, UNTESTED),
        _ => {}
    }
    let mut text = OutputBuffer::new(64);
    cells.each(selection, |index, position| {
        let timestamp = selection.timestamps()[index];
        let mut uncached = UNTESTED;
        let number = values.number(position, timestamp).and_then(|number| usize::try_from(number).ok());
        let outcome = number.and_then(|number| known.get_mut(number)).unwrap_or(&mut uncached);
        if *outcome == UNTESTED {
            *outcome = test(column.print(position, timestamp, &mut text)?);
        }
        set(rows[index] as usize, *outcome);
        Some(())
    })
}

fn encode(outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Class(class) => class,
        Outcome::Dropped => DROPPED,
        Outcome::Unknown => UNKNOWN,
    }
}
