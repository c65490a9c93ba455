//! The service: startup, API and shutdown.
//!
//! A gateway starts even if the bucket is down. Until it has read the catalog once, it responds that it is not ready.
//! Callers treat that like a gateway that is down, and try another one.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, CatalogError, LogObject, LossRecord, SHARD_ZERO, View};
use skald_model::{CommitVector, LogPosition, TenantId, Timestamp, Writer};
use skald_ring::Rings;
use skald_runtime::{Backoff, MonotonicClock, blocking, essential, restarting};
use skald_segment::Directory;
use skald_wire::{RpcError, api::GatewayApi, pb};
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{Instant, timeout_at},
};
use tokio_util::sync::CancellationToken;

use crate::{
    background::Background,
    config::GatewayConfig,
    fallback::{FallbackPlanner, Query},
    floors::FloorGuard,
    losses::omissions,
    metrics::GatewayMetrics,
    reports::{self, REPORTS_WAITING_MAX},
    response::{build_response, covers},
    shard::ShardReader,
};

/// Dependencies and settings of an [`IndexGateway`].
pub struct GatewayParts {
    /// Settings.
    pub config: GatewayConfig,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// A monotonic clock that keeps running while the machine is suspended.
    pub clock: MonotonicClock,
    /// The cluster's gossip: log watermarks, root generations and floors.
    pub rings: watch::Receiver<Arc<Rings>>,
    /// Stops the background task.
    pub shutdown: CancellationToken,
}

/// Delay before the first retry of reading the catalog at startup. Each further delay doubles.
const OPEN_DELAY_MIN: Duration = Duration::from_millis(250);

/// Maximum delay between these retries, and so until a recovered bucket is noticed.
const OPEN_DELAY_MAX: Duration = Duration::from_secs(8);

/// Progress of the startup.
enum Startup {
    /// The catalog has not been read yet, for this reason.
    Pending(String),
    Ready(Arc<ShardReader>),
}

/// The running service.
pub struct IndexGateway {
    opened: watch::Receiver<Startup>,
    /// The delay at startup outlasts the retries of a query. So until this time, a view request waits for the catalog.
    waits_until: Instant,
    fallback_planner: FallbackPlanner,
    floors: Arc<FloorGuard>,
    metrics: GatewayMetrics,
    shutdown: CancellationToken,
    background: Mutex<Option<JoinHandle<()>>>,
}

impl IndexGateway {
    /// Starts a task that reads the catalog (with LISTs of roots, writers and logs), retries until that succeeds, and
    /// then follows it.
    pub fn start(parts: GatewayParts, registry: &mut Registry) -> Arc<Self> {
        let metrics = GatewayMetrics::register(registry);
        let (startup, opened) = watch::channel(Startup::Pending("starting".to_owned()));
        let (shutdown, task_metrics) = (parts.shutdown.clone(), metrics.clone());
        let floors = Arc::new(FloorGuard::new(parts.rings.clone()));
        let task_floors = floors.clone();
        // The second half is for reading the catalog.
        let waits_until = Instant::now() + parts.config.open_delay * 2;
        let background = async move {
            let (reporter, reported) = mpsc::channel(REPORTS_WAITING_MAX);
            let open = essential("opening of the catalog", open(&parts, &reporter, &task_metrics, &startup));
            let Some(shard) = parts.shutdown.run_until_cancelled(open).await else { return };
            startup.send_replace(Startup::Ready(shard.clone()));
            let GatewayParts { config, rings, shutdown, .. } = parts;
            let shard_name = SHARD_ZERO.to_string();
            let state = (shard.clone(), reported, task_metrics.clone());
            let reports = restarting("damage reports", state, |(shard, reported, metrics)| {
                Box::pin(reports::run(shard.clone(), reported, metrics.clone()))
            });
            let reports = shutdown.clone().run_until_cancelled_owned(reports);
            let floors =
                restarting("floors", (task_floors, shard.clone()), |(floors, shard)| Box::pin(floors.run(shard)));
            let floors = shutdown.clone().run_until_cancelled_owned(floors);
            let background = Background { shard, shard_name, rings, config, metrics: task_metrics, shutdown };
            let background = restarting("index gateway", background, |background| Box::pin(background.run()));
            tokio::join!(background, reports, floors);
        };
        let background = Mutex::new(Some(tokio::spawn(background)));
        let fallback_planner = FallbackPlanner::default();
        Arc::new(Self { opened, waits_until, fallback_planner, floors, metrics, shutdown, background })
    }

    /// Checks that the gateway has a view to serve.
    ///
    /// # Errors
    /// The message for `/ready`.
    pub fn ready(&self) -> Result<(), String> {
        match &*self.opened.borrow() {
            Startup::Pending(reason) => Err(format!("Index gateway not ready: {reason}")),
            Startup::Ready(_) => Ok(()),
        }
    }

    /// Waits until the gateway has a view to serve, or is shut down.
    pub async fn opened(&self) {
        // The sender is dropped when the background task ends.
        let _ = self.opened.clone().wait_for(|opened| matches!(opened, Startup::Ready(_))).await;
    }

    fn shard(&self) -> Result<Arc<ShardReader>, RpcError> {
        match &*self.opened.borrow() {
            Startup::Pending(reason) => Err(RpcError::Unavailable(format!("index gateway not ready: {reason}"))),
            Startup::Ready(shard) => Ok(Arc::clone(shard)),
        }
    }

    /// Returns the rows and bytes in the bucket, sorted by tenant.
    pub(crate) async fn stored(&self, request: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError> {
        let tenant = (!request.tenant.is_empty()).then(|| TenantId::new(&request.tenant));
        let tenant = tenant.transpose().map_err(|error| RpcError::Invalid(error.to_string()))?;
        let range = Timestamp(request.from_ns.unwrap_or(i64::MIN))..Timestamp(request.to_ns.unwrap_or(i64::MAX));
        let need = request.need.as_ref().map(CommitVector::try_from).transpose()?.unwrap_or_default();
        let shard = self.shard()?;
        shard.cover(&need).await.map_err(rpc_error)?;
        let tenants = shard.usage(tenant.as_ref(), &range).await.map_err(rpc_error)?.into_iter();
        Ok(tenants
            .map(|(id, sum)| pb::TenantStored {
                tenant: id.to_string(),
                rows: sum.rows,
                bytes: sum.bytes,
                oldest_ns: sum.oldest_ns,
            })
            .collect())
    }

    /// Stops the background task and waits for it. The service keeps serving its view.
    pub async fn shutdown(&self) {
        self.shutdown.cancel();
        let background = self.background.lock().take();
        if let Some(task) = background
            && let Err(error) = task.await
        {
            tracing::error!(%error, "the index gateway's background task ended abnormally; the shutdown continues");
        }
    }

    /// Answers `request`. Before a query fails for lost objects, looks whether they have been put back.
    async fn answer(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        if Instant::now() < self.waits_until {
            // After a timeout, `shard()` says why the gateway is not ready.
            let _ = timeout_at(self.waits_until, self.opened()).await;
        }
        let request = Arc::new(request);
        let mut response = self.view_of(request.clone()).await?;
        if !response.lost_rows.is_empty() && self.shard()?.recheck_lost().await.map_err(rpc_error)? {
            response = self.view_of(request.clone()).await?;
        }
        Ok(response)
    }

    async fn view_of(&self, request: Arc<pb::ViewRequest>) -> Result<pb::ViewResponse, RpcError> {
        let tenant = TenantId::new(&request.tenant).map_err(|error| RpcError::Invalid(error.to_string()))?;
        let need = request.need.as_ref().map(CommitVector::try_from).transpose()?.unwrap_or_default();
        let shard = self.shard()?;
        let floor = self.floors.enforce(&shard, &request).await?;
        shard.cover(&need).await.map_err(rpc_error)?;
        shard.examine(&request.unreadable).await.map_err(rpc_error)?;
        let range = Timestamp(request.from_ns)..Timestamp(request.to_ns);
        let in_memory = shard.with_view(|view| {
            let is_complete = view.content().left_out(&tenant, &range).is_empty() && view.left_out(&range).is_empty();
            is_complete.then(|| view.clone())
        });
        let (view, left_out) = match in_memory {
            Some(view) => (view, Vec::new()),
            None => shard.read_left_out(&tenant, &range).await.map_err(rpc_error)?,
        };
        let query = Query { request: &request, tenant: &tenant, view: &view, left_out: &left_out };
        let fallback = self.fallback_planner.plan(&shard, &query).await.map_err(rpc_error)?;
        let values: usize = request.labels.iter().map(|label| label.values.len()).sum();
        let deletes = shard.deletes.in_force(view.root());
        let is_short = request.to_ns.saturating_sub(request.from_ns) <= INLINE_RANGE_NS;
        let work = move || {
            let mut response = build_response(&view, &deletes, &tenant, &request, &left_out);
            fallback.apply(&mut response, &request.unreadable);
            response.covers = Some(covers(&view, &need));
            response.floor = floor;
            response.omissions = omissions(view.root(), &tenant, &request);
            response
        };
        if values <= INLINE_VALUES_MAX && is_short {
            return Ok(work());
        }
        blocking(work).await.map_err(|error| RpcError::Internal(error.to_string()))
    }
}

#[async_trait]
impl GatewayApi for IndexGateway {
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        self.metrics.views.inc();
        let response = self.answer(request).await;
        match &response {
            Ok(response) => self.metrics.sections.inc_by(response.sections.len() as u64),
            Err(_) => self.metrics.view_failures.inc(),
        };
        response
    }

    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError> {
        let position = notice.position.ok_or_else(|| RpcError::Invalid("notice without a position".into()))?;
        let writer = Writer::new(&position.writer)
            .ok_or_else(|| RpcError::Invalid(format!("malformed writer id {:?}", position.writer)))?;
        let position = LogPosition { writer, seq: position.seq };
        let directory = Directory::decode(&notice.directory).map_err(|error| RpcError::Invalid(error.to_string()))?;
        if directory.commit.as_ref().map(|commit| &commit.position) != Some(&position) {
            return Err(RpcError::Invalid("directory of another log position".into()));
        }
        let shard = self.shard()?;
        shard.insert(&position, LogObject::Flushed(Arc::new(directory)));
        // An earlier push may be lost or late. This object exists, so all before it do too.
        let need = [(position.writer, position.seq)].into_iter().collect();
        shard.cover(&need).await.map_err(rpc_error)
    }

    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError> {
        if notice.shard != SHARD_ZERO.to_string() || notice.generation == 0 {
            return Err(RpcError::Invalid(format!("shard {:?} is not served here", notice.shard)));
        }
        // This comes first, because reading the root may fail.
        self.floors.note(&notice.floors);
        self.shard()?.refresh_root(notice.generation - 1).await.map_err(rpc_error)
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        Ok(pb::CommitVector::from(&self.shard()?.with_view(View::covers)))
    }
}

/// Reads the catalog, retrying with backoff until it succeeds.
async fn open(
    parts: &GatewayParts,
    reports: &mpsc::Sender<LossRecord>,
    metrics: &GatewayMetrics,
    startup: &watch::Sender<Startup>,
) -> Arc<ShardReader> {
    let delay = parts.config.open_delay;
    if !delay.is_zero() {
        startup.send_replace(Startup::Pending(format!(
            "waiting {delay:?} at startup, so that the compactors learn of this index gateway"
        )));
        tokio::time::sleep(delay).await;
    }
    startup.send_replace(Startup::Pending("reading the catalog".to_owned()));
    let mut backoff = Backoff::new(OPEN_DELAY_MIN, OPEN_DELAY_MAX);
    loop {
        let catalog = Catalog::new(parts.store.clone(), SHARD_ZERO).with_memory_limit(parts.config.entry_bytes_max);
        let error = match ShardReader::open(
            catalog,
            parts.clock.clone(),
            &parts.config,
            reports.clone(),
            metrics.clone(),
        )
        .await
        {
            Ok(shard) => return Arc::new(shard),
            Err(error) => error,
        };
        metrics.background_failures.inc();
        let delay = backoff.next_delay();
        tracing::warn!(
            %error, again_in = ?delay,
            "the catalog cannot be read; retrying, and the index gateway is not ready until then"
        );
        startup.send_replace(Startup::Pending(format!("the catalog cannot be read: {error}")));
        tokio::time::sleep(delay).await;
    }
}

/// Number of label values up to which a response is built inline. Each value is looked up in every section, and a query
/// may have thousands, which would block a runtime thread for too long.
const INLINE_VALUES_MAX: usize = 64;

/// Longest range for which a response is built inline. A large tenant has thousands of sections a day.
const INLINE_RANGE_NS: i64 = 2 * 86_400 * 1_000_000_000;

/// Maps transient bucket errors to a retryable status, and damage to a final one.
fn rpc_error(error: CatalogError) -> RpcError {
    if error.is_transient() { RpcError::Unavailable(error.to_string()) } else { RpcError::Internal(error.to_string()) }
}
