//! Restores tenants or a time range into a running cluster.
//!
//! Rows are compared with the cluster's before they are written, as in an import. Repeating a restore therefore adds
//! nothing, and continues one that was interrupted.

mod cure;
mod live;
mod reader;
mod rewrite;
mod selection;
mod source;

use skald_catalog::{Change, keys};
use skald_import::{Destination, ImportError};
use skald_model::{LogPosition, Timestamp, Writer, percent};
use skald_segment::SectionEntry;

pub use self::selection::{LineCounts, Merged, Selection};
use self::{live::Live, rewrite::Rewrite, source::Source};
use crate::{
    error::{BackupError, Result},
    repository::Repository,
};

/// Attempts at one object while the cluster changes under it.
const ATTEMPTS_MAX: usize = 6;

/// Adds the rows of backup `id` that `selection` names and the cluster lacks.
///
/// # Errors
/// If a bucket fails. Damaged objects are [`Merged::faults`].
pub async fn merge(
    repository: &Repository,
    id: &str,
    destination: &Destination,
    selection: &Selection,
) -> Result<Merged> {
    let source = Source::open(repository, id, selection).await?;
    let mut live = Live::open(destination).await?;
    if live.bucket.get(keys::RESTORE_KEY).await?.is_some() {
        return Err(BackupError::Refused(
            "a whole restore into this bucket has not finished: run it again first".into(),
        ));
    }
    // No restored pack precedes the first root, so one without any root proves that the catalog is lost.
    if live.content.root().generation == 0 {
        live.commit(Change::default()).await?;
    }
    let writer = Writer::new(&format!("restore-{:016x}", live.appender.new_id() as u64)).expect("hex digits are valid");
    let position = LogPosition { writer, seq: 0 };
    Box::pin(Merge { repository, destination, selection, source: &source, live, position }.run()).await
}

struct Merge<'a> {
    repository: &'a Repository,
    destination: &'a Destination,
    selection: &'a Selection,
    source: &'a Source,
    live: Live,
    position: LogPosition,
}

impl Merge<'_> {
    async fn run(mut self) -> Result<Merged> {
        let Self { repository, selection, source, .. } = self;
        let mut merged = Merged { faults: source.faults.clone(), ..Merged::default() };
        self.live.carry_over_deletes(repository, &source.root, &selection.undo).await?;
        self.live.read_unfolded(selection).await?;
        cure::put_back(repository, source, selection, &mut self.live, &mut merged).await?;
        if !merged.cured.is_empty() {
            self.live.read_unfolded(selection).await?;
        }

        let copies = &source.manifest.objects;
        repository.progress.begin("restoring", source.sections.keys().map(|key| copies[key].size).sum());
        for key in source.sections.keys() {
            merged.add(self.restore_object(key).await?);
            repository.progress.advance(copies[key].size);
        }
        let now = self.now();
        cure::remove_replaced(source, selection, &mut self.live, now, &mut merged).await?;
        if selection.rules {
            merged.rule_groups = self.restore_missing("rules/").await?;
            merged.searches = self.restore_missing("saved-searches/").await?;
        }
        Ok(merged)
    }

    async fn restore_object(&mut self, key: &str) -> Result<Merged> {
        for _ in 1..ATTEMPTS_MAX {
            match self.attempt(key).await {
                Err(BackupError::Append(ImportError::Stale(reason))) => {
                    self.repository.progress.note(&format!("{reason}: comparing the backup with the cluster again"));
                }
                outcome => return outcome,
            }
        }
        self.attempt(key).await
    }

    async fn attempt(&mut self, key: &str) -> Result<Merged> {
        self.live.refresh().await?;
        let mut merged = Merged::default();
        let mut lacking = Vec::new();
        for section in &self.source.sections[key] {
            if self.is_served(key, section)? {
                merged.lines.entry(section.key.tenant.clone()).or_default().present += section.rows;
            } else {
                lacking.push(section);
            }
        }
        if lacking.is_empty() {
            return Ok(merged);
        }
        match self.repository.read_object(key, &self.source.manifest.objects[key]).await? {
            Ok(body) => {
                let rewrite = Rewrite::new(self.destination, &mut self.live, &mut self.position, self.selection.times);
                merged.add(rewrite.run(key, &body, &lacking).await?);
            }
            Err(fault) => merged.faults.push(fault),
        }
        Ok(merged)
    }

    /// Whether the cluster has this very section, and all its rows are selected and retained. It need not be read then.
    fn is_served(&self, key: &str, section: &SectionEntry) -> Result<bool> {
        let retained_since = self.destination.retention(&section.key.tenant)?.shortest().since(self.now());
        Ok(self.selection.contains(section)
            && section.tmin >= retained_since
            && self.live.overlapping(section).iter().any(|entry| *entry.object == *key && entry.section == *section))
    }

    /// Adds the selected tenants' objects below `prefix` that the cluster lacks, and returns their number.
    async fn restore_missing(&self, prefix: &str) -> Result<usize> {
        let mut added = 0;
        for (key, copy) in &self.source.manifest.objects {
            let is_selected = tenant_of(key, prefix).is_some_and(|tenant| self.selection.has_tenant(&tenant));
            if is_selected && self.live.bucket.get(key).await?.is_none() {
                self.live.bucket.put(key, self.repository.read(copy).await?).await?;
                added += 1;
            }
        }
        Ok(added)
    }

    fn now(&self) -> Timestamp {
        Timestamp(self.destination.clock.now_ns())
    }
}

/// The tenant in a key of the ruler, which is percent-encoded with `=` as the escape character.
fn tenant_of(key: &str, prefix: &str) -> Option<String> {
    let (escaped, _) = key.strip_prefix(prefix)?.split_once('/')?;
    String::from_utf8(percent::decode_form_value(&escaped.replace('=', "%")).ok()?).ok()
}
