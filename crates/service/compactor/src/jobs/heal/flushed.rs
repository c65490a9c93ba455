//! A damaged flushed object: its readable pages are folded, and its log goes on behind it.

use std::sync::Arc;

use skald_catalog::{
    Change, Entry, LogObject, LogRead, LossRecord, LossState, LossSubject, MISSING, Root, keys, replicas_cover,
};
use skald_model::{LogPosition, Timestamp};
use skald_segment::Directory;

use super::{close, commit, recorded};
use crate::{
    error::CompactError,
    inspect::{Damage, Unreadable},
    jobs::context::Context,
    rewrite::{Group, Input},
    summary::FoldSummary,
};

/// Examines the object at `position`, which is consumed or the next to be. A row can lose `spare` replicas.
pub(super) async fn heal(
    context: &mut Context,
    position: &LogPosition,
    spare: usize,
) -> Result<Option<FoldSummary>, CompactError> {
    let key = keys::log_key(&position.writer, position.seq);
    if position.seq <= context.state.view().root().consumed.get(&position.writer) {
        return fold_if_back(context, &key).await;
    }
    let cause = match context.state.catalog().read_footer(&key).await? {
        LogRead::Found(object) => {
            context.state.insert(&position.writer, position.seq, object, context.clock.now());
            None
        }
        LogRead::Absent => Some(MISSING.to_owned()),
        LogRead::Corrupt(cause) => Some(cause),
    };
    // A directory that was read before the damage still locates the pages.
    let (groups, mut loss) = match (context.state.view().directory(position), cause) {
        (Some(directory), _) => {
            let entries = entries(&key, &directory);
            let Some(damage) = context.inspect(&key, &entries).await? else { return close(context, &key).await };
            let groups = readable_parts(context, entries, &damage);
            let subject = LossSubject::flushed(position);
            (groups, LossRecord::new(subject, damage.cause, LossState::Suspected, damage.extents, Timestamp::default()))
        }
        (None, Some(cause)) => (Vec::new(), context.state.catalog().describe_loss(position, &cause, None).await?),
        // A SEAL.
        (None, None) => return close(context, &key).await,
    };
    loss.state = state_of(&loss, position, context.state.view().root(), spare);
    let mut change = Change::default();
    change.consumed.raise(&position.writer, position.seq);
    commit(context, groups, change, loss).await
}

/// Folds a consumed object once more, if rows of it are missing and it has been put back.
async fn fold_if_back(context: &mut Context, key: &str) -> Result<Option<FoldSummary>, CompactError> {
    // Without such a record, a fold has read all of it.
    let Some(loss) = recorded(context, key).filter(|loss| loss.state.lacks_rows()) else {
        return close(context, key).await;
    };
    let LogRead::Found(LogObject::Flushed(directory)) = context.state.catalog().read_footer(key).await? else {
        return Ok(None);
    };
    let entries = entries(key, &directory);
    if context.inspect(key, &entries).await?.is_some_and(|damage| !damage.extents.is_empty()) {
        return Ok(None);
    }
    let groups = readable_parts(context, entries, &Damage::default());
    commit(context, groups, Change::default(), LossRecord { state: LossState::Healed, ..loss }).await
}

fn state_of(loss: &LossRecord, position: &LogPosition, root: &Root, spare: usize) -> LossState {
    let all = root.losses.iter().filter(|other| other.state.lacks_rows()).chain([loss]);
    if loss.extents.is_empty() {
        LossState::Healed
    } else if root.has_given_up(position) {
        LossState::GivenUp
    } else if loss.extents.iter().all(|extent| replicas_cover(extent, all.clone(), spare)) {
        LossState::Covered
    } else {
        LossState::Open
    }
}

fn entries(key: &str, directory: &Directory) -> Vec<Entry> {
    let object = Arc::from(key);
    directory.sections.iter().map(|section| Entry::flushed(&object, section)).collect()
}

/// One group for each section that has readable pages.
fn readable_parts(context: &Context, entries: Vec<Entry>, damage: &Damage) -> Vec<Group> {
    let mut groups = Vec::new();
    for entry in entries {
        let skipped_pages = match damage.of(&entry) {
            Some(Unreadable::Whole) => continue,
            Some(Unreadable::Pages(numbers)) => numbers.clone(),
            None => Default::default(),
        };
        let key = entry.section.key.clone();
        let group = Group::new(key, vec![Input { skipped_pages, ..Input::from(entry) }]);
        groups.push(group.compared_with_imports(context.state.view().content()));
    }
    groups
}
