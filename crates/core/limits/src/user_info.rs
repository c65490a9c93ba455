//! User names and passwords within URLs, which are hidden wherever a setting is shown.

use std::borrow::Cow;

use crate::secret::MASK;

/// Replaces the user info of every URL in `text` with `<secret>`.
///
/// Also masks passwords with an unescaped slash or space. These make the URL invalid, and error messages quote invalid
/// URLs.
pub fn mask_urls(text: &str) -> Cow<'_, str> {
    let mut parts = text.split("://");
    let first = parts.next().unwrap_or_default();
    let mut out = String::new();
    // End of the part of `text` that has been copied to `out`.
    let mut copied = 0;
    let mut at = first.len();
    for part in parts {
        at += "://".len();
        if let Some(end) = user_info(part) {
            out.push_str(&text[copied..at]);
            out.push_str(MASK);
            copied = at + end;
        }
        at += part.len();
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    out.push_str(&text[copied..]);
    Cow::Owned(out)
}

/// Returns the length of the user info at the start of `rest`, the text after a URL's scheme.
fn user_info(rest: &str) -> Option<usize> {
    let end = rest.find(|c: char| c.is_whitespace() || "/?#\"<>".contains(c)).unwrap_or(rest.len());
    let authority = &rest[..end];
    authority.rfind('@').or_else(|| if is_host(authority) { None } else { rest.rfind('@') })
}

/// Whether `text` is a host with or without a port, perhaps at the end of a clause.
fn is_host(text: &str) -> bool {
    let text = text.trim_end_matches([',', ';', ':', '.', ')', '\'', '`']);
    let port = match text.split_once(']') {
        Some((_, after)) if text.starts_with('[') => after.strip_prefix(':'),
        _ => text.split_once(':').map(|(_, port)| port),
    };
    port.is_none_or(|port| port.bytes().all(|b| b.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::mask_urls;

    #[test]
    fn masks_user_info() {
        for (text, expect) in [
            ("", ""),
            ("http://a:9093/x", "http://a:9093/x"),
            ("http://u:p@a:9093/x", "http://<secret>@a:9093/x"),
            ("http://token@a", "http://<secret>@a"),
            ("rediss://:p@a:6379/0", "rediss://<secret>@a:6379/0"),
            ("http://u:p@b@[::1]:80", "http://<secret>@[::1]:80"),
            // Several at once.
            ("http://a:1,http://u:p@b, https://v:q@c/x", "http://a:1,http://<secret>@b, https://<secret>@c/x"),
            // An `@` that belongs to something else.
            ("http://a/x@sha256:1", "http://a/x@sha256:1"),
            ("http://[::1]:80/x?mail=u@a", "http://[::1]:80/x?mail=u@a"),
            ("no answer from http://a:80, ask admin@a", "no answer from http://a:80, ask admin@a"),
            (r#"{"url":"http://a","mail":"u@a"}"#, r#"{"url":"http://a","mail":"u@a"}"#),
            ("grüße an u:p@a", "grüße an u:p@a"),
            // Characters that should have been escaped.
            ("http://u:p/w@a/x", "http://<secret>@a/x"),
            ("'http://u:p w\"?@a' is no URL", "'http://<secret>@a' is no URL"),
        ] {
            assert_eq!(mask_urls(text), expect);
        }
    }
}
