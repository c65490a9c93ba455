//! Views of the catalog, from whichever index gateway first has one that is recent enough.

use std::{ops::ControlFlow, sync::Arc, time::Duration};

use skald_logql::{Matcher, only_values};
use skald_model::{CommitVector, DEMOTED_VALUE};
use skald_outliers::SLOW_CALL;
use skald_ring::Instance;
use skald_runtime::hedged;
use skald_server::query_text;
use skald_wire::{RpcError, pb};

use crate::{
    cluster::Cluster,
    cost::Timer,
    error::Failure,
    snapshot::{attempt::Attempt, scope::Scope},
};

/// Time to wait for an index gateway before also sending the request to the next one.
const HEDGE_DELAY: Duration = Duration::from_secs(1);
// The answer of the next gateway drops the first call, which must have raised a suspicion by then.
const _: () = assert!(SLOW_CALL.as_millis() < HEDGE_DELAY.as_millis());

/// Fetches a view that covers `need` and meets the tenant's floor. It has the tenant's delete requests, and the sections
/// that may contain rows in `scope`. The `silent` ingesters have not answered the query.
///
/// # Errors
/// If no gateway can provide such a view, or rows in `scope` are lost.
pub(crate) async fn fetch(
    attempt: &Attempt,
    scope: &Scope,
    need: &CommitVector,
    silent: &[String],
) -> Result<pb::ViewResponse, Failure> {
    let _timer = Timer::start(&attempt.cost.times.view);
    // Maximum number of labels to check per section. More would hardly exclude more sections.
    const LABELS_MAX: usize = 16;
    let (from, to) = scope.range;
    let request = pb::ViewRequest {
        tenant: attempt.tenant.as_str().to_owned(),
        from_ns: from.0,
        to_ns: to.0,
        need: Some(pb::CommitVector::from(need)),
        labels: scope.expr.matchers.iter().filter_map(label_values).take(LABELS_MAX).collect(),
        unreadable: attempt.storage.unreadable.clone(),
        write_quorum: attempt.storage.cluster.ring.quorum() as u32,
        // The copies that stand in for an unreadable object are in no summary.
        takes_windows: scope.takes_windows && attempt.storage.unreadable.is_empty(),
        takes_filters: scope.page_filter.has_keys,
        summarised: scope
            .summarised
            .ranges()
            .iter()
            .map(|(from, to)| pb::TimeRange { from_ns: from.0, to_ns: to.0 })
            .collect(),
        floor: attempt.storage.cluster.floor(&attempt.tenant),
        missing_logs: attempt.storage.cluster.missing_logs(silent),
        volumes_lost_at_once: attempt.storage.cluster.were_volumes_lost_at_once(),
        creation_grace_ns: attempt.limits.creation_grace_period.as_nanos(),
    };
    let mut errors = Vec::new();
    let cluster = &attempt.storage.cluster;
    let calls = cluster.gateways().into_iter().map(|gateway| call(cluster, gateway, request.clone()));
    let judge = |response: Result<pb::ViewResponse, RpcError>| {
        let error = match response {
            Ok(view) if !view.lost_rows.is_empty() => {
                return ControlFlow::Break(Err(Failure::LostRows(view.lost_rows)));
            }
            Ok(view) => match flaw(&view, need, request.floor) {
                Ok(Some(flaw)) => {
                    RpcError::Unavailable(format!("an index gateway answered from a catalog older than {flaw}"))
                }
                checked => return ControlFlow::Break(checked.map(|_| view)),
            },
            Err(RpcError::Unavailable(reason)) => RpcError::Unavailable(format!("index gateway: {reason}")),
            Err(error) => error,
        };
        tracing::debug!(error = query_text(&error), "index gateway gave no view, trying the next");
        errors.push(error);
        ControlFlow::Continue(Duration::ZERO)
    };
    let view = hedged(calls, HEDGE_DELAY, |_, _| true, judge).await.ok_or_else(|| combined(errors))??;
    attempt.views.lock().add(&view);
    attempt.add_omissions(&view.omissions, scope.range);
    Ok(view)
}

/// Names what `view` is older than, if it does not cover `need` or is below the tenant's `floor`.
fn flaw(view: &pb::ViewResponse, need: &CommitVector, floor: u64) -> Result<Option<&'static str>, Failure> {
    let covers = view.covers.as_ref().map(CommitVector::try_from).transpose()?.unwrap_or_default();
    if !covers.covers(need) {
        return Ok(Some("needed"));
    }
    let is_below = view.generation.max(view.floor) < floor;
    Ok(is_below.then_some("the tenant's latest delete request or retention cutoff"))
}

/// Joins the errors of all gateways. The last one to be asked is often dead, and says nothing about the cause.
fn combined(errors: Vec<RpcError>) -> RpcError {
    let mut texts: Vec<String> = errors.iter().map(RpcError::to_string).collect();
    texts.dedup();
    match errors.into_iter().next_back() {
        None => RpcError::Unavailable("no index gateway is registered".into()),
        Some(RpcError::Unavailable(_)) => RpcError::Unavailable(texts.join("; ")),
        Some(last) => last,
    }
}

async fn call(
    cluster: &Cluster,
    gateway: Arc<Instance>,
    request: pb::ViewRequest,
) -> Result<pb::ViewResponse, RpcError> {
    cluster.gateway_outliers.watch(&gateway.id, (cluster.gateways)(&gateway).view(request)).await
}

/// Returns the values that a stored stream can have if some of its rows satisfy `matcher`, provided that they are few.
fn label_values(matcher: &Matcher) -> Option<pb::LabelValues> {
    let mut values = only_values(matcher)?;
    values.push(DEMOTED_VALUE.to_owned());
    Some(pb::LabelValues { name: matcher.name().to_owned(), values })
}
