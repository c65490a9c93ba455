//! Versions of groups, with which a client refuses to overwrite a change that it has not seen.
//!
//! The bucket has no conditional replace. So the comparison and the write are one step only within a ruler.

use axum::http::StatusCode;
use skald_job::Reservation;
use skald_rules::RuleGroup;
use skald_server::ApiError;
use tokio::sync::MutexGuard;
use xxhash_rust::xxh3::xxh3_64;

use super::error::{api_error, job_error, store_error};
use crate::{rules::GroupKey, shared::Shared};

/// The version of a group that does not exist.
const NONE: &str = "none";

/// Memory for writing a group as YAML, as a multiple of its own.
pub(super) const WRITING_COPIES: usize = 3;

/// Returns the version of `group`. Call it on a worker.
pub(super) fn of(group: &RuleGroup) -> String {
    let _copies = Reservation::of(WRITING_COPIES * group.bytes());
    format!("{:016x}", xxh3_64(group.to_yaml().as_bytes()))
}

/// Waits until no other request of this ruler changes the group at `key`. Hold the guard until the change is stored.
pub(super) async fn turn<'s>(shared: &'s Shared, key: &GroupKey) -> MutexGuard<'s, ()> {
    shared.writing[key.token() as usize % shared.writing.len()].lock().await
}

/// Fails with 409 unless the group at `key` has one of the `expected` versions.
pub(super) async fn check(shared: &Shared, key: &GroupKey, expected: &[&str]) -> Result<(), ApiError> {
    let mut loaded = shared.rules.load(Some(&key.tenant)).await.map_err(store_error)?;
    let (is_unreadable, stored) = (loaded.is_unreadable(key), loaded.rules.remove(key));
    let actual = shared.workers.run(move |_| stored.map(|group| of(&group))).await.map_err(job_error)?;
    let event = match actual.as_deref() {
        _ if is_unreadable => "has changed, and cannot be read",
        actual if expected.contains(&actual.unwrap_or(NONE)) => return Ok(()),
        Some(_) if expected.contains(&NONE) => "exists already",
        Some(_) => "was changed by someone else",
        None => "was deleted by someone else",
    };
    let text = format!("the rule group {:?} {event}; load the rules again, and repeat your change", key.group);
    Err(api_error(StatusCode::CONFLICT, text))
}
