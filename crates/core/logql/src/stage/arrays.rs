//! Labels with the elements of a JSON array, from paths such as `tags[*]` and `items[*].sku`, or with all values of a
//! field.
//!
//! The text of such a label is a JSON array of the elements, which is what results and templates show. The row marks the
//! label, so that a filter tests each element, and a metric query [spreads](Spread) the row over them.

mod spread;

use rapidhash::v3::rapidhash_v3;

pub use self::spread::{Spread, too_many_combinations};
use super::{
    json_text::{Scanner, unescape},
    path::{self, Step},
};
use crate::syntax::ast::{Extraction, LabelFormatSource, LogExpr, Stage};

/// The suffix of an argument of `fields` whose label gets all values of its field.
pub(crate) const ALL_VALUES: &str = "[*]";

impl Stage {
    /// Returns whether the stage is `json` or `fields` with an argument that has `[*]`.
    pub fn reads_arrays(&self) -> bool {
        !self.array_labels().is_empty()
    }

    fn array_labels(&self) -> Vec<&str> {
        let arrays: Vec<&Extraction> = match self {
            Self::Json(extractions) => extractions.iter().filter(|it| has_star(&it.source)).collect(),
            Self::Fields(bindings) => bindings.iter().filter(|it| it.source.ends_with(ALL_VALUES)).collect(),
            _ => Vec::new(),
        };
        arrays.into_iter().map(|extraction| extraction.label.as_str()).collect()
    }
}

impl LogExpr {
    /// Returns the labels that may have the elements of an array after the last stage.
    pub fn array_labels(&self) -> Vec<&str> {
        let mut labels: Vec<&str> = Vec::new();
        for stage in &self.stages {
            match stage {
                Stage::LabelFormat(formats) if !labels.is_empty() => {
                    for format in formats {
                        skald_job::spend(labels.len());
                        if matches!(&format.source, LabelFormatSource::Label(source) if labels.contains(&&source[..])) {
                            labels.push(&format.label);
                        }
                    }
                }
                stage => labels.extend(stage.array_labels()),
            }
        }
        labels
    }
}

fn has_star(path: &str) -> bool {
    path.contains('*') && path::parse(path).is_ok_and(|steps| steps.contains(&Step::Each))
}

/// Returns the [ids](crate::row::Nesting::ids) of the arrays along a path.
pub(super) fn array_ids(steps: &[Step]) -> Vec<u64> {
    let mut ids = Vec::new();
    for part in steps.split_inclusive(|step| *step == Step::Each).filter(|part| part.ends_with(&[Step::Each])) {
        ids.push(rapidhash_v3(format!("{:?}{part:?}", ids.last()).as_bytes()));
    }
    ids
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

/// Returns the text of a label with these `elements`.
pub(super) fn of_texts(elements: &[String]) -> String {
    let mut array = String::from("[");
    for element in elements {
        array.push_str(if array.len() > 1 { ",\"" } else { "\"" });
        for character in element.chars() {
            match character {
                '"' | '\\' => array.extend(['\\', character]),
                '\0'..' ' => array.push_str(&format!("\\u{:04x}", u32::from(character))),
                _ => array.push(character),
            }
        }
        array.push('"');
    }
    array + "]"
}

/// Returns the elements in the text of a marked label.
pub fn elements(array: &[u8]) -> Vec<String> {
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
        elements.push(String::from_utf8_lossy_owned(text));
        if !scanner.accept(b',') {
            return elements;
        }
    }
}
