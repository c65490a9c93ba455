//! The process-wide state that the server and its admin pages share.

use std::sync::Arc;

use skald_config::{Config, LimitsHandle};
use skald_memory::Memory;

use super::lifecycle::Lifecycle;
use crate::telemetry::{Metrics, logging::LogHandle};

/// The process-wide state that a server needs.
pub struct ServerParts {
    /// The effective configuration, shown by `/config`.
    pub config: Arc<Config>,
    /// The limits of all tenants.
    pub limits: LimitsHandle,
    /// The lifecycle of the process.
    pub lifecycle: Lifecycle,
    /// The registry behind `/metrics`.
    pub metrics: Metrics,
    /// The level behind `/log_level`.
    pub log: LogHandle,
    /// The budget in which connections and request bodies are reserved.
    pub memory: Memory,
}
