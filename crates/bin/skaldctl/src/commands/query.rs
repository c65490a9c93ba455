//! `query` and `instant-query`: LogQL over a range, read in pages, or at one instant.

mod parts;
mod stdin;

use std::io::Write;

use anyhow::Context;
use serde_json::json;

use super::{export, search, tail};
use crate::{
    cli::{InstantArgs, QueryArgs, TailArgs},
    client::ServerError,
    output::Printer,
    paging::{Page, Pager},
    params::{nanos_param, seconds},
    response::{Envelope, QueryData, QueryResult, Stats},
    session::Session,
    time::Range,
};

/// Runs `query`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &QueryArgs) -> anyhow::Result<()> {
    let ordered = export::ordered_query(args);
    if session.stdin {
        anyhow::ensure!(
            ordered.is_none(),
            "top, bottom, first, last, context and inner queries need a server, and do not work with --stdin"
        );
        return stdin::run(session, args);
    }
    if args.tail {
        if args.range.to.resolve(session.now, &session.zone).is_ok_and(|end| end != session.now) {
            crate::notes::print("warning: --tail ignores --to, and goes on with the lines that arrive");
        }
        let tail = TailArgs {
            query: args.query.clone(),
            since: args.range.since,
            from: args.range.from.clone(),
            limit: args.limit,
            delay_for: args.delay_for,
            output: args.output.clone(),
        };
        return tail::run(session, &tail).await;
    }
    if args.instant {
        let args = InstantArgs {
            query: args.query.clone(),
            time: args.range.to.clone(),
            limit: args.limit,
            explain: args.explain,
            output: args.output.clone(),
        };
        return run_instant(session, &args).await;
    }
    if let Some((query, limit)) = ordered
        && !args.explain
    {
        return export::print(session, args, query, limit).await;
    }
    let range = args.range.resolve(session.now, &session.zone)?;
    if args.parts.is_enabled() && !args.explain {
        return parts::run(session, args, range).await;
    }
    print_pages(session, args, range, args.limit, &mut Printer::to_stdout(session, &args.output)).await
}

/// Prints the series of `range`, or up to `limit` of its lines (0 for all).
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn print_pages<W: Write>(
    session: &Session,
    args: &QueryArgs,
    range: Range,
    limit: u64,
    printer: &mut Printer<W>,
) -> anyhow::Result<()> {
    let mut pager = Pager::new(range, args.forward, limit, args.batch);
    // A part of a long range may well be empty.
    let explains = !args.parts.is_enabled();
    let mut is_empty = true;
    while let Some(page) = pager.page() {
        let response = fetch_page(session, args, page, pager.edge_lines()).await?;
        if args.explain {
            return print_explanation(session, response.data.stats);
        }
        session.report(&response.warnings, response.data.stats.as_ref());
        match response.data.result {
            QueryResult::Streams(streams) => {
                let lines = pager.accept(page, streams);
                is_empty &= lines.is_empty();
                let new_common = printer.page(&lines)?;
                if let Some(common) = new_common {
                    session.notes.print(&format!("Common labels: {common}"));
                }
            }
            series => {
                printer.metric(&series)?;
                if explains {
                    search::explain_series(session, &args.query, range, &series).await;
                }
                return Ok(());
            }
        }
    }
    if pager.is_at_limit() {
        search::note_limit(session, limit);
    }
    if explains && is_empty {
        search::explain(session, &args.query, range).await;
    }
    Ok(())
}

/// Runs `instant-query`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run_instant(session: &Session, args: &InstantArgs) -> anyhow::Result<()> {
    let time = args.time.resolve(session.now, &session.zone)?;
    let mut params = vec![("query", args.query.clone()), ("time", nanos_param(time))];
    // A limit of 0 means all, which the API cannot express.
    if args.limit > 0 {
        params.push(("limit", args.limit.to_string()));
    }
    params.extend(args.explain.then(|| ("explain", "true".to_owned())));
    let response: Envelope<QueryData> = session.client.get("loki/api/v1/query", params).await?;
    if args.explain {
        return print_explanation(session, response.data.stats);
    }
    session.report(&response.warnings, response.data.stats.as_ref());
    Printer::to_stdout(session, &args.output).metric(&response.data.result).context("cannot print the result")?;
    search::explain_series(session, &args.query, Range { start: time, end: time }, &response.data.result).await;
    Ok(())
}

fn print_explanation(session: &Session, stats: Option<Stats>) -> anyhow::Result<()> {
    let explanation = stats.and_then(|stats| stats.explanation);
    let text = explanation
        .context("the server returned no query plan: --explain needs Skald, in a version that supports it")?;
    session.print([json!({"explanation": text})], &text)
}

async fn fetch_page(
    session: &Session,
    args: &QueryArgs,
    page: Page,
    edge_lines: Option<u64>,
) -> anyhow::Result<Envelope<QueryData>> {
    let mut params = vec![
        ("query", args.query.clone()),
        ("start", nanos_param(page.range.start)),
        ("end", nanos_param(page.range.end)),
        ("limit", page.limit.to_string()),
        ("direction", if args.forward { "forward" } else { "backward" }.to_owned()),
    ];
    params.extend(args.step.map(|step| ("step", seconds(step))));
    params.extend(args.interval.map(|interval| ("interval", seconds(interval))));
    params.extend(args.explain.then(|| ("explain", "true".to_owned())));
    session.client.get_categorized("loki/api/v1/query_range", params).await.map_err(|error| {
        let rejected = error.downcast_ref::<ServerError>().is_some_and(|e| e.status.is_client_error());
        match edge_lines {
            Some(edge_lines) if rejected => error.context(format!(
                "at least {edge_lines} lines share one timestamp, and the server rejected a request for {} lines; use \
                 `skaldctl export`",
                page.limit
            )),
            _ => error,
        }
    })
}
