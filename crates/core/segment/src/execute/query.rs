//! The steps from the selected rows of a page to their groups.

use skald_model::{FieldReader, GroupedRows};

use super::{labels::LabelColumns, open::OpenPage, search_tree, selection::Selection};
use crate::{error::SegmentError, plan::QueryPlan, select::FetchedPage};

/// Runs the `plan` of `reader`. All rows that fail its line filters or its search are deselected, and many that fail its label
/// filters.
pub(crate) fn groups(
    plan: &QueryPlan,
    source: &FetchedPage<'_>,
    page: &mut OpenPage<'_>,
    selection: &mut Selection,
    reader: &mut dyn FieldReader,
) -> Result<GroupedRows, SegmentError> {
    let (read, profile) = (source.read, &plan.profile);
    let fail = |fault| read.fail_lines(fault);
    page.begin(&plan.needs).map_err(fail)?;

    // Filters come first, the cheapest ahead, because they leave fewer rows to group, and often none.
    for (number, test) in profile.line_tests.iter().enumerate() {
        if let Some(found) = read.hits_for(profile).and_then(|hits| hits.of_test(number)) {
            selection.retain_rows(|row| found.has(row) != test.is_negative);
        }
    }
    page.keep(&plan.rows, selection).map_err(fail)?;
    if selection.is_empty() {
        return Ok(GroupedRows::default());
    }
    let mut labels = LabelColumns::new(&plan.labels, source);
    labels.test(selection, reader)?;
    let mut restored = Selection::default();
    if let Some(line_filters) = &plan.line_filters {
        plan.fields.iter().try_for_each(|fields| page.test_dictionaries(fields, reader, selection)).map_err(fail)?;
        if let Some(filters) = reader.line_filters() {
            restored = page.filter_lines(line_filters, &profile.line_tests, filters, selection).map_err(fail)?;
        }
    }
    let searched = search_tree::narrow(plan, source, page, reader, selection)?;

    let mut rows = match &plan.fields {
        Some(fields) if !selection.is_empty() => page.group_fields(fields, labels, reader, selection, &restored)?,
        _ => GroupedRows { whole_rows: restored.len(), ..labels.groups(selection, reader)? },
    };
    rows.whole_rows = rows.whole_rows.max(searched);
    if let Some(lengths) = plan.lengths.as_ref()
        && !selection.is_empty()
    {
        rows.samples = page.lengths(lengths, selection).map_err(fail)?.into_iter().map(|len| len as f64).collect();
    }
    Ok(rows)
}
