//! The filter and the count for a field of lines that a stage has changed.
//!
//! `search` tests only stored lines, and a parser keeps only the first value of a field. So `fields` binds all values.

use skald_logql::{
    LogExpr, Resolved,
    syntax::{
        ast::{LabelFormat, LabelFormatSource, Stage},
        quote,
    },
};

use crate::error::QueryError;

/// All values of a field in the labels, the metadata and the text that a result shows.
pub(crate) struct ChangedField {
    label: String,
    binding: Vec<Stage>,
}

impl ChangedField {
    pub(crate) fn new(log: &LogExpr, field: &str) -> Self {
        let selector = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
        let (bound, label) = Resolved::Stored(field.to_owned()).counted(&selector);
        Self { label, binding: bound.stages }
    }

    /// Returns a query for the lines of `log`, and its label by which a metric query counts the lines of each filter.
    pub(crate) fn counted(&self, log: &LogExpr) -> (LogExpr, String) {
        Resolved::Label(self.label.clone(), self.binding.clone()).counted(log)
    }

    /// Returns the stages that keep the lines with `value`. With `!=` in the last one, they keep all other lines.
    pub(crate) fn filter(&self, value: &str) -> Result<String, QueryError> {
        if value.is_empty() {
            return Err(QueryError::bad_request(
                "no filter finds an empty value after decolorize, line_format or unpack: remove that stage",
            ));
        }
        // An array passes `!=` if any element differs, so the template reduces it to the value or to nothing.
        let template = [
            "{{if .",
            self.label.as_str(),
            "}}{{range fromJson .",
            self.label.as_str(),
            "}}{{if eq . ",
            quote(value).as_str(),
            "}}{{.}}{{end}}{{end}}{{end}}",
        ]
        .concat();
        let reducing = LabelFormat { label: self.label.clone(), source: LabelFormatSource::Template(template) };
        let mut stages = self.binding.clone();
        stages.push(Stage::LabelFormat(vec![reducing]));
        Ok(Resolved::Label(self.label.clone(), stages).filter(value))
    }
}
