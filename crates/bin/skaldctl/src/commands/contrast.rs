//! `contrast`: lists the values whose share differs between some lines and a baseline.

use anstyle::Style;
use serde::{Deserialize, Serialize};
use skald_logql::syntax::quote;

use crate::{
    cli::ContrastArgs,
    params::nanos_param,
    response::Envelope,
    session::Session,
    table::{self, Align, Cell},
    values::Mode,
};

/// A contrast, with the keys of the API.
#[derive(Debug, Default, Deserialize)]
struct Contrast {
    selected: u64,
    baseline: u64,
    fields: u64,
    values: Vec<Value>,
    skipped: Vec<String>,
    #[serde(default)]
    deep: bool,
}

#[derive(Debug, Deserialize, Serialize)]
struct Value {
    field: String,
    value: String,
    selected: u64,
    baseline: u64,
    selected_share: f64,
    baseline_share: f64,
    filter: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    kind: String,
    /// The values that select the same lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    same: Vec<Value>,
}

impl Value {
    fn with_same(&self) -> impl Iterator<Item = &Self> {
        [self].into_iter().chain(&self.same)
    }

    fn text(&self) -> String {
        let Self { field, value, .. } = self;
        match &*self.kind {
            "range" => format!("{field} is {value}"),
            "template" => format!("{field} is like {}", quote(value)),
            "pattern" => format!("the line is like {}", quote(value)),
            _ => format!("{field}={}", quote(value)),
        }
    }
}

/// Runs `contrast`.
///
/// # Errors
/// If the request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &ContrastArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = vec![
        ("query", args.query.clone()),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("limit", if args.limit == 0 { u32::MAX.into() } else { args.limit }.to_string()),
    ];
    params.extend(args.condition.clone().map(|condition| ("where", condition)));
    params.extend(args.against.clone().map(|baseline| ("against", baseline)));
    params.extend(args.deep.then(|| ("deep", "true".to_owned())));
    let mut response: Envelope<Contrast> = session.client.get("loki/api/v1/contrast", params).await?;
    let has_baseline = args.condition.is_some() || args.against.is_some();
    if args.deep && !response.data.deep {
        let reason = if has_baseline { "the server is too old for it" } else { "it needs --where or --against" };
        response.warnings.push(format!("--deep has no effect, because {reason}"));
    }
    session.report(&response.warnings, None);
    let contrast = response.data;
    if !contrast.skipped.is_empty() {
        session.notes.print(&format!("Not compared, for too many values: {}", contrast.skipped.join(", ")));
    }
    let text = match session.mode {
        Mode::Raw => {
            contrast.values.iter().flat_map(Value::with_same).map(|value| format!("{}\n", value.filter)).collect()
        }
        _ => render(&contrast, has_baseline, response.warnings.is_empty(), session.palette.heading()),
    };
    session.print(&contrast.values, text)
}

/// Renders the table, followed by the numbers of all lines. `is_complete` means that no value was left out.
fn render(contrast: &Contrast, has_baseline: bool, is_complete: bool, heading: Style) -> String {
    let Contrast { selected, baseline, fields, values, .. } = contrast;
    let totals = match has_baseline {
        true => format!("{selected} selected lines, {baseline} in the baseline, {fields} fields compared.\n"),
        false => format!("{}, {}.\n", table::counted(selected, "line"), table::counted(fields, "field")),
    };
    if values.is_empty() {
        let is_compared = has_baseline && is_complete && *fields > 0;
        return if is_compared { format!("Nothing differs beyond chance.\n{totals}") } else { totals };
    }
    let row = |(place, value): (usize, &Value)| -> Vec<Cell> {
        let percent = |share: f64| format!("{:.1}%", 100.0 * share);
        let mut cells = vec![value.selected.to_string(), percent(value.selected_share)];
        if has_baseline {
            cells.extend([value.baseline.to_string(), percent(value.baseline_share)]);
        }
        cells.push(if place == 0 { value.text() } else { format!("  same lines: {}", value.text()) });
        cells.into_iter().map(|cell| (cell, Style::new())).collect()
    };
    let mut headings = vec![(if has_baseline { "Selected" } else { "Lines" }, Align::Right), ("Share", Align::Right)];
    if has_baseline {
        headings.extend([("Baseline", Align::Right), ("Share", Align::Right)]);
    }
    headings.push(("Value", Align::Left));
    table::render(
        &headings,
        &values.iter().flat_map(|value| value.with_same().enumerate()).map(row).collect::<Vec<_>>(),
        heading,
    ) + &totals
}
