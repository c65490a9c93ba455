//! `detected-fields`: lists the fields of lines, or the values of one field.

use anstyle::Style;
use serde::{Deserialize, Serialize};
use serde_json::json;
use skald_model::HyperLogLog;

use crate::{
    cli::DetectedFieldsArgs,
    params::{nanos_param, path_segment},
    printout::NO_RECORDS,
    session::Session,
    table::{self, Align, Cell},
    values::Mode,
};

/// A field, with the keys of the API.
#[derive(Debug, Deserialize, Serialize)]
struct Field {
    label: String,
    #[serde(rename = "type")]
    kind: String,
    cardinality: u64,
    /// Parsers that extract the field; `None` for structured metadata.
    #[serde(default)]
    parsers: Option<Vec<String>>,
}

/// The response. The server omits empty members.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Detected {
    fields: Option<Vec<Field>>,
    values: Option<Vec<String>>,
    warnings: Vec<String>,
}

/// Runs `detected-fields`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &DetectedFieldsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = vec![
        ("query", args.query.clone()),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("limit", args.limit.to_string()),
        ("line_limit", args.line_limit.to_string()),
    ];
    params.extend((!session.is_logcli).then(|| ("fields", "all".to_owned())));
    let path = match &args.field {
        Some(field) => format!("loki/api/v1/detected_field/{}/values", path_segment(field)),
        None => "loki/api/v1/detected_fields".to_owned(),
    };
    if session.is_logcli && session.mode == Mode::Raw {
        let body = session.client.get_bytes(&path, params).await?;
        return session.print(NO_RECORDS, format!("{}\n", String::from_utf8_lossy(body.trim_ascii_end())));
    }
    let found: Detected = session.client.get(&path, params).await?;
    session.report(&found.warnings, None);
    let mut fields = found.fields.unwrap_or_default();
    fields.sort_by(|a, b| a.label.cmp(&b.label));
    let mut values = found.values.unwrap_or_default();
    values.sort_unstable();
    if args.field.is_some() {
        let text: String = values.iter().map(|value| format!("{value}\n")).collect();
        return session.print(values.iter().map(|value| json!({"value": value})), text);
    }
    let text = match session.mode {
        _ if session.is_logcli => fields.iter().map(logcli_line).collect(),
        Mode::Raw => fields.iter().map(|field| format!("{}\n", field.label)).collect(),
        _ => render_table(&fields, session.palette.heading()),
    };
    session.print(&fields, text)
}

fn logcli_line(field: &Field) -> String {
    format!("label: {}\t\ttype: {}\t\tcardinality: {}\n", field.label, field.kind, field.cardinality)
}

fn render_table(fields: &[Field], heading: Style) -> String {
    let row = |field: &Field| -> Vec<Cell> {
        let parsers = field.parsers.as_ref().map_or_else(|| "metadata".to_owned(), |parsers| parsers.join(", "));
        let about = if field.cardinality >= HyperLogLog::VALUES_MIN as u64 { "≈" } else { "" };
        let cells = [field.label.clone(), field.kind.clone(), format!("{about}{}", field.cardinality), parsers];
        cells.into_iter().map(|cell| (cell, Style::new())).collect()
    };
    let headings = [("Field", Align::Left), ("Type", Align::Left), ("Values", Align::Right), ("Found By", Align::Left)];
    table::render(&headings, &fields.iter().map(row).collect::<Vec<_>>(), heading)
}
