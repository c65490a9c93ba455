//! Reviews the root's loss records: keeps their states true, stores each in an object, and drops old ones from the
//! root.

mod given_up;

use std::{collections::HashMap, time::Duration};

use skald_catalog::{Change, Content, Extent, LossRecord, LossState, LossSubject, Root, keys, replicas_cover};
use skald_model::{CommitVector, LogPosition, Timestamp, Writer};

use super::context::Context;
use crate::{error::CompactError, neighbours::Neighbours, summary::FoldSummary};

/// Settled losses stay in the root, and so in the metrics, for this long, and at most [`SETTLED_MAX`] of them.
/// A loss of which queries warn stays longer.
const SETTLED_AGE: Duration = Duration::from_hours(24);
const SETTLED_MAX: usize = 100;

/// Time by which a lost row may have been ahead of the clock. It far exceeds the default `creation_grace_period`.
const AHEAD_MAX_NS: i64 = 24 * 3600 * 1_000_000_000;

/// Reviews loss records.
#[derive(Default)]
pub(crate) struct ReviewJob {
    /// The root's records as this process has stored them.
    stored: HashMap<LossSubject, LossRecord>,
    /// For a covered loss, the log positions up to which the other replicas have flushed their copies.
    copies_flushed: HashMap<LossSubject, CommitVector>,
    /// For a lost flushed object, the time at which this process first saw its record. A standby that claims to have
    /// flushed beyond that has seen the record too, and has taken the object's frames over.
    recorded_by: HashMap<LossSubject, Timestamp>,
}

impl ReviewJob {
    /// Commits the changes that are due. Returns `None` if there are none.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        neighbours: &Neighbours,
    ) -> Result<Option<FoldSummary>, CompactError> {
        self.store_records(context).await?;
        let base = context.state.content();
        let root = base.root();
        self.copies_flushed.retain(|subject, _| root.loss(subject).is_some_and(|loss| !loss.state.is_settled()));
        self.recorded_by.retain(|subject, _| root.loss(subject).is_some_and(|loss| !loss.state.is_settled()));
        let now = Timestamp(context.wall_clock.now_ns());
        let missing = neighbours.missing_logs(now);
        let mut change =
            Change { losses: given_up::of_missing_logs(root, &missing, neighbours, now), ..Change::default() };
        // Without its record, a missing log would be reported again.
        let is_missing =
            |loss: &LossRecord| missing.iter().any(|log| loss.subject == LossSubject::missing_log(log.writer.clone()));
        let settled = root.losses.iter().filter(|loss| {
            let is_changing = change.losses.iter().any(|changed| changed.subject == loss.subject);
            loss.state.is_settled() && !is_changing && !is_missing(loss) && !excuses_absence(loss, root)
        });
        let (warning, others) = settled.partition(|loss| loss.warns() && !is_past_retention(loss, context));
        change.forgotten_losses = outdated(others, now);
        given_up::merge_excess(warning, &mut change, now);
        for loss in &root.losses {
            let state = match (&loss.subject, loss.state) {
                (LossSubject::Wal { writer, .. }, LossState::Suspected) => {
                    self.state_of_volume(loss, writer, context, neighbours)
                }
                (_, state) if state.lacks_rows() => self.state_of(loss, context, neighbours),
                _ => continue,
            };
            if state != loss.state {
                change.losses.push(loss.with_state(state, now));
            }
        }
        if change.losses.is_empty() && change.forgotten_losses.is_empty() {
            return Ok(None);
        }
        // Each state depends on the other records, so the change is valid only while all are the same.
        let fits = |newest: &Content| newest.root().losses == root.losses && change.still_fits(root, newest);
        let committed = context.state.commit_if(&base, &change, &fits).await?;
        let generation = context.state.generation();
        Ok(Some(FoldSummary { repairs: committed.into(), lost: (!committed).into(), generation, ..Default::default() }))
    }

    async fn store_records(&mut self, context: &Context) -> Result<(), CompactError> {
        let root = context.state.view().root();
        self.stored.retain(|subject, stored| root.loss(subject) == Some(stored));
        for loss in &root.losses {
            if !self.stored.contains_key(&loss.subject) {
                let rows: Option<u64> = loss.extents.iter().map(|extent| extent.rows).sum();
                tracing::warn!(
                    subject = %loss.subject, cause = loss.cause, state = loss.state.name(), rows,
                    "recorded the state of missing or corrupt data; `skaldctl bucket verify` lists the affected \
                     tenants and times"
                );
                context.state.catalog().store_loss(loss).await?;
                self.stored.insert(loss.subject.clone(), loss.clone());
            }
        }
        Ok(())
    }

    /// The state that a covered or open `loss` should have now.
    fn state_of(&mut self, loss: &LossRecord, context: &Context, neighbours: &Neighbours) -> LossState {
        let view = context.state.view();
        let root = view.root();
        if has_expired(loss, context) {
            return LossState::Expired;
        }
        let Some(writer) = loss.subject.writer() else { return loss.state };
        let mut spare = neighbours.spare_replicas();
        if let Some((_, seq)) = loss.subject.object().and_then(keys::parse_log_key) {
            if root.has_given_up(&LogPosition { writer: writer.clone(), seq }) {
                return LossState::GivenUp;
            }
            let now = Timestamp(context.wall_clock.now_ns());
            let recorded_by = *self.recorded_by.entry(loss.subject.clone()).or_insert(now.max(loss.found_at));
            // The object waited for its fold, so its copies were only on disks for about this time.
            let on_disks = loss.found_at.earlier_by(context.config.policy.fold_age)..recorded_by;
            spare = spare.saturating_sub(neighbours.disks_lost(&writer, &on_disks));
        }
        let all = root.losses.iter().filter(|other| other.state.lacks_rows());
        if !loss.extents.iter().all(|extent| replicas_cover(extent, all.clone(), spare)) {
            return LossState::Open;
        }
        if loss.state == LossState::Open {
            // Only the return of a replica helps. Giving one up, or raising the replication factor, does not.
            let has_returned = root.losses.iter().any(|other| is_returned_replica(other, loss));
            return if has_returned { LossState::Covered } else { LossState::Open };
        }
        if self.copies_are_folded(loss, &writer, context, neighbours) { LossState::Healed } else { LossState::Covered }
    }

    /// The state that the suspected `loss` of the volume of `writer` should have now.
    fn state_of_volume(
        &mut self,
        loss: &LossRecord,
        writer: &Writer,
        context: &Context,
        neighbours: &Neighbours,
    ) -> LossState {
        let spare = neighbours.spare_replicas();
        let concurrent = context.state.view().root().losses.iter().filter(|other| match other.state {
            LossState::GivenUp => other.changed_at >= loss.found_at,
            state => !state.is_settled(),
        });
        let concurrent: Vec<&LossRecord> = concurrent.collect();
        let are_too_many = !replicas_cover(&Extent::UNKNOWN, concurrent.iter().copied(), spare)
            || neighbours.disks_lost_since(loss.found_at) > spare;
        // An operator may replace the next volume as soon as the copies are flushed, which is before their fold.
        let is_volume = |other: &&LossRecord| {
            other.state == LossState::Suspected && matches!(other.subject, LossSubject::Wal { .. })
        };
        let first = concurrent.iter().map(|other| other.found_at).min().unwrap_or(loss.found_at);
        let are_in_turn = concurrent.iter().all(is_volume) && neighbours.were_lost_in_turn(concurrent.len(), first);
        if are_too_many && !are_in_turn {
            return LossState::GivenUp;
        }
        if self.copies_are_folded(loss, writer, context, neighbours) { LossState::Healed } else { LossState::Suspected }
    }

    /// Whether all that the ingesters other than `writer` held at the time of `loss` is folded.
    fn copies_are_folded(
        &mut self,
        loss: &LossRecord,
        writer: &Writer,
        context: &Context,
        neighbours: &Neighbours,
    ) -> bool {
        let view = context.state.view();
        let time = self.recorded_by.get(&loss.subject).copied().unwrap_or(loss.found_at);
        if !self.copies_flushed.contains_key(&loss.subject)
            && let Some(mut watermarks) = neighbours.flushed_past(time, writer, context.state.open_writers())
        {
            watermarks.merge(&view.covers());
            self.copies_flushed.insert(loss.subject.clone(), watermarks);
        }
        self.copies_flushed
            .get(&loss.subject)
            .is_some_and(|watermarks| view.root().consumed.covers(&view.attainable(watermarks)))
    }
}

/// Whether `other` is another replica of rows of the open `loss`, and has been healed since.
fn is_returned_replica(other: &LossRecord, loss: &LossRecord) -> bool {
    let is_healed = other.state == LossState::Healed && other.changed_at >= loss.changed_at;
    let is_replica = other.subject.writer().is_some() && other.subject.writer() != loss.subject.writer();
    is_healed && is_replica && other.extents.iter().any(|one| loss.extents.iter().any(|two| one.overlaps(two)))
}

/// Whether no query could return the rows of `loss` even if they were back.
fn has_expired(loss: &LossRecord, context: &Context) -> bool {
    if loss.subject.is_folded() {
        return !context.state.view().content().entries().any(|entry| Some(&*entry.object) == loss.subject.object());
    }
    is_past_retention(loss, context)
}

fn is_past_retention(loss: &LossRecord, context: &Context) -> bool {
    let rules = context.rules();
    let has_passed = |tenant, through| {
        through < rules.retention(tenant).longest().since(context.bucket_time).max(rules.cutoff(tenant))
    };
    let content = context.state.content();
    loss.extents.iter().all(|Extent { tenant, through, .. }| match tenant {
        Some(tenant) => has_passed(tenant, *through),
        // Rows of any tenant may be lost. They arrived before the loss was found, so their times are not much later.
        None if loss.warns() => {
            let through = loss.found_at.saturating_add(AHEAD_MAX_NS).min(*through);
            let mut entries = content.entries().peekable();
            entries.peek().is_some() && entries.all(|entry| has_passed(entry.tenant(), through))
        }
        None => false,
    })
}

/// The `settled` losses that exceed [`SETTLED_AGE`] or [`SETTLED_MAX`].
fn outdated(mut settled: Vec<&LossRecord>, now: Timestamp) -> Vec<LossSubject> {
    settled.sort_by_key(|loss| loss.changed_at);
    let excess = settled.len().saturating_sub(SETTLED_MAX);
    let too_old = settled.partition_point(|loss| loss.changed_at < now.earlier_by(SETTLED_AGE));
    settled.into_iter().take(excess.max(too_old)).map(|loss| loss.subject.clone()).collect()
}

/// Whether readers would miss flushed objects again without the record.
fn excuses_absence(loss: &LossRecord, root: &Root) -> bool {
    let last = match &loss.subject {
        LossSubject::Object(key) => keys::parse_log_key(key),
        LossSubject::Gap { writer, seqs } => Some((writer.clone(), *seqs.end())),
        LossSubject::Wal { .. } => None,
    };
    last.is_some_and(|(writer, seq)| seq > root.consumed.get(&writer) && !root.ended.contains(&writer))
}
