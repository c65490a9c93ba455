//! Configuration of the bucket and its credentials.

use std::fmt;
use std::path::PathBuf;

use object_store::gcp::{GcpCredentialProvider, GoogleCloudStorageBuilder};

use crate::{StoreTls, remote, renewal};

/// A bucket on Google Cloud Storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GcsConfig {
    /// Name of the bucket, which must exist.
    pub bucket: String,
    /// URL of the service: Google's is [`GcsConfig::ENDPOINT`].
    pub endpoint: String,
    /// Credentials.
    pub login: GcsLogin,
    /// TLS for the bucket.
    pub tls: StoreTls,
}

/// Credentials for Google Cloud.
#[derive(Clone, PartialEq, Eq)]
pub enum GcsLogin {
    /// Google's default chain: the file in `GOOGLE_APPLICATION_CREDENTIALS`, that of the `gcloud` command, then the
    /// account of the machine or pod.
    Environment,
    /// The text of a service account's key file.
    ServiceAccount(String),
    /// A file with credentials.
    File(PathBuf),
    /// No credentials. An emulator needs none, and must not receive those of real buckets.
    Anonymous,
}

impl fmt::Debug for GcsLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Environment => f.write_str("Environment"),
            Self::ServiceAccount(_) => f.write_str("ServiceAccount(***)"),
            Self::File(path) => write!(f, "File({})", path.display()),
            Self::Anonymous => f.write_str("Anonymous"),
        }
    }
}

impl GcsConfig {
    /// Google's own service.
    pub const ENDPOINT: &'static str = "https://storage.googleapis.com";

    /// The provider of tokens, or `None` for anonymous access.
    pub(super) fn credentials(&self) -> Result<Option<GcpCredentialProvider>, object_store::Error> {
        let builder = match &self.login {
            GcsLogin::Anonymous => return Ok(None),
            GcsLogin::Environment => GoogleCloudStorageBuilder::from_env(),
            GcsLogin::ServiceAccount(text) => GoogleCloudStorageBuilder::new().with_service_account_key(text),
            GcsLogin::File(path) => {
                GoogleCloudStorageBuilder::new().with_application_credentials(path.display().to_string())
            }
        };
        let builder = builder.with_bucket_name(&self.bucket);
        let store =
            builder.with_client_options(remote::login_options(false)).with_retry(remote::login_retry()).build()?;
        Ok(Some(renewal::keeping_old(store.credentials().clone())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_not_printed() {
        let text = format!("{:?}", GcsLogin::ServiceAccount("hunter2".into()));
        assert!(text.contains("***") && !text.contains("hunter2"), "{text}");
    }
}
