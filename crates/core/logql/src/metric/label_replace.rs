//! `label_replace(vector, "dst", "replacement", "src", "regex")`.

use regex::Regex;
use skald_model::{Labels, LabelsBuilder};
use skald_template::go::regex_dialect;

use super::StepSeries;
use crate::syntax::ast::LabelReplace;

/// Checks the regular expression and the label to set.
///
/// # Errors
/// What is wrong with them.
pub(crate) fn check(replace: &LabelReplace) -> Result<(), String> {
    compile(replace)?;
    let valid = replace.dst.starts_with(|c: char| c == '_' || c.is_ascii_alphabetic())
        && replace.dst.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
    if valid { Ok(()) } else { Err(format!("invalid destination label name in label_replace: {}", replace.dst)) }
}

fn compile(replace: &LabelReplace) -> Result<Regex, String> {
    // Errors show the pattern with its anchors.
    regex_dialect::compile_text(&format!("^(?:{})$", replace.regex))
        .map_err(|error| format!("invalid regex in label_replace: {error}"))
}

/// Sets `dst` where `src` matches; an empty replacement deletes it. Series that become equal stay apart, in
/// the order of the labels that they had.
///
/// # Errors
/// The regular expression does not compile.
pub(crate) fn label_replace(replace: &LabelReplace, mut series: Vec<StepSeries>) -> Result<Vec<StepSeries>, String> {
    let regex = compile(replace)?;
    let mut builder = LabelsBuilder::new();
    let mut value = String::new();
    series.sort_by(|a, b| a.labels.cmp(&b.labels));
    for series in &mut series {
        let source = series.labels.get(&replace.src).unwrap_or("");
        let Some(captures) = regex.captures(source) else { continue };
        value.clear();
        captures.expand(&replace.replacement, &mut value);
        series.labels = with_label(&series.labels, &replace.dst, &value, &mut builder);
    }
    Ok(series)
}

fn with_label(labels: &Labels, name: &str, value: &str, builder: &mut LabelsBuilder) -> Labels {
    builder.clear();
    labels.iter().filter(|(n, _)| *n != name).for_each(|(n, v)| builder.push(n, v));
    builder.push(name, value);
    builder.build()
}
