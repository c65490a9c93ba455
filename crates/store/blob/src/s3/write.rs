//! S3 writes as one signed PUT each, and the mapping of their errors.

use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::HttpRequestBody;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::{HeaderMap, HeaderValue, IF_NONE_MATCH};
use reqwest::{RequestBuilder, Response, StatusCode};

use super::S3Checksum;
use super::options::STORAGE_CLASS;
use crate::error::{NO_WRITE_QUORUM, no_write_quorum};
use crate::store::check_size;
use crate::upload::{self, Body, Mode};
use crate::xml_error::error_text;
use crate::{BlobError, Pacer, check_key, remote};

/// The bytes of a key that a signed URL encodes.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

/// Header in which Amazon names a bucket's region after a request to the wrong one.
const BUCKET_REGION: &str = "x-amz-bucket-region";

/// The cheaper storage classes bill a smaller object as if it had this size.
const BILLED_BYTES_MIN: u64 = 128 << 10;

/// Sends writes.
pub(super) struct Uploader {
    /// Base URL of the objects, without a trailing slash.
    pub(super) bucket_url: String,
    pub(super) region: String,
    pub(super) credentials: AwsCredentialProvider,
    pub(super) requester_pays: bool,
    pub(super) pacer: Pacer,
    pub(super) http: reqwest::Client,
    /// Headers for a long-lived object. Other objects get them without the storage class.
    pub(super) headers: HeaderMap,
    pub(super) checksum: S3Checksum,
}

impl Uploader {
    pub(super) async fn write(&self, key: &str, body: &Body, mode: Mode) -> Result<(), BlobError> {
        let mut headers = self.headers.clone();
        headers.remove(STORAGE_CLASS);
        self.send(key, body, mode, headers).await
    }

    pub(super) async fn write_long_lived(&self, key: &str, body: &Body, mode: Mode) -> Result<(), BlobError> {
        if body.len() < BILLED_BYTES_MIN {
            return self.write(key, body, mode).await;
        }
        self.send(key, body, mode, self.headers.clone()).await
    }

    async fn send(&self, key: &str, body: &Body, mode: Mode, mut headers: HeaderMap) -> Result<(), BlobError> {
        check_size(key, body.len())?;
        let (name, checksum) = self.checksum.header(key, body).await?;
        headers.insert(name, checksum);
        if mode == Mode::Create {
            headers.insert(IF_NONE_MATCH, HeaderValue::from_static("*"));
        }
        let request = || self.request(key, headers.clone());
        upload::write(&self.pacer, key, body, mode, request, |response| response_error(key, response)).await
    }

    /// Signs in a header, as Amazon's clients do, because a bucket's policy may deny signatures in the URL. The
    /// signature covers the body through its checksum.
    async fn request(&self, key: &str, headers: HeaderMap) -> Result<RequestBuilder, BlobError> {
        check_key(key)?;
        let url = format!("{}/{}", self.bucket_url, utf8_percent_encode(key, ENCODED));
        let unfit = |e: http::Error| BlobError::Other { key: key.to_owned(), reason: e.to_string() };
        let mut request = http::Request::put(&url).body(HttpRequestBody::empty()).map_err(unfit)?;
        *request.headers_mut() = headers;

        let failed = |e: object_store::Error| remote::map_error(key, &e);
        let credential = self.credentials.get_credential().await.map_err(failed)?;
        let authorizer = AwsAuthorizer::new(&credential, "s3", &self.region);
        let authorizer = authorizer.with_sign_payload(false).with_request_payer(self.requester_pays);
        authorizer.try_authorize(&mut request, None).map_err(failed)?;
        Ok(self.http.put(url).headers(request.into_parts().0.headers))
    }
}

async fn response_error(key: &str, response: Response) -> BlobError {
    let status = response.status();
    let region = response.headers().get(BUCKET_REGION).and_then(|value| value.to_str().ok());
    let region = region.map(|region| format!(" (the bucket is in the region {region})"));
    let text = response.text().await.unwrap_or_default() + &region.unwrap_or_default();
    write_error(key, status, &text)
}

/// Maps the response to a PUT. After 429, 507 and most 503s nothing has happened, since they precede the work. A 409
/// means a concurrent request for the same key. Any other 5xx may come from a proxy whose backend finished the write.
fn write_error(key: &str, status: StatusCode, text: &str) -> BlobError {
    let reason = format!("{status}: {}", error_text(text));
    let key = key.to_owned();
    match status.as_u16() {
        412 => BlobError::AlreadyExists { key },
        429 => BlobError::Throttled { key, reason },
        // The write may have reached some of the drives.
        503 if text.contains(NO_WRITE_QUORUM) => BlobError::Ambiguous { key, reason: no_write_quorum() },
        503 if text.contains("SlowDown") => BlobError::Throttled { key, reason },
        503 => BlobError::Unavailable { key, reason },
        507 => BlobError::Full { key, reason },
        // MinIO reports a bucket's quota with 400, and Ceph with 403.
        400 | 403 if text.contains("QuotaExceeded") => BlobError::Full { key, reason },
        // The upload was damaged on its way, and the store has discarded it.
        400 if text.contains("BadDigest") || text.contains("ChecksumMismatch") => {
            BlobError::Unavailable { key, reason }
        }
        401 | 403 => BlobError::Denied { key, reason },
        // The server lacks a requested feature. Nothing was written, and a retry would fail, too.
        501 => BlobError::Other { key, reason },
        408 | 409 | 500.. => BlobError::Ambiguous { key, reason },
        _ => BlobError::Other { key, reason },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_to_a_create() {
        let name = |e: &BlobError| match e {
            BlobError::AlreadyExists { .. } => "exists",
            BlobError::Ambiguous { .. } => "ambiguous",
            BlobError::Throttled { .. } => "throttled",
            BlobError::Unavailable { .. } => "unavailable",
            BlobError::Denied { .. } => "denied",
            BlobError::Full { .. } => "full",
            _ => "other",
        };
        let table = [
            (412, "", "exists"),
            (409, "<Code>ConditionalRequestConflict</Code>", "ambiguous"),
            (429, "", "throttled"),
            (503, "<Code>SlowDown</Code>", "throttled"),
            (503, "<Code>SlowDownWrite</Code>", "ambiguous"),
            (503, "", "unavailable"),
            (507, "<Code>XMinioStorageFull</Code>", "full"),
            (400, "<Code>XMinioAdminBucketQuotaExceeded</Code>", "full"),
            (403, "<Code>QuotaExceeded</Code>", "full"),
            (500, "", "ambiguous"),
            (502, "", "ambiguous"),
            (504, "", "ambiguous"),
            (408, "", "ambiguous"),
            (501, "", "other"),
            (403, "", "denied"),
            (401, "", "denied"),
            (404, "<Code>NoSuchBucket</Code>", "other"),
            (400, "<Code>BadDigest</Code>", "unavailable"),
            (400, "", "other"),
            (301, "", "other"),
        ];
        for (status, text, expected) in table {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(name(&write_error("k", status, text)), expected, "{status} {text}");
        }
        let long = "ä".repeat(1000);
        assert!(write_error("k", StatusCode::BAD_REQUEST, &long).to_string().len() < 700);
    }

    #[test]
    fn error_text_has_code_and_message() {
        for (text, expect) in [
            ("", ""),
            ("no healthy upstream\n", "no healthy upstream"),
            ("<?xml?><Error><Code>NoSuchBucket</Code><Message>Not there</Message></Error>", "NoSuchBucket: Not there"),
            ("<Error><Code>PermanentRedirect</Code></Error> (in eu)", "PermanentRedirect (in eu)"),
        ] {
            assert_eq!(error_text(text), expect, "{text}");
        }
    }
}
