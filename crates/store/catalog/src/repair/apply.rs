//! Applies the steps of a repair.

use std::sync::Arc;

use futures::future::BoxFuture;
use skald_model::Writer;
use skald_runtime::blocking;
use skald_segment::WriterOptions;

use super::{Action, Repair, Step};
use crate::{
    client::RootOutcome,
    error::CatalogError,
    keys,
    records::DeleteLedger,
    state::{Change, CommitId, Content, Entry, LossRecord, LossState, LossSubject, Root, is_seal},
};

/// Commit attempts while compactors commit too.
const COMMITS_MAX: usize = 20;

impl Repair {
    /// Applies `step`, unless a compactor has made it unnecessary.
    ///
    /// # Errors
    /// If the bucket fails or other commits keep winning, or the step would give up other rows than planned.
    pub fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<(), CatalogError>> {
        Box::pin(async move {
            match &step.action {
                Action::Fix(flaw) => self.catalog.fix(flaw).await?,
                Action::FixLedger => return self.fix_ledger(&step.key).await,
                Action::Requeue(objects) => return self.requeue(objects).await,
                _ => {}
            }
            for _ in 0..COMMITS_MAX {
                let base = self.newest(step.action == Action::Rebuild).await?;
                let Some(change) = self.change(step, &base).await? else { return Ok(()) };
                if self.commit(&base, change).await? {
                    return Ok(());
                }
            }
            Err(CatalogError::Moving { shard: self.catalog.shard() })
        })
    }

    async fn newest(&self, may_rebuild: bool) -> Result<Content, CatalogError> {
        let root = match self.catalog.newest_root().await {
            Err(CatalogError::Lost { .. }) if may_rebuild => self.catalog.rebuild().await?,
            found => found?.unwrap_or_else(|| Root::genesis(self.catalog.shard())),
        };
        self.catalog.without_lost_pages(root, None).await
    }

    /// The change that `step` makes to `base`, if it still needs one.
    async fn change(&self, step: &Step, base: &Content) -> Result<Option<Change>, CatalogError> {
        let root = base.root();
        let record = match &step.action {
            Action::Rebuild => return Ok(root.is_recovered().then(Change::default)),
            Action::Salvage(record) => return self.salvage(&step.key, record, base).await,
            Action::Fix(flaw) => flaw.record(self.now()),
            Action::Note(record) | Action::Forget(record) => Some(record.clone()),
            Action::Refer(record) => {
                // Compactors examine single objects, and find the rest of a gap from its first.
                let subject = LossSubject::Object(step.key.clone());
                let is_known = root.loss(&subject).is_some_and(|known| !known.state.is_settled());
                (!is_known && record.state == LossState::Suspected).then(|| LossRecord { subject, ..record.clone() })
            }
            Action::GiveUp(record) => is_still_lost(&step.key, record, root).then(|| record.clone()),
            Action::FixLedger | Action::Requeue(_) => None,
        };
        Ok(record.map(|record| Change { losses: vec![record], ..Change::default() }))
    }

    /// Commits `change`, which was prepared on `base`. Returns `false` if it must be prepared again.
    async fn commit(&self, base: &Content, change: Change) -> Result<bool, CatalogError> {
        let mut parent = base.clone();
        for _ in 0..COMMITS_MAX {
            let outcome = self.catalog.commit(&parent, CommitId((self.ids)()), self.now(), change.clone()).await?;
            if let RootOutcome::Committed(content) = outcome {
                let new_records = if parent.root().is_recovered() { &content.root().losses } else { &change.losses };
                for record in new_records {
                    self.catalog.store_loss(record).await?;
                }
                return Ok(true);
            }
            parent = self.newest(false).await?;
            if !change.still_fits(base.root(), &parent) {
                break;
            }
        }
        Ok(false)
    }

    /// Uploads the readable rows of the object `key`, and returns the change that puts them in its place.
    async fn salvage(&self, key: &str, planned: &LossRecord, base: &Content) -> Result<Option<Change>, CatalogError> {
        let entries: Vec<Entry> = base.entries().filter(|entry| *entry.object == *key).cloned().collect();
        if entries.is_empty() {
            return Ok(None);
        }
        let removed = entries.iter().map(Entry::key).collect();
        let remains = self.remains(key).await?;
        let new_key = keys::segment_key(self.catalog.shard(), self.now(), (self.ids)());
        let object: Arc<str> = new_key.as_str().into();
        let options = WriterOptions::complete(self.field_columns);
        let salvaged = blocking(move || remains.salvage(&entries, &object, options)).await??;
        // Corruption in transit does not repeat itself, so two reads must agree.
        if !salvaged.lost.iter().all(|extent| planned.extents.contains(extent)) {
            return Err(CatalogError::Unplanned { key: key.to_owned() });
        }
        if !salvaged.entries.is_empty() {
            self.catalog.store().put(&new_key, salvaged.body).await?;
        }
        let state = if salvaged.lost.is_empty() { LossState::Healed } else { LossState::GivenUp };
        let known = base.root().loss(&planned.subject).unwrap_or(planned);
        let record = LossRecord { extents: salvaged.lost, ..known.with_state(state, self.now()) };
        Ok(Some(Change { removed, added: salvaged.entries, losses: vec![record], ..Change::default() }))
    }

    async fn fix_ledger(&self, key: &str) -> Result<(), CatalogError> {
        let newest = self.newest(false).await?;
        let mut ledger = DeleteLedger::load(&self.catalog).await?;
        ledger.record(&self.catalog, newest.root()).await?;
        match ledger.corrupt().any(|corrupt| corrupt == key) {
            true => Err(CatalogError::Missing { key: format!("an intact copy of {key}") }),
            false => Ok(()),
        }
    }

    /// The fold of the new log drops duplicates and deleted rows, and a compactor seals it later.
    async fn requeue(&self, objects: &[String]) -> Result<(), CatalogError> {
        let writer = Writer::new(&format!("repair-{:016x}", (self.ids)() as u64)).expect("hex digits are valid");
        self.catalog.register_writer(&writer).await?;
        let mut seq = 0;
        for key in objects {
            if let Some(body) = self.catalog.bytes_of(key).await?.filter(|body| !is_seal(body)) {
                seq += 1;
                self.catalog.store().create(&keys::log_key(&writer, seq), body).await?;
            }
            self.catalog.store().delete(std::slice::from_ref(key)).await?;
        }
        Ok(())
    }
}

/// Whether no compactor has found the rows of `record` since the plan. `key` is its first object.
fn is_still_lost(key: &str, record: &LossRecord, root: &Root) -> bool {
    let is_unconsumed = keys::parse_log_key(key).is_some_and(|(writer, seq)| seq > root.consumed.get(&writer));
    let known = root.loss(&record.subject).or_else(|| root.loss(&LossSubject::Object(key.to_owned())));
    is_unconsumed || known.is_some_and(|known| known.state == LossState::Open)
}
