//! `detected-fields`: lists the fields of lines, or the values of one field.

use std::io::Write;

use anstyle::Style;
use serde::{Deserialize, Serialize};

use crate::{
    cli::DetectedFieldsArgs,
    error::mark_closed_output,
    params::{nanos_param, path_segment},
    session::Session,
    table::{self, Align, Cell},
    terminal,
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
        return Ok(terminal::stdout()
            .write_all(&[body.trim_ascii_end(), b"\n"].concat())
            .map_err(mark_closed_output)?);
    }
    let found: Detected = session.client.get(&path, params).await?;
    session.report(&found.warnings, None);
    let mut fields = found.fields.unwrap_or_default();
    fields.sort_by(|a, b| a.label.cmp(&b.label));
    let mut values = found.values.unwrap_or_default();
    values.sort_unstable();
    let text = match session.mode {
        _ if args.field.is_some() => values.iter().map(|value| format!("{value}\n")).collect(),
        _ if session.is_logcli => fields.iter().map(logcli_line).collect(),
        Mode::Default => render_table(&fields, session.palette.heading()),
        Mode::Raw => fields.iter().map(|field| format!("{}\n", field.label)).collect(),
        Mode::Jsonl => {
            let lines = fields.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
            lines.iter().map(|line| format!("{line}\n")).collect()
        }
    };
    terminal::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?;
    Ok(())
}

fn logcli_line(field: &Field) -> String {
    format!("label: {}\t\ttype: {}\t\tcardinality: {}\n", field.label, field.kind, field.cardinality)
}

fn render_table(fields: &[Field], heading: Style) -> String {
    let row = |field: &Field| -> Vec<Cell> {
        let parsers = field.parsers.as_ref().map_or_else(|| "metadata".to_owned(), |parsers| parsers.join(", "));
        let cells = [field.label.clone(), field.kind.clone(), field.cardinality.to_string(), parsers];
        cells.into_iter().map(|cell| (cell, Style::new())).collect()
    };
    let headings = [("Field", Align::Left), ("Type", Align::Left), ("Values", Align::Right), ("Found By", Align::Left)];
    table::render(&headings, &fields.iter().map(row).collect::<Vec<_>>(), heading)
}
