//! The selected part of a backup.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt, stream};
use skald_catalog::{CatalogError, Root, keys};
use skald_model::{CommitVector, imported};
use skald_segment::SectionEntry;

use super::selection::Selection;
use crate::{
    error::Result,
    manifest::{Fault, Manifest, ObjectCopy},
    repository::Repository,
};

pub(super) struct Source {
    pub(super) manifest: Manifest,
    pub(super) root: Arc<Root>,
    /// The selected sections of each object that has a copy.
    pub(super) sections: BTreeMap<String, Vec<SectionEntry>>,
    /// The objects that may have selected rows and cannot be read.
    pub(super) faults: Vec<Fault>,
    /// The positions of logs, imports and restores whose rows are in the backup.
    covers: CommitVector,
}

impl Source {
    pub(super) async fn open(repository: &Repository, id: &str, selection: &Selection) -> Result<Self> {
        let manifest = repository.manifest(id).await?;
        let content = repository.content(&manifest).await?;
        let root = content.root().clone();
        let mut covers = root.consumed.clone();
        let mut sections: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in content.entries() {
            covers.merge(&entry.section.sources);
            if selection.overlaps(&entry.section) {
                sections.entry(entry.object.to_string()).or_default().push(entry.section.clone());
            }
        }
        let mut faults = manifest.faults.clone();
        faults.retain(|fault| sections.contains_key(&fault.key) || fault.key.starts_with(keys::LOGS_PREFIX));
        sections.retain(|key, _| manifest.objects.contains_key(key));

        let mut source = Self { manifest, root, sections, faults, covers };
        source.read_unfolded(repository, selection).await?;
        Ok(source)
    }

    /// Whether the backup was taken after all rows of the cluster's `section` had reached the bucket.
    pub(super) fn covers(&self, section: &SectionEntry) -> bool {
        let without_rows = imported::compared_source();
        section.sources.iter().all(|(writer, seq)| *writer == without_rows || seq <= self.covers.get(writer))
    }

    async fn read_unfolded(&mut self, repository: &Repository, selection: &Selection) -> Result<()> {
        let mut unfolded = Vec::new();
        for (key, copy) in &self.manifest.objects {
            if let Some((writer, seq)) =
                keys::parse_log_key(key).filter(|(writer, seq)| *seq > self.root.consumed.get(writer))
            {
                self.covers.raise(&writer, seq);
                unfolded.push((key, copy));
            }
        }
        let reads = stream::iter(unfolded).map(async |(key, copy)| (key, read_sections(repository, key, copy).await));
        let mut reads = reads.buffered(repository.concurrency);
        while let Some((key, read)) = reads.next().await {
            match read? {
                Ok(all) => {
                    for section in all.into_iter().filter(|section| selection.overlaps(section)) {
                        self.sections.entry(key.clone()).or_default().push(section);
                    }
                }
                Err(fault) => self.faults.push(fault),
            }
        }
        Ok(())
    }
}

/// Reads the directory in the copy of the flushed object `key`.
async fn read_sections(
    repository: &Repository,
    key: &str,
    copy: &ObjectCopy,
) -> Result<Result<Vec<SectionEntry>, Fault>> {
    let bucket = &repository.bucket;
    let read = bucket.call(async || match bucket.catalog.directory(&copy.key()).await {
        Err(CatalogError::Segment { .. } | CatalogError::Format { .. }) => Ok(None),
        outcome => outcome,
    });
    match read.await {
        Ok(Some(directory)) => Ok(Ok(directory.sections.clone())),
        Err(error) if error.is_not_served() => Ok(Err(Fault { key: key.to_owned(), reason: error.to_string() })),
        Err(error) => Err(error),
        // An intact copy is then a SEAL, or among the manifest's faults.
        Ok(None) => Ok(repository.read_object(key, copy).await?.map(|_| Vec::new())),
    }
}
