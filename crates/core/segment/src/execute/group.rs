//! Groups rows by the columns that a query compares. This is hash aggregation on dictionary codes: a group is a combination of
//! small numbers, and no value is printed for it.

use skald_model::LineColumn;

use super::{
    cells::{CellFinder, Cells},
    gather::Gathered,
    keyed::{KeyedGroups, KeyedPartition},
    open::OpenPage,
    partition::Partition,
    selection::Selection,
};
use crate::{
    columns::encoding::LoadedColumn,
    encoding::buffer::OutputBuffer,
    error::Fault,
    plan::{Grouping, KeyColumn},
};

/// Keys are gathered for all rows of a page if at least one in this many is selected.
const GATHERED_ROWS_DIVISOR: usize = 4;

impl OpenPage<'_> {
    /// Splits the groups of the selected rows, so that one example can stand for each.
    pub(super) fn split(
        &mut self,
        plan: &Grouping,
        finder: &CellFinder<'_>,
        partition: &mut Partition,
    ) -> Result<(), Fault> {
        let selection = finder.selection;
        assert_eq!(partition.rows(), selection.len(), "the partition has the selected rows");
        if let Err(classes) = plan.classes.same() {
            let codes = self.codes()?;
            partition.split_all(plan.class_count, selection.rows().iter().map(|&row| classes[codes.get(row)]));
        }
        for member in plan.members.iter().filter(|member| member.holders.presence().is_some()) {
            if let Some(Cells::Some(cells)) = finder.of_member(self, &member.codes, &member.holders)? {
                let mut is_present = vec![0; selection.len()];
                cells.iter().for_each(|&(index, _)| is_present[index as usize] = 1);
                partition.split_all(2, is_present.into_iter());
            }
        }
        for read in &plan.compared {
            if let Some((values, cells)) = finder.read(self, read)? {
                split_by_value(&values.stored, &cells, selection, partition);
            }
        }
        match finder.rows(self, &plan.alone)? {
            None => {}
            Some(Cells::All) => partition.isolate(0..selection.len()),
            Some(Cells::Some(rows)) => partition.isolate(rows.into_iter().map(|(index, _)| index as usize)),
        }
        if !finder.skipped.is_empty() {
            let codes = self.codes()?;
            partition.isolate((0..selection.len()).filter(|&index| finder.skipped[codes.get(selection.rows()[index])]));
        }
        Ok(())
    }

    /// Returns the group of each selected row, and the example of each group.
    pub(super) fn examples_of_groups(
        &mut self,
        plan: &Grouping,
        selection: &Selection,
    ) -> Result<(Vec<u32>, LineColumn), Fault> {
        let mut partition = Partition::of_runs([(selection.len(), 0)].into_iter());
        self.split(plan, &CellFinder::new(selection), &mut partition)?;
        let groups = partition.finish();
        let examples = self.examples(plan, &CellFinder::new(&selection.gather(&groups.firsts)))?;
        Ok((groups.of_rows, examples))
    }

    /// Separates the selected rows that differ in their `keys`.
    pub(super) fn split_by_keys(
        &mut self,
        keys: &[KeyColumn],
        finder: &CellFinder<'_>,
        partition: &mut KeyedPartition,
    ) -> Result<(), Fault> {
        let rows = finder.selection.rows();
        for label in 0..partition.keys {
            let mut reads: Vec<_> = keys.iter().filter(|key| key.key == label).map(|key| &key.read).collect();
            if rows.len() * GATHERED_ROWS_DIVISOR >= self.rows
                && reads.iter().any(|read| read.codes.listed().is_some())
                && let Some(Gathered { numbers, bound }) = self.gather(&mut reads, finder)?
            {
                if rows.len() == numbers.len() {
                    partition.by_keys().split_all(bound, numbers.into_iter());
                } else {
                    partition.by_keys().split_all(bound, rows.iter().map(|&row| numbers[row as usize]));
                }
            }
            for read in reads {
                if let Some((values, cells)) = finder.read(self, read)? {
                    split_by_value(&values.stored, &cells, finder.selection, partition.by_keys());
                }
            }
        }
        Ok(())
    }

    /// Gives the groups the values of their `keys`. The rows of the `whole` codes have theirs in their examples.
    pub(super) fn add_keys(
        &mut self,
        keys: &[KeyColumn],
        whole: &[bool],
        groups: &mut KeyedGroups,
    ) -> Result<(), Fault> {
        let KeyedGroups { firsts, values: of_groups, .. } = groups;
        let finder = CellFinder::skipping(firsts, whole);
        let mut text = OutputBuffer::new(64);
        for KeyColumn { read, key, unescapes } in keys {
            let Some((values, cells)) = finder.read(self, read)? else { continue };
            cells.each(firsts, |group, position| {
                let value = values.print(position, firsts.timestamps()[group], &mut text)?;
                if *unescapes {
                    of_groups.set_escaped(group, *key, value);
                } else {
                    of_groups.set(group, *key, value);
                }
                Some(())
            })?;
        }
        Ok(())
    }
}

/// Separates the rows of `cells` that differ in their values. Small keys are preferred, because they need no hashing.
pub(super) fn split_by_value(values: &LoadedColumn, cells: &Cells, selection: &Selection, partition: &mut Partition) {
    let rows = selection.rows().iter().map(|&row| row as usize);
    match (values, cells) {
        (LoadedColumn::Constant, _) => {}
        (_, Cells::Some(some)) if some.is_empty() => {}
        // Without the lookup of rows, the loop is vectorised.
        (LoadedColumn::Dictionary { texts, codes }, Cells::All) if selection.len() == codes.len() => {
            partition.split_all(texts.len(), codes.iter().map(|&code| code.into()));
        }
        (LoadedColumn::Dictionary { texts, codes }, _) => {
            let codes = &codes[..];
            split_by_small(texts.len(), |position| codes[position].into(), cells, selection, partition);
        }
        (LoadedColumn::Coded { len, codes, .. }, _) => {
            split_by_small(*len, |position| codes[position].into(), cells, selection, partition);
        }
        // Numbers in a narrow range, such as HTTP statuses, are small keys once their minimum is subtracted.
        (LoadedColumn::Numbers { numbers, .. } | LoadedColumn::Addresses(numbers), _) => {
            match (narrow_range(numbers), cells) {
                (Some((least, bound)), _) => {
                    split_by_small(bound, |position| (numbers[position] - least) as u32, cells, selection, partition);
                }
                (None, Cells::All) => partition.split(rows.map(|row| numbers[row]).enumerate()),
                (None, Cells::Some(some)) => {
                    partition.split(some.iter().map(|&(index, position)| (index as usize, numbers[position as usize])));
                }
            }
        }
        (_, Cells::All) => {
            partition.split(rows.enumerate().map(|(index, row)| (index, value_key(values, selection, index, row))))
        }
        (_, Cells::Some(some)) => {
            partition.split(some.iter().map(|&(index, position)| {
                (index as usize, value_key(values, selection, index as usize, position as usize))
            }));
        }
    }
}

/// Separates the rows of `cells` by the `key` of their positions, which is less than `bound`.
#[inline]
fn split_by_small(
    bound: usize,
    key: impl Fn(usize) -> u32,
    cells: &Cells,
    selection: &Selection,
    partition: &mut Partition,
) {
    match cells {
        Cells::All => partition.split_all(bound, selection.rows().iter().map(|&row| key(row as usize))),
        Cells::Some(some) => {
            partition.split_some(bound, some.iter().map(|&(index, position)| (index as usize, key(position as usize))))
        }
    }
}

/// Returns the least of `numbers` and the size of their range, if that has at most 16 bits.
fn narrow_range(numbers: &[u64]) -> Option<(u64, usize)> {
    let (least, greatest) = numbers.iter().fold((u64::MAX, 0), |(a, b), &n| (a.min(n), b.max(n)));
    let span = u16::try_from(greatest.checked_sub(least)?).ok()?;
    Some((least, usize::from(span) + 1))
}

/// Returns a key that is equal exactly for equal values of a column, without printing them.
#[inline]
fn value_key<'v>(
    values: &'v LoadedColumn,
    selection: &Selection,
    index: usize,
    position: usize,
) -> (Option<u64>, Option<&'v [u8]>) {
    (values.number(position, selection.timestamps()[index]), values.bytes(position))
}
