//! The syslog listeners of a distributor.

use std::sync::Arc;

use anyhow::Result;
use skald_distributor::Distributor;

use crate::process::Process;

pub(super) async fn assemble(_process: &mut Process, _distributor: &Arc<Distributor>) -> Result<()> {
    Ok(())
}
