//! `| label_format dst=src, dst="template"`: renames and sets labels.
//!
//! All templates of one stage see the labels as they were before the first template ran.

use skald_job::Reservation;
use skald_template::Template;

use super::{
    RowContext,
    template::{self, LABEL_FILE},
};
use crate::{
    label_names,
    row::{NameId, Names},
    syntax::ast::{LabelFormat, LabelFormatSource},
};

#[derive(Clone, Debug)]
pub(crate) struct LabelFormats(Vec<(NameId, NewValue)>);

#[derive(Clone, Debug)]
enum NewValue {
    Label(NameId),
    Template(Template),
}

impl LabelFormats {
    pub(super) fn compile(formats: &[LabelFormat], names: &mut Names) -> Result<Self, String> {
        let mut out: Vec<(NameId, NewValue)> = Vec::with_capacity(formats.len());
        for format in formats {
            if format.label == label_names::ERROR_NAME {
                return Err("__error__ cannot be formatted".to_owned());
            }
            let label = names.id(&format.label);
            if out.iter().any(|(name, _)| *name == label) {
                return Err(format!("multiple label name '{}' not allowed in a single format operation", format.label));
            }
            let source = match &format.source {
                LabelFormatSource::Label(source) => NewValue::Label(names.id(source)),
                LabelFormatSource::Template(template) => NewValue::Template(
                    template::parse(LABEL_FILE, template, names)
                        .map_err(|e| format!("invalid template for label '{}': {e}", format.label))?,
                ),
            };
            out.push((label, source));
        }
        Ok(Self(out))
    }

    pub(super) fn reads_line(&self) -> bool {
        self.0.iter().any(|(_, source)| matches!(source, NewValue::Template(template) if template.reads_line()))
    }

    pub(super) fn run(&self, row: &mut RowContext<'_>) {
        // All templates are rendered into `texts` before any is applied, so they do not see each other's results.
        // Renames take effect in order.
        let mut texts: Vec<(NameId, Result<Vec<u8>, String>)> = Vec::new();
        let mut texts_bytes = 0;
        let mut reservation = Reservation::default();
        let mut rendered = false;
        for (label, source) in &self.0 {
            match source {
                NewValue::Label(source) => {
                    row.scratch.clear();
                    let Some(value) = row.labels.get(row.base, *source) else { continue };
                    row.scratch.extend_from_slice(value);
                    let nesting = row.labels.array(*source).cloned();
                    row.labels.overwrite(*label, row.scratch);
                    if let Some(nesting) = nesting {
                        row.labels.mark_array(*label, nesting);
                    }
                    row.labels.delete(*source);
                }
                NewValue::Template(_) if rendered => {}
                NewValue::Template(_) => {
                    rendered = true;
                    for (label, source) in &self.0 {
                        if let NewValue::Template(template) = source {
                            let mut out = Vec::new();
                            let result = template.render(row, &mut out);
                            let bytes = out.len() + result.as_ref().err().map_or(0, String::len);
                            skald_job::spend(bytes);
                            texts_bytes += bytes;
                            reservation.grow_to(texts_bytes);
                            texts.push((*label, result.map(|()| out)));
                        }
                    }
                }
            }
            if let Some(at) = texts.iter().position(|(name, _)| name == label) {
                match texts.swap_remove(at).1 {
                    Ok(text) => row.labels.overwrite(*label, &text),
                    Err(details) => template::fail(row, details),
                }
            }
        }
    }
}
