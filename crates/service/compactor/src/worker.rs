//! What one compactor knows, and how it learns that: roots, the logs above them, writers that are gone.
//!
//! What it does then stands in `folding`, `merging`, `expiry`, `purge` and `collect`, and how that is committed
//! in `commit`. The letters in comments are the steps of the protocol in `docs/format/catalog.md`.

use std::{
    collections::{BTreeSet, HashMap},
    path::Path,
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::{Absence, Catalog, CatalogError, Content, LogObject, RootCursor, TailItem, View};
use skald_memory::Memory;
use skald_model::{CommitVector, LogPosition, Timestamp, Writer};
use skald_runtime::{Clock, MonotonicClock};

use crate::{
    config::CompactorConfig,
    jobs::delete::Purge,
    jobs::expire::Expiry,
    jobs::gc::Collector,
    jobs::merge::AtRest,
    metrics::CompactorMetrics,
    rewrite::damage::Damage,
    rewrite::spool,
    rules::{LimitsOf, Rules},
    service::RandomIds,
};

/// Logs looked at at once: hides the latency of a bucket, and is far below its limits.
const LOG_READS_MAX: usize = 16;

/// The state of a compactor; owned by one task.
pub(crate) struct Worker {
    pub(crate) catalog: Catalog,
    pub(crate) config: CompactorConfig,
    /// Nanoseconds since the epoch; only names objects and dates roots.
    pub(crate) wall_clock: Clock,
    pub(crate) clock: MonotonicClock,
    pub(crate) ids: RandomIds,
    pub(crate) metrics: CompactorMetrics,
    /// Where packs lie until they are uploaded.
    pub(crate) directory: Option<Arc<Path>>,
    cursor: RootCursor,
    view: View,
    /// Writers heard of; their logs are looked at even while nothing of them is known.
    writers: BTreeSet<Writer>,
    listed_at: Option<Duration>,
    /// Since when objects of the tail are known.
    known_since: HashMap<(Writer, u64), Duration>,
    /// Writers out of the ring, by the heads of their logs.
    gone: Absence<Writer>,
    /// Forgotten ingesters and their logs, by the stamps of their records.
    forgotten: Absence<(String, Writer)>,
    pub(crate) collector: Collector,
    pub(crate) limits: LimitsOf,
    pub(crate) expiry: Expiry,
    pub(crate) purge: Purge,
    /// The bucket's time when it was last asked for.
    pub(crate) bucket_time: Timestamp,
    pub(crate) at_rest: Option<AtRest>,
    pub(crate) damage: Damage,
    /// The memory budget of the process.
    pub(crate) memory: Memory,
}

impl Worker {
    /// A worker that knows nothing yet.
    pub(crate) fn new(
        catalog: Catalog,
        config: CompactorConfig,
        wall_clock: Clock,
        clock: MonotonicClock,
        ids: RandomIds,
        metrics: CompactorMetrics,
        limits: LimitsOf,
    ) -> Self {
        let cursor = RootCursor::new(catalog.clone(), clock.clone(), config.grace);
        let view = View::new(cursor.content().clone());
        let directory = config.directory.as_deref().and_then(spool::prepare);
        Self {
            directory,
            catalog,
            config,
            wall_clock,
            clock,
            ids,
            metrics,
            cursor,
            view,
            writers: BTreeSet::new(),
            listed_at: None,
            known_since: HashMap::new(),
            gone: Absence::default(),
            forgotten: Absence::default(),
            collector: Collector::default(),
            limits,
            expiry: Expiry::default(),
            purge: Purge::default(),
            bucket_time: Timestamp::MIN,
            at_rest: None,
            damage: Damage::default(),
            memory: Memory::unlimited(),
        }
    }

    /// C1: the newest root, and all of every log above it. `heard` are writers known from gossip; with
    /// `list` the registered ones are listed even if they were a moment ago.
    pub(crate) async fn observe(&mut self, heard: &CommitVector, list: bool) -> Result<(), CatalogError> {
        self.refresh().await?;
        let now = self.clock.now();
        if list || self.is_due(self.listed_at, self.config.writers_probe) {
            self.writers.extend(self.catalog.writers().await?);
            self.listed_at = Some(now);
        }
        self.writers.extend(heard.iter().map(|(writer, _)| writer.clone()));
        self.writers.extend(self.view.writers());
        self.writers.retain(|writer| !self.view.ended(writer));
        let read = |writer: &Writer| read_log(self.catalog.clone(), writer.clone(), self.view.head(writer) + 1);
        let logs: Vec<_> = self.writers.iter().map(read).collect();
        let found: Vec<_> = stream::iter(logs).buffered(LOG_READS_MAX).try_collect().await?;
        for (writer, seq, object) in found.into_iter().flatten() {
            self.known_since.insert((writer.clone(), seq), now);
            self.view.insert(&writer, seq, object);
        }
        self.report_tail(now);
        Ok(())
    }

    /// S1: seals the logs of writers that are gone. `present` are those whose ingesters are in the ring.
    pub(crate) async fn seal(&mut self, present: &BTreeSet<Writer>) -> Result<(), CatalogError> {
        let gone = self.writers.iter().filter(|writer| !present.contains(writer) && !self.view.ended(writer));
        let heads = gone.map(|writer| (writer.clone(), self.view.head(writer)));
        for (writer, head) in self.gone.due(self.clock.now(), heads, self.config.seal_after) {
            if head == 0 {
                // Who never flushed anything may not have registered either.
                self.catalog.register_writer(&writer).await?;
            }
            let position = LogPosition { writer, seq: head + 1 };
            if self.catalog.seal_log(&position).await? {
                self.metrics.seals.inc();
                tracing::info!(writer = %position.writer, seq = position.seq, "sealed the log of a writer that is gone");
                self.known_since.insert((position.writer.clone(), position.seq), self.clock.now());
                self.view.insert(&position.writer, position.seq, LogObject::Seal);
            }
        }
        Ok(())
    }

    /// S2: those of `missed` whose log was sealed while they were gone, by name and the stamp of their record.
    ///
    /// A SEAL alone does not say that: whoever comes back under a sealed log takes rows until its next flush finds
    /// the SEAL, and may be gone again by then. So each record must have stood for as long as a log must before it is
    /// sealed.
    pub(crate) fn sealed_while_gone(
        &mut self,
        missed: impl IntoIterator<Item = ((String, Writer), u64)>,
    ) -> Vec<(String, u64)> {
        let still = self.forgotten.due(self.clock.now(), missed, self.config.seal_after);
        // Of a log without objects only the ring may know; from here on it is sealed as any other.
        self.writers.extend(still.iter().map(|((_, writer), _)| writer.clone()));
        let sealed = still.into_iter().filter(|((_, writer), _)| self.view.ended(writer));
        sealed.map(|((id, _), stamp)| (id, stamp)).collect()
    }

    /// Whether something that is done `every` so often, and was at `last`, is to be done again.
    pub(crate) fn is_due(&self, last: Option<Duration>, every: Duration) -> bool {
        last.is_none_or(|at| self.clock.now().saturating_sub(at) >= every)
    }

    /// What may be forgotten now.
    pub(crate) fn rules(&self) -> Rules {
        let root = self.view.root();
        Rules::new(&self.limits, &self.config, self.bucket_time, &root.deletes, root.generation)
    }

    /// The newest root there is.
    pub(crate) async fn refresh(&mut self) -> Result<Arc<Content>, CatalogError> {
        let content = self.cursor.refresh().await?.clone();
        self.adopt(content.clone());
        Ok(content)
    }

    /// The newest root generation known.
    pub(crate) fn generation(&self) -> u64 {
        self.view.root().generation
    }

    /// What it knows of the shard.
    pub(crate) fn view(&self) -> &View {
        &self.view
    }

    /// The newest content known.
    pub(crate) fn base(&self) -> Arc<Content> {
        self.view.content().clone()
    }

    /// Takes over what was just committed here.
    pub(crate) fn adopt_committed(&mut self, content: Arc<Content>) {
        self.cursor.committed(content.clone());
        self.adopt(content);
    }

    fn adopt(&mut self, content: Arc<Content>) {
        if self.view.adopt(content) {
            let consumed = self.view.root().consumed.clone();
            self.known_since.retain(|(writer, seq), _| *seq > consumed.get(writer));
            self.metrics.generation.set(self.generation() as i64);
            let pending = self.view.root().deletes.iter().filter(|request| request.is_pending()).count();
            self.metrics.delete_requests.set(pending as i64);
        }
    }

    /// The flushed objects that wait for a fold, and for how long.
    pub(crate) fn tail_items(&self) -> Vec<TailItem> {
        let now = self.clock.now();
        let item = |(writer, seq, object): (&Writer, u64, Option<&Arc<skald_catalog::TailObject>>)| TailItem {
            writer: writer.clone(),
            seq,
            bytes: object.map_or(0, |o| o.directory.sections.iter().map(|section| section.stored_bytes).sum()),
            age: self.known_since.get(&(writer.clone(), seq)).map_or(Duration::ZERO, |&at| now.saturating_sub(at)),
        };
        self.view.tail().map(item).collect()
    }

    fn report_tail(&self, now: Duration) {
        let oldest = self.known_since.values().min().map_or(Duration::ZERO, |&at| now.saturating_sub(at));
        self.metrics.tail_age.set(oldest.as_secs() as i64);
        self.metrics.tail_objects.set(self.view.tail_size().0 as i64);
    }
}

/// Everything of a log from `seq` on.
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
