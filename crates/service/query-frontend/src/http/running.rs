//! The page of running queries, which lists them with tenant, user and duration, and can cancel each.
//!
//! It shows only the queries of this frontend.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use axum::{
    Form, Router,
    extract::State,
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use skald_server::{ApiError, Audit, Markup, accepts_html, status_page};
use tokio_util::sync::CancellationToken;

use crate::error::QueryError;

/// Maximum displayed length of a query.
const TEXT_BYTES_MAX: usize = 2000;

/// A running query.
struct Query {
    tenant: String,
    user: Option<String>,
    path: String,
    text: String,
    begun: Instant,
    bytes_read: Arc<AtomicU64>,
    cancel: CancellationToken,
}

/// Registry of running queries, by sequential ID.
#[derive(Default)]
pub(crate) struct Running {
    next: AtomicU64,
    queries: Mutex<BTreeMap<u64, Query>>,
}

/// Guard that keeps a query listed.
pub(crate) struct Listed {
    running: Arc<Running>,
    id: u64,
    cancel: CancellationToken,
}

impl Running {
    /// Registers a starting query.
    pub(crate) fn list(
        self: &Arc<Self>,
        tenant: &str,
        user: Option<&str>,
        path: &str,
        text: &str,
        read: &Arc<AtomicU64>,
    ) -> Listed {
        let (id, cancel) = (self.next.fetch_add(1, Ordering::Relaxed), CancellationToken::new());
        let query = Query {
            tenant: tenant.to_owned(),
            user: user.map(str::to_owned),
            path: path.to_owned(),
            text: text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned(),
            begun: Instant::now(),
            bytes_read: Arc::clone(read),
            cancel: cancel.clone(),
        };
        self.queries.lock().insert(id, query);
        Listed { running: Arc::clone(self), id, cancel }
    }

    fn rows(&self) -> Vec<Row> {
        let queries = self.queries.lock();
        let rows = queries.iter().map(|(id, query)| Row {
            id: *id,
            tenant: query.tenant.clone(),
            user: query.user.clone(),
            path: query.path.clone(),
            query: query.text.clone(),
            seconds: query.begun.elapsed().as_secs_f64(),
            bytes_read: query.bytes_read.load(Ordering::Relaxed),
        });
        rows.collect()
    }
}

impl Listed {
    /// Waits until the query is cancelled on the page.
    pub(crate) async fn cancelled(&self) -> QueryError {
        self.cancel.cancelled().await;
        QueryError::new(499, "the query was cancelled on the page of running queries")
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.running.queries.lock().remove(&self.id);
    }
}

/// A query as the page shows it.
#[derive(Serialize)]
struct Row {
    id: u64,
    tenant: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<String>,
    path: String,
    query: String,
    seconds: f64,
    bytes_read: u64,
}

#[derive(Deserialize)]
struct Cancel {
    cancel: u64,
}

/// Returns the routes of `/queries`.
pub(crate) fn queries_router(running: Arc<Running>) -> Router {
    Router::new().route("/queries", get(page).post(cancel)).with_state(running)
}

async fn page(State(running): State<Arc<Running>>, headers: HeaderMap) -> Response {
    let rows = running.rows();
    match accepts_html(&headers) {
        true => status_page("./", "Running queries", &html(&rows)),
        false => axum::Json(rows).into_response(),
    }
}

async fn cancel(State(running): State<Arc<Running>>, audit: Audit, Form(form): Form<Cancel>) -> Response {
    audit.detail("cancel", &form.cancel.to_string());
    match running.queries.lock().get(&form.cancel) {
        Some(query) => query.cancel.cancel(),
        None => return ApiError::push(StatusCode::NOT_FOUND, "this query has ended").into_response(),
    }
    // The redirect is relative because the page may be under `server.http_path_prefix`.
    Redirect::to("queries").into_response()
}

fn html(rows: &[Row]) -> Markup {
    if rows.is_empty() {
        return Markup::paragraph("No query is running in this process.");
    }
    Markup::table(&["For", "Read", "Tenant", "Path", "Query", "Action"], rows.iter().map(table_row)).in_form()
}

fn table_row(row: &Row) -> Markup {
    let caller = row.user.as_ref().map_or_else(|| row.tenant.clone(), |user| format!("{} ({user})", row.tenant));
    let cells = [
        Markup::text(format!("{:.1} s", row.seconds)),
        Markup::text(format!("{:.1} MB", row.bytes_read as f64 / 1e6)),
        Markup::text(caller),
        Markup::text(&row.path),
        Markup::code(&row.query),
        Markup::button("cancel", &row.id.to_string(), "Cancel"),
    ];
    Markup::row(None, cells)
}

#[cfg(test)]
mod tests {
    use axum::{body::Body, http::Request};
    use tower::ServiceExt;

    use super::*;

    async fn send(running: &Arc<Running>, request: Request<Body>) -> (u16, String) {
        let answer = queries_router(Arc::clone(running)).oneshot(request).await.unwrap();
        let status = answer.status().as_u16();
        let body = axum::body::to_bytes(answer.into_body(), 1 << 16).await.unwrap();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn a_query_is_listed_while_it_runs_and_ends_when_it_is_cancelled() {
        let running = Arc::<Running>::default();
        let listed = running.list("t", Some("<u>"), "/p", "{a=\"<b>\"}", &Arc::new(2_000_000.into()));
        let page = |accept| Request::get("/queries").header("accept", accept).body(Body::empty()).unwrap();
        let (_, html) = send(&running, page("text/html")).await;
        assert!(
            html.contains("<td>2.0 MB</td><td>t (&lt;u&gt;)</td><td>/p</td><td><code>{a=&quot;&lt;b&gt;&quot;}</code>"),
            "{html}"
        );
        let (_, json) = send(&running, page("*/*")).await;
        assert!(json.contains(r#""bytes_read":2000000"#), "{json}");

        let form = |id: u64| {
            let request = Request::post("/queries").header("content-type", "application/x-www-form-urlencoded");
            request.body(Body::from(format!("cancel={id}"))).unwrap()
        };
        assert_eq!(send(&running, form(listed.id + 1)).await.0, 404);
        assert_eq!(send(&running, form(listed.id)).await.0, 303);
        assert_eq!(listed.cancelled().await.status, 499);
        drop(listed);
        assert_eq!(send(&running, page("*/*")).await.1, "[]");
    }
}
