//! Adds up hashes of the values that only tell the series of a query apart, so that their lines need not be printed.
//!
//! `avg by (app) (rate({…} | json [1m]))` must tell apart series that differ in any label, but returns none of these labels. The
//! sum of the hashes of a row's labels identifies its series, whatever the order of the columns.

use skald_model::{Converter, coverage::Mark};

use super::{
    cells::{CellFinder, Cells},
    open::{OpenPage, Values},
    selection::Selection,
};
use crate::{
    columns::encoding::LoadedColumn,
    encoding::buffer::OutputBuffer,
    error::Fault,
    indexes::sketch::parsed_value,
    plan::{FieldsPlan, HashedLabel},
};

impl OpenPage<'_> {
    /// Returns the digest of each selected row, or none if `plan` hashes nothing.
    pub(super) fn digests(
        &mut self,
        plan: &FieldsPlan,
        finder: &CellFinder<'_>,
        converter: &dyn Converter,
    ) -> Result<Vec<u128>, Fault> {
        if plan.hashed.is_empty() && plan.hashed_strings.is_none() {
            return Ok(Vec::new());
        }
        let selection = finder.selection;
        let mut digests = vec![0u128; selection.len()];
        for (read, label) in &plan.hashed {
            if let Some((values, cells)) = finder.read(self, read)? {
                Mark::Digests.hit();
                add_column(&values, &cells, selection, |value| digest(*label, value, converter), &mut digests)?;
            }
        }
        if let Some((name_hashes, strings)) = &plan.hashed_strings {
            let codes = self.codes()?;
            let name_hash = |index: u32| {
                let code = codes.get(selection.rows()[index as usize]);
                if finder.skipped.get(code) == Some(&true) { None } else { name_hashes[code] }
            };
            let (indexes, name_hashes): (Vec<u32>, Vec<u64>) =
                (0..selection.len() as u32).filter_map(|index| Some((index, name_hash(index)?))).unzip();
            let values = self.print(strings, &selection.gather(&indexes), &[])?;
            for ((index, name_hash), value) in indexes.into_iter().zip(name_hashes).zip(values.iter()) {
                let sum = &mut digests[index as usize];
                *sum = sum.wrapping_add(digest(HashedLabel { name_hash, is_quoted: true }, value, converter));
            }
        }
        Ok(digests)
    }
}

fn digest(label: HashedLabel, stored: &[u8], converter: &dyn Converter) -> u128 {
    // No parser gives a label for a value with an invalid escape.
    parsed_value(stored, label.is_quoted).map_or(0, |value| converter.digest(label.name_hash, &value))
}

/// Adds the `digest` of each cell to the `digests` of its row. The entries of a dictionary are hashed once each.
fn add_column(
    values: &Values<'_>,
    cells: &Cells,
    selection: &Selection,
    digest: impl Fn(&[u8]) -> u128,
    digests: &mut [u128],
) -> Result<(), Fault> {
    let entries =
        if matches!(values.stored, LoadedColumn::Constant) { Some(1) } else { values.stored.dictionary_len() };
    let mut of_entries = vec![None; entries.unwrap_or(0)];
    let mut text = OutputBuffer::new(64);
    let mut digest_of =
        |index: usize, position| values.print(position, selection.timestamps()[index], &mut text).map(&digest);
    cells.each(selection, |index, position| {
        let digest = if entries.is_some() {
            let known = of_entries.get_mut(values.stored.number(position, 0)? as usize)?;
            *known = known.or_else(|| digest_of(index, position));
            *known
        } else {
            digest_of(index, position)
        };
        digests[index] = digests[index].wrapping_add(digest?);
        Some(())
    })
}
