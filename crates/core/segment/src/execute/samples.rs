//! Converts the values of an unwrapped label to samples. They travel beside the groups, because splitting by them would leave
//! about one row in each group.

use skald_model::{Converter, FieldReader, coverage::Mark};

use super::{
    cells::{CellFinder, Cells},
    group::split_by_value,
    open::{OpenPage, Values},
    partition::Partition,
    selection::Selection,
};
use crate::{columns::encoding::LoadedColumn, encoding::buffer::OutputBuffer, error::Fault, plan::ColumnRead};

impl OpenPage<'_> {
    /// Writes the `samples` that `columns` give the selected rows.
    pub(super) fn sample(
        &mut self,
        columns: &[ColumnRead],
        finder: &CellFinder<'_>,
        reader: &mut dyn FieldReader,
        partition: &mut Partition,
        samples: &mut Vec<f64>,
    ) -> Result<(), Fault> {
        let (selection, samples_numbers) = (finder.selection, reader.profile().samples_numbers);
        let Some(converter) = reader.converter() else { return Ok(()) };
        for read in columns {
            let Some((values, cells)) = finder.read(self, read)? else { continue };
            samples.resize(selection.len(), f64::NAN);
            if samples_numbers && let Some(numbers) = cells.floats(&values, selection)? {
                let mut numbers = numbers.into_iter();
                cells.each(selection, |index, _| numbers.next().map(|number| samples[index] = number))?;
                continue;
            }
            let unconverted = convert(&values, &cells, selection, converter, samples)?;
            // The query must see a value that does not convert, to report its own error for it.
            split_by_value(&values.stored, &unconverted, selection, partition);
        }
        Ok(())
    }
}

/// Writes the sample of each cell to `samples`. Returns the cells that yield none.
fn convert(
    column: &Values<'_>,
    cells: &Cells,
    selection: &Selection,
    converter: &mut dyn Converter,
    samples: &mut [f64],
) -> Result<Cells, Fault> {
    Mark::Samples.hit();
    let (values, (prefix, suffix)) = (&column.stored, column.affixes());

    // Printing and converting a value costs far more than a lookup, so samples are cached by number or by
    // dictionary code. The cache is taken out of the converter, which is needed for the conversions meanwhile.
    let mut cache = std::mem::take(converter.sample_cache());
    let cached = match values {
        LoadedColumn::Numbers { fraction, numbers } => {
            // Cheaper than the maximum, and less than twice as large.
            let bound = numbers.iter().fold(0, |bits, number| bits | number);
            // A number gives the same sample in every page that prints it alike. No text contains the byte 0xff.
            let notation = [prefix, &[0xff, *fraction], suffix].concat();
            cache.of(&notation, bound)
        }
        // Dictionary codes are valid only in this page.
        LoadedColumn::Constant => &mut [f64::NAN][..],
        _ => &mut vec![f64::NAN; values.dictionary_len().unwrap_or(0)][..],
    };

    let mut text = OutputBuffer::new(64);
    let mut unconverted = Vec::new();
    cells.each(selection, |index, position| {
        let timestamp = selection.timestamps()[index];
        let mut uncached = f64::NAN;
        let sample = values
            .number(position, timestamp)
            .and_then(|number| cached.get_mut(number as usize))
            .unwrap_or(&mut uncached);
        // NaN means "not cached" and also "does not convert", so every cell of the second kind gets here.
        if sample.is_nan() {
            // The suffix matters: it may be the unit of a duration or a size.
            let value = column.print(position, timestamp, &mut text)?;
            *sample = converter.sample(value).unwrap_or(f64::NAN);
            if sample.is_nan() {
                unconverted.push((index as u32, position as u32));
            }
        }
        samples[index] = *sample;
        Some(())
    })?;
    *converter.sample_cache() = cache;
    Ok(Cells::Some(unconverted))
}
