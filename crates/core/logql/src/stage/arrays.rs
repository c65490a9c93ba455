//! Labels with the elements of a JSON array, from paths such as `tags[*]` and `items[*].sku`.
//!
//! The text of such a label is a JSON array of the elements, which is what results and templates show. The row marks the
//! label, so that a filter tests each element, and a metric query [spreads](Spread) the row over them.

use rapidhash::v3::rapidhash_v3;

use super::{
    json_text::{Scanner, unescape},
    path::{self, Step},
};
use crate::{
    row::{NameId, RowLabels},
    syntax::ast::{LabelFormatSource, LogExpr, Stage},
};

/// Maximum number of samples of one row, if the elements of several arrays are combined.
const COMBINATIONS_MAX: usize = 1 << 16;

impl Stage {
    /// Returns whether the stage is `json` with a path that has `[*]`.
    pub fn reads_arrays(&self) -> bool {
        matches!(self, Self::Json(extractions) if extractions.iter().any(|extraction| has_star(&extraction.source)))
    }
}

impl LogExpr {
    /// Returns the labels that may have the elements of an array after the last stage.
    pub fn array_labels(&self) -> Vec<&str> {
        let mut labels: Vec<&str> = Vec::new();
        for stage in &self.stages {
            match stage {
                Stage::Json(extractions) => {
                    let arrays = extractions.iter().filter(|extraction| has_star(&extraction.source));
                    labels.extend(arrays.map(|extraction| extraction.label.as_str()));
                }
                Stage::LabelFormat(formats) if !labels.is_empty() => {
                    for format in formats {
                        skald_job::spend(labels.len());
                        if matches!(&format.source, LabelFormatSource::Label(source) if labels.contains(&&source[..])) {
                            labels.push(&format.label);
                        }
                    }
                }
                _ => {}
            }
        }
        labels
    }
}

fn has_star(path: &str) -> bool {
    path.contains('*') && path::parse(path).is_ok_and(|steps| steps.contains(&Step::Each))
}

/// Returns a number that the paths into the same array share, or `None` if the path has no `[*]`.
pub(super) fn array_of(steps: &[Step]) -> Option<u64> {
    let last = steps.iter().rposition(|step| *step == Step::Each)?;
    Some(rapidhash_v3(format!("{:?}", &steps[..last]).as_bytes()))
}

/// Appends a JSON value as text: strings unescaped, `null` as nothing, and anything else verbatim. As in Loki, a string
/// with an invalid escape is nothing too.
pub(super) fn write_value(value: &[u8], out: &mut Vec<u8>) {
    match value {
        b"null" => {}
        [b'"', body @ .., b'"'] => {
            let start = out.len();
            if unescape(body, out).is_err() {
                out.truncate(start);
            }
        }
        raw => out.extend_from_slice(raw),
    }
}

/// Returns the elements in the text of a marked label.
pub(crate) fn elements(array: &[u8]) -> Vec<String> {
    skald_job::spend(array.len());
    let mut scanner = Scanner { bytes: array, at: 1 };
    let mut elements = Vec::new();
    loop {
        let start = scanner.at;
        if scanner.skip_value().is_err() {
            return elements;
        }
        let mut text = Vec::new();
        write_value(&array[start..scanner.at], &mut text);
        elements.push(String::from_utf8_lossy(&text).into_owned());
        if !scanner.accept(b',') {
            return elements;
        }
    }
}

/// The labels for whose elements a row counts once each: those that identify a series or give a sample.
#[derive(Clone, Debug)]
pub(crate) enum Spread {
    Only(Vec<NameId>),
    AllBut(Vec<NameId>),
}

/// The labels of a row that have elements of one array. Their elements belong together by position.
struct Array {
    id: u64,
    len: usize,
    labels: Vec<(NameId, Vec<String>)>,
}

impl Spread {
    /// Spreads no label.
    pub(crate) const NONE: Self = Self::Only(Vec::new());

    fn has(&self, name: NameId) -> bool {
        match self {
            Self::Only(names) => names.contains(&name),
            Self::AllBut(names) => !names.contains(&name),
        }
    }

    /// Calls `visit` for each combination of elements, with `labels` set to them. Returns false without a call if there
    /// are too many.
    pub(crate) fn for_each<E>(
        &self,
        labels: &mut RowLabels,
        mut visit: impl FnMut(&mut RowLabels) -> Result<(), E>,
    ) -> Result<bool, E> {
        let arrays = self.arrays(labels);
        let combinations = arrays.iter().fold(1usize, |product, array| product.saturating_mul(array.len));
        if arrays.len() > 1 && combinations > COMBINATIONS_MAX {
            return Ok(false);
        }
        let checkpoint = labels.checkpoint();
        for combination in 0..combinations {
            labels.rewind(&checkpoint);
            let mut rest = combination;
            for array in &arrays {
                for (name, elements) in &array.labels {
                    labels.set_parsed(*name, elements.get(rest % array.len).map_or(b"", String::as_bytes));
                }
                rest /= array.len;
            }
            skald_job::spend(labels.text_bytes());
            visit(labels)?;
        }
        Ok(true)
    }

    fn arrays(&self, labels: &RowLabels) -> Vec<Array> {
        let mut arrays: Vec<Array> = Vec::new();
        for (name, id, text) in labels.arrays().filter(|(name, ..)| self.has(*name)) {
            let elements = elements(text.as_bytes());
            let len = elements.len().max(1);
            match arrays.iter_mut().find(|array| array.id == id) {
                Some(array) => {
                    array.len = array.len.max(len);
                    array.labels.push((name, elements));
                }
                None => arrays.push(Array { id, len, labels: vec![(name, elements)] }),
            }
        }
        arrays
    }
}

/// Returns the error of a row for which [`Spread::for_each`] returned false.
pub(crate) fn too_many_combinations() -> String {
    format!("the arrays of a line have more than {COMBINATIONS_MAX} combinations of elements; group by fewer of them")
}
