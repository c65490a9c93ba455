//! The body of a contrast.

use serde_json::{Value, json};

use crate::explore::{Contrast, Finding};

pub(crate) fn contrast_body(contrast: &Contrast) -> Vec<u8> {
    let totals = contrast.totals;
    let share = |lines: u64, total: u64| lines as f64 / total.max(1) as f64;
    let entry = |Finding { value: found, kind, filter }: &Finding| {
        let mut entry = json!({
            "field": found.field,
            "value": found.value,
            "selected": found.lines.selected,
            "baseline": found.lines.baseline,
            "selected_share": share(found.lines.selected, totals.selected),
            "baseline_share": share(found.lines.baseline, totals.baseline),
            "filter": filter,
        });
        if contrast.is_deep {
            entry["kind"] = json!(kind);
        }
        entry
    };
    let values = contrast.rows.iter().filter_map(|row| {
        let (first, same) = row.split_first()?;
        let mut first = entry(first);
        if !same.is_empty() {
            first["same"] = same.iter().map(entry).collect();
        }
        Some(first)
    });
    let mut data = json!({
        "selected": totals.selected,
        "baseline": totals.baseline,
        "fields": contrast.fields,
        "values": values.collect::<Value>(),
        "skipped": contrast.skipped,
    });
    if !contrast.services.is_empty() {
        data["services"] = json!(contrast.services);
    }
    if contrast.is_deep {
        data["deep"] = json!(true);
    }
    if contrast.is_sampled {
        data["sampled"] = json!(true);
    }
    let mut out = format!(r#"{{"status":"success","data":{data}"#).into_bytes();
    super::write_warnings(&mut out, &contrast.warnings);
    out.push(b'}');
    out
}
