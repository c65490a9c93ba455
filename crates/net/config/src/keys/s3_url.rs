//! The bucket URL of many Loki configurations: `s3://key:secret@region/bucket`. An endpoint may replace the region, and
//! the scheme may also be `http` or `https`.

use percent_encoding::percent_decode_str;

/// Message for a malformed URL. It does not quote the URL, which may contain a secret.
const FORM: &str = "is not of the form s3://key:secret@region/bucket or http://key:secret@host:port/bucket";

/// The keys and values of `storage_config.s3` that `url` expands to. `None` for Loki's in-memory store.
///
/// # Errors
/// A description of the problem, to be appended to the setting's name.
pub(crate) fn settings(url: &str) -> Result<Option<Vec<(&'static str, String)>>, &'static str> {
    if url.contains("${") {
        return Err(
            "contains an unexpanded ${…} variable: pass -config.expand-env=true (skaldctl: --config.expand-env, or \
             --expand-env for Loki's file in an import)",
        );
    }
    let (scheme, rest) = match url.split_once("://") {
        Some(("inmemory", _)) => return Ok(None),
        Some((scheme @ ("s3" | "http" | "https"), rest)) => (scheme, rest),
        None if url.is_empty() => return Ok(Some(Vec::new())),
        _ => return Err(FORM),
    };
    let (login, location) = rest.rsplit_once('@').map_or(("", rest), |(login, location)| (login, location));
    let (host, bucket) = location.split_once('/').unwrap_or((location, ""));
    let (key, secret) = login.split_once(':').unwrap_or((login, ""));
    // A region contains neither a dot nor a colon.
    let host_setting = match host.contains(['.', ':']) {
        true => ("endpoint", endpoint(scheme, host)),
        false => ("region", host.to_owned()),
    };
    let all = [
        host_setting,
        ("bucketnames", bucket.trim_end_matches('/').to_owned()),
        ("access_key_id", unescape(key)),
        ("secret_access_key", unescape(secret)),
    ];
    Ok(Some(all.into_iter().filter(|(_, value)| !value.is_empty()).collect()))
}

/// As in Loki, `s3://` with a port other than 443 means plain HTTP. Without a port, `insecure` decides.
fn endpoint(scheme: &str, host: &str) -> String {
    let port = host.rsplit_once(':').map_or("", |(_, port)| port);
    match scheme {
        "s3" if port.is_empty() => host.to_owned(),
        "s3" if port == "443" => format!("https://{host}"),
        "s3" => format!("http://{host}"),
        _ => format!("{scheme}://{host}"),
    }
}

/// Percent-decodes `text`. Invalid escapes are kept.
fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::settings;

    #[test]
    fn forms() {
        for (url, expect) in [
            ("s3://eu-west-1/logs", "region=eu-west-1 bucketnames=logs"),
            ("s3://K:a%2Fb%@eu/logs/", "region=eu bucketnames=logs access_key_id=K secret_access_key=a/b%"),
            ("s3://K:a/b+c@eu/logs", "region=eu bucketnames=logs access_key_id=K secret_access_key=a/b+c"),
            (
                "s3://K:s@minio:9000/logs",
                "endpoint=http://minio:9000 bucketnames=logs access_key_id=K secret_access_key=s",
            ),
            (
                "http://K:s@10.0.0.7:9000/logs",
                "endpoint=http://10.0.0.7:9000 bucketnames=logs access_key_id=K secret_access_key=s",
            ),
            ("https://minio:9000/logs", "endpoint=https://minio:9000 bucketnames=logs"),
            ("s3://[::1]:9000/logs", "endpoint=http://[::1]:9000 bucketnames=logs"),
            ("s3://minio:443/logs", "endpoint=https://minio:443 bucketnames=logs"),
            ("s3://s3.eu.example.com", "endpoint=s3.eu.example.com"),
        ] {
            let got: Vec<_> =
                settings(url).unwrap().unwrap().iter().map(|(key, value)| format!("{key}={value}")).collect();
            assert_eq!(got.join(" "), expect, "{url}");
        }
        assert_eq!(settings(""), Ok(Some(Vec::new())));
        assert_eq!(settings("inmemory:///logs"), Ok(None));
        for (url, expect) in
            [("${S3_URL}", "variable"), ("s3://${KEY}:x@eu/logs", "variable"), ("minio:9000/logs", "form")]
        {
            assert!(settings(url).unwrap_err().contains(expect), "{url}");
        }
    }
}
