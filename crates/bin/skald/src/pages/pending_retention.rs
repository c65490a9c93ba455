//! The row of `/status` with the pending changes of retention, which only compactors know.

use std::time::Duration;

use skald_catalog::SHARD_ZERO;
use skald_ring::COMPACTOR_RING;
use skald_wire::pb::PendingChange;
use tokio::time::timeout;

use crate::shared::Shared;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Tenants that the row names.
const TENANTS_MAX: usize = 10;

/// Describes the pending changes. Returns `None` if there are none.
pub(super) async fn describe(shared: &Shared) -> Option<String> {
    if !shared.config.compactor.retention_enabled {
        return None;
    }
    let ring = shared.view(COMPACTOR_RING);
    // The leader has counted the lines already, for its alert.
    let Some(leader) = ring.assignee(SHARD_ZERO) else {
        return Some("Unknown: no compactor is in the ring.".to_owned());
    };
    match timeout(TIMEOUT, shared.peers.compactors()(&leader).pending_retention()).await {
        Ok(Ok(changes)) => text(&changes),
        Ok(Err(error)) => Some(format!("Unknown: the compactor {} has failed. {error}", leader.id)),
        Err(_) => Some(format!("Unknown: the compactor {} does not answer in time.", leader.id)),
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
            format!("The retention settings are back to those of a few hours ago. Lines that only the settings in between kept are removed: {}.", list(changes))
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
