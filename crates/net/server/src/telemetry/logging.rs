//! Logging to standard error, in logfmt or JSON, at a level that can change at run time.
//!
//! Each event is one line, which includes the fields of the enclosing spans, such as the request ID. If
//! `OTEL_EXPORTER_OTLP_ENDPOINT` is set, the spans are also exported as traces.

mod environment;
mod layer;
mod line;
mod query_text;
mod traces;

use std::sync::Arc;

use parking_lot::Mutex;
use skald_config::{Config, LogLevel};
use skald_runtime::blocking;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::{Registry, filter::Targets, layer::SubscriberExt, reload, util::SubscriberInitExt};

pub use query_text::query_text;
use traces::Traces;

/// The target of the audit log. Its lines are written at every level, and no URL in them is masked.
pub(crate) const AUDIT_TARGET: &str = "skald_server::auth::audit";

/// Verbose libraries, limited to warnings and errors. Some would log whole requests, including credentials.
const QUIET: [&str; 11] = [
    "h2",
    "hyper",
    "hyper_util",
    "tower",
    "tonic",
    "rustls",
    "reqwest",
    "rmcp",
    "opentelemetry",
    "memberlist_core",
    "tungstenite",
];

/// Modules of the gossip library that log a normal shutdown, every suspicion and every lost packet as warnings or
/// errors. They are shown only at the debug and trace levels.
const SILENT: [&str; 2] = ["memberlist_core::state", "memberlist_net"];

/// Libraries whose messages may quote a request. They are silent without `server.log_query_text`.
const QUOTING: [&str; 2] = ["rmcp", "axum::rejection"];

/// Controls the log level of the process. Clones share it.
#[derive(Clone)]
pub struct LogHandle {
    level: Arc<Mutex<LogLevel>>,
    /// `None` in tests, which do not log.
    filter: Option<reload::Handle<Targets, Registry>>,
    traces: Option<Traces>,
}

/// Failure to initialize logging.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// A global subscriber is already installed.
    #[error("logging was started before")]
    AlreadyStarted,
}

/// Initializes logging, and trace export if the environment names a collector. Call it once per process, inside the
/// tokio runtime. Invalid trace variables only cause warnings, because they are often meant for other programs.
///
/// # Errors
/// If logging was started before.
pub fn init(config: &Config) -> Result<LogHandle, LogError> {
    if !config.server.log_query_text {
        query_text::hide();
    }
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
        tracing::warn!(%warning, "a setting for the export of traces is not applied; check the OTEL_ variables");
    }
    Ok(LogHandle { level: Arc::new(Mutex::new(level)), filter: Some(handle), traces })
}

impl LogHandle {
    /// A handle that is not connected to a subscriber.
    #[cfg(test)]
    pub(crate) fn detached() -> Self {
        Self { level: Arc::new(Mutex::new(LogLevel::default())), filter: None, traces: None }
    }

    /// Exports the remaining traces before the process exits. Takes a few seconds at most.
    pub async fn finish(&self) {
        if let Some(traces) = self.traces.clone() {
            // The call cannot panic, so an error only means that the runtime is shutting down.
            let _ = blocking(move || traces.shutdown()).await;
        }
    }

    /// The current level.
    pub fn level(&self) -> LogLevel {
        *self.level.lock()
    }

    /// Changes the level for the whole process.
    pub fn set_level(&self, level: LogLevel) {
        *self.level.lock() = level;
        if let Some(filter) = &self.filter {
            // This fails only after the subscriber is dropped, when the process exits.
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
    let mut targets = targets.with_targets(SILENT.map(|target| (target, silent)));
    if query_text::is_hidden() {
        targets = targets.with_targets(QUOTING.map(|target| (target, LevelFilter::OFF)));
    }
    targets.with_target(AUDIT_TARGET, LevelFilter::INFO)
}
