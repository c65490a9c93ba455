//! The directory or bucket that holds the backups of one cluster. Every read and write is verified.

use std::{
    collections::{HashMap, HashSet},
    num::NonZeroUsize,
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::{BlobMeta, BlobStore, OBJECT_BYTES_MAX};
use skald_catalog::{Catalog, CatalogError, Content, Root, SHARD_ZERO, decode_page, keys};
use skald_runtime::blocking;

use crate::{
    bucket::Bucket,
    error::{BackupError, Result},
    manifest::{DATA_PREFIX, Fault, Manifest, ObjectCopy, decode_parts, encode_parts},
    progress::Progress,
};

const MANIFESTS_PREFIX: &str = "backup/manifests/";

/// Holds the id of the cluster that the backups belong to.
const OWNER_KEY: &str = "backup/cluster";

/// The backups of one cluster.
pub struct Repository {
    pub(crate) bucket: Bucket,
    /// Objects in transfer at a time. Each is in memory in full.
    pub(crate) concurrency: usize,
    pub(crate) progress: Arc<dyn Progress>,
    /// Size above which a manifest is stored in parts.
    pub(crate) manifest_bytes_max: usize,
}

/// The key of the manifest of backup `id`.
pub(crate) fn manifest_key(id: &str) -> String {
    format!("{MANIFESTS_PREFIX}{id}")
}

impl Repository {
    /// The repository in `store`. Makes no request.
    pub fn new(store: Arc<dyn BlobStore>, concurrency: NonZeroUsize, progress: Arc<dyn Progress>) -> Self {
        Self {
            bucket: Bucket::repository(Catalog::new(store, SHARD_ZERO)),
            concurrency: concurrency.get(),
            progress,
            manifest_bytes_max: OBJECT_BYTES_MAX as usize,
        }
    }

    /// The ids of all backups, oldest first.
    ///
    /// # Errors
    /// If the repository fails.
    pub async fn ids(&self) -> Result<Vec<String>> {
        let listed = self.list_manifests().await?;
        Ok(listed.iter().map(|meta| meta.key[MANIFESTS_PREFIX.len()..].to_owned()).collect())
    }

    /// Checks that backup `id` exists and returns it, or without one the newest.
    ///
    /// # Errors
    /// If there is no such backup.
    pub async fn resolve(&self, id: Option<&str>) -> Result<String> {
        let found = self.ids().await?.into_iter().rfind(|known| id.is_none_or(|id| id == known));
        found.ok_or_else(|| {
            BackupError::Refused(match id {
                Some(id) => format!("the repository has no backup {id}: see `skaldctl backup list`"),
                None => "the repository has no backup: check --repo or --repo-config".to_owned(),
            })
        })
    }

    /// Reads the manifest of backup `id`.
    ///
    /// # Errors
    /// [`BackupError::Damaged`] if it cannot be decoded.
    pub async fn manifest(&self, id: &str) -> Result<Manifest> {
        Ok(self.manifest_and_parts(id).await?.0)
    }

    /// Reads the manifest of backup `id`, with the copies that hold its parts if it has any.
    pub(crate) async fn manifest_and_parts(&self, id: &str) -> Result<(Manifest, Vec<ObjectCopy>)> {
        let key = manifest_key(id);
        let Some(mut bytes) = self.bucket.get(&key).await? else {
            return Err(BackupError::Damaged { key, problem: "is missing" });
        };
        let stored = bytes.clone();
        let parts = blocking(move || decode_parts(&stored)).await?.unwrap_or_default();
        if !parts.is_empty() {
            let mut joined = Vec::new();
            for part in &parts {
                joined.extend_from_slice(&self.read(part).await?);
            }
            bytes = joined.into();
        }
        let decoded = blocking(move || Manifest::decode(&bytes)).await?;
        Ok((decoded.map_err(|problem| BackupError::Damaged { key, problem })?, parts))
    }

    /// Writes the parts of `manifest` as copies, if it is too large for one object. Returns the object to store under
    /// the manifest's key, and the parts.
    pub(crate) async fn write_parts(&self, manifest: &Manifest) -> Result<(Bytes, Vec<ObjectCopy>)> {
        let bytes = manifest.encode();
        if bytes.len() <= self.manifest_bytes_max {
            return Ok((bytes, Vec::new()));
        }
        let mut parts = Vec::new();
        for body in bytes.chunks(self.manifest_bytes_max).map(|chunk| bytes.slice_ref(chunk)) {
            let part = identify(ObjectCopy::UNNAMED, &body).await?;
            self.write(&part, body).await?;
            parts.push(part);
        }
        Ok((encode_parts(&parts), parts))
    }

    /// Reads the copies of `manifest` and returns the damaged ones. Skips the `intact` keys, and adds to them.
    ///
    /// # Errors
    /// If the repository fails.
    pub async fn verify(&self, manifest: &Manifest, intact: &mut HashSet<String>) -> Result<Vec<Fault>> {
        let unread: Vec<_> = manifest.objects.iter().filter(|(_, copy)| !intact.contains(&copy.key())).collect();
        self.progress.begin("verifying", unread.iter().map(|(_, copy)| copy.size).sum());
        let reads = stream::iter(unread).map(async |(key, copy)| (copy, self.read_object(key, copy).await));
        let mut reads = reads.buffered(self.concurrency);
        let mut faults = Vec::new();
        while let Some((copy, read)) = reads.next().await {
            self.progress.advance(copy.size);
            match read? {
                Ok(_) => _ = intact.insert(copy.key()),
                Err(fault) => faults.push(fault),
            }
        }
        Ok(faults)
    }

    pub(crate) async fn list_manifests(&self) -> Result<Vec<BlobMeta>> {
        self.bucket.list(MANIFESTS_PREFIX).await
    }

    /// The copies that have their full size, by name.
    pub(crate) async fn copies(&self) -> Result<HashMap<String, HashSet<ObjectCopy>>> {
        let mut copies: HashMap<_, HashSet<_>> = HashMap::new();
        for meta in self.bucket.list(DATA_PREFIX).await? {
            if let Some(copy) = ObjectCopy::parse(&meta.key).filter(|copy| copy.size == meta.size) {
                copies.entry(copy.name.clone()).or_default().insert(copy);
            }
        }
        Ok(copies)
    }

    /// Reads a copy and checks its hash.
    pub(crate) async fn read(&self, copy: &ObjectCopy) -> Result<Bytes> {
        let key = copy.key();
        let Some(body) = self.bucket.get(&key).await? else {
            return Err(BackupError::Damaged { key, problem: "is missing" });
        };
        if identify(&copy.name, &body).await? != *copy {
            return Err(BackupError::Damaged { key, problem: "is damaged" });
        }
        Ok(body)
    }

    /// Reads the copy of the cluster's object `key`, for a caller that goes on after damage.
    pub(crate) async fn read_object(&self, key: &str, copy: &ObjectCopy) -> Result<Result<Bytes, Fault>> {
        let problem = match self.read(copy).await {
            Err(BackupError::Damaged { problem, .. }) => problem,
            Err(error) if error.is_not_served() => "cannot be read at the moment; try again later",
            outcome => return outcome.map(Ok),
        };
        Ok(Err(Fault { key: key.to_owned(), reason: format!("its copy in the repository {problem}") }))
    }

    /// Writes a copy and reads it back.
    pub(crate) async fn write(&self, copy: &ObjectCopy, body: Bytes) -> Result<()> {
        self.bucket.put_long_lived(&copy.key(), body).await?;
        let read = self.read(copy).await;
        if matches!(read, Err(BackupError::Damaged { .. })) {
            // The next backup would rely on it.
            self.bucket.delete(&copy.key()).await?;
        }
        read.map(drop)
    }

    /// Reads the root and the pages of a backup.
    pub(crate) async fn content(&self, manifest: &Manifest) -> Result<Content> {
        if manifest.generation == 0 {
            return Ok(Content::genesis(SHARD_ZERO));
        }
        let key = keys::root_key(SHARD_ZERO, manifest.generation);
        let root = Root::decode(&self.read_listed(manifest, &key).await?);
        let root = root.map_err(|source| BackupError::Repository(CatalogError::Format { key, source }))?;
        let reads = stream::iter(&root.pages).map(async |page| {
            let key = keys::page_key(SHARD_ZERO, page.hash);
            let table = decode_page(page, &self.read_listed(manifest, &key).await?);
            table.map(Arc::new).map_err(|source| BackupError::Repository(CatalogError::Format { key, source }))
        });
        let pages = reads.buffered(self.concurrency).try_collect().await?;
        Ok(Content::new(Arc::new(root), pages))
    }

    async fn read_listed(&self, manifest: &Manifest, key: &str) -> Result<Bytes> {
        let copy = manifest.objects.get(key);
        self.read(copy.ok_or_else(|| BackupError::Damaged { key: key.to_owned(), problem: "is missing" })?).await
    }

    /// Whether the backups are those of `cluster`. `None` if either side has no cluster id.
    pub(crate) async fn belongs_to(&self, cluster: &Bucket) -> Result<Option<bool>> {
        Ok(self.bucket.get(OWNER_KEY).await?.zip(id_of(cluster).await?).map(|(owner, id)| owner == id))
    }

    /// Reserves the repository for `cluster`. Two clusters would apply each other's delete requests.
    pub(crate) async fn claim(&self, cluster: &Bucket) -> Result<()> {
        if let Some(key) = self.bucket.trace_of_cluster().await? {
            return Err(BackupError::Refused(format!(
                "the repository is a cluster's bucket (it has {key}): name another one"
            )));
        }
        match (self.belongs_to(cluster).await?, id_of(cluster).await?) {
            (Some(false), _) => Err(BackupError::Refused(format!(
                "the repository holds the backups of another cluster ({OWNER_KEY} differs): name another one"
            ))),
            (None, Some(id)) => self.bucket.put(OWNER_KEY, id).await,
            _ => Ok(()),
        }
    }
}

async fn id_of(cluster: &Bucket) -> Result<Option<Bytes>> {
    let id = cluster.call(async || cluster.catalog.cluster_id().await).await?;
    Ok(id.map(|id| format!("{id}\n").into()))
}

/// The copy that `body` is stored as under `name`.
pub(crate) async fn identify(name: &str, body: &Bytes) -> Result<ObjectCopy> {
    let name = name.to_owned();
    let body = body.clone();
    Ok(blocking(move || ObjectCopy::of(name, &body)).await?)
}
