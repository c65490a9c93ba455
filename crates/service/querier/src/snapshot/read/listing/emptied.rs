//! Removes the streams from a listing whose rows in the range are all deleted or expired.
//!
//! A stream's labels and times usually decide. A second snapshot counts the visible rows of the other streams, such as
//! those that a request with a line filter or a rule on the level may have emptied.

use std::{collections::HashMap, sync::Arc};

use skald_logql::{MatchOp, Matcher};
use skald_model::{Labels, TimeRange, common, hull};
use skald_planner::Presence;
use skald_segment::Stream;

use super::Source;
use crate::{
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        open::{context::ReadContext, ingester_query::AllRows},
        read::counts::Detail,
        scope::Scope,
    },
};

/// Returns `sources` without the streams that delete requests or retention have emptied in the `requested` range, which
/// includes the expired times before the scope.
pub(super) async fn remove(
    context: &Arc<ReadContext>,
    requested: TimeRange,
    sources: Vec<Source>,
) -> Result<Vec<Source>, Failure> {
    if context.visible().shows_all(requested) {
        return Ok(sources);
    }
    let job = context.compute(move |context, _| {
        let doubtful = doubtful(&sources);
        Ok((scope_of(context, &doubtful), doubtful, sources))
    });
    let (scope, mut doubtful, mut sources) = job.await?;
    let Some(scope) = scope else { return Ok(sources) };
    let counted = Snapshot::open(&context.attempt, scope, AllRows::SIZES).await?.counts(false, Detail::Labels).await?;
    let job = context.compute(move |_, time_slice| {
        for (labels, _) in &counted.sizes {
            doubtful.remove(labels);
        }
        for Source { table, presences, .. } in &mut sources {
            time_slice.check()?;
            for presence in presences.iter_mut().filter(|presence| presence.is_listed && !presence.is_certain) {
                presence.is_listed = !doubtful.contains_key(&table.streams().get(presence.stream).labels());
            }
        }
        Ok(sources)
    });
    job.await
}

/// Returns the listed streams that may have no visible row, with their times.
fn doubtful(sources: &[Source]) -> HashMap<Labels, TimeRange> {
    let mut doubtful: HashMap<Labels, TimeRange> = HashMap::new();
    for (stream, presence) in listed(sources) {
        if presence.is_doubtful() && !stream.has_demoted() {
            let times = doubtful.entry(stream.labels()).or_insert(stream.times());
            *times = hull([*times, stream.times()]);
        }
    }
    if !doubtful.is_empty() {
        for (stream, _) in listed(sources).filter(|(_, presence)| presence.is_certain) {
            doubtful.remove(&stream.labels());
        }
    }
    doubtful
}

fn listed(sources: &[Source]) -> impl Iterator<Item = (Stream<'_>, &Presence)> {
    sources.iter().flat_map(|Source { table, presences, .. }| {
        let listed = presences.iter().filter(|presence| presence.is_listed);
        listed.map(|presence| (table.streams().get(presence.stream), presence))
    })
}

/// Narrows the listing's scope to the times and the common labels of `streams`, if there are any.
fn scope_of(context: &ReadContext, streams: &HashMap<Labels, TimeRange>) -> Option<Scope> {
    let mut matchers = context.scope.expr.matchers.clone();
    for (name, value) in streams.keys().next()?.iter() {
        if streams.keys().all(|labels| labels.get(name) == Some(value)) {
            matchers.extend(Matcher::new(name, MatchOp::Eq, value).ok());
        }
    }
    Some(Scope::of_streams(&context.attempt, matchers, common(hull(streams.values().copied()), context.scope.range)))
}
