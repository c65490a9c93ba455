//! The [`Ruler`], with its startup and shutdown.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_config::{LimitsHandle, RulerConfig};
use skald_ring::RingView;
use skald_runtime::Clock;
use tokio::{
    sync::{Notify, Semaphore},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;

use crate::{
    api,
    frontend::Frontend,
    links::Links,
    manager::Manager,
    metrics::Metrics,
    notify::Notifier,
    remote::{RemoteWriter, Targets},
    rules::{BucketRules, LocalRules, RuleStore},
    shared::Shared,
    state::StateStore,
};

/// Maximum number of concurrent rule queries. Rulers share the frontends with interactive users.
const QUERIES_MAX: usize = 32;

/// Dependencies of a ruler.
pub struct RulerParts<'r> {
    /// Instance id in the ring.
    pub id: String,
    /// The `ruler` configuration block.
    pub config: RulerConfig,
    /// The URL of the query frontends, such as `http://query-frontend:3100`.
    pub frontend_url: String,
    /// Credential for the frontends and the other rulers, see [`skald_server::RulerToken`].
    pub token: http::HeaderValue,
    /// Connection settings for the frontends and the other rulers.
    pub dialer: skald_server::Dialer,
    /// Interval for reloading rules and resending firing alerts. Alertmanagers keep an alert for four intervals, which
    /// must be longer than the failover of a dead ruler's groups.
    pub renewal: Duration,
    /// Directory in which recorded samples are queued for their receivers.
    pub wal_dir: PathBuf,
    /// Prefix of the paths on the rulers' own HTTP port.
    pub path_prefix: String,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Limits per tenant.
    pub limits: LimitsHandle,
    /// Returns the current ring of rulers. Its replication factor is 1.
    pub ring: Arc<dyn Fn() -> RingView + Send + Sync>,
    /// The wall clock.
    pub clock: Clock,
    /// Registry for the ruler's metrics.
    pub registry: &'r mut Registry,
}

/// Failure to start a ruler.
#[derive(Debug, thiserror::Error)]
pub enum RulerError {
    /// The folder for queued samples cannot be used.
    #[error("the folder for recorded samples, {path}: {error}")]
    Wal {
        /// The folder.
        path: String,
        /// The cause.
        error: io::Error,
    },
    /// The HTTP client cannot be built.
    #[error("HTTP client: {0}")]
    Client(#[from] reqwest::Error),
}

/// A running ruler.
pub struct Ruler {
    shared: Arc<Shared>,
    manager: Mutex<Option<JoinHandle<()>>>,
    stop: CancellationToken,
}

impl Ruler {
    /// Starts evaluating the groups that the ring assigns to this ruler.
    ///
    /// # Errors
    /// If the folder for queued samples cannot be used.
    pub async fn start(parts: RulerParts<'_>) -> Result<Self, RulerError> {
        let config = Arc::new(parts.config);
        let metrics = Metrics::new(parts.registry);
        let folder = &config.storage.local.directory;
        let rules = match folder.as_os_str().is_empty() {
            true => RuleStore::Bucket(BucketRules::new(Arc::clone(&parts.store), parts.clock.clone())),
            false => RuleStore::Local(LocalRules::new(folder.clone())),
        };
        let targets = Targets { config: Arc::clone(&config), limits: parts.limits.clone() };
        let remote = RemoteWriter::start(parts.wal_dir.clone(), targets, metrics.clone())
            .await
            .map_err(|error| RulerError::Wal { path: parts.wal_dir.display().to_string(), error })?;
        let client = parts.dialer.http_client().build()?;
        let shared = Arc::new(Shared {
            id: parts.id,
            renewal: parts.renewal,
            path_prefix: parts.path_prefix,
            ring: parts.ring,
            clock: parts.clock,
            rules,
            states: StateStore { store: parts.store },
            frontend: Frontend::new(client.clone(), &parts.frontend_url, parts.token.clone()),
            token: parts.token,
            client,
            scheme: parts.dialer.scheme(),
            queries: Semaphore::new(QUERIES_MAX),
            links: Links::new(&config.external_url, &config.datasource_uid),
            notifier: Notifier::new(config.alertmanager.clone(), parts.limits.clone(), metrics.clone()),
            limits: parts.limits,
            remote,
            metrics,
            running: Mutex::default(),
            changed: Notify::new(),
            config,
        });
        let (manager, stop) = (Manager::new(Arc::clone(&shared)), CancellationToken::new());
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            stopped.run_until_cancelled(manager.run()).await;
        });
        Ok(Self { shared, manager: Mutex::new(Some(task)), stop })
    }

    /// Routes of the rules API and of requests between rulers.
    pub fn router(&self) -> axum::Router {
        api::router(&self.shared)
    }

    /// Stops evaluating, then drains the queues with a timeout. Call it after other rulers have taken over the groups.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let manager = self.manager.lock().take();
        if let Some(manager) = manager {
            // An error is a panic of the task, which has already been logged.
            let _ = manager.await;
        }
        tokio::join!(self.shared.notifier.shutdown(), self.shared.remote.shutdown());
    }
}
