//! Serves files, with gzip compression and ETag revalidation.

use std::{collections::HashMap, io::Write};

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use xxhash_rust::xxh3::Xxh3;

use crate::{
    POLICY,
    files::{ALL, HOME, ON_DEMAND},
};

/// Browser caching policy of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CachePolicy {
    /// Cache indefinitely. Another version has another URL.
    Immutable,
    /// Revalidate before each use.
    Revalidate,
}

struct File {
    content_type: &'static str,
    plain: Bytes,
    gzip: Bytes,
}

/// All files, by name.
pub(crate) struct Files {
    files: HashMap<&'static str, File>,
    /// Hash of all files, included in the asset URLs.
    version: String,
}

impl Files {
    pub(crate) fn new(root: &str) -> Self {
        let mut hash = Xxh3::new();
        ALL.iter().for_each(|(name, text)| {
            hash.update(name.as_bytes());
            hash.update(text.as_bytes());
        });
        let version = format!("{:016x}", hash.digest());
        let file = |&(name, text): &(&'static str, &'static str)| {
            let plain = match name {
                HOME => Bytes::from(home(text, root, &version)),
                _ if name.ends_with(".js") || name.ends_with(".css") => Bytes::from(without_comments(text)),
                _ => Bytes::from_static(text.as_bytes()),
            };
            (name, File { content_type: content_type(name), gzip: gzip(&plain), plain })
        };
        Self { files: ALL.iter().map(file).collect(), version }
    }

    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.files.contains_key(name)
    }

    /// Builds the response with the file `name` for a request with `headers`.
    pub(crate) fn respond(&self, name: &str, policy: CachePolicy, headers: &HeaderMap) -> Response {
        let Some(file) = self.files.get(name) else {
            return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
        };
        let sent = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok()).unwrap_or_default();
        let etag = format!("\"{}\"", self.version);
        let is_cached = sent(header::IF_NONE_MATCH).contains(&etag);
        let mut response = match sent(header::ACCEPT_ENCODING).contains("gzip") {
            _ if is_cached => StatusCode::NOT_MODIFIED.into_response(),
            true => ([(header::CONTENT_ENCODING, "gzip")], file.gzip.clone()).into_response(),
            false => file.plain.clone().into_response(),
        };
        let cache = match policy {
            CachePolicy::Immutable => "public, max-age=31536000, immutable",
            CachePolicy::Revalidate => "no-cache",
        };
        let out = response.headers_mut();
        for (name, value) in [
            (header::CONTENT_TYPE, file.content_type),
            (header::CACHE_CONTROL, cache),
            (header::VARY, "Accept-Encoding"),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "no-referrer"),
        ] {
            out.insert(name, HeaderValue::from_static(value));
        }
        if let Ok(etag) = HeaderValue::from_str(&etag) {
            out.insert(header::ETAG, etag);
        }
        response
    }
}

/// Fills in the page's base URL and version, and adds a preload link for each module of the first view. The browser then loads them in
/// parallel instead of discovering imports one by one.
fn home(text: &str, root: &str, version: &str) -> String {
    let modules =
        ALL.iter().filter(|(name, _)| name.ends_with(".js") && *name != "theme.js" && !ON_DEMAND.contains(name));
    let preloads: String =
        modules.map(|(name, _)| format!("<link rel=\"modulepreload\" href=\"assets/{version}/{name}\">\n")).collect();
    text.replace("{root}", root).replace("{version}", version).replace("<!-- modules -->\n", &preloads)
}

/// Empties the lines that are only a comment, which are a quarter of the transfer. Line numbers stay.
pub(crate) fn without_comments(source: &str) -> String {
    let mut code = String::new();
    let mut is_in_block = false;
    for line in source.lines() {
        let text = line.trim();
        is_in_block |= text.starts_with("/*") && text.split_once("*/").is_none_or(|(_, rest)| rest.is_empty());
        if !is_in_block && !text.starts_with("//") {
            code.push_str(line);
        }
        code.push('\n');
        is_in_block &= !text.ends_with("*/");
    }
    code
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    }
}

fn gzip(plain: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::with_capacity(plain.len() / 2), Compression::best());
    let written = encoder.write_all(plain).and_then(|()| encoder.finish());
    written.expect("writing to memory does not fail").into()
}
