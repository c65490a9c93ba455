//! `storage_config.s3`.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::Secret;

mod endpoint;
mod security;

pub use security::{S3EncryptionConfig, S3EncryptionType, S3HttpConfig};

/// S3 and compatible stores. Without keys, credentials come from the environment or the instance's role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct S3Config {
    /// Default empty. The store is reached at this `host:port` or URL. If empty, Amazon's endpoint for the region is
    /// used.
    pub endpoint: String,
    /// Default empty. The bucket is in this region. If empty, `us-east-1` is used.
    pub region: String,
    /// Default none. All data is stored in this bucket, which must exist. The backend `s3` requires it. Of several
    /// names, only the first is used.
    pub bucketnames: Vec<String>,
    /// Default empty. Requests are signed with the access key of this ID. If empty, credentials come from the
    /// environment, a profile in `~/.aws`, or the instance's role.
    pub access_key_id: String,
    /// Default empty. This is the secret of `access_key_id`. Set both or neither.
    pub secret_access_key: Secret,
    /// Default empty. This token is sent with temporary access keys. A token from the environment is sent only with
    /// keys from the environment.
    pub session_token: Secret,
    /// Default empty. A web identity is exchanged for keys at this `https://` URL. If empty, `AWS_ENDPOINT_URL_STS` or
    /// Amazon's endpoint for the region is used.
    pub sts_endpoint: String,
    /// Default `false`. If true, an `endpoint` without a scheme is reached over plain HTTP instead of HTTPS.
    pub insecure: bool,
    /// Default `false`. If true, URLs have the form `endpoint/bucket/key`, as MinIO requires, instead of
    /// `bucket.endpoint/key`. The first form is always used if the endpoint is an IP address or a name without a dot.
    pub s3forcepathstyle: bool,
    /// Default `auto`. `path` has the same effect as `s3forcepathstyle: true`. `auto` and `virtual-hosted` leave the
    /// form of URLs to that setting.
    pub bucket_lookup_type: S3BucketLookup,
    /// Default empty. Merged and imported segments and the copies in a backup get this storage class, such as
    /// `STANDARD_IA`. Short-lived objects and those below 128 KB get the bucket's default. Archive classes are not
    /// allowed, because their objects cannot be read immediately.
    pub storage_class: String,
    /// Default `false`. If true, uploads carry an MD5 checksum instead of a CRC32, for stores that reject the latter.
    pub send_content_md5: bool,
    /// Server-side encryption.
    pub sse: S3EncryptionConfig,
    /// Default `false`. If true, the store encrypts new objects as with `sse.type: SSE-S3`.
    pub sse_encryption: bool,
    /// TLS certificates.
    pub http_config: S3HttpConfig,
}

/// Position of the bucket's name in URLs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum S3BucketLookup {
    /// In the host name, if possible.
    #[default]
    Auto,
    /// In the path.
    Path,
    /// In the host name.
    VirtualHosted,
}

/// Storage classes whose objects must be restored before they can be read.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

/// The providers for which Loki's `object_store` block puts the bucket in the host name.
const VIRTUAL_HOSTED_DOMAINS: [&str; 4] = [".amazonaws.com", ".amazonaws.com.cn", ".googleapis.com", ".aliyuncs.com"];

impl S3Config {
    /// Returns whether Skald would put the bucket in the host name, and Loki's `object_store` block in the path.
    pub fn differs_from_object_store_block(&self) -> bool {
        let rest = self.endpoint.split_once("://").map_or(self.endpoint.as_str(), |(_, rest)| rest);
        let host = rest.split([':', '/']).next().unwrap_or_default();
        let has_subdomains = host.contains('.') && host.parse::<Ipv4Addr>().is_err();
        let is_chosen = self.s3forcepathstyle || self.bucket_lookup_type != S3BucketLookup::Auto;
        let is_in_host = has_subdomains && self.bucketnames.first().is_some_and(|bucket| !bucket.contains('.'));
        is_in_host && !is_chosen && !VIRTUAL_HOSTED_DOMAINS.iter().any(|domain| host.ends_with(domain))
    }

    /// The endpoint as a URL, or `None` for Amazon's.
    ///
    /// # Errors
    /// A description of the problem, to be appended to the setting's name.
    pub fn endpoint_url(&self) -> Result<Option<String>, String> {
        match self.endpoint.as_str() {
            "" => Ok(None),
            text => endpoint::url(text, self.insecure).map(Some),
        }
    }

    /// Messages about invalid settings. Each starts with the setting's name.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let mut check = |ok: bool, setting: &str, text: &str| {
            if !ok {
                problems.push(format!("storage_config.s3{setting}{text}"));
            }
        };
        match self.bucketnames.as_slice() {
            [] => check(false, ".bucketnames", " must be set for backend s3"),
            // Only the first bucket is used, see `hints`.
            [bucket, ..] => check(is_name(bucket), ".bucketnames", &format!(" '{bucket}' {}", not_a_name(bucket))),
        }
        if let Err(text) = self.endpoint_url() {
            check(false, ".endpoint", &format!(" {text}"));
        }
        if !self.sts_endpoint.is_empty()
            && let Err(text) = endpoint::url(&self.sts_endpoint, false)
        {
            check(false, ".sts_endpoint", &format!(" {text}"));
        }
        let region = &self.region;
        check(region.is_empty() || is_name(region), ".region", &format!(" '{region}' {}", not_a_name(region)));
        let secret = self.secret_access_key.reveal();
        check(
            self.access_key_id.is_empty() == secret.is_empty(),
            "",
            ": access_key_id and secret_access_key must be set together",
        );
        for (setting, value) in [
            (".access_key_id", self.access_key_id.as_str()),
            (".secret_access_key", secret),
            (".session_token", self.session_token.reveal()),
        ] {
            check(!is_unexpanded(value), setting, &format!(" {UNEXPANDED}"));
            // A password may contain any character except control characters.
            let clean = !value.contains(char::is_control);
            check(clean, setting, " contains a line break or another control character; remove it");
        }
        let class = &self.storage_class;
        let is_valid = class.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_');
        check(is_valid, ".storage_class", " must be a name such as STANDARD_IA");
        let text = format!(
            " '{class}' is an archive class, whose objects queries cannot read; choose one such as STANDARD_IA"
        );
        check(!ARCHIVES.contains(&class.as_str()), ".storage_class", &text);
        self.sse.check(&mut check);
        self.http_config.check(&mut check);
        problems
    }
}

/// Message about an unexpanded variable in a setting.
const UNEXPANDED: &str = "contains an unexpanded ${…} variable: pass -config.expand-env=true (skaldctl: \
--config.expand-env, or --expand-env for Loki's file in an import)";

/// Whether `text` contains an unexpanded variable.
fn is_unexpanded(text: &str) -> bool {
    text.contains("${")
}

/// Whether `text` can appear unescaped in a host name and in a path.
fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.'))
}

fn not_a_name(text: &str) -> &'static str {
    if is_unexpanded(text) { UNEXPANDED } else { "may contain only letters, digits, dots, dashes and underscores" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_name_the_setting_and_never_a_secret() {
        let good = S3Config { bucketnames: vec!["logs".to_owned()], ..S3Config::default() };
        assert_eq!(good.problems(), Vec::<String>::new());
        let keys = |id: &str, secret: &str| S3Config {
            access_key_id: id.to_owned(),
            secret_access_key: Secret::new(secret),
            ..good.clone()
        };
        assert_eq!(keys("id", "hunter 2 ä").problems(), Vec::<String>::new());
        let buckets = |names: &[&str]| S3Config {
            bucketnames: names.iter().map(|&name| name.to_owned()).collect(),
            ..good.clone()
        };
        assert_eq!(buckets(&["a", "b"]).problems(), Vec::<String>::new());
        let class = |name: &str| S3Config { storage_class: name.to_owned(), ..good.clone() };
        for (settings, expect) in [
            (buckets(&[]), "bucketnames must be set"),
            (
                buckets(&["${BUCKET}"]),
                "bucketnames '${BUCKET}' contains an unexpanded ${…} variable: pass -config.expand-env",
            ),
            (buckets(&["my logs"]), "bucketnames 'my logs' may contain only letters"),
            (S3Config { endpoint: "${S3}".to_owned(), ..good.clone() }, "endpoint '${S3}' contains an unexpanded"),
            (S3Config { region: "eu west".to_owned(), ..good.clone() }, "region 'eu west' may contain only letters"),
            (keys("id", ""), "must be set together"),
            (keys("id\n", "hunter2"), "access_key_id contains a line break"),
            (keys("id", "hunter2\n"), "secret_access_key contains a line break"),
            (keys("id", "${hunter2}"), "secret_access_key contains an unexpanded"),
            (class("GLACIER"), "storage_class 'GLACIER' is an archive"),
            (class("standard"), "storage_class must be a name"),
        ] {
            let problems = settings.problems();
            assert!(problems.len() == 1 && problems[0].contains(expect), "{problems:?}, expected {expect}");
            assert!(!problems[0].contains("hunter2"), "{problems:?}");
        }
    }
}
