//! Lists, saves and deletes saved searches. Like a rule, each gets its author's selector.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::StatusCode,
    routing::{get, post},
};
use serde_json::{Value, json};
use skald_access::Bound;
use skald_blob::BlobError;
use skald_logql::Expr;
use skald_model::TenantId;
use skald_server::{ApiError, Audit, Bounded, query_text};

use super::error::{api_error, job_error};
use crate::{
    searches::{LAYOUT, SEARCH_BYTES_MAX, SEARCHES_MAX, SavedRange, SavedSearch},
    shared::Shared,
};

const NAME_CHARS_MAX: usize = 100;

type App = State<Arc<Shared>>;

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/loki/api/v1/searches", get(list))
        .route("/loki/api/v1/searches/{name}", post(save).delete(delete))
}

async fn list(State(shared): App, Bounded(tenant, bound): Bounded) -> Result<Json<Value>, ApiError> {
    let mut searches = shared.searches.all(&tenant).await.map_err(bucket_error)?;
    let listing = shared.workers.run(move |_| {
        searches.retain(|search| search.is_within(&bound));
        searches.sort_by_cached_key(|search| search.name.to_lowercase());
        json!({"status": "success", "data": searches})
    });
    listing.await.map(Json).map_err(job_error)
}

async fn save(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path(name): Path<String>,
    Query(params): Query<BTreeMap<String, String>>,
    audit: Audit,
    query: String,
) -> Result<StatusCode, ApiError> {
    audit.detail("query", &query_text(&query));
    let [from, to] = ["from", "to"].map(|name| params.get(name).cloned().unwrap_or_default());
    let range = (!from.is_empty() || !to.is_empty()).then_some(SavedRange { from, to });
    let layout = params.into_iter().filter(|(name, value)| LAYOUT.contains(&&**name) && !value.is_empty()).collect();
    let (search, own) = (SavedSearch { name, query, range, layout }, bound.clone());
    let search = shared.workers.run(move |_| confined(search, &own)).await.map_err(job_error)??;
    match visibility(&shared, &tenant, &search.name, bound).await? {
        Some(true) => {}
        Some(false) => {
            return Err(api_error(
                StatusCode::FORBIDDEN,
                "a search of this name exists outside of the user's selector",
            ));
        }
        None if shared.searches.keys(&tenant).await.map_err(bucket_error)?.len() < SEARCHES_MAX => {}
        None => return Err(bad_request(format!("a tenant can save {SEARCHES_MAX} searches; delete one"))),
    }
    shared.searches.put(&tenant, &search).await.map_err(bucket_error)?;
    Ok(StatusCode::NO_CONTENT)
}

async fn delete(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path(name): Path<String>,
) -> Result<StatusCode, ApiError> {
    if visibility(&shared, &tenant, &name, bound).await? != Some(true) {
        return Err(api_error(StatusCode::NOT_FOUND, "no search has this name"));
    }
    shared.searches.delete(&tenant, &name).await.map_err(bucket_error)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns whether the search `name` is within `bound`, if it exists.
async fn visibility(shared: &Shared, tenant: &TenantId, name: &str, bound: Bound) -> Result<Option<bool>, ApiError> {
    let found = shared.searches.get(tenant, name).await.map_err(bucket_error)?;
    shared.workers.run(move |_| found.map(|search| search.is_within(&bound))).await.map_err(job_error)
}

/// Checks `search`, and adds `bound` to its query. One that is within it keeps its text.
fn confined(mut search: SavedSearch, bound: &Bound) -> Result<SavedSearch, ApiError> {
    let name = &search.name;
    if name.trim().is_empty() || name.chars().count() > NAME_CHARS_MAX || name.contains(char::is_control) {
        return Err(bad_request(format!("a name has 1 to {NAME_CHARS_MAX} characters in one line")));
    }
    if search.range.as_ref().is_some_and(|range| !range.is_valid()) {
        let text = "a time range needs from and a later to, each in milliseconds since the epoch or such as now-7d";
        return Err(bad_request(text.to_owned()));
    }
    let mut expr = skald_logql::parse(&search.query).map_err(|error| bad_request(error.to_string()))?;
    if !matches!(expr, Expr::Log(_)) {
        return Err(bad_request("only a query for lines can be saved".to_owned()));
    }
    if !bound.covers(&expr) {
        bound.apply(&mut expr);
        search.query = expr.to_string();
    }
    if !bound.covers(&expr) {
        return Err(api_error(StatusCode::FORBIDDEN, format!("the query is outside of the user's selector {bound}")));
    }
    if search.to_json().len() > SEARCH_BYTES_MAX {
        return Err(bad_request(format!("a saved search has at most {SEARCH_BYTES_MAX} bytes")));
    }
    Ok(search)
}

fn bad_request(text: String) -> ApiError {
    api_error(StatusCode::BAD_REQUEST, text)
}

fn bucket_error(error: BlobError) -> ApiError {
    api_error(StatusCode::SERVICE_UNAVAILABLE, format!("saved searches: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_stays_within_the_selector_of_its_author() {
        let [own, other] = [r#"{team="a"}"#, r#"{team="b"}"#].map(|selector| Bound::parse(selector).unwrap());
        let save = |query: &str, bound| {
            confined(SavedSearch { name: "n".into(), query: query.into(), range: None, layout: [].into() }, bound)
        };
        let search = save(r#"{app="x"} |= "secret""#, &own).unwrap();
        assert_eq!(search.query, r#"{app="x", team="a"} |= "secret""#);
        let open = Bound::default();
        assert!(search.is_within(&own) && search.is_within(&open) && !search.is_within(&other));
        assert!(!save(r#"{app="x"}"#, &open).unwrap().is_within(&own));
        assert_eq!(save(r#"{team="b"}"#, &own).unwrap_err().status(), 403);
    }
}
