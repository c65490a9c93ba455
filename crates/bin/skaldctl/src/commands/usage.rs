//! `usage`: shows bytes received, stored and read, and the patterns with the most bytes.

use anstyle::Style;
use skald_usage::{Bytes, CostlyPattern, Summary};

use crate::{
    cli::UsageArgs,
    notes,
    params::{nanos_param, seconds},
    response::Envelope,
    session::Session,
    table::{self, Align, Cell},
};

/// Patterns come from this much of the end of the range, because a rule affects only what is still being sent.
const PATTERNS_RANGE_NS: i64 = 24 * skald_usage::HOUR_NS;

/// Runs `usage`.
///
/// # Errors
/// If the report fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &UsageArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let common = vec![("query", args.selector.clone().unwrap_or_default()), ("end", nanos_param(range.end))];
    let mut params = common.clone();
    params.extend([("start", nanos_param(range.start)), ("by", args.by.join(",")), ("limit", args.limit.to_string())]);
    params.extend(args.step.map(|step| ("step", seconds(step))));
    let path = if args.all_tenants { "tenants/usage" } else { "loki/api/v1/usage" };
    let report: Envelope<Summary> = session.client.get(path, params).await?;
    session.report(&report.warnings, None);
    session.print(&report.data.rows, render_table(&report.data, &args.by, session.palette.heading()))?;
    if args.all_tenants || args.patterns == 0 {
        return Ok(());
    }

    let start = range.start.max(range.end.saturating_sub(PATTERNS_RANGE_NS));
    let mut params = common;
    params.extend([("start", nanos_param(start)), ("limit", args.patterns.to_string())]);
    match session.client.get::<Envelope<Vec<CostlyPattern>>>("loki/api/v1/usage/patterns", params).await {
        Ok(patterns) => {
            session.report(&patterns.warnings, None);
            session.print(&patterns.data, render_patterns(&patterns.data, start > range.start))?;
        }
        // Patterns need lines, so a limit may refuse them although the report is complete.
        Err(error) => notes::print(&format!("the usage report is complete, but has no patterns: {error:#}")),
    }
    Ok(())
}

fn render_table(summary: &Summary, by: &[String], heading: Style) -> String {
    let mut headings = vec![("Tenant", Align::Left)];
    headings.extend(by.iter().map(|name| (name.as_str(), Align::Left)));
    headings.extend(["Received", "Share", "Stored", "Read"].map(|title| (title, Align::Right)));
    let mut rows = Vec::new();
    for row in &summary.rows {
        let mut names = vec![row.tenant.clone()];
        names.extend(by.iter().map(|name| row.labels.get(name).map_or("(none)", String::as_str).to_owned()));
        rows.push(cells(names, row.bytes, summary.total));
    }
    let mut names = vec![String::new(); by.len() + 1];
    names[0] = match summary.omitted {
        0 => "Total".to_owned(),
        omitted => format!("Total, with {omitted} more"),
    };
    rows.push(cells(names, summary.total, summary.total));
    table::render(&headings, &rows, heading)
}

fn cells(mut texts: Vec<String>, bytes: Bytes, total: Bytes) -> Vec<Cell> {
    texts.push(table::bytes(bytes.received));
    texts.push(format!("{:.1}%", 100.0 * bytes.received as f64 / total.received.max(1) as f64));
    texts.extend([bytes.stored, bytes.read].map(|bytes| bytes.map_or_else(|| "-".to_owned(), table::bytes)));
    texts.into_iter().map(|text| (text, Style::new())).collect()
}

fn render_patterns(patterns: &[CostlyPattern], is_last_day: bool) -> String {
    if patterns.is_empty() {
        return String::new();
    }
    let when = if is_last_day { " in the last 24 hours of the range" } else { "" };
    let mut text = format!("\nPatterns with the most bytes{when}. Add either rule to limits_config.ingestion_rules:\n");
    for CostlyPattern { selector, lines, bytes, share, drop_rule, sample_rule, .. } in patterns {
        text += &format!(
            "\n{} ({:.1}%) in {}: {selector}\n",
            table::bytes(*bytes),
            100.0 * share,
            table::counted(lines, "line")
        );
        text += &format!("  {drop_rule}\n  {sample_rule}\n");
    }
    text
}
