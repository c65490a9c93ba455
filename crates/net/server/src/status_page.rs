//! The shared layout and navigation of status pages.
//!
//! The composition root mounts the stylesheet below `/assets/`. Without it, pages are unstyled but still work. Status
//! pages run no scripts.

use axum::response::{Html, IntoResponse, Response};
use http::{HeaderMap, HeaderValue, header};

/// The content security policy. Pages need only a stylesheet, images, links and forms.
const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; \
                      frame-ancestors 'none'";

/// The relative URL of the root, as seen from the page at `path` (given without `server.http_path_prefix`). Being
/// relative, it also works behind a proxy that serves the pages under another path.
pub fn root_of(prefix: &str, path: &str) -> String {
    match path {
        // The home page is served at the bare prefix, without a trailing slash.
        "/" => format!("./{}", prefix.rsplit_once('/').map_or(String::new(), |(_, last)| format!("{last}/"))),
        _ => match path.matches('/').count() {
            0 | 1 => "./".to_owned(),
            depth => "../".repeat(depth - 1),
        },
    }
}

/// Renders a page. `main` is HTML, so any text in it must be [`escaped`].
pub fn status_page(root: &str, title: &str, main: &str) -> Response {
    let title = escaped(title);
    let page = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title} · Skald</title>\n\
         <meta name=\"viewport\" content=\"width=device-width\"><meta name=\"color-scheme\" content=\"light dark\">\n\
         <link rel=\"icon\" href=\"{root}assets/icon.svg\"><link rel=\"stylesheet\" href=\"{root}assets/status.css\">\
         </head>\n<body><nav><a href=\"{root}\">Skald</a> <a href=\"{root}status\">Status</a></nav>\n\
         <main><h1>{title}</h1>\n{main}</main></body></html>\n",
    );
    let mut response = Html(page).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::VARY, HeaderValue::from_static("Accept"));
    response
}

/// Whether the client accepts HTML, as browsers do.
pub fn wants_page(headers: &HeaderMap) -> bool {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    accept.is_some_and(|accept| accept.contains("text/html"))
}

/// Escapes `text` for HTML content and attributes.
pub fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_is_relative_to_the_page() {
        for (prefix, path, expect) in [
            ("", "/", "./"),
            ("/skald", "/", "./skald/"),
            ("/a/b", "/", "./b/"),
            ("", "/ring", "./"),
            ("/skald", "/ring", "./"),
            ("", "/distributor/ring", "../"),
        ] {
            assert_eq!(root_of(prefix, path), expect, "{prefix} {path}");
        }
    }

    #[test]
    fn markup_is_escaped() {
        assert_eq!(escaped("<a href='x'>\"&"), "&lt;a href=&#39;x&#39;&gt;&quot;&amp;");
    }
}
