//! Certificate and key files: loading of the gossip keys and the ring stores' clients, and the check of all files for
//! `-verify-config`.

mod store_clients;

use std::time::Duration;

use anyhow::Result;
use skald_config::{Config, Role, TlsTransition};
use skald_gossip::{ClearText, Encryption, GossipKeys};
use skald_server::{Metrics, Tls};

pub(crate) use self::store_clients::store_clients;
use crate::cache;

/// The encryption of gossip, if there are keys.
pub(crate) async fn gossip_encryption(config: &Config, tls: &Tls) -> Result<Option<Encryption>> {
    let file = &config.memberlist.keys_file;
    if file.as_os_str().is_empty() {
        return Ok(None);
    }
    let clear_text = match config.server.tls_transition {
        TlsTransition::None => ClearText::Dropped,
        TlsTransition::Accept => ClearText::Sent,
        TlsTransition::Send => ClearText::Accepted,
    };
    Ok(Some(Encryption { keys: tls.watch("memberlist.keys_file", file, GossipKeys::parse).await?, clear_text }))
}

/// Reads every file as at startup, and returns the warnings.
pub(crate) fn verify(config: &Config) -> Result<Vec<String>> {
    tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
        let tls = Tls::load(config, &Metrics::default()).await?;
        gossip_encryption(config, &tls).await?;
        if config.roles().contains(&Role::Distributor) {
            for (index, listener) in config.syslog.listeners.iter().enumerate() {
                tls.syslog().load(index, &listener.tls_config).await?;
            }
        }
        let mut warnings = tls.warnings();
        warnings.extend(cache::MemcachedTls::load(&config.cache, &tls).await.errors());
        // The clients make no requests, so their period does not matter.
        match store_clients(config, &tls, Duration::ZERO).await {
            Ok(_) => {}
            Err(error) if config.gossips() => warnings.push(format!("{error:#}; only gossip is used")),
            Err(error) => return Err(error),
        }
        Ok(warnings)
    })
}
