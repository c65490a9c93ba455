//! The address, headers and proxy that the command line chooses.

use anyhow::anyhow;
use reqwest::{
    Url,
    header::{self, HeaderMap, HeaderName, HeaderValue},
};
use skald_http_formats::NO_OPTIMIZATIONS;

use crate::{access, cli::ServerArgs, error::Usage};

/// Parses an address into a base URL for joining paths.
pub(crate) fn base(addr: &str) -> anyhow::Result<Url> {
    let invalid = |reason: &str| {
        anyhow!(Usage(format!("the address {addr:?} {reason}, expected for example http://localhost:3100")))
    };
    // "localhost:3100" parses as an address whose scheme is localhost.
    let with_scheme = if addr.contains("://") { addr.to_owned() } else { format!("http://{addr}") };
    let mut url = Url::parse(&with_scheme).map_err(|error| invalid(&format!("is not a valid URL ({error})")))?;
    if !matches!(url.scheme(), "http" | "https") || url.host().is_none() {
        return Err(invalid("is not an http or https URL"));
    }
    url.set_query(None);
    url.set_fragment(None);
    // Without the slash, joining would replace the last part of the path.
    if !url.path().ends_with('/') {
        url.set_path(&format!("{}/", url.path()));
    }
    Ok(url)
}

pub(super) fn headers(args: &ServerArgs) -> anyhow::Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    let usage = |text: String| anyhow!(Usage(text));
    if let Some(org_id) = args.org_id() {
        let value = HeaderValue::from_str(&org_id).map_err(|_| {
            usage(format!("--org-id {org_id:?} cannot be a tenant: it has a character that HTTP headers do not allow"))
        })?;
        headers.insert("x-scope-orgid", value);
    }
    for text in &args.headers {
        let parsed = text.split_once(':').and_then(|(name, value)| {
            let name = HeaderName::from_bytes(name.trim().as_bytes()).ok()?;
            Some((name, HeaderValue::from_str(value.trim()).ok()?))
        });
        let (name, value) =
            parsed.ok_or_else(|| usage(format!("{text:?} is not a valid header, expected 'Name: value'")))?;
        headers.append(name, value);
    }
    if let Some(text) = access::authorization(args)? {
        let value =
            HeaderValue::from_str(&text).map_err(|_| usage("the bearer token must be one line of ASCII".to_owned()))?;
        let name = access::non_empty(&args.auth_header).unwrap_or("authorization");
        let name: HeaderName =
            name.parse().map_err(|_| usage(format!("--auth-header {name:?} is not a valid header name")))?;
        // An explicit `--header` overrides credentials from the environment.
        headers.entry(name).or_insert(value);
    }
    if let Some(tags) = access::non_empty(&args.query_tags) {
        let value = HeaderValue::from_str(tags)
            .map_err(|_| usage(format!("--query-tags {tags:?} must be one line without control characters")))?;
        headers.insert("x-query-tags", value);
    }
    if args.nocache {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    }
    if args.no_optimizations {
        headers.insert(NO_OPTIMIZATIONS, HeaderValue::from_static("true"));
    }
    Ok(headers)
}

/// Begins a client that uses the chosen proxy.
pub(super) fn with_proxy(args: &ServerArgs) -> anyhow::Result<reqwest::ClientBuilder> {
    let builder = reqwest::Client::builder();
    let Some(url) = access::non_empty(&args.proxy_url) else {
        return Ok(if args.ignores_proxy_variables { builder.no_proxy() } else { builder });
    };
    // The address may hold a password, so the message leaves it out.
    let proxy = reqwest::Proxy::all(url).map_err(|_| anyhow!(Usage("--proxy-url is not a valid proxy URL".into())))?;
    Ok(builder.proxy(proxy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses() {
        let cases = [
            ("http://localhost:3100", Some("http://localhost:3100/loki/api/v1/labels")),
            ("localhost:3100", Some("http://localhost:3100/loki/api/v1/labels")),
            ("https://logs.example/a/b", Some("https://logs.example/a/b/loki/api/v1/labels")),
            ("https://logs.example/a/?x=1#y", Some("https://logs.example/a/loki/api/v1/labels")),
            ("ftp://x", None),
            ("http://", None),
            ("", None),
        ];
        for (addr, expect) in cases {
            let got = base(addr).ok().map(|url| url.join("loki/api/v1/labels").unwrap().to_string());
            assert_eq!(got.as_deref(), expect, "{addr}");
        }
    }

    #[test]
    fn headers_are_parsed() {
        let of = |texts: &[&str]| {
            let typed = texts.iter().map(|&text| text.to_owned()).collect();
            let args = ServerArgs { org_id: Some("t".into()), headers: typed, ..ServerArgs::default() };
            headers(&args).map(|map| map.iter().map(|(n, v)| format!("{n}={}", v.to_str().unwrap())).collect())
        };
        let cases: &[(&[&str], Option<&[&str]>)] = &[
            (&[], Some(&["x-scope-orgid=t"])),
            (&["Authorization: Basic a:b"], Some(&["x-scope-orgid=t", "authorization=Basic a:b"])),
            (&["none"], None),
            (&["a b: c"], None),
            (&["a: b\nc"], None),
        ];
        for (texts, expect) in cases {
            let got: Option<Vec<String>> = of(texts).ok();
            assert_eq!(got, expect.map(|e| e.iter().map(|&s| s.to_owned()).collect()), "{texts:?}");
        }
    }
}
