//! Log lines on standard error: logfmt or JSON, one line per event, each with the fields of the spans
//! around it (the request id among them), at a level that changes while the process runs. With
//! `OTEL_EXPORTER_OTLP_ENDPOINT` in the environment, the spans are also exported as traces.

mod environment;
mod layer;
mod line;
mod traces;

use std::sync::Arc;

use parking_lot::Mutex;
use skald_config::{Config, LogLevel};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::{Registry, filter::Targets, layer::SubscriberExt, reload, util::SubscriberInitExt};

use traces::Traces;

/// Libraries that have much to say about things only their authors care about. Some would log whole requests, with their
/// credentials.
const QUIET: [&str; 10] = [
    "h2",
    "hyper",
    "hyper_util",
    "tower",
    "tonic",
    "rustls",
    "reqwest",
    "opentelemetry",
    "memberlist_core",
    "tungstenite",
];

/// Parts of gossip's library that report its own orderly end, every suspicion and each packet that got lost as warnings
/// and errors; only for those who want to know everything.
const SILENT: [&str; 2] = ["memberlist_core::state", "memberlist_net"];

/// The level of the process's log. Clones change the same one.
#[derive(Clone)]
pub struct LogHandle {
    level: Arc<Mutex<LogLevel>>,
    /// `None` in tests, which do not log.
    filter: Option<reload::Handle<Targets, Registry>>,
    traces: Option<Traces>,
}

/// Why logging could not start.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// Somebody else took the process's log already.
    #[error("logging was started before")]
    AlreadyStarted,
}

/// Starts logging as `config` says, and the export of traces if the environment names a collector; once per process,
/// inside its tokio runtime. What the environment says wrongly of traces is a warning: it is often not ours.
///
/// # Errors
/// If logging was started before.
pub fn init(config: &Config) -> Result<LogHandle, LogError> {
    let level = config.server.log_level;
    let (filter, handle) = reload::Layer::new(targets(level));
    let lines = layer::LogLines::new(config.server.log_format);
    let variable = |name: &str| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned());
    let (export, mut warnings) = environment::read(variable);
    let traces = export.map(|export| Traces::start(&export)).and_then(|started| match started {
        Ok(traces) => Some(traces),
        Err(reason) => {
            warnings.push(format!("no traces are exported: {reason}"));
            None
        }
    });
    let export = traces.as_ref().map(|traces| tracing_opentelemetry::layer().with_tracer(traces.tracer()));
    let registry = tracing_subscriber::registry().with(filter).with(lines).with(export);
    registry.try_init().map_err(|_| LogError::AlreadyStarted)?;
    for warning in warnings {
        tracing::warn!(%warning, "traces");
    }
    Ok(LogHandle { level: Arc::new(Mutex::new(level)), filter: Some(handle), traces })
}

impl LogHandle {
    /// A handle on nothing.
    #[cfg(test)]
    pub(crate) fn detached() -> Self {
        Self { level: Arc::new(Mutex::new(LogLevel::default())), filter: None, traces: None }
    }

    /// Exports the traces that are left; for the end of the process. Bounded by a few seconds.
    pub async fn finish(&self) {
        if let Some(traces) = self.traces.clone() {
            // It blocks, and it cannot panic; a runtime that is going down has cancelled it.
            let _ = tokio::task::spawn_blocking(move || traces.shutdown()).await;
        }
    }

    /// The level now.
    pub fn level(&self) -> LogLevel {
        *self.level.lock()
    }

    /// Changes the level for the whole process.
    pub fn set_level(&self, level: LogLevel) {
        *self.level.lock() = level;
        if let Some(filter) = &self.filter {
            // It fails only when the subscriber is gone, that is at the very end of the process.
            let _ = filter.reload(targets(level));
        }
    }
}

fn targets(level: LogLevel) -> Targets {
    let level = match level {
        LogLevel::Trace => LevelFilter::TRACE,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Error => LevelFilter::ERROR,
    };
    let quiet = level.min(LevelFilter::WARN);
    let silent = if level >= LevelFilter::DEBUG { quiet } else { LevelFilter::OFF };
    let targets = Targets::new().with_default(level).with_targets(QUIET.map(|target| (target, quiet)));
    targets.with_targets(SILENT.map(|target| (target, silent)))
}
