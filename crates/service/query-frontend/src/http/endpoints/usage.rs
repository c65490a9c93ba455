//! Endpoints for usage: bytes by label, the patterns with the most bytes, and refusals.

use bytes::Bytes;
use skald_logql::Expr;

use super::{Call, encode, parsed_with};
use crate::{
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    explore::{RefusalsRequest, UsageRequest, costly_patterns, report_refusals, report_usage, usage_body},
    request::{RangeRequest, check},
};

pub(super) async fn report(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let parameters = UsageRequest::parse(&call.params, call.now_ns, earliest_ns(call))?;
    report_usage(engine, &call.request, selector(call), parameters).await.map(Bytes::from)
}

pub(super) async fn refusals(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let parameters = RefusalsRequest::parse(&call.params, call.now_ns, earliest_ns(call))?;
    let selected = (call.request.scope.clone(), selector(call));
    let (refusals, warnings) = report_refusals(engine, Some(selected), parameters, &call.request.memory).await?;
    encode(engine, move || usage_body(&refusals, &warnings)).await
}

/// `max_query_length` does not apply, because a report is made of sums.
fn earliest_ns(call: &Call) -> i64 {
    match call.request.limits.max_query_lookback.as_nanos() {
        0 => 0,
        lookback_ns => call.now_ns.saturating_sub(lookback_ns),
    }
}

pub(super) async fn patterns(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    if call.request.scope.is_multi_tenant() {
        return Err(QueryError::bad_request("ingestion rules belong to a tenant, so name only one"));
    }
    let range = RangeRequest { query: selector(call), ..RangeRequest::parse(&call.params, call.now_ns)? };
    let parsing = parsed_with(engine, call, &range.query, |text| {
        skald_logql::parse_matchers_allow_empty(text)?;
        skald_logql::parse_allow_empty(text)
    });
    let Expr::Log(expr) = parsing.await? else { return Err(unexpected_outcome()) };
    let (patterns, warnings) = match check::time_range(range.start_ns, range.end_ns, call.now_ns, &call.request.limits)?
    {
        Some((start_ns, end_ns)) => {
            costly_patterns(engine, &call.request, &RangeRequest { start_ns, end_ns, ..range }, expr).await?
        }
        None => Default::default(),
    };
    encode(engine, move || usage_body(&patterns, &warnings)).await
}

fn selector(call: &Call) -> String {
    match call.params.get("query") {
        "" => "{}".to_owned(),
        selector => selector.to_owned(),
    }
}
