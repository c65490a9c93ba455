//! Adapter between `skald_template` and the rows of a pipeline.

use std::{borrow::Cow, collections::BTreeMap};

use skald_go_compat::text::text;
use skald_template::{LabelId, Row, Template};

use super::RowContext;
use crate::row::{NameId, Names};

/// Name of a `line_format` template in error messages.
pub(super) const LINE_FILE: &str = "line";
/// Name of a `label_format` template in error messages.
pub(super) const LABEL_FILE: &str = "label";

/// Value of `__error__` when a template fails on a row.
const ERROR_VALUE: &str = crate::label_names::error_kinds::TEMPLATE;

/// Parses a template and interns the label names it reads.
pub(super) fn parse(file: &'static str, text: &str, names: &mut Names) -> Result<Template, String> {
    Template::parse(file, text, |name| LabelId(names.id(name).0))
}

/// Marks a row on which a template has failed.
pub(super) fn fail(row: &mut RowContext<'_>, details: String) {
    skald_job::spend(details.len());
    *row.limit_error = skald_template::exceeded_limit(&details).or(*row.limit_error);
    row.labels.replace_error(ERROR_VALUE, details);
}

impl Row for RowContext<'_> {
    #[inline]
    fn label(&self, id: LabelId) -> Cow<'_, str> {
        self.labels.get_text(self.base, NameId(id.0)).unwrap_or_default()
    }

    fn label_named(&self, name: &str) -> String {
        self.names.find(name).map_or_else(String::new, |id| self.label(LabelId(id.0)).into_owned())
    }

    fn all_labels(&self) -> BTreeMap<String, String> {
        let name = |id: NameId| self.names.text(id).to_string();
        let stream = self.labels.stream_pairs(self.base).map(|(id, value)| (name(id), value.to_owned()));
        let metadata = self.labels.metadata_pairs(self.base).map(|(id, value)| (name(id), text(value).into_owned()));
        let parsed = self.labels.parsed_pairs().map(|(id, value)| (name(id), value.to_owned()));
        stream.chain(metadata).chain(parsed).collect()
    }

    fn line(&self) -> &[u8] {
        self.line.get(self.original)
    }

    fn timestamp(&self) -> i64 {
        self.timestamp
    }

    fn now(&self) -> i64 {
        self.now
    }
}
