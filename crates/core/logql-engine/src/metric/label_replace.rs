//! `label_replace(vector, "dst", "replacement", "src", "regex")`.

use skald_go_compat::regexp::Replacement;
use skald_logql::syntax::ast::LabelReplace;
use skald_model::{Labels, LabelsBuilder};

use super::{Growth, StepSeries};

/// Sets `dst` in each series whose `src` matches. An empty replacement deletes `dst`. Series whose labels become equal
/// are not merged, and are ordered by their original labels.
///
/// # Errors
/// The regular expression does not compile.
pub(crate) fn label_replace(
    replace: &LabelReplace,
    mut series: Vec<StepSeries>,
    growth: &mut Growth,
) -> Result<Vec<StepSeries>, String> {
    let regex = replace.compile_regex()?;
    let replacement = Replacement::parse(&regex, &replace.replacement);
    let mut builder = LabelsBuilder::new();
    let mut value = String::new();
    series.sort_by(|a, b| a.labels.cmp(&b.labels));
    for series in &mut series {
        let source = series.labels.get(&replace.src).unwrap_or("");
        let Some(groups) = regex.captures(source.as_bytes()) else { continue };
        growth.add(replace.dst.len() + replacement.expanded_len(&groups));
        skald_job::spend(series.labels.heap_bytes());
        value.clear();
        replacement.expand(&groups, source, &mut value);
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
