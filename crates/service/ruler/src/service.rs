//! The [`Ruler`], with its startup and shutdown.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_config::{LimitsHandle, RulerConfig};
use skald_limits::Period;
use skald_memory::Memory;
use skald_model::TenantId;
use skald_monitor::Monitor;
use skald_ring::RingView;
use skald_rules::{Ingesters, Timing};
use skald_runtime::{Clock, restarting};
use skald_server::Workers;
use tokio::{sync::Notify, task::JoinHandle, time::timeout};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    api,
    checkpoint::{Checkpoints, Table},
    frontend::Frontend,
    links::Links,
    manager::Manager,
    metrics::Metrics,
    mutes::Mutes,
    notify::{Delivery, Notifier, Relay},
    quota::Quota,
    remote::{RemoteWriter, Targets},
    render::Renderer,
    rulers::Rulers,
    rules::{BucketRules, LocalRules, RuleStore},
    saved_alerts::AlertStore,
    searches::SearchStore,
    shared::Shared,
};

/// Checkpoints per [`RulerParts::renewal`] while no alert changes. Evaluations after the last are repeated in a crash.
const CHECKPOINTS_PER_RENEWAL: u32 = 6;

/// Longest wait of a shutdown for the last results of groups, whose samples go to the disk first.
const LAST_RESULTS_WAIT: Duration = Duration::from_secs(2);

/// Dependencies of a ruler.
pub struct RulerParts<'r> {
    /// Instance id in the ring.
    pub id: String,
    /// The `ruler` configuration block.
    pub config: RulerConfig,
    /// Whether requests name their tenant, as `auth_enabled` says.
    pub has_tenants: bool,
    /// The URL of the query frontends, such as `http://query-frontend:3100`.
    pub frontend_url: String,
    /// Credential for the frontends and the other rulers, see [`skald_server::RulerToken`].
    pub token: http::HeaderValue,
    /// Connection settings for the frontends and the other rulers.
    pub dialer: skald_server::Dialer,
    /// Interval for reloading rules and resending firing alerts.
    pub renewal: Duration,
    /// Time after which the ring gives the groups of a silent ruler to others.
    pub failover: Duration,
    /// Directory for the local checkpoint, and for the samples that are queued for their receivers.
    pub wal_dir: PathBuf,
    /// Prefix of the paths on the rulers' own HTTP port.
    pub path_prefix: String,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Limits per tenant.
    pub limits: LimitsHandle,
    /// Returns the current ring of rulers. Its replication factor is 1.
    pub ring: Arc<dyn Fn() -> RingView + Send + Sync>,
    /// Returns the ingesters that run now, if any. Rules wait for a while after all were down.
    pub ingesters: Arc<dyn Fn() -> Option<Ingesters> + Send + Sync>,
    /// The health of the process. The ruler probes its frontends, receivers and relays for it.
    pub monitor: Monitor,
    /// The memory budget of the process.
    pub memory: Memory,
    /// The wall clock.
    pub clock: Clock,
    /// Registry for the ruler's metrics.
    pub registry: &'r mut Registry,
}

/// Failure to start a ruler.
#[derive(Debug, thiserror::Error)]
pub enum RulerError {
    /// The folder for queued samples cannot be used.
    #[error("cannot use {path} as the remote-write buffer of recording rules: {error}")]
    Wal {
        /// The folder.
        path: String,
        /// The cause.
        error: io::Error,
    },
    /// The HTTP client cannot be built.
    #[error("cannot create the ruler's HTTP client: {0}")]
    Client(#[from] reqwest::Error),
}

/// A running ruler.
pub struct Ruler {
    pub(crate) shared: Arc<Shared>,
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
        // Not those of queries, so that neither waits for the other.
        let workers = Workers::for_each_core().with_memory(parts.memory.clone());
        let groups = Quota::of_groups(parts.memory.limit());
        let files = |directory: &PathBuf| {
            (!directory.as_os_str().is_empty()).then(|| LocalRules::new(directory.clone(), parts.has_tenants))
        };
        let rules = match files(&config.storage.local.directory) {
            Some(files) => RuleStore::Local(files),
            None => {
                let store = Arc::clone(&parts.store);
                let bucket = BucketRules::new(store, parts.clock.clone(), workers.clone(), groups.clone());
                RuleStore::Bucket { bucket: Box::new(bucket), files: files(&config.rules_directory) }
            }
        };
        let targets = Targets { config: Arc::clone(&config), limits: parts.limits.clone() };
        let remote = RemoteWriter::start(parts.wal_dir.clone(), targets, metrics.clone())
            .await
            .map_err(|error| RulerError::Wal { path: parts.wal_dir.display().to_string(), error })?;
        let rulers = Rulers {
            id: parts.id,
            ring: parts.ring,
            // Requests between rulers are rare, and a kept connection may have died silently.
            client: parts.dialer.http_client().pool_max_idle_per_host(0).build()?,
            token: parts.token.clone(),
            dialer: parts.dialer.clone(),
            path_prefix: parts.path_prefix,
        };
        let timing = Timing { resend: Period(parts.renewal).as_nanos(), failover: Period(parts.failover).as_nanos() };
        let table = Table::new(parts.clock.clone(), timing.removal_grace());
        let checkpoints =
            Checkpoints::open(table, Arc::clone(&parts.store), parts.wal_dir, rulers.clone(), metrics.clone()).await;
        let relay = Relay::new(rulers.clone(), parts.monitor.clone());
        let mutes = Arc::new(Mutes::new(Arc::clone(&parts.store), parts.clock.clone()));
        let (receivers, table) = (config.alertmanager.clone(), Arc::clone(&checkpoints.table));
        let notifier = Notifier::new(receivers, parts.limits.clone(), parts.renewal, metrics.clone(), table);
        let shared = Arc::new(Shared {
            rulers,
            ingesters: parts.ingesters,
            renewal: parts.renewal,
            timing,
            clock: parts.clock,
            monitor: parts.monitor.clone(),
            renderer: Renderer::new(workers.clone(), Arc::clone(&config)),
            groups,
            results: Quota::of_results(parts.memory.limit()),
            memory: parts.memory,
            workers,
            rules,
            checkpoints,
            searches: SearchStore(Arc::clone(&parts.store)),
            mutes,
            saved_alerts: AlertStore::new(parts.store),
            frontend: Frontend::new(parts.dialer, &parts.frontend_url, parts.token, parts.monitor)?,
            in_effect: Mutex::default(),
            links: Links::new(&config, &parts.frontend_url, parts.has_tenants),
            notifier: notifier.with_relay(relay),
            limits: parts.limits,
            remote,
            metrics,
            running: Mutex::default(),
            writing: Default::default(),
            group_tasks: TaskTracker::new(),
            changed: Notify::new(),
            config,
        });
        let stop = CancellationToken::new();
        let state = (Arc::clone(&shared), stop.clone());
        let task =
            tokio::spawn(restarting("ruler", state, |(shared, stop)| Box::pin(run(shared.clone(), stop.clone()))));
        Ok(Self { shared, manager: Mutex::new(Some(task)), stop })
    }

    /// Routes of the rules API.
    pub fn router(&self) -> axum::Router {
        api::router(&self.shared)
    }

    /// Routes that the other rulers need even if the API is off.
    pub fn peer_router(&self) -> axum::Router {
        api::peer_router(&self.shared)
    }

    /// This ruler's last delivery to each receiver of each tenant.
    pub fn deliveries(&self) -> Vec<(TenantId, Delivery)> {
        self.shared.notifier.all_deliveries()
    }

    /// Stops posting to webhooks and saves a checkpoint, each with a timeout. Call it before leaving the ring, so that the
    /// next owners find it, and repeat no message.
    pub async fn prepare_hand_over(&self) {
        self.shared.notifier.stop_webhooks().await;
        self.shared.checkpoints.flush().await;
    }

    /// Stops evaluating, then drains the queues with a timeout. Call it after other rulers have taken over the groups.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let manager = self.manager.lock().take();
        if let Some(manager) = manager {
            // An error is a panic of the task, which has already been logged.
            let _ = manager.await;
        }
        self.shared.group_tasks.close();
        let _ = timeout(LAST_RESULTS_WAIT, self.shared.group_tasks.wait()).await;
        tokio::join!(self.shared.notifier.shutdown(), self.shared.remote.shutdown(), self.prepare_hand_over());
    }
}

async fn run(shared: Arc<Shared>, stop: CancellationToken) {
    let manager = Manager::new(Arc::clone(&shared)).run();
    let checkpoints = shared.checkpoints.run(shared.renewal / CHECKPOINTS_PER_RENEWAL);
    let frontends = shared.frontend.watch(shared.config.evaluation.query_frontend.address.is_empty());
    stop.run_until_cancelled(futures::future::join4(manager, checkpoints, frontends, shared.notifier.watch())).await;
}
