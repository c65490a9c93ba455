//! `export`, and the queries with `top` or `context`, whose order only an export keeps.

use std::{collections::BTreeMap, io::Write};

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use skald_http_formats::WARNING;
use skald_logql::{Expr, syntax::ast::ResultStage};
use skald_model::Labels;

use super::search;
use crate::{
    cli::{ExportArgs, QueryArgs},
    client::Params,
    error::{Usage, mark_closed_output},
    output::Printer,
    paging::Line,
    params::{nanos_param, seconds},
    session::Session,
    terminal,
    time::{Range, rfc3339_millis},
    values::Mode,
};

/// A line of the format `jsonl`.
#[derive(Deserialize)]
#[serde(untagged)]
enum Record {
    Line { labels: BTreeMap<String, String>, line: String, timestamp: String },
    Failure { error: String },
}

/// Runs `export`.
///
/// # Errors
/// If the export fails, is cut short or may lack lines, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &ExportArgs) -> anyhow::Result<()> {
    let is_raw = session.mode == Mode::Raw;
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = params(args.query.clone(), range, !args.backward);
    if args.instant && matches!(skald_logql::parse_allow_empty(&args.query), Ok(Expr::Log(_))) {
        bail!(Usage("--instant needs a metric query: leave it out to export lines".to_owned()));
    }
    params.extend(args.instant.then(|| ("time", nanos_param(range.end))));
    params.extend(args.step.map(|step| ("step", seconds(step))));
    // The server reads an empty list as no choice of columns.
    if args.columns == [""] {
        bail!(Usage("--columns is empty: name a label or field, or leave it out".to_owned()));
    }
    let usual = match session.mode {
        Mode::Default | Mode::Raw if !args.columns.is_empty() => "csv",
        Mode::Raw => "raw",
        Mode::Default | Mode::Jsonl => "jsonl",
    };
    let format = args.format.as_deref().unwrap_or(usual);
    params.push(("format", format.to_owned()));
    params.extend((!args.columns.is_empty()).then(|| ("columns", args.columns.join(","))));
    let mut out = terminal::stdout().unless(is_raw);
    let mut written = 0;
    let may_lack_lines = download(session, params, |lines| {
        // A server that does not know the parameter ignores it.
        if written == 0 && !args.columns.is_empty() && lines.starts_with(b"timestamp,labels,line") {
            bail!("this server cannot export chosen columns: upgrade it, or leave out --columns");
        }
        written += lines.iter().filter(|byte| **byte == b'\n').count();
        Ok(out.write_all(lines).map_err(mark_closed_output)?)
    })
    .await?;
    ensure!(!may_lack_lines, "the export may be incomplete: the server warned that its result may lack lines");
    // Without options the range is only the last hour, and a file does not show that.
    let [start, end] = [range.start, range.end].map(|time| rfc3339_millis(time, &session.zone));
    let times = if args.instant { format!("values at {end}") } else { format!("range from {start} to {end}") };
    session.notes.print(&format!("Exported the {times}."));
    if written == usize::from(format == "csv") {
        search::explain(session, &args.query, range).await;
    }
    Ok(())
}

/// Returns the query with the context that the options ask for, and its limit, if only an export can page through
/// it: with a ranking or `context`, or with an inner query, which must see the whole range.
pub(super) fn ordered_query(args: &QueryArgs) -> Option<(String, u64)> {
    let sides = [args.before_context, args.after_context].map(|lines| lines.or(args.context));
    if sides != [None, None] {
        let [before, after] = sides.map(Option::unwrap_or_default);
        // The query may end with a comment.
        return Some((format!("{}\n| context before={before} after={after}", args.query), args.limit));
    }
    let Ok(Expr::Log(mut log)) = skald_logql::parse_allow_empty(&args.query) else { return None };
    let limit = match log.take_result_stage() {
        // The query says how many lines it wants.
        Some(ResultStage::Ranked(_)) => 0,
        None if log.inner_queries().is_empty() || args.tail => return None,
        Some(ResultStage::Context { .. }) | None => args.limit,
    };
    Some((args.query.clone(), limit))
}

/// Prints up to `limit` matches of `query` (0 for all), in the server's order.
pub(super) async fn print(session: &Session, args: &QueryArgs, query: String, limit: u64) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = params(query, range, args.forward);
    let mut matches = 0;
    params.extend((limit > 0).then(|| ("limit", limit.to_string())));
    let mut printer = Printer::to_stdout(session, &args.output);
    download(session, params, |text| {
        let lines = text.split_inclusive(|byte| *byte == b'\n').map(parse_line).collect::<Result<Vec<_>, _>>()?;
        matches += lines.iter().filter(|line| line.labels.get("__context__").is_none()).count() as u64;
        if let Some(common) = printer.page(&lines)? {
            session.notes.print(&format!("Common labels: {common}"));
        }
        Ok(())
    })
    .await?;
    if matches == 0 {
        search::explain(session, &args.query, range).await;
    } else if matches == limit {
        search::note_limit(session, limit);
    }
    Ok(())
}

fn params(query: String, range: Range, forward: bool) -> Params<'static> {
    let direction = if forward { "forward" } else { "backward" }.to_owned();
    vec![
        ("query", query),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("direction", direction),
    ]
}

fn parse_line(text: &[u8]) -> anyhow::Result<Line> {
    match serde_json::from_slice(text).context("cannot parse the server's export as log lines")? {
        Record::Line { labels, line, timestamp } => {
            let timestamp = i64::try_from(timestamp.parse::<jiff::Timestamp>()?.as_nanosecond())?;
            Ok(Line { timestamp, labels: Labels::from_pairs(labels), line })
        }
        Record::Failure { error } => bail!(error),
    }
}

/// Passes an export to `consume` as it arrives, in whole lines. Returns whether the server has warned of lost lines.
async fn download(
    session: &Session,
    params: Params<'_>,
    mut consume: impl FnMut(&[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    let mut response = session.client.download("loki/api/v1/export", params).await?;
    let mut pending = Vec::new();
    let mut last_line = Vec::new();
    while let Some(chunk) = response.chunk().await.with_context(|| incomplete(&last_line))? {
        pending.extend_from_slice(&chunk);
        let Some(end) = pending.iter().rposition(|byte| *byte == b'\n') else { continue };
        consume(&pending[..=end])?;
        last_line = pending[..end].rsplit(|byte| *byte == b'\n').next().unwrap_or_default().to_vec();
        pending.drain(..=end);
    }
    if !pending.is_empty() {
        bail!(incomplete(&pending));
    }
    Ok(response.headers().contains_key(WARNING))
}

/// Describes an export that was cut short. A server that could still give a cause has put it into the last line.
fn incomplete(last_line: &[u8]) -> String {
    match String::from_utf8_lossy(last_line).split_once("export failed: ") {
        Some((_, cause)) => format!("the export is incomplete: {}", cause.trim_end_matches(['"', '}'])),
        None => "the export is incomplete".to_owned(),
    }
}
