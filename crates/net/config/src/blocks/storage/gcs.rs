//! `storage_config.gcs`.

use serde::{Deserialize, Serialize};

use crate::Secret;

/// Google Cloud Storage.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct GcsConfig {
    /// Default empty. All data is stored in this bucket, which must exist. The backend `gcs` requires it.
    pub bucket_name: String,
    /// Default empty. Skald logs in with these credentials: the content of a service account's key file, or the path of
    /// a credentials file. If empty, the file in `GOOGLE_APPLICATION_CREDENTIALS` is used, or else the account of the
    /// machine or pod.
    pub service_account: Secret,
    /// Default empty. The store is reached at this URL. No credentials are sent to an `http://` URL. If empty, Google's
    /// is used, or the emulator in `STORAGE_EMULATOR_HOST`.
    pub endpoint: String,
}

impl GcsConfig {
    /// Messages about contradictory or missing settings.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let bucket = &self.bucket_name;
        if bucket.is_empty() {
            problems.push("storage_config.gcs.bucket_name must be set for backend gcs".to_owned());
        }
        if !bucket.is_empty() && !(3..=222).contains(&bucket.len()) {
            problems.push(format!("storage_config.gcs.bucket_name: '{bucket}' must have 3 to 222 characters"));
        }
        let named = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'-' | b'_' | b'.');
        if !bucket.bytes().all(named) {
            problems.push(format!(
                "storage_config.gcs.bucket_name: '{bucket}' may contain only lowercase letters, digits, hyphens, \
                 underscores and dots"
            ));
        }
        problems
    }
}
