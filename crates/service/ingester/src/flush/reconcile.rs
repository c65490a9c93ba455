//! Brings the volume into agreement with the bucket: puts lost objects back, reports the other losses, and begins a new
//! log if the old one cannot go on.

use std::sync::Arc;

use skald_catalog::{CommitId, Correction, Extent, Gap, LogEnd, LogWriter, LossRecord, LossState, LossSubject, Volume};
use skald_model::{LogPosition, Timestamp, Writer};
use skald_runtime::blocking;
use skald_wal::{Cluster, WalError};

use super::{Flusher, StepError};
use crate::{gateways, integrity::Check, settings::random128, volume};

impl Flusher {
    /// The current state of the WAL directory.
    pub(super) async fn volume(&self) -> Volume {
        let dir = self.dir.clone();
        // The directory stays locked while the encoder syncs the manifest.
        blocking(move || volume::describe(dir.manifest(), dir.cluster())).await.expect("cloning does not panic")
    }

    /// Puts back the objects that the store has forgotten, at the start and before the correction that a check has `found`
    /// ends a log for them. Returns the correction that is still due.
    pub(super) async fn put_back(
        &self,
        log: &mut LogWriter,
        volume: &Volume,
        mut found: Option<Correction>,
    ) -> Result<Option<Correction>, StepError> {
        if found.is_none() && self.integrity.check() == Check::Passed {
            return Ok(None);
        }
        if !self.flushed.is_empty() {
            self.flushed.put_back_missing().await?;
            // The keeper may have put objects back too.
            if found.is_some() {
                found = log.changes(volume).await?;
            }
        }
        let is_unconfirmed = found.as_ref().is_some_and(|correction| correction.end == Some(LogEnd::Consumed));
        if is_unconfirmed && self.flushed.put_back_uncommitted().await? {
            found = log.changes(volume).await?;
        }
        Ok(found)
    }

    /// Stores the records of the losses that the volume has had.
    pub(super) async fn report_losses(&self) -> Result<(), StepError> {
        for record in self.integrity.unreported() {
            self.report(&record).await?;
            self.integrity.reported(&record.subject);
        }
        Ok(())
    }

    /// Stores the losses that `correction` shows. Once it is applied, no check finds them again.
    pub(super) async fn report_correction(&self, volume: &Volume, correction: &Correction) -> Result<(), StepError> {
        if correction.end == Some(LogEnd::Overtaken) {
            self.integrity.replaced(LogPosition { writer: volume.writer.clone(), seq: volume.committed });
        }
        if correction.end == Some(LogEnd::Sealed) {
            // Compactors recognise a returning volume by its log, but this log ends now.
            let (id, now) = (CommitId(random128(&self.entropy)), Timestamp(self.clock.now_ns()));
            self.catalog.heal_missing_log(&volume.writer, id, now).await?;
        }
        for Gap { writer, seqs } in correction.gaps.iter().filter(|gap| !self.flushed.makes_up_for(gap)).cloned() {
            let subject = LossSubject::Gap { writer, seqs };
            let cause = "the bucket was put back to a state before these flushes";
            tracing::error!(%subject, "flushed objects are missing, and queries omit their lines: {cause}");
            let now = Timestamp(self.clock.now_ns());
            self.report(&LossRecord::new(subject, cause, LossState::GivenUp, vec![Extent::UNKNOWN], now)).await?;
        }
        self.report_losses().await
    }

    async fn report(&self, record: &LossRecord) -> Result<(), StepError> {
        let generation = self.catalog.report_loss(record, CommitId(random128(&self.entropy))).await?;
        let shard = self.catalog.shard().to_string();
        self.gossip.raise_generation(&shard, generation);
        gateways::notify_root((self.gateways)(), shard, generation).await;
        Ok(())
    }

    /// Changes the volume as `correction` says.
    pub(super) async fn apply(self: &Arc<Self>, correction: Correction) -> Result<(), WalError> {
        let Correction { bucket, end, former, gaps } = correction;
        if let Some(end) = end {
            self.begin_new_log(former.clone(), &end.to_string()).await?;
        }
        if !gaps.is_empty() {
            self.lifecycler.set_earlier(former.last().cloned().map(|(writer, seq)| LogPosition { writer, seq }));
        }
        let cluster = Cluster { id: bucket.cluster.0, placed_ms: bucket.placed_ms, label: self.cluster_label.clone() };
        let this = self.clone();
        blocking(move || {
            this.dir.set_former(former)?;
            this.publish_logs();
            // Last, because the old content is the evidence of a restore.
            this.dir.set_cluster(cluster)
        })
        .await
        .expect("updating the volume does not panic")
    }

    /// Continues under a new writer id. All uncommitted memtables are renumbered and encoded again.
    pub(crate) async fn begin_new_log(
        self: &Arc<Self>,
        former: Vec<(Writer, u64)>,
        reason: &str,
    ) -> Result<(), WalError> {
        let _numbering = self.tables.numbering.lock().await;
        let writer = volume::new_writer(&self.lifecycler.record().id, &self.entropy);
        tracing::warn!(
            %writer,
            "{reason}; the ingester continues, and flushes its remaining lines under a new writer ID"
        );
        let this = self.clone();
        blocking(move || this.renumber(writer, former)).await.expect("renumbering does not panic")?;
        self.metrics.new_logs.inc();
        self.tables.notify_changed();
        Ok(())
    }

    /// Moves the frozen memtables to the log of `writer` and discards their encoded files. Blocking.
    fn renumber(&self, writer: Writer, former: Vec<(Writer, u64)>) -> Result<(), WalError> {
        let entries = self.dir.change_writer(writer.clone(), former, || random128(&self.entropy))?;
        for (frozen, entry) in self.tables.frozen().iter().zip(entries) {
            frozen.set_entry(entry);
            if let Some(file) = frozen.take_file() {
                file.remove(&*self.disk);
            }
        }
        self.lifecycler.set_writer(writer);
        self.publish_logs();
        Ok(())
    }

    /// Makes readers cover the positions in the manifest, which may be lower than before. Blocking.
    fn publish_logs(&self) {
        let volume = volume::describe(self.dir.manifest(), None);
        self.tables.set_need(volume.logs().into_iter().collect());
    }
}
