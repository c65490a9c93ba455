//! Loki's delete API, with its messages and status codes.
//!
//! Parameters are read only from the URL, as in Loki. Loki splits a request by `max_interval`; here the parameter is
//! only validated.
//!
//! A user's selector becomes part of the stored query, and the user sees only requests within that selector.
//! A request is applied again for good, and must not depend on settings. So its matchers on metadata are stored as filters.

#[cfg(test)]
mod generated_tests;

use std::{str::FromStr, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{MethodRouter, any, get},
};
use serde::{Deserialize, Serialize};
use skald_access::Bound;
use skald_catalog::DeleteRequest;
use skald_limits::{DeletionMode, DemoteLabels, Period};
use skald_logql::{Expr, parse_stored};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Deletion, check_cost, parse_request, text_to_store};
use skald_server::{ApiError, Bounded, JobError};

use super::common::{Api, Seconds, bad_request, bad_time, catalog_error, parse_time};

/// Response header with the id of a new request.
const REQUEST_ID: &str = "x-delete-request-id";

/// The longest `max_interval`, Loki's default of `delete_max_interval`.
const INTERVAL_MAX: Duration = Duration::from_hours(24);

/// Error message while retention is disabled. Loki has no such route in that case and returns a bare 404.
const DISABLED: &str = "deletes are not enabled: set compactor.retention_enabled to true";

/// The handlers of `/loki/api/v1/delete`.
pub(super) fn route(enabled: bool) -> MethodRouter<Arc<Api>> {
    if enabled { get(list).post(add).put(add).delete(cancel) } else { any(disabled) }
}

async fn disabled() -> ApiError {
    ApiError::push(StatusCode::NOT_FOUND, DISABLED)
}

/// Parameters of all methods.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Params {
    query: String,
    start: String,
    end: String,
    max_interval: String,
    request_id: String,
    force: String,
}

impl Api {
    fn check_allowed(&self, tenant: &TenantId) -> Result<(), ApiError> {
        match (self.limits)(tenant).deletion_mode {
            DeletionMode::Disabled => {
                Err(ApiError::push(StatusCode::FORBIDDEN, "deletion is not available for this tenant"))
            }
            DeletionMode::FilterOnly | DeletionMode::FilterAndDelete => Ok(()),
        }
    }

    async fn visible_requests(&self, tenant: &TenantId, bound: Bound) -> Result<Vec<DeleteRequest>, ApiError> {
        let mut requests = self.requests.list(tenant).await.map_err(catalog_error)?;
        if bound.is_open() {
            return Ok(requests);
        }
        let limits = (self.limits)(tenant);
        // Parsing compiles the patterns of a query, which can be slow.
        let visible = self.deletions.workers.run(move |_| {
            requests.retain(|request| covers(&bound, &request.query, &limits.demote_labels));
            requests
        });
        visible.await.map_err(job_failed)
    }
}

fn covers(bound: &Bound, query: &str, settings: &DemoteLabels) -> bool {
    let Ok(mut log) = parse_stored(query) else { return false };
    // A filter on any other name also passes lines of hidden streams, by their metadata.
    let filters: Vec<_> = log.leading_filters().filter(|it| settings.tests_metadata(it.name())).cloned().collect();
    log.matchers.extend(filters);
    bound.covers(&Expr::Log(log))
}

/// Replaces the matchers of `query` that test metadata with their filters.
fn with_metadata_filters(query: String, settings: &DemoteLabels) -> String {
    let Ok(mut log) = parse_stored(&query) else { return query };
    if log.move_to_filters(&|name| settings.tests_metadata(name)).is_empty() { query } else { log.to_string() }
}

/// Restricts `query` to the user's selector `bound`.
fn restrict_query(query: String, bound: &Bound, settings: &DemoteLabels) -> Result<String, ApiError> {
    if bound.is_open() {
        return Ok(query);
    }
    let mut log = parse_stored(&query).map_err(|error| bad_request(error.to_string()))?;
    bound.apply_to(&mut log);
    let query = log.to_string();
    if covers(bound, &query, settings) {
        return Ok(query);
    }
    let outside = format!("the query asks for streams outside of the user's selector {bound}");
    Err(ApiError::push(StatusCode::FORBIDDEN, outside))
}

/// Returns the text that is stored for a new request of the user with the selector `bound`.
fn stored_query(query: String, bound: &Bound, settings: &DemoteLabels) -> Result<String, ApiError> {
    let query = with_metadata_filters(restrict_query(query, bound, settings)?, settings);
    text_to_store(&query).map_err(bad_request)
}

fn job_failed(error: JobError) -> ApiError {
    let status = StatusCode::from_u16(error.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    ApiError::push(status, error.to_string())
}

async fn add(
    State(api): State<Arc<Api>>,
    Bounded(tenant, bound): Bounded,
    Query(params): Query<Params>,
) -> Result<Response, ApiError> {
    api.check_allowed(&tenant)?;
    let now = api.requests.now().await.map_err(catalog_error)?;
    let content = api.requests.content().await.map_err(catalog_error)?;
    let pending: Vec<String> = (content.root().deletes.iter())
        .filter(|request| request.tenant == tenant && request.is_pending())
        .map(|request| request.query.clone())
        .collect();
    let limits = (api.limits)(&tenant);
    let checked = api.deletions.workers.run(move |_| {
        let (from, through) = params.check(now).map_err(bad_request)?;
        let query = stored_query(params.query, &bound, &limits.demote_labels)?;
        check_cost(&query, &pending)
            .map_err(|limit| bad_request(format!("the delete request is too costly: {limit}")))?;
        Ok::<_, ApiError>((query, from, through))
    });
    let (query, from, through) = checked.await.map_err(job_failed)??;
    let request = DeleteRequest {
        number: 0,
        tenant: tenant.clone(),
        query,
        from,
        through,
        created_at: now,
        sections: 0,
        rows: 0,
        finished_at: None,
    };
    let added = api.requests.add(request).await.map_err(catalog_error)?;
    // The query is not logged, because it often contains what is to be deleted.
    tracing::info!(%tenant, request_id = added.api_id(), %from, %through, "delete request taken in");
    Ok((StatusCode::NO_CONTENT, [(REQUEST_ID, added.api_id())]).into_response())
}

async fn list(
    State(api): State<Arc<Api>>,
    Bounded(tenant, bound): Bounded,
    Query(params): Query<Params>,
) -> Result<Json<Vec<RequestInfo>>, ApiError> {
    api.check_allowed(&tenant)?;
    let mut requests = api.visible_requests(&tenant, bound).await?;
    if !params.start.is_empty() && !params.end.is_empty() {
        let from = parse_time(&params.start).ok_or_else(|| bad_request(bad_time("start")))?;
        let through = parse_time(&params.end).ok_or_else(|| bad_request(bad_time("end")))?;
        requests.retain(|request| request.overlaps(from, through));
    }
    Ok(Json(requests.iter().map(|request| RequestInfo::new(request, api.deletions.failure(request))).collect()))
}

async fn cancel(
    State(api): State<Arc<Api>>,
    Bounded(tenant, bound): Bounded,
    Query(params): Query<Params>,
) -> Result<StatusCode, ApiError> {
    api.check_allowed(&tenant)?;
    let requests = api.visible_requests(&tenant, bound).await?;
    let request = requests
        .into_iter()
        .find(|request| request.api_id() == params.request_id)
        .ok_or_else(|| ApiError::push(StatusCode::NOT_FOUND, "could not find delete request with given id"))?;
    if !request.is_pending() {
        return Err(bad_request("deletion of request which is in process or already processed is not allowed"));
    }
    let now = api.requests.time().await.map_err(catalog_error)?;
    let forced = params.force == "true";
    let late = !forced && now.created(&request).later_by(api.cancel_period) < now.trusted;
    if late || !api.requests.cancel(&request, forced).await.map_err(catalog_error)? {
        return Err(bad_request(format!(
            "Cancellation of partially completed delete request or delete request past the deadline of {} since its \
             creation is not allowed. To force, use the ?force query parameter",
            Period(api.cancel_period)
        )));
    }
    Ok(StatusCode::NO_CONTENT)
}

impl Params {
    /// Validates a new request. Returns its first and last timestamp, or Loki's error message.
    fn check(&self, now: Timestamp) -> Result<(Timestamp, Timestamp), String> {
        let log = parse_request(&self.query)?;
        if self.start.is_empty() {
            return Err("start time not set".into());
        }
        let from = parse_time(&self.start).ok_or_else(|| bad_time("start"))?;
        let through = match self.end.as_str() {
            "" => now,
            end => parse_time(end).ok_or_else(|| bad_time("end"))?,
        };
        if through > now {
            return Err("deletes in the future are not allowed".into());
        }
        if from >= through {
            return Err("start time can't be greater than or equal to end time".into());
        }
        if !self.max_interval.is_empty() && !log.stages.is_empty() {
            let interval = Period::from_str(&self.max_interval).ok().filter(|interval| !interval.is_zero());
            let interval = interval.ok_or("invalid max_interval: valid time units are 's', 'm', 'h'")?.0;
            if interval > INTERVAL_MAX {
                return Err("max_interval can't be greater than 24h0m0s".into());
            }
            let whole = Duration::from_nanos(through.0.abs_diff(from.0));
            if interval > whole {
                let whole = Period(whole);
                return Err(format!("max_interval can't be greater than the interval to be deleted ({whole})"));
            }
        }
        // A query that parses may still contain an invalid pattern or template.
        Deletion::new(&self.query, from, through).map_err(|_| "invalid query expression".to_owned())?;
        Ok((from, through))
    }
}

/// A request as clients see it.
#[derive(Debug, Serialize)]
struct RequestInfo {
    request_id: String,
    start_time: Seconds,
    end_time: Seconds,
    query: String,
    status: &'static str,
    created_at: Seconds,
    user_id: &'static str,
    /// Outcome of a processed request. Loki has no such field.
    #[serde(skip_serializing_if = "Option::is_none")]
    completion: Option<Completion>,
    /// The reason why the request cannot be carried out. Loki has no such field.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct Completion {
    finished_at: Seconds,
    segments_rewritten: u64,
    lines_removed: u64,
}

impl RequestInfo {
    fn new(request: &DeleteRequest, error: Option<String>) -> Self {
        let completion = request.finished_at.map(|at| Completion {
            finished_at: Seconds(at),
            segments_rewritten: request.sections,
            lines_removed: request.rows,
        });
        Self {
            request_id: request.api_id(),
            start_time: Seconds(request.from),
            end_time: Seconds(request.through),
            query: request.query.clone(),
            status: if request.is_pending() { "received" } else { "processed" },
            created_at: Seconds(request.created_at),
            user_id: "",
            completion,
            error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_rejected_with_lokis_messages() {
        let now = Timestamp::from_secs(1_700_000_000);
        // query, start, end, max_interval → error message
        let good = r#"{app="x"} |= "y""#;
        let cases = [
            ("", "", "", "", "query not set"),
            ("{app=", "", "", "", "invalid query expression"),
            ("rate({a=\"b\"}[1m])", "", "", "", "invalid query expression"),
            ("{a=\"b\"} | regexp \"(\"", "1600000000", "", "", "invalid query expression"),
            ("{} | __search__!=`x`", "", "", "", "a delete request cannot use __search__, which works only in queries"),
            ("{} | a=`b` or __in__=`x`", "", "", "", "a delete request cannot use __in__, which works only in queries"),
            (good, "", "", "", "start time not set"),
            (good, "16000000000", "", "", "invalid start time: require unix seconds or RFC3339 format"),
            (good, "1600000000", "yesterday", "", "invalid end time: require unix seconds or RFC3339 format"),
            (good, "1600000000", "1700000001", "", "deletes in the future are not allowed"),
            (good, "1600000000", "1600000000", "", "start time can't be greater than or equal to end time"),
            (good, "1600000000", "", "fast", "invalid max_interval: valid time units are 's', 'm', 'h'"),
            (good, "1600000000", "", "25h", "max_interval can't be greater than 24h0m0s"),
            (
                good,
                "1600000000",
                "1600000060",
                "1h",
                "max_interval can't be greater than the interval to be deleted (1m)",
            ),
            (good, "1600000000", "", "1h", ""),
            ("{}", "2020-09-13T12:26:40Z", "1600000001", "", ""),
        ];
        for (query, start, end, max_interval, expect) in cases {
            let params = Params {
                query: query.into(),
                start: start.into(),
                end: end.into(),
                max_interval: max_interval.into(),
                ..Params::default()
            };
            let checked = params.check(now);
            assert_eq!(checked.clone().err().unwrap_or_default(), expect, "{params:?}");
            assert!(checked.is_err() || checked.unwrap().0 == Timestamp::from_secs(1_600_000_000));
        }
    }

    #[test]
    fn a_stored_request_with_the_name_of_an_alias_stays_visible() {
        assert!(covers(&Bound::parse("{app=`x`}").unwrap(), "{app=`x`} | __search__!=`y`", &Default::default()));
    }

    #[test]
    fn a_request_is_stored_as_written_unless_that_would_select_other_lines() {
        for (bound, query, expect) in [
            (Bound::default(), "{ app=`x` } | logfmt | a=`b`", "{ app=`x` } | logfmt | a=`b`"),
            (Bound::default(), "{ app=`x` } !> `a<_>`", "{ app=`x` } !> `a<_>`"),
            (Bound::default(), "{app=`x`} | json |> `a<_>`", r#"{app="x"} | json | __error__="" |> "a<_>""#),
            (
                Bound::parse("{env=`prod`}").unwrap(),
                "{app=`x`} | json | __error__=`` | status>=500",
                r#"{app="x", env="prod"} | json | __error__="" | status>=500 | __error__="""#,
            ),
        ] {
            let stored = stored_query(query.into(), &bound, &DemoteLabels::default());
            assert_eq!(stored.unwrap(), expect);
        }
    }

    #[test]
    fn matchers_on_metadata_are_stored_as_filters_that_their_user_may_see() {
        let settings = DemoteLabels { metadata: vec!["pod".into()], ..DemoteLabels::default() };
        let bound = Bound::parse(r#"{env="prod", pod!="b"}"#).unwrap();
        let restricted = restrict_query(r#"{detected_level="debug"} |= "x""#.into(), &bound, &settings).unwrap();
        let stored = with_metadata_filters(restricted, &settings);
        assert_eq!(stored, r#"{env="prod"} | detected_level="debug" | pod!="b" |= "x""#);
        assert!(covers(&bound, &stored, &settings));
        for other in [r#"{env="prod"}"#, r#"{env="prod"} | drop pod | pod!="b""#, r#"{} | env="prod" | pod!="b""#] {
            assert!(!covers(&bound, other, &settings), "{other}");
        }
        assert_eq!(with_metadata_filters("{ app = `a` }".into(), &settings), "{ app = `a` }");
    }
}
