//! The syslog listeners of a distributor.

use std::sync::Arc;

use anyhow::{Context, Result};
use skald_distributor::{Distributor, syslog::Listeners};

use crate::process::Process;

pub(super) async fn assemble(process: &mut Process, distributor: &Arc<Distributor>) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    if shared.config.syslog.listeners.is_empty() {
        return Ok(());
    }
    let mut listeners = process.metrics.register(|registry| Listeners::new(Arc::clone(distributor), registry));
    for (index, config) in shared.config.syslog.listeners.iter().enumerate() {
        let tls = shared.syslog_tls.load(index, &config.tls_config).await?;
        let (protocol, has_tls) = (config.listen_protocol, tls.is_some());
        let address = listeners
            .open(config, tls)
            .with_context(|| format!("syslog.listeners[{index}]: cannot listen on {}", config.listen_address))?;
        tracing::info!(%address, %protocol, tls = has_tls, "listening for syslog");
    }
    process.lifecycle.add_drain_step("syslog", move || listeners.shutdown());
    Ok(())
}
