//! TLS settings of the S3 client, and server-side encryption.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Certificates for connections to the store. The files are read once, at startup.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct S3HttpConfig {
    /// Default empty. Servers are verified against the CA certificates in this PEM file. If empty, the system's are
    /// used.
    pub ca_file: PathBuf,
    /// Default empty. This PEM file holds the client certificate, for servers that request one.
    pub cert_file: PathBuf,
    /// Default empty. This PEM file holds the private key of `cert_file`.
    pub key_file: PathBuf,
    /// Default `false`. If true, the server's certificate is not verified. Use this only for tests.
    pub insecure_skip_verify: bool,
}

impl S3HttpConfig {
    pub(super) fn check(&self, check: &mut impl FnMut(bool, &str, &str)) {
        let (cert, key) = (self.cert_file.as_os_str(), self.key_file.as_os_str());
        check(cert.is_empty() == key.is_empty(), ".http_config", ": cert_file and key_file must be set together");
    }
}

/// The kind of server-side encryption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum S3EncryptionType {
    /// None is requested, so the bucket's default applies.
    #[default]
    #[serde(rename = "")]
    Bucket,
    /// Keys managed by the store.
    #[serde(rename = "SSE-S3")]
    S3,
    /// Keys in a key management service.
    #[serde(rename = "SSE-KMS")]
    Kms,
}

/// Server-side encryption, requested with each write.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct S3EncryptionConfig {
    /// Default empty. The store encrypts new objects with its own keys (`SSE-S3`) or with a key of a key management
    /// service (`SSE-KMS`). If empty, the bucket's default applies.
    #[serde(rename = "type")]
    pub kind: S3EncryptionType,
    /// Default empty. `SSE-KMS` encrypts with the key of this ID, and requires it.
    pub kms_key_id: String,
    /// Default empty. `SSE-KMS` uses this encryption context, a JSON object of strings.
    pub kms_encryption_context: String,
}

impl S3EncryptionConfig {
    pub(super) fn check(&self, check: &mut impl FnMut(bool, &str, &str)) {
        let kms = self.kind == S3EncryptionType::Kms;
        check(!kms || !self.kms_key_id.is_empty(), ".sse.kms_key_id", " must be set for the type SSE-KMS");
        let clean = self.kms_key_id.bytes().all(|b| b.is_ascii_graphic()) && !super::is_unexpanded(&self.kms_key_id);
        check(
            clean,
            ".sse.kms_key_id",
            " is not a valid KMS key ID: it has a space, a special character or an unexpanded variable",
        );
    }
}
