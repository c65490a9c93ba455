//! A compactor's view of the catalog: the newest root and the logs above it, with refresh and commit.
//!
//! Labels such as C1 refer to the steps of the protocol in `docs/format/catalog.md`.

mod logs;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use futures::future::join;
use parking_lot::Mutex;
use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, LogObject, RootCursor, RootOutcome, UnfoldedItem, View, age, keys,
};
use skald_model::{CommitVector, Timestamp, Writer};
use skald_runtime::{Clock, MonotonicClock};

use crate::{
    config::CompactorConfig, division::Division, ids::RandomIds, metrics::CompactorMetrics, schedule::Schedule,
};

/// The catalog of one shard as one queue last read it.
///
/// Clones have views of their own. They share the suspects, and the cursor with its pages. So they commit in turn.
#[derive(Clone)]
pub(crate) struct CatalogState {
    catalog: Catalog,
    cursor: Arc<tokio::sync::Mutex<RootCursor>>,
    view: View,
    /// Writers with open logs. Their logs are polled even if no object has been seen yet.
    writers: BTreeSet<Writer>,
    /// Schedule for listing the registered writers.
    writers_probe: Schedule,
    /// Time at which each unfolded object was first seen.
    first_seen: HashMap<(Writer, u64), Duration>,
    /// The bucket's time of each unfolded object that was listed. Unlike `first_seen`, it outlasts a restart.
    written: HashMap<(Writer, u64), Timestamp>,
    /// Whether the logs have been listed since the start.
    has_listed_logs: bool,
    /// Objects on which a job has failed, until they are examined.
    suspects: Arc<Mutex<BTreeSet<String>>>,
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
        cursor: Arc<tokio::sync::Mutex<RootCursor>>,
        config: &CompactorConfig,
        wall_clock: Clock,
        clock: MonotonicClock,
        ids: RandomIds,
        metrics: CompactorMetrics,
    ) -> Self {
        let view = View::new(Arc::new(Content::genesis(catalog.shard())));
        Self {
            catalog,
            cursor,
            view,
            writers: BTreeSet::new(),
            writers_probe: Schedule::every(config.writers_probe),
            first_seen: HashMap::new(),
            written: HashMap::new(),
            has_listed_logs: false,
            suspects: Arc::default(),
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

    /// Whether the newest root that any queue has seen has loss records.
    pub(crate) async fn has_losses(&self) -> bool {
        !self.cursor.lock().await.content().root().losses.is_empty()
    }

    /// Generation of the newest root seen.
    pub(crate) fn generation(&self) -> u64 {
        self.view.root().generation
    }

    /// Writers whose logs have no SEAL.
    pub(crate) fn open_writers(&self) -> impl Iterator<Item = &Writer> {
        self.writers.iter().filter(|writer| !self.view.ended(writer))
    }

    /// Keeps the jobs away from `object` until it has been examined.
    pub(crate) fn suspect(&mut self, object: String) {
        self.suspects.lock().insert(object);
    }

    /// Ends the suspicion of `object`: it is intact, or the root has its record.
    pub(crate) fn acquit(&mut self, object: &str) {
        self.suspects.lock().remove(object);
    }

    pub(crate) fn is_suspect(&self, object: &str) -> bool {
        self.suspects.lock().contains(object)
    }

    /// The flushed and folded objects that are known or suspected to be damaged. Only healing reads them.
    pub(crate) fn damaged_objects(&self) -> BTreeSet<String> {
        let recorded = self.view.root().losses.iter().filter(|loss| !loss.state.is_settled());
        let losses = recorded.chain(self.view.lost().map(|(_, loss)| loss));
        let objects = losses.filter_map(|loss| loss.subject.object()).filter(|key| keys::holds_rows(key));
        objects.map(str::to_owned).chain(self.suspects.lock().clone()).collect()
    }

    /// Whether a damaged object keeps a log from being folded to its end.
    pub(crate) fn has_damaged_unfolded_object(&self) -> bool {
        !self.first_damaged().is_empty()
    }

    /// The first damaged object above `consumed` in each log that has one.
    fn first_damaged(&self) -> HashMap<Writer, u64> {
        let consumed = &self.view.root().consumed;
        let positions = self.damaged_objects().into_iter().rev().filter_map(|key| keys::parse_log_key(&key));
        positions.filter(|(writer, seq)| *seq > consumed.get(writer)).collect()
    }

    /// The log objects that a fold can take, with their sizes and ages.
    pub(crate) fn unfolded_items(&self) -> Vec<UnfoldedItem> {
        let now = self.clock.now();
        let wall_time = Timestamp(self.wall_clock.now_ns());
        let mut items = Vec::new();
        let first_damaged = self.first_damaged();
        for (writer, seq, object) in self.view.unfolded() {
            if first_damaged.get(writer).is_some_and(|&damaged| seq >= damaged) {
                continue;
            }
            let sections = object.iter().flat_map(|object| &object.directory.sections);
            let position = (writer.clone(), seq);
            let since_seen = self.first_seen.get(&position).map(|&at| now.saturating_sub(at));
            let since_written = self.written.get(&position).map(|&at| age(at, wall_time));
            items.push(UnfoldedItem {
                writer: writer.clone(),
                seq,
                bytes: sections.clone().map(|section| section.stored_bytes).sum(),
                streams: sections.map(|section| section.streams).max().unwrap_or(0),
                age: since_seen.max(since_written).unwrap_or_default(),
            });
        }
        items
    }

    /// C1: reads the log objects above the root. Only the leader reads the logs of
    /// other compactors too.
    ///
    /// `gossiped` has the watermarks seen in gossip. `list_writers` lists the registered writers even if not due.
    pub(crate) async fn observe(
        &mut self,
        division: &Division,
        gossiped: &CommitVector,
        list_writers: bool,
    ) -> Result<(), CatalogError> {
        let now = self.clock.now();
        let mut written = gossiped.clone();
        // Gateways also learn of objects from queriers.
        for (writer, seq) in self.damaged_objects().iter().filter_map(|key| keys::parse_log_key(key)) {
            written.raise(&writer, seq);
        }
        if list_writers || self.writers_probe.is_due(now) {
            let catalog = self.catalog.clone();
            let (registered, read) = join(catalog.writers(), self.read_logs(division, &written)).await;
            let mut new = registered?;
            new.retain(|writer| !self.view.ended(writer) && self.writers.insert(writer.clone()));
            self.writers_probe.restart(now);
            if new.is_empty() { read? } else { self.read_logs(division, &written).await? }
        } else {
            self.read_logs(division, &written).await?;
        }
        if !self.has_listed_logs {
            self.observe_listed(division).await?;
        }
        Ok(())
    }

    /// Lists the logs, and reads the objects behind gaps of which gossip knows nothing.
    pub(crate) async fn observe_listed(&mut self, division: &Division) -> Result<(), CatalogError> {
        let listed = self.catalog.list_logs(self.view.root()).await?;
        self.written = listed.written;
        if !self.view.gaps(&listed.watermarks).is_empty() {
            self.read_logs(division, &listed.watermarks).await?;
        }
        self.has_listed_logs = true;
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
        let content = self.cursor.lock().await.refresh().await?.clone();
        self.install(content.clone());
        Ok(content)
    }

    /// Saves the next refresh of any queue a round trip, if another compactor has seen the root of `generation`.
    pub(crate) async fn expect(&self, generation: u64) {
        self.cursor.lock().await.expect(generation);
    }

    /// Reads the newest root without borrowing the state, which has it after [`catch_up`](Self::catch_up).
    pub(crate) fn poll(&self) -> impl Future<Output = Result<(), CatalogError>> + use<> {
        let cursor = self.cursor.clone();
        async move { cursor.lock().await.refresh().await.map(drop) }
    }

    /// Takes the newest root that any queue has seen. Returns whether it is [fresh](RootCursor::is_fresh).
    pub(crate) async fn catch_up(&mut self) -> bool {
        let cursor = self.cursor.clone().lock_owned().await;
        self.install(cursor.content().clone());
        cursor.is_fresh()
    }

    /// Takes the newest root that any queue has seen, and refreshes it unless that was less than `age_max` ago.
    pub(crate) async fn follow(&mut self, age_max: Duration) -> Result<(), CatalogError> {
        let mut cursor = self.cursor.clone().lock_owned().await;
        if !cursor.is_confirmed_within(age_max) {
            cursor.refresh().await?;
        }
        self.install(cursor.content().clone());
        Ok(())
    }

    /// Like [`refresh`](Self::refresh), but by listing the roots.
    pub(crate) async fn list_roots(&mut self) -> Result<Arc<Content>, CatalogError> {
        self.cursor.lock().await.distrust();
        self.refresh().await
    }

    /// C3: commits `change`, which was prepared on `base`.
    ///
    /// If others committed in the meantime, retries on top of their root. Returns `false` if they took one of its
    /// inputs or the attempts run out. The objects written for the change are then garbage.
    pub(crate) async fn commit(&mut self, base: &Arc<Content>, change: Change) -> Result<bool, CatalogError> {
        self.commit_if(base, &change, &|newest| change.still_fits(base.root(), newest)).await
    }

    /// Like [`commit`](Self::commit), but `fits` decides whether the change is valid on a later root.
    pub(crate) async fn commit_if(
        &mut self,
        base: &Arc<Content>,
        change: &Change,
        fits: &(dyn Fn(&Content) -> bool + Sync),
    ) -> Result<bool, CatalogError> {
        let mut cursor = self.cursor.clone().lock_owned().await;
        let outcome =
            cursor.commit_if(change, &|newest| Arc::ptr_eq(newest, base) || fits(newest), &|| self.stamp()).await;
        self.install(cursor.content().clone());
        outcome
    }

    /// Makes one attempt to commit `change` as the generation after `parent`. Returns `false` if that is taken.
    pub(crate) async fn try_commit(&mut self, parent: &Content, change: Change) -> Result<bool, CatalogError> {
        let mut cursor = self.cursor.clone().lock_owned().await;
        if cursor.content().root().generation > parent.root().generation {
            return Ok(false);
        }
        let (id, now) = self.stamp();
        match self.catalog.commit(parent, id, now, change).await? {
            RootOutcome::Committed(content) => {
                cursor.committed(content.clone());
                self.install(content);
                Ok(true)
            }
            RootOutcome::Lost => Ok(false),
        }
    }

    fn stamp(&self) -> (CommitId, Timestamp) {
        (CommitId((self.ids)()), Timestamp(self.wall_clock.now_ns()))
    }

    fn install(&mut self, content: Arc<Content>) {
        if self.view.install(content) {
            let root = self.view.root();
            self.first_seen.retain(|(writer, seq), _| *seq > root.consumed.get(writer));
            self.written.retain(|(writer, seq), _| *seq > root.consumed.get(writer));
            self.metrics.generation.set(root.generation as i64);
            let pending = root.deletes.iter().filter(|request| request.is_pending()).count();
            self.metrics.delete_requests.set(pending as i64);
        }
    }

    pub(crate) fn report_unfolded(&self) {
        let now = self.clock.now();
        let oldest = self.first_seen.values().min().map_or(Duration::ZERO, |&at| now.saturating_sub(at));
        self.metrics.unfolded_age.set(oldest.as_secs() as i64);
        self.metrics.unfolded_objects.set(self.view.unfolded_size().0 as i64);
    }
}
