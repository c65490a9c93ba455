//! The page where people search their logs: static files that speak Loki's query API from the browser.
//!
//! Everything is below `assets/`: one ES module for each job, with its types in comments. This crate only
//! serves the files; it knows nothing of queries. `assets/main.js` is where to begin reading there.
//!
//! What a log line, a label or an error says reaches the page as text and never as markup. The browser is told
//! so, too: see [`POLICY`].

mod files;
mod serve;

use std::sync::Arc;

use axum::{
    Router,
    extract::{Path, State},
    http::HeaderMap,
    routing::{MethodRouter, get},
};

use crate::serve::{Files, CachePolicy};

/// What the browser may do for the page: run our modules, ask this server, and make no markup of any text.
pub const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                          base-uri 'self'; form-action 'self'; frame-ancestors 'none'; \
                          require-trusted-types-for 'script'; trusted-types 'none'";

/// The files of the page, compressed once.
#[derive(Clone)]
pub struct Page(Arc<Files>);

impl Page {
    /// `root` leads from the page's own address to the folder that it stands for: `./`, which also holds behind a proxy
    /// that serves the page elsewhere, or `/skald/` for a page at `/skald` and `/skald/`.
    pub fn new(root: &str) -> Self {
        Self(Arc::new(Files::new(root)))
    }

    /// The page itself.
    pub fn home(&self) -> MethodRouter {
        let files = Arc::clone(&self.0);
        get(move |headers: HeaderMap| async move { files.respond(files::HOME, CachePolicy::Revalidate, &headers) })
    }

    /// What the page and the status pages load.
    pub fn assets(&self) -> Router {
        Router::new().route("/assets/{*path}", get(asset)).with_state(Arc::clone(&self.0))
    }
}

async fn asset(
    State(files): State<Arc<Files>>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> axum::response::Response {
    let (version, name) = path.rsplit_once('/').unwrap_or(("", &path));
    // During an upgrade a page of one version may ask a process of another one, whose file must not be kept.
    let policy = if version == files.version() { CachePolicy::Immutable } else { CachePolicy::Revalidate };
    files.respond(name, policy, &headers)
}

#[cfg(test)]
mod tests;
