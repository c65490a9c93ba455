//! Answers with a file: compressed where the client takes it, and not sent again where it has it.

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
    files::{ALL, HOME},
};

/// How long a browser may use its copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CachePolicy {
    /// As long as it likes: another version has another address.
    Immutable,
    /// After asking whether it is the newest.
    Revalidate,
}

struct File {
    content_type: &'static str,
    plain: Bytes,
    gzip: Bytes,
}

/// All files by their names.
pub(crate) struct Files {
    files: HashMap<&'static str, File>,
    /// A hash of all files, part of the addresses that the page loads them from.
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
                _ => Bytes::from_static(text.as_bytes()),
            };
            (name, File { content_type: content_type(name), gzip: gzip(&plain), plain })
        };
        Self { files: ALL.iter().map(file).collect(), version }
    }

    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    /// The file `name` for a client that sent `headers`.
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

/// The page with its own address, and with all modules named: the browser then loads them at once, instead of
/// finding one import after the other.
fn home(text: &str, root: &str, version: &str) -> String {
    let modules = ALL.iter().filter(|(name, _)| name.ends_with(".js") && !name.ends_with("theme.js"));
    let preloads: String =
        modules.map(|(name, _)| format!("<link rel=\"modulepreload\" href=\"assets/{version}/{name}\">\n")).collect();
    text.replace("{root}", root).replace("{version}", version).replace("<!-- modules -->\n", &preloads)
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
