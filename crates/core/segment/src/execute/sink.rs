//! Feeds the values of a column to a [`ValueSink`], each with the number of its rows if repeats are cheap to find.

use skald_model::ValueSink;

use super::{cells::Cells, open::Values, selection::Selection};
use crate::{
    columns::{encoding::LoadedColumn, page_head::MALFORMED},
    encoding::buffer::OutputBuffer,
    error::Fault,
    select::listed::emit_stored,
};

/// Numbers below this value, and all dictionary codes, are emitted only once per page.
const REPEATING: usize = 1 << 13;

/// A cell that stands for its repeats.
struct Repeated {
    /// Its index in the selection, and its position in the column.
    index: u32,
    position: u32,
    rows: u32,
}

/// Feeds the values of the `cells` of a loaded column to `sink` as `field`.
pub(super) fn emit(
    column: &Values<'_>,
    cells: &Cells,
    selection: &Selection,
    field: u32,
    sink: &mut dyn ValueSink,
) -> Result<(), Fault> {
    let values = &column.stored;
    let distinct = without_repeats(values, selection, cells)?;
    let mut text = OutputBuffer::new(64);
    for (number, &Repeated { index, position, rows }) in distinct.iter().enumerate() {
        let timestamp = selection.timestamps()[index as usize];
        let value = column.print(position as usize, timestamp, &mut text).ok_or(MALFORMED)?;
        if number == 0 && matches!(values, LoadedColumn::Instants { .. }) && sink.ignores_instants(value) {
            emit_stored(sink, field, value, distinct.iter().map(|cell| u64::from(cell.rows)).sum());
            break;
        }
        emit_stored(sink, field, value, rows.into());
    }
    Ok(())
}

/// Returns the cells without the repeats that are cheap to detect.
fn without_repeats(values: &LoadedColumn, selection: &Selection, cells: &Cells) -> Result<Vec<Repeated>, Fault> {
    let repeating = match values {
        LoadedColumn::Constant => 1,
        LoadedColumn::Numbers { .. } => REPEATING,
        values => values.dictionary_len().unwrap_or(0),
    };
    // By dictionary code or number, one more than the position of its first cell in the result.
    let mut firsts = vec![0; repeating];
    let mut distinct: Vec<Repeated> = Vec::new();
    cells.each(selection, |index, position| {
        let number = if repeating <= 1 { Some(0) } else { values.number(position, 0) };
        let mut unlisted = 0;
        let first = number.and_then(|number| firsts.get_mut(usize::try_from(number).ok()?)).unwrap_or(&mut unlisted);
        if *first == 0 {
            distinct.push(Repeated { index: index as u32, position: position as u32, rows: 0 });
            *first = distinct.len() as u32;
        }
        distinct[*first as usize - 1].rows += 1;
        Some(())
    })?;
    Ok(distinct)
}
