//! The ruler as a whole: what its parts share, its start and its end.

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

/// Queries of rules under way at once: a ruler shares the frontends with people.
const QUERIES_MAX: usize = 32;

/// What a ruler is made of.
pub struct RulerParts<'r> {
    /// Its name in the ring.
    pub id: String,
    /// The `ruler` block.
    pub config: RulerConfig,
    /// The URL of the query frontends, such as `http://query-frontend:3100`.
    pub frontend_url: String,
    /// Its login at the frontends and at other rulers, see [`skald_server::RulerToken`].
    pub token: http::HeaderValue,
    /// The way to them, and to other rulers.
    pub dialer: skald_server::Dialer,
    /// How often changed rules are looked for, and alerts that go on firing are sent again. Alertmanagers believe an
    /// alert four times as long, which must outlast the time until the groups of a dead ruler have another.
    pub renewal: Duration,
    /// Where recorded samples wait until their receiver has them.
    pub wal_dir: PathBuf,
    /// Put before the paths of the rulers' own HTTP port.
    pub path_prefix: String,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Limits per tenant.
    pub limits: LimitsHandle,
    /// The ring of the rulers as it is now; its replication factor is 1.
    pub ring: Arc<dyn Fn() -> RingView + Send + Sync>,
    /// The time.
    pub clock: Clock,
    /// Where to register metrics.
    pub registry: &'r mut Registry,
}

/// Why a ruler cannot start.
#[derive(Debug, thiserror::Error)]
pub enum RulerError {
    /// The folder for samples that wait cannot be used.
    #[error("the folder for recorded samples, {path}: {error}")]
    Wal {
        /// The folder.
        path: String,
        /// Why.
        error: io::Error,
    },
    /// No HTTP client can be made.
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
    /// Begins to evaluate what the ring gives this ruler.
    ///
    /// # Errors
    /// When its folder cannot be used.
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

    /// The rules API, and what rulers ask one another.
    pub fn router(&self) -> axum::Router {
        api::router(&self.shared)
    }

    /// Stops evaluating, and then sends what waits, within bounds. Call it when others have taken the groups over.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let manager = self.manager.lock().take();
        if let Some(manager) = manager {
            // It ends by itself, or has panicked, which was logged.
            let _ = manager.await;
        }
        tokio::join!(self.shared.notifier.shutdown(), self.shared.remote.shutdown());
    }
}
