//! The connection of the ring to Consul or etcd.

use std::{sync::Arc, time::Duration};

use anyhow::{Result, bail};
use skald_config::Config;
use skald_gossip::Gossip;
use skald_ring_store::{RingStores, SyncConfig, register_metrics};
use skald_server::{Lifecycle, Metrics, Tls};
use tokio::time::timeout;

use crate::secrets::store_clients;

/// Time that a gossiping process waits for its store. Gossip carries the ring without it.
const FIRST_READ_WAIT: Duration = Duration::from_secs(2);

/// Connects `gossip` to the configured stores until shutdown.
///
/// Without gossip, it returns only after a store has been read. An ingester must see its previous record before it
/// replaces it, or the loss of its disk would go unnoticed.
pub(super) async fn start(
    config: &Config,
    tls: &Tls,
    gossip: &Gossip,
    settings: &SyncConfig,
    lifecycle: &Lifecycle,
    metrics: &Metrics,
) -> Result<Arc<RingStores>> {
    let clients = match store_clients(config, tls, settings.heartbeat_period).await {
        Ok(clients) => clients,
        Err(error) if config.gossips() => {
            let error = format!("{error:#}");
            tracing::error!(
                error,
                "cannot use the ring's key-value store; using only memberlist gossip: check common.ring.kvstore"
            );
            lifecycle.add_dependency("common.ring.kvstore", move || Err(error.clone()));
            Vec::new()
        }
        Err(error) => return Err(error),
    };
    let stores = Arc::new(RingStores::start(gossip, &clients, settings));
    if clients.is_empty() {
        return Ok(stores);
    }
    metrics.register(|registry| register_metrics(registry, &stores));
    for (position, client) in clients.iter().enumerate() {
        let stores = Arc::clone(&stores);
        let check = move || stores.status().swap_remove(position).problem.map_or(Ok(()), Err);
        lifecycle.add_dependency(format!("common.ring.kvstore.{}", client.name()), check);
    }
    // Steps run in reverse order, so this one follows the departure from every ring.
    let leaving = Arc::clone(&stores);
    lifecycle.add_drain_step("write the ring to its store", move || async move { leaving.leave().await });
    if config.gossips() {
        let _ = timeout(FIRST_READ_WAIT, stores.tried()).await;
        return Ok(stores);
    }
    tokio::select! {
        () = stores.loaded() => {}
        () = lifecycle.stop_requested() => bail!("common.ring.kvstore: stopped before the store could be read"),
    }
    Ok(stores)
}
