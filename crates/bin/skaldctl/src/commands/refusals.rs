//! `refusals`: shows the lines that were refused or dropped, and apart those that had expired, with the server's remedies.

use std::slice::from_ref;

use anstyle::Style;
use jiff::tz::TimeZone;
use skald_model::Labels;
use skald_usage::{ReasonTotal, RefusalRow, Refusals};

use crate::{
    cli::RefusalsArgs,
    params::nanos_param,
    response::Envelope,
    session::Session,
    table::{self, Align, counted},
    time::rfc3339_nanos,
};

/// Runs `refusals`.
///
/// # Errors
/// If the report fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &RefusalsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let params = vec![
        ("query", args.selector.clone().unwrap_or_default()),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("limit", args.limit.to_string()),
    ];
    let path = if args.all_tenants { "tenants/refusals" } else { "loki/api/v1/refusals" };
    let report: Envelope<Refusals> = session.client.get(path, params).await?;
    session.report(&report.warnings, None);
    let refusals = report.data;
    let rows = refusals.rows.iter().chain(refusals.expired.iter().flat_map(|expired| &expired.rows));
    session.print(rows, render(&refusals, &session.zone, session.palette.heading()))?;
    let omitted = refusals.omitted + refusals.expired.as_ref().map_or(0, |expired| expired.omitted);
    if omitted > 0 {
        session.notes.print(&format!("{} not shown: raise --limit.", counted(omitted, "smaller row")));
    }
    for total in &refusals.unattributed {
        session.notes.print(&format!("In unknown streams, {}", sentence(total)));
    }
    if let Some(note) = &refusals.note {
        session.notes.print(note);
    }
    if refusals.start.saturating_mul(1_000_000_000) > range.start || refusals.start == refusals.end {
        session
            .notes
            .print("The record does not reach back to the start of this range: it has today and yesterday, in UTC.");
    }
    Ok(())
}

fn render(refusals: &Refusals, zone: &TimeZone, heading: Style) -> String {
    let refused = match refusals.reasons.is_empty() {
        true => "No refused or dropped lines.\n".to_owned(),
        false => listing("Not stored", &refusals.reasons, &refusals.rows, zone, heading),
    };
    let Some(expired) = &refusals.expired else { return refused };
    format!("{refused}\n{}", listing("Stored, but hidden", from_ref(&expired.total), &expired.rows, zone, heading))
}

/// Returns a table of `rows`, whose amounts have the heading `fate`, and a sentence for each of `totals`.
fn listing(fate: &str, totals: &[ReasonTotal], rows: &[RefusalRow], zone: &TimeZone, heading: Style) -> String {
    let headings = [
        ("Tenant", Align::Left),
        ("Reason", Align::Left),
        (fate, Align::Right),
        ("Bytes", Align::Right),
        ("Last hour", Align::Left),
        ("Stream", Align::Left),
    ];
    let cells = |row: &RefusalRow| {
        let rule = if row.rule.is_empty() { String::new() } else { format!(" {}", row.rule) };
        let texts = [
            if row.tenant.is_empty() { "(none)".to_owned() } else { row.tenant.clone() },
            format!("{}{rule}{}", row.reason, attempts(row.retryable)),
            row.amount.to_string(),
            table::bytes(row.amount.bytes),
            row.hours.last().map_or_else(String::new, |hour| rfc3339_nanos(hour.0.saturating_mul(1_000_000_000), zone)),
            if row.labels.is_empty() { "-".to_owned() } else { Labels::from_pairs(&row.labels).to_string() },
        ];
        Vec::from(texts.map(|text| (text, Style::new())))
    };
    let rows: Vec<_> = rows.iter().map(cells).collect();
    let sentences: Vec<String> = totals.iter().map(sentence).collect();
    format!("{}\n{}\n", table::render(&headings, &rows, heading), sentences.join("\n"))
}

fn sentence(ReasonTotal { reason, retryable, amount, message }: &ReasonTotal) -> String {
    format!("{reason}{}, {amount}: {message}", attempts(*retryable))
}

fn attempts(is_retryable: bool) -> &'static str {
    if is_retryable { " (attempts)" } else { "" }
}
