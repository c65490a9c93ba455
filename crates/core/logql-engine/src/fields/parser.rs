//! A parser of a query: the line that it reads, and the labels that it may set.

use std::collections::BTreeSet;

use skald_logql::{
    label_names::{sanitize, stem},
    syntax::{
        ast::{Extraction, Stage},
        pattern::bracketed,
    },
};

/// The line that a parser reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Input {
    Stored,
    /// The value of this label. Shapes show the JSON or the text within a JSON string, which has slots of its own.
    Label(String),
    /// A line that no shape describes.
    Formatted,
}

#[derive(Debug)]
pub(super) struct Parser {
    pub(super) stage: Stage,
    pub(super) input: Input,
    /// The [stems](stem) of the labels that it sets, or `None` if the line names them.
    outputs: Option<BTreeSet<String>>,
}

impl Parser {
    pub(super) fn of_stored_lines(stage: &Stage) -> Self {
        let owned_stem = |name: &str| stem(name).to_owned();
        let outputs = match stage {
            Stage::Json(extractions) | Stage::Logfmt { extractions, .. } | Stage::Fields(extractions)
                if !extractions.is_empty() =>
            {
                Some(extractions.iter().map(|extraction| owned_stem(&extraction.label)).collect())
            }
            Stage::Pattern(text) | Stage::Regexp(text) => {
                Some(bracketed(text).map(|name| owned_stem(&sanitize(name))).collect())
            }
            _ => None,
        };
        Self { stage: stage.clone(), input: Input::Stored, outputs }
    }

    pub(super) fn may_set(&self, label: &str) -> bool {
        self.outputs.as_ref().is_none_or(|outputs| outputs.contains(stem(label)))
    }

    /// Returns whether a probe sees the labels that it sets.
    pub(super) fn is_probed(&self) -> bool {
        matches!(self.stage, Stage::Json(_) | Stage::Logfmt { .. }) && self.input != Input::Formatted
    }

    /// Returns whether it is `pattern` or `regexp`, over a line that a shape describes.
    pub(super) fn reads_text(&self) -> bool {
        matches!(self.stage, Stage::Pattern(_) | Stage::Regexp(_)) && self.input != Input::Formatted
    }

    /// Returns whether it is `logfmt` that ignores errors and keys without a value.
    pub(super) fn is_lenient_logfmt(&self) -> bool {
        matches!(self.stage, Stage::Logfmt { strict: false, keep_empty: false, .. })
    }

    /// Returns whether it turns all keys of the stored line into labels.
    pub(super) fn takes_all_keys(&self) -> bool {
        self.is_probed() && self.input == Input::Stored && self.outputs.is_none()
    }

    /// Returns whether it resolves the escapes of stored values as storage does. Paths have rules of their own.
    pub(super) fn unescapes_values(&self) -> bool {
        self.takes_all_keys() || self.is_stored_logfmt()
    }

    /// Returns its paths if it is `json`. Without any, it reads all keys.
    pub(super) fn json_paths(&self) -> Option<&[Extraction]> {
        let Stage::Json(extractions) = &self.stage else { return None };
        Some(extractions)
    }

    pub(super) fn is_stored_logfmt(&self) -> bool {
        matches!(self.stage, Stage::Logfmt { .. }) && self.input == Input::Stored
    }
}
