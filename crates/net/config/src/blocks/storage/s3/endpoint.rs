//! Validation of the S3 endpoint, before any request is sent to it.

use std::net::Ipv6Addr;

use super::{UNEXPANDED, is_unexpanded};

/// Converts `text`, a URL or `host:port`, to a URL. A missing scheme means HTTP if `plain` is set, otherwise HTTPS.
pub(super) fn url(text: &str, plain: bool) -> Result<String, String> {
    let (scheme, rest) = text.split_once("://").unwrap_or((if plain { "http" } else { "https" }, text));
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    if rest.contains('@') {
        // The message must not quote the keys.
        return Err("contains credentials: move them to access_key_id and secret_access_key".to_owned());
    }
    let problem = if is_unexpanded(text) {
        Some(UNEXPANDED)
    } else if !matches!(scheme, "http" | "https") {
        Some("has a scheme other than http and https")
    } else if !path.bytes().all(|b| b.is_ascii_graphic() && !matches!(b, b'?' | b'#')) {
        Some("has an invalid character in its path")
    } else {
        authority_problem(authority)
    };
    match problem {
        Some(problem) => Err(format!("'{text}' {problem}")),
        None => Ok(format!("{scheme}://{}", rest.trim_end_matches('/'))),
    }
}

/// The problem with `host:port`, if any.
fn authority_problem(authority: &str) -> Option<&'static str> {
    let (host, port) = match authority.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, port)) if host.parse::<Ipv6Addr>().is_ok() => ("", port.strip_prefix(':').or(Some(port))),
        Some(_) => return Some("has no valid IPv6 address between its brackets"),
        None => authority.split_once(':').map_or((authority, None), |(host, port)| (host, Some(port))),
    };
    let is_bracketed = authority.starts_with('[');
    let is_host_byte = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.');
    let port = port.filter(|port| !(is_bracketed && port.is_empty()));
    if !is_bracketed && host.is_empty() {
        Some("names no host")
    } else if port.is_some_and(|port| port.contains(':')) {
        Some("has too many colons; put an IPv6 address in brackets")
    } else if !host.bytes().all(is_host_byte) {
        Some("has an invalid character in its host name")
    } else if port.is_some_and(|port| !matches!(port.parse::<u16>(), Ok(1..))) {
        Some("has no valid port")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::url;

    #[test]
    fn endpoints() {
        // (endpoint, whether a missing scheme means HTTP, the URL or part of the error)
        let cases = [
            ("minio:9000", true, Ok("http://minio:9000")),
            ("minio:9000", false, Ok("https://minio:9000")),
            ("https://s3.example.com/", true, Ok("https://s3.example.com")),
            ("http://10.0.0.7:9000/store/", false, Ok("http://10.0.0.7:9000/store")),
            ("http://[::1]:9000", false, Ok("http://[::1]:9000")),
            ("[fe80::1]", true, Ok("http://[fe80::1]")),
            ("${S3_ENDPOINT}", true, Err("contains an unexpanded")),
            ("http://${HOST}:9000", true, Err("contains an unexpanded")),
            ("s3://minio", true, Err("scheme")),
            ("http://key:secret@minio", true, Err("access_key_id")),
            ("http://", true, Err("names no host")),
            (":9000", true, Err("names no host")),
            ("my minio:9000", true, Err("character")),
            ("minio:port", true, Err("port")),
            ("minio:", true, Err("port")),
            ("minio:0", true, Err("port")),
            ("minio:90000", true, Err("port")),
            ("::1:9000", true, Err("names no host")),
            ("fe80::1", true, Err("brackets")),
            ("http://[::x]:9000", true, Err("IPv6")),
            ("http://[::1]9000x", true, Err("port")),
            ("http://minio/a b", true, Err("path")),
            ("http://minio/?x=1", true, Err("path")),
        ];
        for (text, plain, expect) in cases {
            match (url(text, plain), expect) {
                (Ok(got), Ok(expect)) => assert_eq!(got, expect, "{text}"),
                (Err(got), Err(expect)) => assert!(got.contains(expect), "{text}: {got}"),
                (got, _) => panic!("{text}: {got:?}"),
            }
        }
    }
}
