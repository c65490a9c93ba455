//! Commits packs through the catalog's root protocol: steps I3 to I5 of `docs/format/import.md`.

use std::sync::Arc;

use skald_catalog::{Change, CommitId, Content, GRACE, RootCursor, RootOutcome, keys};
use skald_model::{LogPosition, imported};

use super::pack::Pack;
use crate::{
    context::Context,
    error::{ImportError, Result},
    ledger,
    retry::retry,
    snapshot::Target,
};

/// Uploads of one pack. Each round of garbage collection during an upload costs one, and rounds are an hour apart.
const UPLOADS_MAX: usize = 4;

/// Attempts to create a root. One is lost only if another process has committed.
const COMMITS_MAX: usize = 64;

pub(crate) struct Committer {
    context: Arc<Context>,
    cursor: RootCursor,
    /// This process as a source of sections, and its latest pack.
    position: LogPosition,
    /// Number of packs that are committed and recorded.
    pub(crate) commits: u64,
}

impl Committer {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        let destination = &context.destination;
        let cursor = RootCursor::new(destination.catalog.clone(), destination.monotonic.clone(), GRACE);
        let writer = imported::source(context.new_id() as u64);
        Self { context, cursor, position: LogPosition { writer, seq: 0 }, commits: 0 }
    }

    /// The content of the newest root.
    pub(crate) async fn refresh(&mut self) -> Result<Arc<Content>> {
        Ok(retry(async || self.cursor.refresh().await.cloned()).await?)
    }

    pub(super) fn next_position(&mut self) -> LogPosition {
        self.position.seq += 1;
        self.position.clone()
    }

    /// Makes the rows of `pack` visible, then records its parts in the ledger.
    pub(super) async fn commit(&mut self, day: i64, pack: &Pack) -> Result<()> {
        if !pack.sections.is_empty() {
            self.publish(pack).await?;
        }
        if !pack.record.is_empty() {
            ledger::write(&self.context, day, &pack.position.writer, pack.position.seq, &pack.record).await?;
            self.commits += 1;
        }
        Ok(())
    }

    async fn publish(&mut self, pack: &Pack) -> Result<()> {
        let context = self.context.clone();
        let catalog = &context.destination.catalog;
        for _ in 0..UPLOADS_MAX {
            // The root is read before the object exists, so a garbage collection that lists the object raises the floor
            // after this root.
            let prepared = self.refresh().await?;
            self.check(pack, &prepared)?;
            let key: Arc<str> = keys::segment_key(catalog.shard(), context.now(), context.new_id()).into();
            let upload = retry(async || catalog.store().put(&key, pack.object.clone()).await).await;
            upload.map_err(ImportError::destination)?;
            if self.create_root(pack, &prepared, Change { added: pack.entries(&key), ..Change::default() }).await? {
                return Ok(());
            }
        }
        Err(ImportError::Stale("garbage collection has overtaken every upload"))
    }

    /// Commits `change` on the newest root. Returns false if garbage collection may have taken its object.
    async fn create_root(&mut self, pack: &Pack, prepared: &Content, change: Change) -> Result<bool> {
        let context = self.context.clone();
        for _ in 0..COMMITS_MAX {
            let newest = self.refresh().await?;
            if !change.still_fits(prepared.root(), &newest) {
                return Ok(false);
            }
            self.check(pack, &newest)?;
            // Retries use the same base and commit id, so they recognise a root that an earlier attempt created.
            let (id, now) = (CommitId(context.new_id()), context.now());
            let outcome =
                retry(async || context.destination.catalog.commit(&newest, id, now, change.clone()).await).await?;
            if let RootOutcome::Committed(content) = outcome {
                // After a long pause, the create may have reused a generation that was collected meanwhile.
                if !self.cursor.is_fresh() {
                    return Err(ImportError::Stale("the process was paused during a commit"));
                }
                self.cursor.committed(content);
                return Ok(true);
            }
        }
        Err(ImportError::Stale("other processes have won every commit"))
    }

    /// Fails if `newest` has rows or finished delete requests that the pack should have been compared with.
    fn check(&self, pack: &Pack, newest: &Content) -> Result<()> {
        for target in pack.targets.values() {
            let mut finished = newest.root().deletes.iter().filter(|request| target.must_apply(request));
            if !finished.all(|request| target.finished_deletes.iter().any(|applied| applied.number == request.number)) {
                return Err(ImportError::Stale("a delete request of Skald's has finished"));
            }
            if target.shared_run.is_some() && self.has_new_rows(target, newest) {
                return Err(ImportError::Stale("Skald has received more lines of this day"));
            }
        }
        Ok(())
    }

    /// Compares sources instead of entries, because merges replace entries without adding rows.
    fn has_new_rows(&self, target: &Target, newest: &Content) -> bool {
        let (from, to) = target.times();
        let mut sources = newest.find(&target.key.tenant, from..to).flat_map(|entry| entry.section.sources.iter());
        let without_news = [self.position.writer.clone(), imported::compared_source()];
        sources.any(|(writer, seq)| !without_news.contains(writer) && seq > target.compared.get(writer))
    }
}
