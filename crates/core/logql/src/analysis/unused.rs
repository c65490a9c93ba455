//! Removes the parsers and formats whose output nothing reads. Grafana builds the graph above a list of lines from the
//! whole query of that list.

use std::collections::BTreeSet;

use skald_template::{LabelId, Template};

use super::no_ops::may_fail;
use crate::{
    label_names::{ERROR_DETAILS_NAME, ERROR_NAME, sanitize, stem},
    row::Names,
    stage::Needed,
    syntax::{
        ast::{LabelFormat, LabelFormatSource, NameOrMatcher, Stage},
        pattern::bracketed,
    },
};

/// The parts of a row that are read after some point of a pipeline.
pub(super) struct Used {
    /// The [stems](stem) of the labels, or `None` for all labels. Labels with one stem affect each other's names.
    pub(super) labels: Option<BTreeSet<String>>,
    pub(super) line: bool,
    /// Whether an error fails the query.
    pub(super) fails_on_error: bool,
}

impl Used {
    /// Removes the stages that cannot affect the used parts.
    pub(super) fn remove_others(mut self, stages: &mut Vec<Stage>) {
        for at in (0..stages.len()).rev() {
            if self.reduce(&mut stages[at]) {
                self.add_inputs(&stages[at]);
            } else {
                stages.remove(at);
            }
        }
    }

    pub(super) fn add(&mut self, label: &str) {
        if let Some(labels) = &mut self.labels {
            labels.insert(stem(label).to_owned());
        }
    }

    /// Adds what `stage` reads.
    pub(super) fn add_inputs(&mut self, stage: &Stage) {
        let mut names = Names::new();
        let mut needed = Needed::none();
        match needed.before(stage, &mut names).ok().and_then(|()| needed.texts(&names)) {
            Some(labels) => labels.iter().for_each(|label| self.add(label)),
            None => self.labels = None,
        }
        if matches!(needed, Needed::Some { errors: true, .. }) {
            self.add(ERROR_NAME);
        }
        match stage {
            Stage::Drop(items) => self.fails_on_error &= !items.contains(&NameOrMatcher::Name(ERROR_NAME.to_owned())),
            Stage::LabelFilter(_) | Stage::Search(_) | Stage::Keep(_) => {}
            _ => self.line = true,
        }
    }

    /// Removes the unused parts of `stage`. Returns whether any part is left.
    fn reduce(&self, stage: &mut Stage) -> bool {
        let has_used_errors = may_fail(stage) && self.has_errors();
        // Each path of `json` fails if the line is cut within its value.
        let has_read_errors = matches!(stage, Stage::Json(_)) && (self.has(ERROR_NAME) || self.has(ERROR_DETAILS_NAME));
        match stage {
            // As in Loki, such a parser does not run for its errors alone, unless a stage reads them.
            Stage::Json(extractions) | Stage::Logfmt { extractions, .. } if extractions.is_empty() => {
                self.labels.as_ref().is_none_or(|labels| !labels.is_empty())
            }
            Stage::Json(extractions) | Stage::Logfmt { extractions, .. } => {
                if has_read_errors {
                    return true;
                }
                if extractions.iter().any(|extraction| self.has(&extraction.label)) {
                    extractions.retain(|extraction| self.has(&extraction.label));
                    return true;
                }
                extractions.truncate(1);
                has_used_errors
            }
            Stage::Regexp(text) | Stage::Pattern(text) => bracketed(text).any(|name| self.has(&sanitize(name))),
            Stage::LineFormat(template) => self.line || self.has_errors_of(template),
            Stage::LabelFormat(formats) => formats.iter().any(|format| self.has_format(format)),
            Stage::Fields(bindings) if bindings.is_empty() => {
                self.labels.as_ref().is_none_or(|labels| !labels.is_empty())
            }
            Stage::Fields(bindings) => {
                bindings.retain(|binding| self.has(&binding.label));
                !bindings.is_empty()
            }
            Stage::Decolorize => self.line,
            Stage::LineFilter(_)
            | Stage::Search(_)
            | Stage::LabelFilter(_)
            | Stage::Unpack
            | Stage::Drop(_)
            | Stage::Keep(_)
            | Stage::Result(_) => true,
        }
    }

    fn has(&self, label: &str) -> bool {
        self.labels.as_ref().is_none_or(|labels| labels.contains(stem(label)))
    }

    fn has_errors(&self) -> bool {
        self.fails_on_error || self.has(ERROR_NAME) || self.has(ERROR_DETAILS_NAME)
    }

    fn has_errors_of(&self, template: &str) -> bool {
        self.has_errors() && !Template::parse("", template, |_| LabelId(0)).is_ok_and(|template| template.is_plain())
    }

    fn has_format(&self, format: &LabelFormat) -> bool {
        self.has(&format.label)
            || match &format.source {
                LabelFormatSource::Label(source) => self.has(source),
                LabelFormatSource::Template(template) => self.has_errors_of(template),
            }
    }
}
