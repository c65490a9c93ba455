//! Labels of the data that a query cannot name, such as the keyword `offset`.

use crate::{
    parse::parse_log_selector_allow_empty,
    syntax::ast::{LabelFilter, LabelFormat, LabelFormatSource, Stage},
};

/// Returns a label that has the value of `label` and that a query can name. If it is another one, also returns the stage
/// that sets it.
pub fn nameable(label: &str) -> (String, Option<Stage>) {
    let stages =
        parse_log_selector_allow_empty(&format!(r#"{{}} | {label}="x""#)).map(|log| log.stages).unwrap_or_default();
    if matches!(&stages[..], [Stage::LabelFilter(LabelFilter::Matcher(matcher))] if matcher.name() == label) {
        return (label.to_owned(), None);
    }
    let copy = format!("{label}_");
    let source = LabelFormatSource::Template(format!("{{{{.{label}}}}}"));
    (copy.clone(), Some(Stage::LabelFormat(vec![LabelFormat { label: copy, source }])))
}
