//! `rules-state/<tenant>/<namespace>/<group>`: the alerts of one group, which a backup copies in place of checkpoints.

use std::sync::Arc;

use skald_blob::{BlobError, BlobStore};
use skald_rules::{SavedAlerts, plausible};
use tokio::sync::Semaphore;

use crate::{
    deadline::{REQUEST, within},
    rules::{GroupKey, key_of},
};

const ROOT: &str = "rules-state";

/// Maximum number of concurrent reads. A ruler starts all its groups at once.
const READS_MAX: usize = 64;

/// Storage of saved alerts.
pub(crate) struct AlertStore {
    store: Arc<dyn BlobStore>,
    reads: Semaphore,
}

impl AlertStore {
    pub(crate) fn new(store: Arc<dyn BlobStore>) -> Self {
        Self { store, reads: Semaphore::new(READS_MAX) }
    }

    /// Reads the alerts of a group. They are empty if the object is missing, and `None` if it is damaged.
    pub(crate) async fn read(&self, key: &GroupKey) -> Result<Option<SavedAlerts>, BlobError> {
        let _permit = self.reads.acquire().await;
        let object = key_of(ROOT, key);
        let body = match within(REQUEST, &object, self.store.get(&object)).await {
            Err(BlobError::NotFound { .. }) => return Ok(Some(SavedAlerts::default())),
            Err(BlobError::NotServed { .. }) => return Ok(None),
            body => body?,
        };
        let saved = serde_json::from_slice(&body);
        Ok(saved
            .inspect_err(|error| {
                tracing::warn!(
                    object, %error,
                    "the saved alert state of a rule group is damaged; ignoring it, and using the rulers' checkpoints"
                )
            })
            .ok())
    }

    /// Saves the alerts of a group, unless the bucket has newer ones. A write that races this check loses nothing,
    /// because checkpoints are never overwritten.
    pub(crate) async fn write(&self, key: &GroupKey, alerts: &SavedAlerts, now: i64) -> Result<(), BlobError> {
        if let Some(saved) = self.read(key).await?
            && (plausible(saved.evaluated, now) > alerts.evaluated
                || saved.alerts.is_empty() && alerts.alerts.is_empty())
        {
            return Ok(());
        }
        let object = key_of(ROOT, key);
        let body = serde_json::to_vec(alerts).expect("alerts are always valid JSON");
        within(REQUEST, &object, self.store.put(&object, body.into())).await
    }

    /// Deletes the alerts of deleted groups.
    pub(crate) async fn forget(&self, keys: &[GroupKey]) {
        let objects: Vec<String> = keys.iter().map(|key| key_of(ROOT, key)).collect();
        if let Err(error) = within(REQUEST, ROOT, self.store.delete(&objects)).await {
            tracing::warn!(
                %error,
                "cannot delete the alert state of removed rule groups; it stays in the bucket: check the permission \
                 to delete objects"
            );
        }
    }
}
