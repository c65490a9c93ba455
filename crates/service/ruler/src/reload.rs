//! Reloads the rules and the mutes in the background, so that a slow store delays no hand-over.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skald_runtime::Backoff;
use tokio::{sync::watch, time::timeout};

use crate::{metrics::user, rules::Loaded, shared::Shared};

/// Delay after the first failure. It doubles for each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(500);

/// Changed files take effect once two reads this far apart agree. A half-written file may be valid, yet mean something
/// else.
const SETTLE_TIME: Duration = Duration::from_millis(500);

/// The result of the last successful load.
#[derive(Default)]
pub(crate) struct Reloaded {
    /// Start of the load in nanoseconds since the epoch, or 0 before the first.
    pub(crate) time: i64,
    pub(crate) loaded: Loaded,
}

/// Keeps `latest` up to date until the future is dropped.
pub(crate) async fn run(shared: &Shared, latest: watch::Sender<Arc<Reloaded>>) {
    let mut backoff = Backoff::new(BACKOFF_MIN.min(shared.renewal), shared.renewal);
    let successful = &shared.metrics.reload_successful;
    let mut previous = None;
    let mut warned = BTreeSet::new();
    loop {
        let time = shared.clock.now_ns();
        let delay = match shared.rules.load(None).await {
            Ok(loaded) if previous.as_ref().is_some_and(|previous| *previous != loaded.in_files) => {
                previous = Some(loaded.in_files);
                SETTLE_TIME
            }
            Ok(loaded) => {
                previous = Some(loaded.in_files.clone());
                for warning in loaded.warnings.difference(&warned) {
                    tracing::warn!("{warning}");
                }
                warned.clone_from(&loaded.warnings);
                successful.clear();
                for tenant in loaded.rules.keys().map(|key| &key.tenant).chain(&loaded.broken) {
                    successful.get_or_create(&user(tenant)).set((!loaded.broken.contains(tenant)).into());
                }
                latest.send_replace(Arc::new(Reloaded { time, loaded }));
                backoff.reset();
                shared.renewal
            }
            Err(error) => {
                tracing::warn!(
                    %error,
                    "rules cannot be read; retrying, and the previously loaded rules stay in effect"
                );
                shared.metrics.load_failures.inc();
                let tenants: BTreeSet<_> = shared.in_effect.lock().keys().map(|key| key.tenant.clone()).collect();
                for tenant in &tenants {
                    successful.get_or_create(&user(tenant)).set(0);
                }
                backoff.next_delay()
            }
        };
        let _ = timeout(delay, shared.changed.notified()).await;
    }
}

/// Keeps the mutes up to date until the future is dropped. A cluster without rules makes no further requests for them.
pub(crate) async fn mutes(shared: &Shared) {
    shared.mutes.refresh().await;
    loop {
        tokio::time::sleep(shared.renewal).await;
        if !shared.in_effect.lock().is_empty() {
            shared.mutes.refresh().await;
        }
    }
}
