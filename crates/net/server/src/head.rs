//! Normalization of HTTP/1 request heads before hyper parses them.
//!
//! URLs as written by people, browsers and dashboards are rewritten to the form that hyper accepts. Requests that hyper
//! would reject without explanation are rejected here with a message.

use std::borrow::Cow;

use http::{Method, StatusCode, Uri};
use percent_encoding::percent_encode_byte;

use crate::{ApiError, framing::Framing};

/// The longest URL that hyper accepts. A GET with a longer one is rewritten to a POST with a form.
const URL_BYTES_MAX: usize = u16::MAX as usize - 1;

/// Limit on the size of a head. A query may have 128 KiB, escaping triples that, and selectors add more.
pub(crate) const HEAD_BYTES_MAX: usize = 4 << 20;

/// Limit on the size of the headers. This much fits in hyper's buffer beside the longest URL.
const HEADERS_BYTES_MAX: usize = 256 << 10;

/// Limit on the number of headers, the same as hyper's.
const HEADERS_MAX: usize = 100;

const FORM: &str = "application/x-www-form-urlencoded";

/// A head that hyper accepts.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Head {
    /// The rewritten head, followed by the form body if the query became one. `None` if the head is unchanged.
    pub(crate) rewritten: Option<Vec<u8>>,
    /// Framing of the body that follows.
    pub(crate) body: Framing,
}

/// Parses and normalizes `head`, which includes the final empty line.
///
/// # Errors
/// The response to send if the request cannot be served.
pub(crate) fn read(head: &[u8]) -> Result<Head, ApiError> {
    let line_end = head.iter().position(|&byte| byte == b'\n').map_or(head.len(), |at| at + 1);
    let (line, fields) = head.split_at(line_end);
    let (method, raw_url, version) = request_line(line.trim_ascii_end())?;
    if fields.len() > HEADERS_BYTES_MAX {
        let text = format!("the request's headers have {} bytes, at most {HEADERS_BYTES_MAX} are read", fields.len());
        return Err(rejection(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, text));
    }
    let headers = headers(fields)?;
    let body = body(&headers)?;
    let url = normalize_url(raw_url);
    if url.len() > URL_BYTES_MAX {
        let form = if method == "GET" && body == Framing::NONE { as_form(&url, version, &headers) } else { None };
        return match form {
            Some(request) => Ok(Head { rewritten: Some(request), body }),
            None => Err(url_too_long(raw_url.len(), URL_BYTES_MAX)),
        };
    }
    if !url.starts_with(b"/") && !Uri::try_from(&*url).is_ok_and(|url| url.path_and_query().is_some()) {
        return Err(malformed("its URL must begin with a slash"));
    }
    let rewritten = match url {
        Cow::Borrowed(_) => None,
        Cow::Owned(url) => Some([method.as_str().as_bytes(), b" ", &url, b" ", version, b"\r\n", fields].concat()),
    };
    Ok(Head { rewritten, body })
}

/// The error for an overlong URL of `bytes` bytes.
pub(crate) fn url_too_long(bytes: usize, max: usize) -> ApiError {
    let text =
        format!("the request's URL has {bytes} bytes, at most {max} are read: send the query as the form of a POST");
    rejection(StatusCode::URI_TOO_LONG, text)
}

/// The error for input that is not an HTTP/1 request.
pub(crate) fn malformed(why: &str) -> ApiError {
    rejection(StatusCode::BAD_REQUEST, format!("not a request of HTTP/1.1: {why}"))
}

fn rejection(status: StatusCode, text: String) -> ApiError {
    ApiError::push(status, text)
}

/// Splits the request line into method, URL and version.
fn request_line(line: &[u8]) -> Result<(Method, &[u8], &[u8]), ApiError> {
    let mut words = line.split(|&byte| byte == b' ');
    let (method, url, version) = (words.next().unwrap_or(b""), words.next(), words.next());
    let Ok(method) = Method::from_bytes(method) else {
        let tls = line.first() == Some(&0x16);
        return Err(malformed(if tls {
            "this port speaks HTTP without TLS"
        } else {
            "it does not begin with a method"
        }));
    };
    match (url, version, words.next()) {
        (Some(url), Some(version @ (b"HTTP/1.1" | b"HTTP/1.0")), None) => Ok((method, url, version)),
        (Some(_), Some(_), _) if line.ends_with(b" HTTP/1.1") => Err(malformed("write a space in a URL as %20")),
        _ => Err(malformed("its first line must be a method, a URL and HTTP/1.1")),
    }
}

/// Name and value of a header.
type Header<'a> = (&'a [u8], &'a [u8]);

/// Parses the headers in `fields`, which ends with an empty line.
fn headers(fields: &[u8]) -> Result<Vec<Header<'_>>, ApiError> {
    let mut headers = Vec::with_capacity(16);
    for line in fields.split(|&byte| byte == b'\n') {
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if line.is_empty() {
            return Ok(headers);
        }
        if headers.len() == HEADERS_MAX {
            let text = format!("the request has more than {HEADERS_MAX} headers");
            return Err(rejection(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, text));
        }
        let colon = line.iter().position(|&byte| byte == b':').unwrap_or(0);
        let (name, value) = (&line[..colon], &line[colon + 1..]);
        let is_token = |byte: &u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(byte);
        if name.is_empty() || !name.iter().all(is_token) {
            return Err(malformed("a line of its head is no header"));
        }
        if value.iter().any(|&byte| byte.is_ascii_control() && byte != b'\t') {
            return Err(malformed("a header holds a control character"));
        }
        headers.push((name, value.trim_ascii()));
    }
    Err(malformed("its headers do not end"))
}

/// The body framing that `headers` declare.
fn body(headers: &[Header<'_>]) -> Result<Framing, ApiError> {
    let mut declared = None;
    for (name, value) in headers {
        let framing = if name.eq_ignore_ascii_case(b"content-length") {
            let bytes = std::str::from_utf8(value).ok().and_then(|value| value.trim().parse().ok());
            Framing::Bytes(bytes.ok_or_else(|| malformed("its content-length is no number of bytes"))?)
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") && value.eq_ignore_ascii_case(b"chunked") {
            Framing::CHUNKED
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") || name.eq_ignore_ascii_case(b"upgrade") {
            Framing::Rest
        } else {
            continue;
        };
        declared = Some(if declared.is_none() { framing } else { Framing::Rest });
    }
    Ok(declared.unwrap_or(Framing::NONE))
}

/// Collapses repeated slashes in the path of `url`, and percent-encodes bytes that URLs do not allow.
fn normalize_url(url: &[u8]) -> Cow<'_, [u8]> {
    let path_end = url.iter().position(|&byte| byte == b'?').unwrap_or(url.len());
    let doubled = |at: usize| at > 0 && at < path_end && url[at] == b'/' && url[at - 1] == b'/';
    // Slashes are collapsed only in a bare path, since those after a scheme are significant.
    let is_path = url.starts_with(b"/");
    let unusual = url.iter().any(needs_escape) || (is_path && (0..path_end).any(doubled));
    if !unusual {
        return Cow::Borrowed(url);
    }
    let mut out = Vec::with_capacity(url.len() + url.len() / 4);
    for (at, byte) in url.iter().enumerate() {
        if needs_escape(byte) {
            out.extend_from_slice(percent_encode_byte(*byte).as_bytes());
        } else if !(is_path && doubled(at)) {
            out.push(*byte);
        }
    }
    Cow::Owned(out)
}

/// Whether a byte must be escaped in a URL.
fn needs_escape(byte: &u8) -> bool {
    !byte.is_ascii_graphic() || matches!(byte, b'"' | b'#' | b'<' | b'>' | b'\\' | b'^' | b'`' | b'{' | b'|' | b'}')
}

/// Rewrites a GET of `url` to a POST with the query as its form, which every endpoint of the read API accepts.
/// Returns `None` if the path alone is too long, or the form's headers would exceed the limit.
fn as_form(url: &[u8], version: &[u8], headers: &[Header<'_>]) -> Option<Vec<u8>> {
    let query = url.iter().position(|&byte| byte == b'?')?;
    let (path, query) = (&url[..query], &url[query + 1..]);
    let replaced: [&[u8]; 2] = [b"content-type", b"content-length"];
    let kept = headers.iter().filter(|(name, _)| !replaced.iter().any(|one| name.eq_ignore_ascii_case(one)));
    if path.len() > URL_BYTES_MAX || kept.clone().count() + replaced.len() > HEADERS_MAX {
        return None;
    }
    let mut out = [b"POST ", path, b" ", version, b"\r\n"].concat();
    for (name, value) in kept {
        out.extend_from_slice(&[*name, b": ", value, b"\r\n"].concat());
    }
    out.extend_from_slice(format!("content-type: {FORM}\r\ncontent-length: {}\r\n\r\n", query.len()).as_bytes());
    out.extend_from_slice(query);
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The request line and body after normalization, or the status and message of the rejection.
    fn outcome(head: &str) -> Result<String, String> {
        let read = read(head.as_bytes()).map_err(|error| error.to_string())?;
        let bytes = read.rewritten.unwrap_or_else(|| head.as_bytes().to_vec());
        let text = String::from_utf8(bytes).unwrap();
        let (line, rest) = text.split_once("\r\n").unwrap();
        Ok(format!("{line} {}", rest.split_once("\r\n\r\n").unwrap().1))
    }

    #[test]
    fn urls_are_normalized() {
        for (raw_url, expect) in [
            (
                "/loki/api/v1/query?query=%7Ba%3D%22b%22%7D&match[]=x",
                "/loki/api/v1/query?query=%7Ba%3D%22b%22%7D&match[]=x",
            ),
            (r#"/q?query={a="b"}|~"x|<y>""#, "/q?query=%7Ba=%22b%22%7D%7C~%22x%7C%3Cy%3E%22"),
            ("/q?query={ort=\"Köln\"}#1", "/q?query=%7Bort=%22K%C3%B6ln%22%7D%231"),
            ("//loki///api/v1/labels?start=//", "/loki/api/v1/labels?start=//"),
            ("/q?query={}\t|=`a\\b`", "/q?query=%7B%7D%09%7C=%60a%5Cb%60"),
            ("/label/grün/values", "/label/gr%C3%BCn/values"),
            ("http://host/ready", "http://host/ready"),
            ("*", "*"),
        ] {
            let got = outcome(&format!("GET {raw_url} HTTP/1.1\r\nhost: x\r\n\r\n"));
            assert_eq!(got, Ok(format!("GET {expect} HTTP/1.1 ")), "{raw_url}");
        }
    }

    #[test]
    fn long_queries_become_forms() {
        let long = "x".repeat(URL_BYTES_MAX);
        let get = |headers: &str| outcome(&format!("GET //q?query={{{long}}} HTTP/1.1\r\n{headers}\r\n"));
        assert_eq!(get("host: x\r\n"), Ok(format!("POST /q HTTP/1.1 query=%7B{long}%7D")));
        assert_eq!(get("content-type: a\r\nContent-Length: 0\r\n"), get(""));
        let rejected =
            "414: the request's URL has 65546 bytes, at most 65534 are read: send the query as the form of a POST";
        assert_eq!(get("upgrade: websocket\r\n"), Err(rejected.to_owned()));
        // The form adds two headers.
        assert!(get(&"a: b\r\n".repeat(HEADERS_MAX - 2)).is_ok());
        assert_eq!(get(&"a: b\r\n".repeat(HEADERS_MAX - 1)), Err(rejected.to_owned()));
        assert!(outcome(&format!("GET /{long}?a=b HTTP/1.1\r\n\r\n")).unwrap_err().starts_with("414: "));
    }

    #[test]
    fn rejections_give_a_reason() {
        let many = "a: b\r\n".repeat(HEADERS_MAX + 1);
        let large = format!("cookie: {}\r\n", "x".repeat(HEADERS_BYTES_MAX));
        for (head, expect) in [
            (
                "GET /q?query={a=\"b c\"} HTTP/1.1\r\n\r\n",
                "400: not a request of HTTP/1.1: write a space in a URL as %20",
            ),
            ("GET /\r\n\r\n", "400: not a request of HTTP/1.1: its first line must be a method, a URL and HTTP/1.1"),
            ("\u{16}\u{3}\u{1}\r\n\r\n", "400: not a request of HTTP/1.1: this port speaks HTTP without TLS"),
            ("{\"a\": 1}\r\n\r\n", "400: not a request of HTTP/1.1: it does not begin with a method"),
            ("GET ready HTTP/1.1\r\n\r\n", "400: not a request of HTTP/1.1: its URL must begin with a slash"),
            ("GET / HTTP/1.1\r\na b: c\r\n\r\n", "400: not a request of HTTP/1.1: a line of its head is no header"),
            ("POST / HTTP/1.1\r\ncontent-length: -1\r\n\r\n", "400: not a request of HTTP/1.1: its content-length"),
            (&format!("GET / HTTP/1.1\r\n{many}\r\n"), "431: the request has more than 100 headers"),
            (&format!("GET / HTTP/1.1\r\n{large}\r\n"), "431: the request's headers have 262156 bytes, at most 262144"),
        ] {
            let error = outcome(head).unwrap_err();
            assert!(error.starts_with(expect), "{error}\n{expect}");
        }
    }

    #[test]
    fn headers_declare_the_framing() {
        for (headers, expect) in [
            ("", Framing::NONE),
            ("Content-Length: 17\r\n", Framing::Bytes(17)),
            ("Transfer-Encoding: Chunked\r\n", Framing::CHUNKED),
            ("transfer-encoding: gzip, chunked\r\n", Framing::Rest),
            ("transfer-encoding: chunked\r\ncontent-length: 4\r\n", Framing::Rest),
            ("content-length: 4\r\ncontent-length: 4\r\n", Framing::Rest),
            ("connection: upgrade\r\nupgrade: websocket\r\n", Framing::Rest),
        ] {
            let head = format!("POST / HTTP/1.1\r\n{headers}\r\n");
            assert_eq!(read(head.as_bytes()), Ok(Head { rewritten: None, body: expect }), "{headers}");
        }
    }
}
