//! `delete create`: counts the lines of a request, and then sends it.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use jiff::tz::TimeZone;
use reqwest::Method;
use serde_json::json;
use skald_retention::parse_request;

use super::{
    PATH,
    count::{Count, count},
};
use crate::{
    cli::{DeleteCreateArgs, OutputArgs, ServerArgs},
    error,
    output::Printer,
    printout::NO_RECORDS,
    session::Session,
    table::counted,
    time::{Range, rfc3339_nanos},
    values::Moment,
};

/// The response header with the ID of a new request. Loki sends none.
const REQUEST_ID: &str = "x-delete-request-id";

/// The longest time for which the count delays a request, which may be for a leaked secret.
const COUNT_TIMEOUT: Duration = Duration::from_secs(30);

/// Lines that a dry run shows.
const SAMPLES_MAX: usize = 5;

/// Runs `delete create`.
///
/// # Errors
/// If the request is refused, a dry run cannot count, or writing to stdout fails.
pub(super) async fn create(session: &Session, server: &ServerArgs, args: &DeleteCreateArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    if args.dry_run {
        // A query would take these for several tenants, and a request would be refused.
        let is_several = server.org_id().is_some_and(|id| id.contains('|') || id.split(':').next() == Some("*"));
        ensure!(!is_several, "a delete request has one tenant, so name it in --org-id");
        ensure!(range.end <= session.now, "deletes in the future are not allowed");
        let count = count_request(session, args, range, SAMPLES_MAX).await.context("the dry run has failed")?;
        let output = OutputArgs { include_common_labels: true, ..OutputArgs::default() };
        Printer::to_stdout(session, &output).page(&count.samples)?;
        return report(session, "nothing is deleted: this is a dry run", None, range, &Ok(count));
    }
    if session.is_logcli {
        send(session, args, range).await?;
        session.notes.print(&format!("a delete request {} is created", describe(range)));
        return session.print(NO_RECORDS, "Delete request created successfully\n");
    }
    // The request hides its lines at once, so they are counted before. No failure of the count prevents it.
    let count = tokio::time::timeout(COUNT_TIMEOUT, count_request(session, args, range, 0)).await;
    let count = count.unwrap_or_else(|_| Err(anyhow!("the queries took longer than {COUNT_TIMEOUT:?}")));
    let id = send(session, args, range).await?;
    let outcome = match &id {
        Some(id) => format!("the delete request {id} is created"),
        None => "the delete request is created; `skaldctl delete list` shows its ID".to_owned(),
    };
    report(session, &outcome, id.as_deref(), range, &count)
}

async fn count_request(
    session: &Session,
    args: &DeleteCreateArgs,
    range: Range,
    samples_max: usize,
) -> anyhow::Result<Count> {
    let log = parse_request(&args.query).map_err(anyhow::Error::msg)?;
    // A delete request includes its end.
    count(session, &log, Range { end: range.end.saturating_add(1), ..range }, samples_max).await
}

/// Sends the request, and returns its ID if the server names it.
async fn send(session: &Session, args: &DeleteCreateArgs, range: Range) -> anyhow::Result<Option<String>> {
    let mut params = vec![("query", args.query.clone()), ("start", utc(range.start))];
    // The server refuses an end in its future, so the present is left to its own clock.
    params.extend((args.range.to != Moment::BeforeNow(Duration::ZERO)).then(|| ("end", utc(range.end))));
    params.extend(args.max_interval.iter().filter(|text| !text.is_empty()).map(|text| ("max_interval", text.clone())));
    let headers = session.client.call(Method::POST, PATH, params).await?;
    Ok(headers.get(REQUEST_ID).and_then(|id| id.to_str().ok()).map(str::to_owned))
}

fn report(
    session: &Session,
    outcome: &str,
    id: Option<&str>,
    range: Range,
    count: &anyhow::Result<Count>,
) -> anyhow::Result<()> {
    let (lines, problem) = match count {
        Ok(count) => (Some(count.lines), count.gap.clone()),
        Err(failure) => (None, Some(error::text(failure))),
    };
    let (start, end) = (utc(range.start), utc(range.end));
    let record = json!({"request_id": id, "start": start, "end": end, "lines": lines, "count_error": problem});
    let times = describe(range);
    let found = match (lines.map(|lines| counted(lines, "line")), problem) {
        (Some(lines), None) => format!("it covers {lines} {times}"),
        (Some(lines), Some(gap)) => format!("it covers at least {lines} {times}; not all could be counted: {gap}"),
        (None, problem) => format!("its lines {times} could not be counted: {}", problem.unwrap_or_default()),
    };
    session.print([record], format!("{outcome}\n{found}\n"))
}

fn describe(range: Range) -> String {
    format!("from {} to {}", utc(range.start), utc(range.end))
}

fn utc(nanos: i64) -> String {
    rfc3339_nanos(nanos, &TimeZone::UTC)
}
