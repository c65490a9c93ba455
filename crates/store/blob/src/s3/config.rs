//! Configuration of the bucket and its credentials.

use std::fmt;

use super::S3Options;

/// A bucket on S3.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct S3Config {
    /// Name of the bucket, which must exist.
    pub bucket: String,
    /// URL of the service; `None` for Amazon S3 in `region`.
    pub endpoint: Option<String>,
    /// Region for signatures. Defaults to the environment's, or else `us-east-1`.
    pub region: Option<String>,
    /// Static credentials. Defaults to those of the environment (keys, web identity, container), or else of the
    /// instance.
    pub access_key_id: Option<String>,
    /// Secret for `access_key_id`.
    pub secret_access_key: Option<String>,
    /// Token for temporary static credentials.
    pub session_token: Option<String>,
    /// Whether the bucket goes in the URL's path, as MinIO expects, instead of the host name.
    pub path_style: bool,
    /// Whether plain HTTP is allowed. Use it only on a trusted network.
    pub allow_http: bool,
    /// Certificates, encryption, storage class.
    pub options: S3Options,
}

impl fmt::Debug for S3Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = |secret: &Option<String>| secret.as_ref().map(|_| "***");
        f.debug_struct("S3Config")
            .field("bucket", &self.bucket)
            .field("endpoint", &self.endpoint)
            .field("region", &self.region)
            .field("access_key_id", &self.access_key_id)
            .field("secret_access_key", &hidden(&self.secret_access_key))
            .field("session_token", &hidden(&self.session_token))
            .field("path_style", &self.path_style)
            .field("allow_http", &self.allow_http)
            .field("options", &self.options)
            .finish()
    }
}
