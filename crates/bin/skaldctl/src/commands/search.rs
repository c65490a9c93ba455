//! Plain search for the commands that take a log query, and the reasons for an empty result.

use serde::Deserialize;
use skald_logql::{Expr, Hint, PlainSearch, grouped_labels};
use skald_model::Labels;

use crate::{
    cli::Command,
    client::{Params, ServerError},
    params::nanos_param,
    response::{Envelope, QueryResult},
    session::Session,
    table::counted,
    time::Range,
};

#[derive(Default, Deserialize)]
struct Translation {
    query: String,
}

#[derive(Deserialize)]
struct Reason {
    message: String,
}

/// Replaces the plain search of `command` with its LogQL, which is printed.
///
/// # Errors
/// If the range is invalid, or the request fails.
pub(super) async fn translate(session: &Session, command: &mut Command) -> anyhow::Result<()> {
    let Some((query, range)) = command.search() else { return Ok(()) };
    if session.is_logcli || session.stdin {
        return Ok(());
    }
    if PlainSearch::of(query).is_none() {
        // The responses of exports and live tails have no place for these.
        session.report(&Hint::warnings(query), None);
        return Ok(());
    }
    let params = params(query, range.resolve(session.now, &session.zone)?);
    let response = session.client.get("loki/api/v1/search/query", params).await;
    let response: Envelope<Translation> = response.map_err(|error| match error.downcast_ref::<ServerError>() {
        Some(ServerError { status, .. }) if status.as_u16() == 404 => {
            error.context(r#"this server has no plain search: write LogQL, such as '{app="shop"} |= "error"'"#)
        }
        _ => error,
    })?;
    session.notes.print(&format!("LogQL: {}", response.data.query));
    session.report(&response.warnings, None);
    *query = response.data.query;
    Ok(())
}

/// Prints the reasons if a metric `result` is empty, or lacks a label that `query` groups by.
pub(super) async fn explain_series(session: &Session, query: &str, range: Range, result: &QueryResult) {
    let series: Vec<&Labels> = match result {
        QueryResult::Matrix(series) => series.iter().map(|series| &series.metric).collect(),
        QueryResult::Vector(samples) => samples.iter().map(|sample| &sample.metric).collect(),
        QueryResult::Streams(_) | QueryResult::Scalar(_) => return,
    };
    let Ok(Expr::Metric(metric)) = skald_logql::parse_allow_empty(query) else { return };
    let is_absent = |name: &str| series.iter().all(|labels| labels.get(name).is_none());
    if series.is_empty() || grouped_labels(&metric).into_iter().any(is_absent) {
        explain(session, query, range).await;
    }
}

/// Prints the reasons why `query` has found nothing. Other servers than Skald have none, so a failure is no error.
pub(super) async fn explain(session: &Session, query: &str, range: Range) {
    if session.is_logcli || session.notes.quiet {
        return;
    }
    let response =
        session.client.get::<Envelope<Vec<Reason>>>("loki/api/v1/search/reasons", params(query, range)).await;
    for reason in response.map(|response| response.data).unwrap_or_default() {
        session.notes.print(&reason.message);
    }
}

/// Says that `limit` has ended a result.
pub(super) fn note_limit(session: &Session, limit: u64) {
    if !session.is_logcli {
        session
            .notes
            .print(&format!("Cut at {}, and there may be more: --limit 0 prints all.", counted(limit, "line")));
    }
}

fn params(query: &str, range: Range) -> Params<'static> {
    vec![("query", query.to_owned()), ("start", nanos_param(range.start)), ("end", nanos_param(range.end))]
}
