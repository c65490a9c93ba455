//! Commits packs and records them in the journal: steps I3 to I5 of `docs/format/import.md`.

use std::sync::Arc;

use skald_catalog::{Content, DeleteLedger, DeleteStatus};
use skald_model::{LogPosition, Writer, imported};

use super::pack::Pack;
use crate::{
    append::Appender,
    context::Context,
    error::{ImportError, Result},
    journal,
    retry::retry,
    snapshot::{Snapshot, Target},
};

pub(crate) struct Committer {
    context: Arc<Context>,
    appender: Appender,
    deletes: DeleteLedger,
    /// This process as a source of sections, and its latest pack.
    position: LogPosition,
    /// Number of packs that are committed and recorded.
    pub(crate) commits: u64,
}

impl Committer {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        let appender = Appender::new(context.destination.clone());
        let position = LogPosition { writer: imported::source(context.new_id() as u64), seq: 0 };
        Self { context, appender, deletes: DeleteLedger::default(), position, commits: 0 }
    }

    /// The content of the newest root.
    pub(crate) async fn refresh(&mut self) -> Result<Arc<Content>> {
        self.appender.refresh().await
    }

    /// Skald's sections and delete requests for `day`, as they are now.
    pub(crate) async fn snapshot(&mut self, day: i64) -> Result<Snapshot> {
        let content = self.refresh().await?;
        let catalog = &self.context.destination.catalog;
        retry(async || self.deletes.follow(catalog, content.root()).await).await?;
        let mut requests = content.root().deletes.clone();
        let dropped =
            self.deletes.in_force(content.root()).into_iter().filter(|delete| delete.status == DeleteStatus::Forgotten);
        requests.extend(dropped.map(|delete| delete.request));
        Snapshot::take(catalog, content, requests, day).await
    }

    pub(super) fn next_position(&mut self) -> LogPosition {
        self.position.seq += 1;
        self.position.clone()
    }

    /// Makes the rows of `pack` visible, then records its parts in the journal.
    pub(super) async fn commit(&mut self, day: i64, pack: &Pack) -> Result<()> {
        if !pack.sections.is_empty() {
            self.appender.publish(&pack.object, |key| pack.entries(key), |newest| check(pack, newest)).await?;
        }
        if !pack.record.is_empty() {
            journal::write(&self.context, day, &pack.position.writer, pack.position.seq, &pack.record).await?;
            self.commits += 1;
        }
        Ok(())
    }
}

/// Fails if `newest` has rows or finished delete requests that the pack should have been compared with.
fn check(pack: &Pack, newest: &Content) -> Result<()> {
    for target in pack.targets.values() {
        let mut finished = newest.root().deletes.iter().filter(|request| target.must_apply(request));
        if !finished.all(|request| target.finished_deletes.iter().any(|applied| applied.id() == request.id())) {
            return Err(ImportError::Stale("a delete request finished in Skald in the meantime"));
        }
        if target.shared_run.is_some() && has_new_rows(target, newest, &pack.position.writer) {
            return Err(ImportError::Stale("Skald has received more lines of this day"));
        }
    }
    Ok(())
}

/// Compares sources instead of entries, because merges replace entries without adding rows.
fn has_new_rows(target: &Target, newest: &Content, own: &Writer) -> bool {
    let (from, to) = target.times();
    let mut sources = newest.find(&target.key.tenant, from..to).flat_map(|entry| entry.section.sources.iter());
    let without_news = [own.clone(), imported::compared_source()];
    sources.any(|(writer, seq)| !without_news.contains(writer) && seq > target.compared.get(writer))
}
