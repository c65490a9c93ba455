//! Labels and fields of the data that a query cannot name, such as the keyword `offset`, or `결과` in a line.

use xxhash_rust::xxh3::xxh3_64;

use crate::{
    parse::parse_log_selector_allow_empty,
    syntax::ast::{Extraction, LabelFilter, LabelFormat, LabelFormatSource, Stage},
};

/// Returns a label that has the value of the label or field `name`, and that a query can name. If it is another one,
/// also returns the stage that sets it. A field in ASCII still needs its parser.
pub fn nameable(name: &str) -> (String, Option<Stage>) {
    if !name.is_ascii() {
        let label = label_for(name);
        return (label.clone(), Some(Stage::Fields(vec![Extraction { label, source: name.to_owned() }])));
    }
    let stages =
        parse_log_selector_allow_empty(&format!(r#"{{}} | {name}="x""#)).map(|log| log.stages).unwrap_or_default();
    if matches!(&stages[..], [Stage::LabelFilter(LabelFilter::Matcher(matcher))] if matcher.name() == name) {
        return (name.to_owned(), None);
    }
    let copy = format!("{name}_");
    let source = LabelFormatSource::Template(format!("{{{{.{name}}}}}"));
    (copy.clone(), Some(Stage::LabelFormat(vec![LabelFormat { label: copy, source }])))
}

/// Returns a label to bind to `source`. The hash keeps it apart from the labels of the data, and from those of other fields.
pub(crate) fn label_for(source: &str) -> String {
    format!("field_{:08x}", xxh3_64(source.as_bytes()) as u32)
}
