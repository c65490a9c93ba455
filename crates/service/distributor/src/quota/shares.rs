//! The division of each tenant's global rate limits among the distributors.
//!
//! A distributor may always use an even share. While a tenant is near that, the distributor asks its peers every second
//! how much the tenant pushes to them, and also uses what they leave. Pushes only read the latest result.

mod fair;

use std::{collections::HashMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::future::join_all;
use parking_lot::Mutex;
use skald_model::{TenantId, Timestamp};
use skald_runtime::Clock;
use skald_wire::{RpcError, api::DistributorApi, pb};
use tokio::time::{Instant, timeout};

pub(crate) use self::fair::Limit;
use self::fair::{Demand, is_near_share};

/// Interval between the questions to the peers, and the time that they have to answer.
const INTERVAL: Duration = Duration::from_secs(1);

/// Time for which a share holds unless it is renewed. It outlasts a round in which a peer hangs.
const SHARE_LIFETIME: Duration = Duration::from_secs(3);

/// Maximum number of tenants in one question. Those with the most load come first, and the others keep an even share.
const TENANTS_MAX: usize = 2048;

/// Load below which a tenant is forgotten.
const IDLE_LOAD: f64 = 1e-6;

/// The shares of this distributor.
pub struct Shares {
    tenants: Mutex<HashMap<TenantId, Tenant>>,
    clock: Clock,
}

/// Fresh lines and backlog have a limit each.
#[derive(Clone, Copy)]
pub(crate) enum Lines {
    Fresh,
    Backlog,
}

#[derive(Default)]
struct Tenant {
    /// By [`Lines`].
    demands: [Demand; 2],
    /// The fractions of the limits by [`Lines`], and the time at which the peers were asked.
    shares: Option<([f64; 2], Instant)>,
}

impl Tenant {
    fn load(&self, now: Timestamp) -> f64 {
        self.demands.iter().map(|demand| demand.load(now)).fold(0.0, f64::max)
    }
}

impl Shares {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { tenants: Mutex::default(), clock }
    }

    /// Counts the `bytes` that a tenant offers, and returns the rate that this distributor, one of `distributors`, allows.
    pub(crate) fn offer(&self, tenant: &TenantId, lines: Lines, bytes: u64, limit: Limit, distributors: usize) -> f64 {
        let mut tenants = self.tenants.lock();
        let tenant = tenants.entry(tenant.clone()).or_default();
        tenant.demands[lines as usize].add(bytes, limit, self.now());
        let current = tenant.shares.filter(|(_, asked)| asked.elapsed() < SHARE_LIFETIME);
        let fair = current.map_or(0.0, |(shares, _)| limit.rate * shares[lines as usize]);
        fair.max(limit.rate / distributors.max(1) as f64)
    }

    /// Renews the shares until it is dropped. `peers` returns the other distributors that divide the limits.
    pub async fn run(&self, peers: &(dyn Fn() -> Vec<Arc<dyn DistributorApi>> + Send + Sync)) {
        let mut ticks = self.clock.ticks(INTERVAL);
        loop {
            ticks.tick().await;
            self.renew(&peers()).await;
        }
    }

    pub(crate) async fn renew(&self, peers: &[Arc<dyn DistributorApi>]) {
        let near = self.near_share(peers.len() + 1);
        if near.is_empty() {
            return;
        }
        let asked = Instant::now();
        let request = pb::DemandRequest { tenants: near.iter().map(|tenant| tenant.as_str().to_owned()).collect() };
        let answers = join_all(peers.iter().map(|peer| ask(&**peer, request.clone()))).await;
        for (at, name) in near.iter().enumerate() {
            let mut tenants = self.tenants.lock();
            let Some(tenant) = tenants.get_mut(name) else { continue };
            let of_peers = answers.iter().map(|answer| answer.get(at));
            let [fresh, backlog] = &tenant.demands;
            let fresh = fresh.share(of_peers.clone().map(|demand| Some(demand?.fresh)));
            let backlog = backlog.share(of_peers.map(|demand| Some(demand?.backlog)));
            tenant.shares = Some(([fresh, backlog], asked));
        }
    }

    /// Returns the tenants that are near their even share, and forgets the idle ones.
    fn near_share(&self, distributors: usize) -> Vec<TenantId> {
        let mut near = Vec::new();
        let now = self.now();
        self.tenants.lock().retain(|name, tenant| {
            let load = tenant.load(now);
            if is_near_share(load, distributors) {
                near.push((load, name.clone()));
            }
            load >= IDLE_LOAD
        });
        near.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
        near.into_iter().take(TENANTS_MAX).map(|(_, name)| name).collect()
    }

    fn now(&self) -> Timestamp {
        Timestamp(self.clock.now_ns())
    }
}

/// Returns the demands at `peer`, or none if it does not answer.
async fn ask(peer: &dyn DistributorApi, request: pb::DemandRequest) -> Vec<pb::TenantDemand> {
    match timeout(INTERVAL, peer.demand(request)).await {
        Ok(Ok(response)) => response.tenants,
        failure => {
            tracing::debug!(?failure, "a distributor does not report its demand, and keeps an even share");
            Vec::new()
        }
    }
}

#[async_trait]
impl DistributorApi for Shares {
    async fn demand(&self, request: pb::DemandRequest) -> Result<pb::DemandResponse, RpcError> {
        if request.tenants.len() > TENANTS_MAX {
            return Err(RpcError::Invalid(format!("a question about more than {TENANTS_MAX} tenants")));
        }
        let now = self.now();
        let demand = |name: &String| {
            let name = TenantId::new(name).map_err(|error| RpcError::Invalid(error.to_string()))?;
            let demands = self.tenants.lock().get(&name).map(|tenant| tenant.demands).unwrap_or_default();
            let [fresh, backlog] = demands.map(|demand| demand.rate(now));
            Ok(pb::TenantDemand { fresh, backlog })
        };
        Ok(pb::DemandResponse { tenants: request.tenants.iter().map(demand).collect::<Result<_, RpcError>>()? })
    }
}
