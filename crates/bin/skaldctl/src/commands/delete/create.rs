//! `delete create`: counts the lines of a request, and then sends it.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use jiff::tz::TimeZone;
use reqwest::Method;
use serde_json::json;
use skald_retention::{parse_request, text_to_store};
use tokio::time::{Instant, timeout_at};

use super::{
    PATH,
    count::{Count, count},
    spared::Spared,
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
        let counts = count_request(session, &args.query, range, SAMPLES_MAX, None).await;
        let count = counts.covered.context("the dry run has failed")?;
        let output = OutputArgs { include_common_labels: true, ..OutputArgs::default() };
        Printer::to_stdout(session, &output).page(&count.samples)?;
        let counts = Counts { covered: Ok(count), spared: counts.spared };
        return report(session, "nothing is deleted: this is a dry run", None, range, &counts);
    }
    if session.is_logcli {
        send(session, args, args.query.clone(), range).await?;
        session.notes.print(&format!("a delete request {} is created", describe(range)));
        return session.print(NO_RECORDS, "Delete request created successfully\n");
    }
    // The request hides its lines at once, so they are counted before. No failure of the count prevents it.
    let counts = count_request(session, &args.query, range, 0, Some(Instant::now() + COUNT_TIMEOUT)).await;
    // The request gets the text that was counted. Whether another query is valid is the server's decision.
    let query = text_to_store(&args.query).unwrap_or_else(|_| args.query.clone());
    let id = send(session, args, query, range).await?;
    let outcome = match &id {
        Some(id) => format!("the delete request {id} is created"),
        None => "the delete request is created; `skaldctl delete list` shows its ID".to_owned(),
    };
    report(session, &outcome, id.as_deref(), range, &counts)
}

/// The lines that the query of a request shows.
struct Counts {
    covered: anyhow::Result<Count>,
    /// `None` if the request covers all of them.
    spared: Option<Spared>,
}

async fn count_request(
    session: &Session,
    query: &str,
    range: Range,
    samples_max: usize,
    deadline: Option<Instant>,
) -> Counts {
    let parsed = text_to_store(query).and_then(|stored| Ok((parse_request(query)?, parse_request(&stored)?)));
    let (shown, stored) = match parsed {
        Ok(parsed) => parsed,
        Err(problem) => return Counts { covered: Err(anyhow!(problem)), spared: None },
    };
    // A delete request includes its end.
    let range = Range { end: range.end.saturating_add(1), ..range };
    let count = async |log, samples_max| {
        let counting = count(session, log, range, samples_max);
        let Some(deadline) = deadline else { return counting.await };
        let counted = timeout_at(deadline, counting).await;
        counted.unwrap_or_else(|_| Err(anyhow!("the queries took longer than {COUNT_TIMEOUT:?}")))
    };
    let covered = count(&stored, samples_max).await;
    let mut spared = Spared::of(&shown);
    if let (Some(spared), Ok(covered)) = (&mut spared, &covered) {
        spared.set_lines(count(&shown, 0).await, covered);
    }
    Counts { covered, spared }
}

/// Sends the request, and returns its ID if the server names it.
async fn send(
    session: &Session,
    args: &DeleteCreateArgs,
    query: String,
    range: Range,
) -> anyhow::Result<Option<String>> {
    let mut params = vec![("query", query), ("start", utc(range.start))];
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
    Counts { covered, spared }: &Counts,
) -> anyhow::Result<()> {
    let (lines, problem) = match covered {
        Ok(count) => (Some(count.lines), count.gap.clone()),
        Err(failure) => (None, Some(error::text(failure))),
    };
    let (start, end) = (utc(range.start), utc(range.end));
    let record = json!({
        "request_id": id,
        "start": start,
        "end": end,
        "lines": lines,
        "count_error": problem,
        "spared_lines": spared.as_ref().map_or(Some(0), Spared::lines),
        "spared_query": spared.as_ref().and_then(Spared::query),
    });
    let times = describe(range);
    let found = match (lines.map(|lines| counted(lines, "line")), problem) {
        (Some(lines), None) => format!("it covers {lines} {times}"),
        (Some(lines), Some(gap)) => format!("it covers at least {lines} {times}; not all could be counted: {gap}"),
        (None, problem) => format!("its lines {times} could not be counted: {}", problem.unwrap_or_default()),
    };
    let spared = spared.as_ref().map(Spared::describe).unwrap_or_default();
    session.print([record], format!("{outcome}\n{found}\n{spared}"))
}

fn describe(range: Range) -> String {
    format!("from {} to {}", utc(range.start), utc(range.end))
}

fn utc(nanos: i64) -> String {
    rfc3339_nanos(nanos, &TimeZone::UTC)
}
