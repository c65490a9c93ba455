//! All HTML that the servers generate: the layout of status pages and the elements on them.
//!
//! [`Markup`] can only be built from escaped text, so a label or an error message can never become an element.
//!
//! The composition root mounts the stylesheet below `/assets/`. Without it, pages are unstyled but still work. Status
//! pages run no scripts.

use std::fmt;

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

/// A fragment of HTML. Fragments are concatenated by `collect()`.
#[derive(Clone, Debug, Default)]
pub struct Markup(String);

impl Markup {
    /// Plain text.
    pub fn text(text: impl fmt::Display) -> Self {
        Self(escaped(&text.to_string()))
    }

    /// A paragraph of plain text.
    pub fn paragraph(text: &str) -> Self {
        Self(format!("<p>{}</p>\n", escaped(text)))
    }

    /// A block of preformatted text.
    pub fn preformatted(text: &str) -> Self {
        Self(format!("<pre>{}</pre>\n", escaped(text)))
    }

    /// Inline code.
    pub fn code(text: &str) -> Self {
        Self(format!("<code>{}</code>", escaped(text)))
    }

    /// A link.
    pub fn link(url: &str, text: &str) -> Self {
        Self(format!("<a href=\"{}\">{}</a>", escaped(url), escaped(text)))
    }

    /// A button that submits `name=value` with the enclosing [form](Self::in_form).
    pub fn button(name: &str, value: &str, text: &str) -> Self {
        Self(format!("<button name=\"{}\" value=\"{}\">{}</button>", escaped(name), escaped(value), escaped(text)))
    }

    /// Hides the fragment behind `action`, whose click reveals it below `question`. A double click hides it again.
    #[must_use]
    pub fn behind_question(self, action: &str, question: &str) -> Self {
        Self(format!("<details><summary>{}</summary>{}{self}</details>", escaped(action), Self::paragraph(question)))
    }

    /// A table row, with a CSS class if one is given.
    pub fn row(class: Option<&str>, cells: impl IntoIterator<Item = Self>) -> Self {
        let class = class.map(|class| format!(" class=\"{}\"", escaped(class))).unwrap_or_default();
        let cells: String = cells.into_iter().map(|cell| format!("<td>{cell}</td>")).collect();
        Self(format!("<tr{class}>{cells}</tr>\n"))
    }

    /// A table of [rows](Self::row). Without `headers` it has no header row.
    pub fn table(headers: &[&str], rows: impl IntoIterator<Item = Self>) -> Self {
        let cells: String = headers.iter().map(|header| format!("<th>{}</th>", escaped(header))).collect();
        let header = if headers.is_empty() { cells } else { format!("<tr>{cells}</tr>\n") };
        Self(format!("<table>\n{header}{}</table>\n", Self::from_iter(rows)))
    }

    /// Wraps the fragment in a block with a CSS class.
    #[must_use]
    pub fn in_class(self, class: &str) -> Self {
        Self(format!("<div class=\"{}\">{self}</div>\n", escaped(class)))
    }

    /// Wraps the fragment in a form that posts to the page's own address.
    #[must_use]
    pub fn in_form(self) -> Self {
        Self(format!("<form method=\"post\">{self}</form>\n"))
    }
}

impl FromIterator<Markup> for Markup {
    fn from_iter<I: IntoIterator<Item = Self>>(fragments: I) -> Self {
        Self(fragments.into_iter().map(|fragment| fragment.0).collect())
    }
}

impl fmt::Display for Markup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Renders a page with the content `main`. `root` comes from [`root_of`].
pub fn status_page(root: &str, title: &str, main: &Markup) -> Response {
    let (root, title) = (escaped(root), escaped(title));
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
pub fn accepts_html(headers: &HeaderMap) -> bool {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    accept.is_some_and(|accept| accept.contains("text/html"))
}

/// Escapes `text` for HTML content and attributes.
fn escaped(text: &str) -> String {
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
    fn text_stays_text_in_every_element() {
        let text = "\"><i>";
        let cells =
            [Markup::text(text), Markup::code(text), Markup::link(text, text), Markup::button(text, text, text)];
        let table = Markup::table(&[text], [Markup::row(Some(text), cells)]).in_form().behind_question(text, text);
        let page = Markup::from_iter([Markup::paragraph(text), Markup::preformatted(text), table]).to_string();
        assert!(!page.contains("<i>"), "{page}");
        assert_eq!(page.matches("&quot;&gt;&lt;i&gt;").count(), 13, "{page}");
    }

    #[test]
    fn markup_is_escaped() {
        assert_eq!(escaped("<a href='x'>\"&"), "&lt;a href=&#39;x&#39;&gt;&quot;&amp;");
    }
}
