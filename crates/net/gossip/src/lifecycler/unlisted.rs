//! The file `unlisted` beside the token file. It says that the bucket has no record of this ingester.
//!
//! At a cold start during an outage of the bucket, only the volume can tell that. A WAL with rows proves no record,
//! because it keeps the frames of other ingesters after a complete flush.

use super::LifecyclerConfig;
use skald_runtime::blocking;
use std::{fs, io::ErrorKind, path::PathBuf};

fn path(config: &LifecyclerConfig) -> Option<PathBuf> {
    config.tokens_file.as_ref().map(|tokens| tokens.with_file_name("unlisted"))
}

pub(super) async fn is_set(config: &LifecyclerConfig) -> bool {
    let Some(path) = path(config) else { return false };
    blocking(move || path.exists()).await.expect("file I/O does not panic")
}

/// Creates or removes the file. A full disk must not prevent a start or a stop, so a failure is only logged.
pub(super) async fn set(config: &LifecyclerConfig, is_unlisted: bool) {
    let Some(path) = path(config) else { return };
    let change = move || if is_unlisted { fs::File::create(path)?.sync_all() } else { fs::remove_file(path) };
    if let Err(error) = blocking(change).await.expect("file I/O does not panic")
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(
            %error,
            "cannot update the file `unlisted`, which says whether the bucket has this ingester's ring record; check \
             the WAL disk"
        );
    }
}
