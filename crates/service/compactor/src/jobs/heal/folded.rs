//! A damaged folded object: its intact sections move out, and the others are made again from their inputs.
//!
//! Sections without a copy stay in the root. Queries still read their intact pages, and all of them once the object is
//! put back.

use std::collections::BTreeSet;

use skald_catalog::{Change, Entry, LossRecord, LossState, LossSubject};
use skald_model::Timestamp;
use skald_segment::SectionKey;

use super::{close, commit, recorded};
use crate::{
    error::CompactError,
    inspect::COPY_NOT_SERVED,
    jobs::context::Context,
    rewrite::{Group, Input},
    summary::FoldSummary,
};

/// Examines the folded `object`.
pub(super) async fn heal(context: &mut Context, object: &str) -> Result<Option<FoldSummary>, CompactError> {
    let content = context.state.content();
    let entries: Vec<Entry> = content.entries().filter(|entry| *entry.object == *object).cloned().collect();
    let open = recorded(context, object).filter(|loss| loss.state == LossState::Open);
    if entries.is_empty() {
        // The review settles an open loss whose sections have expired.
        return if open.is_some() { Ok(None) } else { close(context, object).await };
    }
    let Some(damage) = context.inspect(object, &entries).await? else { return close(context, object).await };
    let (damaged, intact): (Vec<Entry>, Vec<Entry>) =
        entries.iter().cloned().partition(|entry| damage.of(entry).is_some());
    let subject = LossSubject::Object(object.to_owned());
    let healed = LossRecord::new(subject, damage.cause, LossState::Healed, damage.extents, Timestamp::default());
    let moves: Vec<Group> = intact.iter().map(Group::single).collect();
    let rebuilt = match from_copies(context, &damaged).await {
        Ok(Some(mut groups)) => {
            groups.extend(moves.iter().cloned());
            commit(context, groups, removal(&entries), healed.clone()).await
        }
        other => other.map(|_| None),
    };
    let mut loss = LossRecord { state: LossState::Open, ..healed };
    match rebuilt {
        Ok(None) => {}
        Err(error) if error.is_not_served() => loss.cause.push_str(COPY_NOT_SERVED),
        Err(error) if error.unreadable_object().is_some() => tracing::warn!(
            %error,
            "cannot rebuild a damaged object, because its copy is unreadable too; queries for its lines fail: run \
             `skaldctl bucket verify`"
        ),
        outcome => return outcome,
    }
    // The cause decides whether the object is read again, and whether its inputs stay.
    if open.is_some_and(|open| open.cause == loss.cause) && intact.is_empty() {
        return Ok(None);
    }
    commit(context, moves, removal(&intact), loss).await
}

/// Groups that yield all rows of the `damaged` sections, or `None` if these have no copy. Each is a new run, because it
/// may also yield rows of other sections.
async fn from_copies(context: &Context, damaged: &[Entry]) -> Result<Option<Vec<Group>>, CompactError> {
    if damaged.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let content = context.state.content();
    let Some(copies) = context.state.catalog().try_copies(content.root(), damaged).await? else { return Ok(None) };
    let windows: BTreeSet<&SectionKey> = damaged.iter().map(|entry| &entry.section.key).collect();
    let groups = windows.into_iter().map(|window| {
        let inputs = copies.iter().filter(|copy| copy.fits(window)).cloned().map(Input::from).collect();
        Group::new(window.clone(), inputs).compared_with_imports(&content)
    });
    Ok(Some(groups.collect()))
}

fn removal(entries: &[Entry]) -> Change {
    Change { removed: entries.iter().map(Entry::key).collect(), ..Change::default() }
}
