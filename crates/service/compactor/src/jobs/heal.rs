//! Healing: examines the objects that a job or a reader could not read, saves what can be saved and records the rest.
//!
//! No other job ever skips a part of its input. This one does, and commits the loss record in the same root.

mod flushed;
mod folded;
mod recent;

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use skald_blob::{BlobError, BlobMeta, NOT_SERVED};
use skald_catalog::{Change, Entry, LossRecord, LossState, LossSubject, keys};
use skald_model::{LogPosition, Timestamp};

pub(crate) use self::recent::find_incomplete;
use super::context::Context;
use crate::{error::CompactError, inspect::COPY_NOT_SERVED, rewrite::Group, round::JobQueue, summary::FoldSummary};

/// An object that the store did not serve comes back without a new size or age, so it is read again after this time.
/// So is a recent folded one, because an ingester may put its lost inputs back.
const NOT_SERVED_RETRY: Duration = Duration::from_secs(20);

/// Heals one object at a time.
pub(crate) struct HealJob {
    /// Number of replicas that an acknowledged row can lose.
    spare_replicas: usize,
    /// The objects that this round has dealt with.
    examined: BTreeSet<String>,
    /// Size and age of the objects with a recorded loss, and the time of their last read. A change causes another.
    versions: HashMap<String, (Option<BlobMeta>, Duration)>,
}

impl HealJob {
    pub(crate) fn new(spare_replicas: usize) -> Self {
        Self { spare_replicas, examined: BTreeSet::new(), versions: HashMap::new() }
    }

    pub(crate) fn begin_round(&mut self) {
        self.examined.clear();
    }

    /// Suspects the objects that [`find_incomplete`] has found, and has those with a recorded loss read again.
    pub(crate) fn recheck(&mut self, context: &mut Context, incomplete: &[Entry]) {
        self.versions.clear();
        recent::suspect(context, incomplete);
    }

    /// Examines objects until one needs a commit. Returns `None` if none does.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        queue: JobQueue,
    ) -> Result<Option<FoldSummary>, CompactError> {
        for object in context.state.damaged_objects() {
            // A log is consumed in order, so a fold must first take the objects before this one.
            let consumed = &context.state.view().root().consumed;
            let must_wait = keys::parse_log_key(&object).is_some_and(|(writer, seq)| seq > consumed.get(&writer) + 1);
            if must_wait || !is_responsible(context, queue, &object) || !self.examined.insert(object.clone()) {
                continue;
            }
            if let Some(summary) = self.examine(context, object).await? {
                return Ok(Some(summary));
            }
        }
        Ok(None)
    }

    async fn examine(&mut self, context: &mut Context, object: String) -> Result<Option<FoldSummary>, CompactError> {
        let version = match context.state.catalog().store().head(&object).await {
            Ok(meta) => Some(meta),
            Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => None,
            Err(error) => return Err(error.into()),
        };
        let loss = recorded(context, &object).filter(|loss| loss.state.lacks_rows());
        let recent = Timestamp(context.wall_clock.now_ns()).earlier_by(context.config.grace);
        let is_recent = keys::created_at(&object).is_some_and(|created| created >= recent);
        let is_unchanged = loss.zip(self.versions.get(&object)).is_some_and(|(loss, (known, read_at))| {
            let may_return = is_recent || loss.cause == NOT_SERVED || loss.cause.ends_with(COPY_NOT_SERVED);
            *known == version && (!may_return || context.clock.now() < *read_at + NOT_SERVED_RETRY)
        });
        if is_unchanged && !context.state.has_damaged_unfolded_object() {
            return Ok(None);
        }
        let summary = match keys::parse_log_key(&object) {
            Some((writer, seq)) => flushed::heal(context, &LogPosition { writer, seq }, self.spare_replicas).await?,
            None => folded::heal(context, &object).await?,
        };
        if summary.is_none_or(|summary| summary.is_committed()) {
            context.state.acquit(&object);
            self.versions.insert(object, (version, context.clock.now()));
        } else {
            self.examined.remove(&object);
        }
        Ok(summary)
    }
}

/// The leader heals everything. Others heal what keeps their own jobs from going on, and only folds consume logs.
fn is_responsible(context: &Context, queue: JobQueue, object: &str) -> bool {
    let log = keys::parse_log_key(object);
    let is_suspect = context.state.is_suspect(object);
    if queue != JobQueue::Fold {
        return is_suspect && log.is_none();
    }
    is_suspect || context.division.is_leader || log.is_some_and(|(writer, _)| context.division.owns_log(&writer))
}

/// The root's record of `object`, unless it is settled.
fn recorded(context: &Context, object: &str) -> Option<LossRecord> {
    let loss = context.state.view().root().loss(&LossSubject::Object(object.to_owned()));
    loss.filter(|loss| !loss.state.is_settled()).cloned()
}

/// Closes the record of `object`, if it has one, because none of its rows is missing.
async fn close(context: &mut Context, object: &str) -> Result<Option<FoldSummary>, CompactError> {
    let Some(loss) = recorded(context, object) else { return Ok(None) };
    commit(context, Vec::new(), Change::default(), LossRecord { state: LossState::Healed, ..loss }).await
}

/// Rewrites `groups`, and commits them with `change` and with `loss`, which it dates.
async fn commit(
    context: &mut Context,
    groups: Vec<Group>,
    change: Change,
    loss: LossRecord,
) -> Result<Option<FoldSummary>, CompactError> {
    let now = Timestamp(context.wall_clock.now_ns());
    let earlier = loss.subject.object().and_then(|object| recorded(context, object));
    let loss = LossRecord { found_at: earlier.map_or(now, |earlier| earlier.found_at), changed_at: now, ..loss };
    let written = context.rewrite_and_commit(groups, Change { losses: vec![loss], ..change }, now).await?;
    let summary = FoldSummary { repairs: written.commits(), ..written };
    context.metrics.count(&summary);
    Ok(Some(summary))
}
