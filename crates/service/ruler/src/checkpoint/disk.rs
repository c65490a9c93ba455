//! The checkpoint on the ruler's own disk, for a restart while the bucket is unavailable.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use tokio::{fs, sync::Mutex};

use super::{
    format::{encode, merge_into},
    table::Table,
};

/// The folder is shared with the tenants' queues, whose names never begin with a dot.
const FILE: &str = ".checkpoint-v1";

pub(super) struct Disk {
    /// Locked during a write.
    folder: Mutex<PathBuf>,
    table: Arc<Table>,
}

impl Disk {
    /// Merges the checkpoint in `folder`, if any, into `table`.
    pub(super) async fn open(folder: PathBuf, table: Arc<Table>) -> Self {
        let file = folder.join(FILE);
        if let Err(error) = read(&file, &table).await
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(
                file = %file.display(), %error,
                "cannot read the local checkpoint of alert state; using the copies in the object store and on other \
                 rulers"
            );
        }
        Self { folder: Mutex::new(folder), table }
    }

    /// Saves the table and returns its size in bytes. It is a spare copy with checksums, so it needs no sync.
    pub(super) async fn write(&self) -> io::Result<usize> {
        let folder = self.folder.lock().await;
        let body = encode(self.table.entries()).await?;
        let partial = folder.join(format!("{FILE}.partial"));
        fs::create_dir_all(&*folder).await?;
        fs::write(&partial, &body).await?;
        fs::rename(partial, folder.join(FILE)).await?;
        Ok(body.len())
    }
}

async fn read(file: &Path, table: &Arc<Table>) -> io::Result<()> {
    merge_into(table, fs::read(file).await?.into()).await.map(drop)
}
