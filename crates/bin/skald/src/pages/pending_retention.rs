//! The row of `/status` with the pending changes of retention, which only compactors know.

use std::time::Duration;

use futures::future::select_ok;
use skald_ring::COMPACTOR_RING;
use skald_wire::pb::PendingChange;
use tokio::time::timeout;

use crate::shared::Shared;

/// Timeout of the question, and the number of compactors that get it at once.
const TIMEOUT: Duration = Duration::from_secs(5);
const COMPACTORS_MAX: usize = 2;

/// Tenants that the row names.
const TENANTS_MAX: usize = 10;

/// Describes the pending changes. Returns `None` if there are none.
pub(super) async fn describe(shared: &Shared) -> Option<String> {
    if !shared.config.compactor.retention_enabled {
        return None;
    }
    let ring = shared.view(COMPACTOR_RING);
    let live = ring.members().iter().filter(|member| member.takes_writes()).take(COMPACTORS_MAX);
    let clients = live.map(|member| shared.peers.compactors()(&member.instance));
    let calls: Vec<_> = clients.map(|client| Box::pin(async move { client.pending_retention().await })).collect();
    if calls.is_empty() {
        return Some("Unknown: no compactor is in the ring.".to_owned());
    }
    match timeout(TIMEOUT, select_ok(calls)).await {
        Ok(Ok((changes, _))) => text(&changes),
        Ok(Err(error)) => Some(format!("Unknown: no compactor could tell. {error}")),
        Err(_) => Some("Unknown: no compactor answers in time.".to_owned()),
    }
}

fn text(changes: &[PendingChange]) -> Option<String> {
    let sentences = changes.chunk_by(|a, b| a.cause == b.cause).map(|changes| match changes[0].cause.as_str() {
        "unrecorded" => format!(
            "There is no record of the earlier retention settings, as after an upgrade or a restore, so hidden lines \
             are removed only after a day: {}.",
            list(changes)
        ),
        "undone" => {
            format!("A change of retention was undone. Lines that only it kept are removed: {}.", list(changes))
        }
        _ => format!(
            "The retention settings have changed, and the lines that they hide will be removed: {}. If that is a \
             mistake, restore the earlier settings before then, and the lines come back.",
            list(changes)
        ),
    });
    let text = sentences.reduce(|all, next| format!("{all} {next}"))?;
    Some(format!("{text} `skaldctl retention preview` counts the lines."))
}

fn list(changes: &[PendingChange]) -> String {
    let name = |change: &PendingChange| {
        let time = jiff::Timestamp::from_nanosecond(change.removal_at_ns.into()).unwrap_or_default();
        format!("tenant {} at {time:.0}", change.tenant)
    };
    let mut names: Vec<String> = changes.iter().take(TENANTS_MAX).map(name).collect();
    if changes.len() > TENANTS_MAX {
        names.push(format!("and {} more", changes.len() - TENANTS_MAX));
    }
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_and_times_are_named_up_to_a_limit() {
        let change = |number: i64| PendingChange {
            tenant: format!("t{number}"),
            removal_at_ns: number * 1_000_000_000,
            cause: if number == 12 { "unrecorded" } else { "changed" }.to_owned(),
            ..PendingChange::default()
        };
        assert_eq!(text(&[]), None);
        let text = text(&Vec::from_iter((0..13).map(change))).unwrap();
        assert!(text.contains("tenant t9 at 1970-01-01T00:00:09Z, and 2 more. If that is a mistake"), "{text}");
        assert!(text.contains("only after a day: tenant t12 at 1970-01-01T00:00:12Z. "), "{text}");
    }
}
