//! Connects the [`BucketCheck`] to the process's readiness and shutdown.

use std::sync::{Arc, OnceLock};

use anyhow::{Result, anyhow};
use skald_blob::{BlobStore, Pacer};
use skald_config::Role;
use skald_monitor::{BucketCheck, Monitor, Operations};
use skald_runtime::restarting;
use skald_server::Lifecycle;

/// The reason why the process must stop. Set at most once.
pub(crate) type FatalError = Arc<OnceLock<String>>;

/// The needs of a process with these roles.
pub(crate) fn operations_of(roles: &[Role], other_writers: bool) -> Operations {
    let any = |some: &[Role]| some.iter().any(|role| roles.contains(role));
    Operations {
        writes: any(&[Role::Ingester, Role::Compactor]),
        reads: any(&[Role::Querier, Role::IndexGateway, Role::Compactor, Role::Ruler]),
        deletes: any(&[Role::Compactor]),
        other_writers,
    }
}

/// Probes `store` and keeps watching it in the background. Returns the store for the roles.
///
/// # Errors
/// If the store is unsuitable. If that is found only later, `fatal_error` is set and the process is stopped.
pub(crate) async fn check(
    store: Arc<dyn BlobStore>,
    pacer: Pacer,
    needs: Operations,
    monitor: Monitor,
    lifecycle: &Lifecycle,
    fatal_error: &FatalError,
) -> Result<Arc<dyn BlobStore>> {
    let check = BucketCheck::start(store, pacer, needs, monitor).await.map_err(|text| anyhow!(text))?;
    let watched = check.watched_store();
    lifecycle.add_ready_check(check.readiness());
    let (lifecycle, fatal_error) = (lifecycle.clone(), Arc::clone(fatal_error));
    tokio::spawn(async move {
        let watching = restarting("store check", check, |check| Box::pin(check.run()));
        if let Some(text) = lifecycle.shutdown_token().run_until_cancelled(watching).await {
            let _ = fatal_error.set(format!("storage_config: {text}"));
            lifecycle.request_stop();
        }
    });
    Ok(watched)
}
