//! Optional settings of an S3 bucket.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use super::S3Checksum;
use crate::StoreTls;

/// Certificates, encryption at rest and the storage class of objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct S3Options {
    /// TLS for the bucket.
    pub tls: StoreTls,
    /// TLS for the service that exchanges a web identity for keys.
    pub sts_tls: StoreTls,
    /// Server-side encryption.
    pub encryption: S3Encryption,
    /// The storage class of long-lived objects. Defaults to the bucket's.
    pub storage_class: Option<String>,
    /// The checksum of uploads.
    pub checksum: S3Checksum,
    /// URL of the service that exchanges a web identity for keys. Defaults to Amazon's in the bucket's region.
    pub sts_endpoint: Option<String>,
}

/// Server-side encryption, by the owner of its keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum S3Encryption {
    /// The bucket's default.
    #[default]
    Bucket,
    /// Keys managed by the store.
    Store,
    /// Keys in a key management service.
    Kms {
        /// The key's name.
        key: String,
        /// Encryption context: a JSON object of strings, which the service requires with the key.
        context: Option<String>,
    },
}

const ENCRYPTION: HeaderName = HeaderName::from_static("x-amz-server-side-encryption");
const KMS_KEY: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-aws-kms-key-id");
const KMS_CONTEXT: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-context");
pub(super) const STORAGE_CLASS: HeaderName = HeaderName::from_static("x-amz-storage-class");

impl S3Options {
    /// Headers for the write of a long-lived object.
    pub(super) fn headers(&self) -> Result<HeaderMap, String> {
        let mut headers = HeaderMap::new();
        let mut add = |name: HeaderName, text: &str| {
            let value = HeaderValue::from_str(text).map_err(|_| format!("'{text}' cannot be the value of {name}"))?;
            headers.insert(name, value);
            Ok::<(), String>(())
        };
        match &self.encryption {
            S3Encryption::Bucket => {}
            S3Encryption::Store => add(ENCRYPTION, "AES256")?,
            S3Encryption::Kms { key, context } => {
                add(ENCRYPTION, "aws:kms")?;
                add(KMS_KEY, key)?;
                if let Some(context) = context {
                    serde_json::from_str::<BTreeMap<String, String>>(context)
                        .map_err(|e| format!("the encryption context is no JSON object of texts: {e}"))?;
                    add(KMS_CONTEXT, &BASE64_STANDARD.encode(context))?;
                }
            }
        }
        if let Some(class) = &self.storage_class {
            add(STORAGE_CLASS, class)?;
        }
        Ok(headers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The headers are those of <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html>.
    #[test]
    fn headers_of_writes() {
        let kms = |context: Option<&str>| S3Encryption::Kms { key: "k1".into(), context: context.map(str::to_owned) };
        let table = [
            (S3Encryption::Bucket, None, Ok("")),
            (S3Encryption::Store, Some("STANDARD_IA"), Ok("AES256 STANDARD_IA")),
            (kms(None), None, Ok("aws:kms k1")),
            (kms(Some(r#"{"a":"b"}"#)), None, Ok("aws:kms k1 eyJhIjoiYiJ9")),
            (kms(Some("a")), None, Err("JSON")),
            (S3Encryption::Bucket, Some("a\nb"), Err("x-amz-storage-class")),
        ];
        for (encryption, class, expect) in table {
            let options = S3Options { encryption, storage_class: class.map(str::to_owned), ..S3Options::default() };
            match (options.headers(), expect) {
                (Ok(headers), Ok(values)) => {
                    let got: Vec<_> = headers.values().map(|v| v.to_str().unwrap()).collect();
                    assert_eq!(got.join(" "), values);
                }
                (Err(error), Err(text)) => assert!(error.contains(text), "{error}"),
                (got, _) => panic!("{options:?}: {got:?}"),
            }
        }
    }
}
