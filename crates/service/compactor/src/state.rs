//! A compactor's view of the catalog: the newest root and the logs above it, with refresh and commit.
//!
//! Labels such as C1 refer to the steps of the protocol in `docs/format/catalog.md`.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, LogObject, RootCursor, RootOutcome, TailItem, View,
};
use skald_model::{CommitVector, Timestamp, Writer};
use skald_runtime::{Clock, MonotonicClock};

use crate::{config::CompactorConfig, ids::RandomIds, metrics::CompactorMetrics, schedule::Schedule};

/// Concurrent log reads. Hides the bucket's latency and stays far below its limits.
const LOG_READS_MAX: usize = 16;

/// Commit attempts when others commit concurrently. An attempt is quick; the work before it may have taken minutes.
const COMMITS_MAX: usize = 8;

/// The catalog of one shard as last read. Owned by one task.
pub(crate) struct CatalogState {
    catalog: Catalog,
    cursor: RootCursor,
    view: View,
    /// Writers with open logs. Their logs are polled even if no object has been seen yet.
    writers: BTreeSet<Writer>,
    /// Schedule for listing the registered writers.
    writers_probe: Schedule,
    /// Time at which each object of the tail was first seen.
    first_seen: HashMap<(Writer, u64), Duration>,
    /// Dates the roots.
    wall_clock: Clock,
    clock: MonotonicClock,
    ids: RandomIds,
    metrics: CompactorMetrics,
}

impl CatalogState {
    /// Creates an empty state without reading the bucket.
    pub(crate) fn new(
        catalog: Catalog,
        config: &CompactorConfig,
        wall_clock: Clock,
        clock: MonotonicClock,
        ids: RandomIds,
        metrics: CompactorMetrics,
    ) -> Self {
        let cursor = RootCursor::new(catalog.clone(), clock.clone(), config.grace);
        let view = View::new(cursor.content().clone());
        Self {
            catalog,
            cursor,
            view,
            writers: BTreeSet::new(),
            writers_probe: Schedule::every(config.writers_probe),
            first_seen: HashMap::new(),
            wall_clock,
            clock,
            ids,
            metrics,
        }
    }

    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    pub(crate) fn view(&self) -> &View {
        &self.view
    }

    /// Content of the newest root seen.
    pub(crate) fn content(&self) -> Arc<Content> {
        self.view.content().clone()
    }

    /// Generation of the newest root seen.
    pub(crate) fn generation(&self) -> u64 {
        self.view.root().generation
    }

    /// Writers whose logs have no SEAL.
    pub(crate) fn open_writers(&self) -> impl Iterator<Item = &Writer> {
        self.writers.iter().filter(|writer| !self.view.ended(writer))
    }

    /// The log objects that wait for a fold, with their sizes and ages.
    pub(crate) fn tail_items(&self) -> Vec<TailItem> {
        let now = self.clock.now();
        let mut items = Vec::new();
        for (writer, seq, object) in self.view.tail() {
            let sections = object.iter().flat_map(|object| &object.directory.sections);
            let first_seen = self.first_seen.get(&(writer.clone(), seq));
            items.push(TailItem {
                writer: writer.clone(),
                seq,
                bytes: sections.map(|section| section.stored_bytes).sum(),
                age: first_seen.map_or(Duration::ZERO, |&at| now.saturating_sub(at)),
            });
        }
        items
    }

    /// C1: reads the newest root and all log objects above it.
    ///
    /// `gossiped` names the writers seen in gossip. `list_writers` lists the registered writers even if not due.
    pub(crate) async fn observe(&mut self, gossiped: &CommitVector, list_writers: bool) -> Result<(), CatalogError> {
        self.refresh().await?;
        let now = self.clock.now();
        if list_writers || self.writers_probe.is_due(now) {
            self.writers.extend(self.catalog.writers().await?);
            self.writers_probe.restart(now);
        }
        self.writers.extend(gossiped.iter().map(|(writer, _)| writer.clone()));
        self.writers.extend(self.view.writers());
        self.writers.retain(|writer| !self.view.ended(writer));
        let mut reads = Vec::new();
        for writer in &self.writers {
            reads.push(read_log(self.catalog.clone(), writer.clone(), self.view.head(writer) + 1));
        }
        let logs: Vec<_> = stream::iter(reads).buffered(LOG_READS_MAX).try_collect().await?;
        for (writer, seq, object) in logs.into_iter().flatten() {
            self.insert(&writer, seq, object, now);
        }
        self.report_tail(now);
        Ok(())
    }

    /// Adds writers whose logs the next [`observe`](Self::observe) polls.
    pub(crate) fn add_writers(&mut self, writers: impl IntoIterator<Item = Writer>) {
        self.writers.extend(writers);
    }

    /// Adds a log object that was first seen at `now`.
    pub(crate) fn insert(&mut self, writer: &Writer, seq: u64, object: LogObject, now: Duration) {
        self.first_seen.insert((writer.clone(), seq), now);
        self.view.insert(writer, seq, object);
    }

    /// Reads the newest root and returns its content.
    pub(crate) async fn refresh(&mut self) -> Result<Arc<Content>, CatalogError> {
        let content = self.cursor.refresh().await?.clone();
        self.adopt(content.clone());
        Ok(content)
    }

    /// C3: commits `change`, which was prepared on `base`.
    ///
    /// If others committed in the meantime, retries on top of their root. Returns `false` if they took one of its
    /// inputs or the attempts run out. The objects written for the change are then garbage.
    pub(crate) async fn commit(&mut self, base: &Arc<Content>, change: Change) -> Result<bool, CatalogError> {
        let mut parent = Arc::clone(base);
        for _ in 0..COMMITS_MAX {
            if self.try_commit(&parent, change.clone()).await? {
                return Ok(true);
            }
            parent = self.refresh().await?;
            if !change.still_fits(base.root(), &parent) {
                return Ok(false);
            }
        }
        Ok(false)
    }

    /// Makes one attempt to commit `change` as the generation after `parent`. Returns `false` if that is taken.
    pub(crate) async fn try_commit(&mut self, parent: &Content, change: Change) -> Result<bool, CatalogError> {
        let now = Timestamp(self.wall_clock.now_ns());
        match self.catalog.commit(parent, CommitId((self.ids)()), now, change).await? {
            RootOutcome::Committed(content) => {
                self.cursor.committed(content.clone());
                self.adopt(content);
                Ok(true)
            }
            RootOutcome::Lost => Ok(false),
        }
    }

    fn adopt(&mut self, content: Arc<Content>) {
        if self.view.adopt(content) {
            let root = self.view.root();
            self.first_seen.retain(|(writer, seq), _| *seq > root.consumed.get(writer));
            self.metrics.generation.set(root.generation as i64);
            let pending = root.deletes.iter().filter(|request| request.is_pending()).count();
            self.metrics.delete_requests.set(pending as i64);
        }
    }

    fn report_tail(&self, now: Duration) {
        let oldest = self.first_seen.values().min().map_or(Duration::ZERO, |&at| now.saturating_sub(at));
        self.metrics.tail_age.set(oldest.as_secs() as i64);
        self.metrics.tail_objects.set(self.view.tail_size().0 as i64);
    }
}

/// Reads the objects of a log from `seq` to its end.
async fn read_log(
    catalog: Catalog,
    writer: Writer,
    mut seq: u64,
) -> Result<Vec<(Writer, u64, LogObject)>, CatalogError> {
    let mut found = Vec::new();
    while let Some(object) = catalog.log_object(&writer, seq).await? {
        let seal = matches!(object, LogObject::Seal);
        found.push((writer.clone(), seq, object));
        if seal {
            break;
        }
        seq += 1;
    }
    Ok(found)
}
