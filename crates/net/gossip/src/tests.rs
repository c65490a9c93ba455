//! Tests of gossip over loopback sockets, and of the lifecycler with a manual clock.

mod cluster;
mod foreign_cluster;
mod lifecycle;
mod replacement;
mod roster;

use crate::Gossip;
use skald_ring::Rings;
use skald_runtime::Clock;
use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

/// Far longer than any step takes. Only a failing test reaches it.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

/// A clock that moves only when the test sets it.
pub(crate) fn manual_clock(start_ms: u64) -> (Arc<AtomicU64>, Clock) {
    let time = Arc::new(AtomicU64::new(start_ms));
    let read = time.clone();
    (time, Clock::new(move || read.load(Ordering::Relaxed) as i64 * 1_000_000))
}

/// Waits until `condition` is true of the state, checking after every change.
pub(crate) async fn until(gossip: &Gossip, description: &str, condition: impl Fn(&Rings) -> bool) {
    let mut states = gossip.subscribe();
    let waiting = states.wait_for(|state| condition(state));
    let reached = tokio::time::timeout(TIMEOUT, waiting).await;
    assert_matches!(reached, Ok(Ok(_)), "waited in vain until {description}");
}

/// A key of 24 bytes for each of `letters`.
pub(crate) fn keys(letters: &str) -> crate::GossipKeys {
    let file: String = letters.chars().map(|letter| format!("{}\n", letter.to_string().repeat(32))).collect();
    crate::GossipKeys::parse(file.as_bytes()).unwrap()
}
