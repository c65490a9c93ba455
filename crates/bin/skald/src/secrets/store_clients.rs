//! The clients of Consul and etcd, with their logins and certificates.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result};
use skald_config::{BackendTlsConfig, Config, RingStore};
use skald_ring_store::{Consul, ConsulConfig, Etcd, EtcdConfig, Store};
use skald_server::Tls;

/// Creates the clients of the configured stores, without connecting.
pub(crate) async fn store_clients(
    config: &Config,
    tls: &Tls,
    heartbeat_period: Duration,
) -> Result<Vec<Arc<dyn Store>>> {
    let kvstore = &config.common.ring.kvstore;
    let (prefix, consul, etcd) = (kvstore.prefix.as_str(), &kvstore.consul, &kvstore.etcd);
    let mut clients: Vec<Arc<dyn Store>> = Vec::new();
    for store in config.ring_stores() {
        let block = format!("common.ring.kvstore.{}", store.name());
        let tls_if = async |is_used: bool, settings: &BackendTlsConfig| match is_used {
            true => tls.backend(&block, settings).await.map(Some),
            false => Ok(None),
        };
        clients.push(match store {
            RingStore::Consul => {
                let tls = tls_if(consul.host.starts_with("https://"), &BackendTlsConfig::default()).await?;
                let (host, token) = (consul.host.as_str(), consul.acl_token.reveal());
                Arc::new(Consul::new(ConsulConfig { host, token, prefix, tls, heartbeat_period }).context(block)?)
            }
            RingStore::Etcd => {
                let tls = tls_if(etcd.uses_tls(), &etcd.tls).await?;
                let login = (!etcd.username.is_empty()).then(|| (etcd.username.as_str(), etcd.password.reveal()));
                let settings = EtcdConfig { endpoints: &etcd.endpoints, login, prefix, tls, heartbeat_period };
                Arc::new(Etcd::new(settings).context(block)?)
            }
        });
    }
    Ok(clients)
}
