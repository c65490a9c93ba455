//! Sums up hashes of the values that only tell the series of a query apart, so that their lines need not be restored.

use skald_model::FieldReader;

use super::{
    open::{Cells, CodeColumns, OpenPage},
    projection::Projection,
    selection::Selection,
};
use crate::{buffer::OutputBuffer, error::Fault, sketch::parsed_value};

/// The label that the values of a column become in the rows of one code.
#[derive(Clone, Copy, PartialEq, Eq)]
struct HashedLabel {
    name_hash: u64,
    is_quoted: bool,
}

impl HashedLabel {
    fn digest(self, stored: &[u8], reader: &dyn FieldReader) -> u128 {
        // No parser gives a label for a value with an invalid escape.
        parsed_value(stored, self.is_quoted).map_or(0, |value| reader.digest(self.name_hash, &value))
    }
}

impl OpenPage<'_> {
    /// Returns the digest of each selected row, or none if `projection` has no hashed slots.
    pub(crate) fn digests(
        &mut self,
        selection: &Selection,
        projection: &Projection,
        reader: &dyn FieldReader,
    ) -> Result<Vec<u128>, Fault> {
        if projection.0.iter().flatten().all(|used| used.hashed.is_empty()) {
            return Ok(Vec::new());
        }
        // For each column the codes that hash it, ascending.
        let mut labels: Vec<Vec<(usize, HashedLabel)>> = vec![Vec::new(); self.columns.len()];
        let mut required = Vec::new();
        for code in self.codes_of(selection) {
            let mut columns = Vec::new();
            for hashed in projection.0[code].iter().flat_map(|used| &used.hashed) {
                let column = self.head.slot_columns[code][hashed.slot];
                let is_quoted = self.head.shape(code).is_some_and(|shape| shape.is_quoted(hashed.slot));
                labels[column].push((code, HashedLabel { name_hash: hashed.name_hash, is_quoted }));
                columns.push(column);
            }
            required.push(CodeColumns { code, columns });
        }

        let mut digests = vec![0; selection.len()];
        for (column, cells) in self.cells(selection, required)? {
            self.add_digests(column, &cells, selection, &labels[column], reader, &mut digests)?;
        }
        Ok(digests)
    }

    fn add_digests(
        &self,
        column: usize,
        cells: &Cells,
        selection: &Selection,
        labels: &[(usize, HashedLabel)],
        reader: &dyn FieldReader,
        digests: &mut [u128],
    ) -> Result<(), Fault> {
        // A column has several labels if its key occurs in different JSON objects.
        let (_, first) = labels[0];
        let is_one_label = labels.iter().all(|&(_, label)| label == first);

        // The values that the head lists are hashed once each.
        if is_one_label && let Some(listed) = self.head.listed(column) {
            let of_entries: Vec<u128> = listed.map(|value| first.digest(value, reader)).collect();
            let values = self.column(column)?;
            return cells.each(selection, |index, position| {
                let digest = of_entries.get(values.number(position, 0)? as usize)?;
                digests[index] = digests[index].wrapping_add(*digest);
                Some(())
            });
        }

        let mut text = OutputBuffer::new(64);
        cells.each(selection, |index, position| {
            let code = self.code(selection.rows()[index]);
            let at = if is_one_label { 0 } else { labels.binary_search_by_key(&code, |&(code, _)| code).ok()? };
            self.print(column, position, selection.timestamps()[index], &mut text)?;
            digests[index] = digests[index].wrapping_add(labels[at].1.digest(text.bytes(), reader));
            Some(())
        })
    }
}
