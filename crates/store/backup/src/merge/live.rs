//! The running cluster as a restore sees it: its readable sections and its delete requests.

use std::{collections::BTreeSet, sync::Arc};

use skald_catalog::{
    CatalogError, Change, Content, DeleteChange, DeleteLedger, DeleteRequest, Entry, LogObject, Root, keys,
};
use skald_import::{Appender, Destination, ImportError};
use skald_segment::SectionEntry;

use super::selection::Selection;
use crate::{bucket::Bucket, error::Result, repository::Repository, undo};

/// Commits of one change. Each round of garbage collection in between costs one.
const COMMITS_MAX: usize = 4;

pub(super) struct Live {
    pub(super) bucket: Bucket,
    pub(super) appender: Appender,
    pub(super) content: Arc<Content>,
    /// The selected sections of unconsumed flushed objects. Folds drop the copies of rows that are flushed later.
    pub(super) unfolded: Vec<Entry>,
    /// Keys of the objects that are lost or damaged. Their rows do not count as present.
    pub(super) unreadable: BTreeSet<String>,
    ledger: DeleteLedger,
    /// The requests of the repository and of the backup's root.
    backed_up: DeleteLedger,
}

impl Live {
    pub(super) async fn open(destination: &Destination) -> Result<Self> {
        let bucket = Bucket::cluster(&destination.catalog);
        let mut appender = Appender::new(destination.clone());
        let content = appender.refresh().await?;
        let ledger = bucket.deletes().await?;
        let backed_up = DeleteLedger::default();
        Ok(Self { bucket, appender, content, unfolded: Vec::new(), unreadable: BTreeSet::new(), ledger, backed_up })
    }

    /// Reads the repository's delete requests, returns to the cluster those that it has lost, and cancels those in
    /// `undo`.
    pub(super) async fn carry_over_deletes(
        &mut self,
        repository: &Repository,
        backup: &Root,
        undo: &[String],
    ) -> Result<()> {
        let root = self.content.root().clone();
        let before = self.ledger.in_force(&root);
        self.backed_up = repository.bucket.deletes().await?;
        // The requests of another cluster apply only to the rows from there.
        if repository.belongs_to(&self.bucket).await? == Some(true) {
            self.ledger.merge(&self.backed_up);
        }
        self.backed_up.absorb(backup);
        let mut all = self.all_requests();
        all.absorb(&root);
        let mut deletes = vec![DeleteChange::Recheck];
        for request in undo::find_requests(&all, undo)? {
            self.ledger.cancel(&request);
            deletes.push(DeleteChange::Cancel(request.id()));
        }
        if undo.is_empty() && self.ledger.in_force(&root) == before {
            return Ok(());
        }
        self.bucket.save_deletes(&mut self.ledger).await?;
        self.commit(Change { deletes, ..Change::default() }).await
    }

    /// Reads the newest root.
    pub(super) async fn refresh(&mut self) -> Result<()> {
        self.content = self.appender.refresh().await?;
        let root = self.content.root();
        self.unfolded.retain(|entry| {
            keys::parse_log_key(&entry.object).is_some_and(|(writer, seq)| seq > root.consumed.get(&writer))
        });
        self.bucket.call(async || self.ledger.follow(&self.bucket.catalog, root).await).await
    }

    /// Reads each log as far as every reader can: up to its first gap, SEAL or unreadable directory.
    pub(super) async fn read_unfolded(&mut self, selection: &Selection) -> Result<()> {
        let catalog = &self.bucket.catalog;
        let root = self.content.root();
        self.unfolded.clear();
        let writers = self.bucket.call(async || catalog.writers().await).await?;
        for writer in writers.iter().filter(|writer| !root.ended.contains(*writer)) {
            for seq in root.consumed.get(writer) + 1.. {
                let read = self.bucket.call(async || match catalog.log_object(writer, seq).await {
                    Err(CatalogError::Segment { .. } | CatalogError::Format { .. }) => Ok(None),
                    Err(error) if error.is_not_served() => Ok(None),
                    outcome => outcome,
                });
                let Some(LogObject::Flushed(directory)) = read.await? else { break };
                let key: Arc<str> = keys::log_key(writer, seq).into();
                let selected = directory.sections.iter().filter(|section| selection.overlaps(section));
                self.unfolded.extend(selected.map(|section| Entry::new(key.clone(), section.clone())));
            }
        }
        Ok(())
    }

    /// The readable sections that may have rows of `section`.
    pub(super) fn overlapping(&self, section: &SectionEntry) -> Vec<Entry> {
        let tenant = &section.key.tenant;
        let end = section.tmax.saturating_add(1);
        let flushed =
            self.unfolded.iter().filter(|entry| entry.tenant() == tenant && entry.section.overlaps(section.tmin, end));
        let all = self.content.find(tenant, section.tmin..end).chain(flushed);
        all.filter(|entry| !self.unreadable.contains(&*entry.object)).cloned().collect()
    }

    /// The requests whose rows must be left out. The cluster applies its pending ones itself, unless they are
    /// cancelled.
    pub(super) fn requests_to_apply(&self) -> Vec<DeleteRequest> {
        let root = self.content.root();
        let own: BTreeSet<_> = self.ledger.in_force(root).iter().map(|delete| delete.request.id()).collect();
        let all = self.all_requests().in_force(root).into_iter().map(|delete| delete.request);
        all.filter(|request| !request.is_pending() || !own.contains(&request.id())).collect()
    }

    /// Commits a change that adds no sections.
    pub(super) async fn commit(&mut self, change: Change) -> Result<()> {
        for _ in 0..COMMITS_MAX {
            let is_committed = self.appender.commit(self.content.root(), change.clone(), |_| Ok(())).await?;
            self.refresh().await?;
            if is_committed {
                return Ok(());
            }
        }
        Err(ImportError::Stale("a compactor changed the same sections during the restore").into())
    }

    fn all_requests(&self) -> DeleteLedger {
        let mut all = self.ledger.clone();
        all.merge(&self.backed_up);
        all
    }
}
