//! The web UI: static files that call Loki's query API from the browser.
//!
//! The page is in `assets/`, with one ES module per job and types in JSDoc comments. Start reading at `assets/main.js`.
//!
//! The folders are layers. A module imports code and types only from its own folder and from those listed before it.
//! A test reads the order from this table.
//!
//! | Folder | Job |
//! |---|---|
//! | `base` | elements, popups, settings, numbers, colours, levels, and the tokens, shape and unit of a query |
//! | `time` | the range and its steps |
//! | `api` | requests to the server: queries, pages of lines, counts and tails |
//! | `frame` | the fixed elements of the page, its notices and the tenant |
//! | `charts` | charts of counts and of metric queries |
//! | `query` | the editor, fields and their filters, and the state in the URL |
//! | `lines` | the list of lines, their context, and live mode |
//! | `alerts` | alerts, rules and saved searches |
//! | `views` | the start page, a search with its sidebar, contrasts, patterns, usage and refusals |
//! | `shell` | the state of the page, and the toolbar, keys and actions that change it |
//!
//! The stylesheets are in `style`.
//!
//! The Rust code knows nothing about queries: `files` embeds the assets and `serve` serves them.
//!
//! Log lines, labels and errors are always inserted as text, never as markup. [`POLICY`] makes the browser enforce
//! this.

mod files;
mod serve;

use std::sync::Arc;

use axum::{
    Router,
    extract::{Path, State},
    http::HeaderMap,
    routing::{MethodRouter, get},
};

use crate::serve::{CachePolicy, Files};

/// Content security policy. Allows only our own modules and requests to this server, and forbids parsing text as
/// markup.
pub const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                          base-uri 'self'; form-action 'self'; frame-ancestors 'none'; \
                          require-trusted-types-for 'script'; trusted-types 'none'";

/// The files of the page, compressed once.
#[derive(Clone)]
pub struct Page(Arc<Files>);

impl Page {
    /// Creates the page. `root` is its base URL, resolved against the page's own URL. `./` also works behind a proxy
    /// that serves the page under another path. `/skald/` suits a page at both `/skald` and `/skald/`.
    pub fn new(root: &str) -> Self {
        Self(Arc::new(Files::new(root)))
    }

    /// Returns the handler of the HTML page.
    pub fn home(&self) -> MethodRouter {
        let files = Arc::clone(&self.0);
        get(move |headers: HeaderMap| async move { files.respond(files::HOME, CachePolicy::Revalidate, &headers) })
    }

    /// Returns the routes of the assets that the search and status pages load.
    pub fn assets(&self) -> Router {
        Router::new().route("/assets/{*path}", get(asset)).with_state(Arc::clone(&self.0))
    }
}

async fn asset(
    State(files): State<Arc<Files>>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> axum::response::Response {
    // The status pages leave out the version.
    let (version, name) = if files.has(&path) { ("", &*path) } else { path.split_once('/').unwrap_or_default() };
    // During an upgrade, a page may request a file from a process of another version. That file must not be cached.
    let policy = if version == files.version() { CachePolicy::Immutable } else { CachePolicy::Revalidate };
    files.respond(name, policy, &headers)
}

#[cfg(test)]
mod tests;
