//! The context shared by all jobs, and their common last steps: rewrite, then commit.

use std::sync::Arc;

use skald_blob::BlobError;
use skald_catalog::{Change, Content, DeleteChange, DeleteLedger, Entry, EntryKey, keys};
use skald_model::Timestamp;
use skald_runtime::{Clock, MonotonicClock};
use skald_server::Workers;
use skald_wire::api::{ClientFactory, CompactorApi};
use tokio::sync::RwLock;

use crate::{
    config::CompactorConfig,
    deletions::Deletions,
    disk::{DiskPolicy, DiskSpace},
    division::Division,
    error::CompactError,
    inspect::{Damage, inspect},
    metrics::CompactorMetrics,
    recorder::Recorder,
    rewrite::{Group, Rewriter},
    rule_sets::RuleSets,
    rules::{LimitsOf, Rules},
    sizes::Sizes,
    state::CatalogState,
    summary::FoldSummary,
    time::{Now, TrustedClock},
};

/// A merge takes about 1 kB for each stream, and may take half of the memory for them.
const MEMORY_PER_MERGED_STREAM: u64 = 2048;

/// State and services that a queue lends to its running job.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) state: CatalogState,
    pub(crate) division: Division,
    pub(crate) compactors: ClientFactory<dyn CompactorApi>,
    pub(crate) sizes: Sizes,
    pub(crate) deletes: DeleteLedger,
    pub(crate) deletions: Deletions,
    pub(crate) rewriter: Rewriter,
    pub(crate) workers: Workers,
    /// Held for reading while a job has output that no root references yet.
    pub(crate) rewriting: Arc<RwLock<()>>,
    /// The settings, with jobs no larger than the disk of a filesystem store allows.
    pub(crate) config: CompactorConfig,
    /// The settings as they were given.
    pub(crate) configured: Arc<CompactorConfig>,
    pub(crate) limits: LimitsOf,
    pub(crate) rule_sets: RuleSets,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) metrics: CompactorMetrics,
    /// Used for object keys and merge plans, never for expiry.
    pub(crate) wall_clock: Clock,
    pub(crate) clock: MonotonicClock,
    /// The trusted time as last read. Decides which rows have expired and which delete requests are due.
    pub(crate) bucket_time: Timestamp,
    pub(crate) time: TrustedClock,
}

impl Context {
    /// Takes the last reading of any queue, and fits the next job to the memory and the disk.
    pub(crate) async fn begin_job(&mut self) {
        self.bucket_time = self.time.last().trusted;
        let streams_max = self.rewriter.memory_limit() / MEMORY_PER_MERGED_STREAM;
        self.config.merge.group_streams_max = self.configured.merge.group_streams_max.min(streams_max);
        if let Some(disk) = self.sizes.disk().await {
            self.fit_jobs_to(disk);
        }
    }

    pub(super) fn fit_jobs_to(&mut self, disk: DiskSpace) {
        self.config.policy.job_bytes_max = self.configured.policy.job_bytes_max.min(disk.job_bytes_max());
        self.config.merge.job_bytes_max = self.configured.merge.job_bytes_max.min(disk.job_bytes_max());
    }

    /// How full the disk may get. Its limit applies only if retention is enabled.
    pub(super) fn disk_policy(&self) -> DiskPolicy {
        let policy = self.sizes.disk_policy;
        if self.config.retention_enabled { policy } else { DiskPolicy { limit: 0, ..policy } }
    }

    /// Reads the trusted time, stores it and returns it.
    pub(super) async fn refresh_bucket_time(&mut self) -> Result<Timestamp, CompactError> {
        self.bucket_time = self.time.read().await?.trusted;
        self.time.note_requests(&self.state.view().root().deletes);
        Ok(self.bucket_time)
    }

    /// The last reading of the bucket's clock, with the trusted time of this job.
    pub(super) fn now(&self) -> Now {
        Now { trusted: self.bucket_time, ..self.time.last() }
    }

    /// Reads the records of delete requests that the current root needs.
    pub(super) async fn follow_deletes(&mut self) -> Result<(), CompactError> {
        Ok(self.deletes.follow(self.state.catalog(), self.state.view().root()).await?)
    }

    /// The current retention rules and delete requests.
    pub(super) fn rules(&self) -> Rules {
        let root = self.state.view().root();
        Rules::new(
            &self.limits,
            &self.rule_sets,
            &self.config,
            self.now(),
            self.deletes.in_force(root),
            root.clone(),
            self.deletions.clone(),
        )
    }

    pub(super) fn flushed_sections(&self) -> impl Iterator<Item = Entry> {
        let objects = self.state.view().unfolded().filter_map(|(_, _, object)| object);
        objects
            .flat_map(|object| object.directory.sections.iter().map(|section| Entry::flushed(&object.object, section)))
    }

    /// The folded and the flushed sections.
    pub(super) fn stored_sections(&self) -> Vec<Entry> {
        self.state.view().content().entries().cloned().chain(self.flushed_sections()).collect()
    }

    /// Finds the damage to the sections `entries` of `object`, within the memory of a job.
    pub(super) async fn inspect(&self, object: &str, entries: &[Entry]) -> Result<Option<Damage>, CompactError> {
        let _memory = self.rewriter.reserve_memory().await;
        inspect(&**self.state.catalog().store(), object, entries).await
    }

    /// Fails if the output of `groups` would fill the disk of a filesystem store, and so stop pushes and commits.
    async fn check_room(&self, groups: &[Group], rules: &Rules) -> Result<(), CompactError> {
        let Some(disk) = self.sizes.disk().await else { return Ok(()) };
        let needed = rules.kept_bytes(groups.iter().flat_map(|group| &group.inputs).map(|input| &input.section));
        if disk.has_room_for(needed) {
            return Ok(());
        }
        let reason = format!("a job would rewrite {needed} bytes, and the disk has only {} left", disk.free_bytes());
        Err(BlobError::Full { key: keys::all_segments_prefix(self.state.catalog().shard()), reason }.into())
    }

    /// C2 and C3: rewrites `groups` into packs dated `created`, and commits them together with `change`.
    ///
    /// `change` must have been planned on the current state. The caller adds the summary to the metrics.
    pub(super) async fn rewrite_and_commit(
        &mut self,
        groups: Vec<Group>,
        change: Change,
        created: Timestamp,
    ) -> Result<FoldSummary, CompactError> {
        Ok(Box::pin(self.replace(groups, change, created)).await?.0)
    }

    /// Like [`rewrite_and_commit`](Self::rewrite_and_commit), but also returns the keys of the new entries.
    pub(super) async fn replace(
        &mut self,
        mut groups: Vec<Group>,
        mut change: Change,
        created: Timestamp,
    ) -> Result<(FoldSummary, Vec<EntryKey>), CompactError> {
        let _rewriting = self.rewriting.clone().read_owned().await;
        if self.config.retention_enabled && !groups.is_empty() {
            // The clock may have gone back since its last reading, and the rows may have arrived after that.
            self.bucket_time = self.bucket_time.min(self.time.read().await?.trusted);
        }
        self.follow_deletes().await?;
        let base = self.state.content();
        let damaged = self.state.damaged_objects();
        groups.iter_mut().for_each(|group| group.ignore_imports_in(&damaged));
        let rules = self.rules();
        self.check_room(&groups, &rules).await?;
        // Parts wait behind the helpers' own merges, which a fold or a repair must not.
        let may_wait = change.consumed.is_empty() && change.losses.is_empty();
        let helpers = if may_wait {
            self.division.peers.iter().map(|peer| (self.compactors)(peer)).collect()
        } else {
            Vec::new()
        };
        let output = self.rewriter.rewrite(groups, &rules, created, &helpers).await?;
        if !change.consumed.is_empty()
            && let Some(request) = rules.renewal()
        {
            // The output may have deleted rows. Each request needs a commit of its own, so the job starts over.
            self.state.commit(&base, Change { deletes: vec![DeleteChange::Add(request)], ..Change::default() }).await?;
            return Ok((
                FoldSummary { lost: 1, generation: self.state.generation(), ..FoldSummary::default() },
                Vec::new(),
            ));
        }
        let summary = FoldSummary {
            sections: output.entries.len() as u64,
            rows: output.rows.read,
            adopted_rows: output.rows.adopted,
            duplicates: output.rows.duplicates,
            expired_rows: output.rows.dropped - output.removed.rows(),
            deleted_rows: output.removed.rows(),
            written_bytes: output.bytes,
            ..FoldSummary::default()
        };
        change.deletes.extend(output.removed.changes());
        change.added = output.entries;
        let committed = self.state.commit_if(&base, &change, &|newest| fits(&change, &base, newest)).await?;
        let summary = FoldSummary { lost: u64::from(!committed), generation: self.state.generation(), ..summary };
        Ok((summary, change.added.iter().map(Entry::key).collect()))
    }
}

/// The state of a loss depends on all other losses, which other compactors may have recorded meanwhile.
fn fits(change: &Change, base: &Content, newest: &Content) -> bool {
    if change.added.is_empty() && change.consumed.is_empty() && change.deletes.is_empty() && change.losses.is_empty() {
        // An expiry has no output that a garbage collection could have deleted.
        let is_recovered = newest.root().is_recovered() || newest.root().losses != base.root().losses;
        if !is_recovered && change.removed.iter().all(|key| newest.contains(key)) {
            return true;
        }
    }
    change.still_fits(base.root(), newest) && (change.losses.is_empty() || newest.root().losses == base.root().losses)
}
