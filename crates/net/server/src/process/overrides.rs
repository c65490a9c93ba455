//! Loads the overrides file at startup and reloads it when it changes.
//!
//! An invalid file leaves the previous limits in use. A metric shows the failure, and a log line gives the reason.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use skald_config::{Config, ConfigError, LimitsHandle, overrides};
use skald_limits::LimitsTable;
use skald_runtime::blocking;
use tokio_util::sync::CancellationToken;

use crate::telemetry::Metrics;

/// Polling interval, the same as Loki's. It is short enough for an operator waiting for a change.
const PERIOD: Duration = Duration::from_secs(10);

/// Watches the overrides file and updates a [`LimitsHandle`].
pub struct Overrides {
    file: PathBuf,
    config: Arc<Config>,
    handle: LimitsHandle,
    metrics: Metrics,
    /// The last content read, so that an unchanged file is not parsed again and its error is not logged again.
    /// `None` after a read error, so that the file counts as changed once it is readable.
    last: Option<Arc<str>>,
    /// False during the first load, which cannot tell new settings from old ones.
    is_started: bool,
}

/// Failure to load the overrides.
#[derive(Debug, thiserror::Error)]
pub enum OverridesError {
    /// The file cannot be read.
    #[error("cannot read the overrides file {file}: {error}")]
    Read {
        /// Path of the file.
        file: String,
        /// The I/O error.
        error: io::Error,
    },
    /// The file is invalid.
    #[error(transparent)]
    Content(#[from] ConfigError),
}

impl Overrides {
    /// Loads the file named in `config`. Without one, all tenants get the default limits.
    ///
    /// # Errors
    /// If the file is unreadable or invalid. The process must not start with the wrong limits.
    pub async fn load(config: &Config, metrics: Metrics) -> Result<Self, OverridesError> {
        let mut this = Self {
            file: config.runtime_config.file.clone(),
            handle: LimitsHandle::new(LimitsTable::new(config.limits_config.clone())),
            config: Arc::new(config.clone()),
            metrics,
            last: None,
            is_started: false,
        };
        if !this.file.as_os_str().is_empty() {
            this.reload().await?;
        }
        this.is_started = true;
        Ok(this)
    }

    /// Returns a handle to the current limits.
    pub fn handle(&self) -> LimitsHandle {
        self.handle.clone()
    }

    /// Polls the file until `shutdown`. Returns immediately if no file is configured.
    pub async fn run(&mut self, shutdown: CancellationToken) {
        if self.file.as_os_str().is_empty() {
            return;
        }
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            // Both branches are cancel safe.
            tokio::select! {
                () = shutdown.cancelled() => return,
                _ = ticks.tick() => {}
            }
            if let Err(error) = self.reload().await {
                tracing::error!(
                    %error,
                    "runtime overrides not reloaded; the previous limits stay in effect until the file is corrected"
                );
            }
        }
    }

    /// Reads the file and applies its limits if it changed. Returns whether it changed.
    ///
    /// # Errors
    /// If the file is unreadable or invalid. The same invalid content is reported only once.
    pub async fn reload(&mut self) -> Result<bool, OverridesError> {
        let outcome = self.read().await;
        let gauge = &self.metrics.own().reload_successful;
        // An unchanged file leaves the metric alone, since any error in it still exists.
        if let Some(value) = outcome.as_ref().map_or(Some(0), |changed| changed.then_some(1)) {
            gauge.set(value);
        }
        outcome
    }

    async fn read(&mut self) -> Result<bool, OverridesError> {
        let (path, name) = (self.file.clone(), self.file.display().to_string());
        let unreadable = |error| OverridesError::Read { file: name.clone(), error };
        let last = self.last.take();
        let read = blocking(move || std::fs::read_to_string(path)).await;
        let text: Arc<str> = read.map_err(io::Error::from).flatten().map_err(unreadable)?.into();
        self.last = Some(Arc::clone(&text));
        if last.is_some_and(|last| last == text) {
            return Ok(false);
        }
        let (config, handle, file) = (self.config.clone(), self.handle.clone(), name.clone());
        let is_started = self.is_started;
        // Thousands of tenants take tenths of a second to parse, which would delay requests on the runtime's threads.
        let parsed = blocking(move || {
            let current = is_started.then(|| handle.current());
            let (table, warnings) = overrides::parse_change(&file, &text, &config, current.as_deref())?;
            let tenants = table.tenants().count();
            handle.replace(table);
            Ok::<_, ConfigError>((tenants, warnings))
        });
        let (tenants, warnings) = parsed.await.map_err(|error| unreadable(error.into()))??;
        for warning in warnings {
            tracing::warn!("runtime overrides: {warning}");
        }
        tracing::info!(file = name, tenants, "overrides loaded");
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_model::TenantId;

    #[tokio::test]
    async fn a_bad_file_keeps_the_last_good_one() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("overrides.yaml");
        let write = |text: &str| std::fs::write(&file, text).unwrap();
        let mut config = Config::default();
        config.runtime_config.file = file.clone();
        let metrics = Metrics::default();
        let series = |handle: &LimitsHandle| handle.for_tenant(&TenantId::new("a").unwrap()).max_query_series;

        assert!(matches!(Overrides::load(&config, metrics.clone()).await, Err(OverridesError::Read { .. })));
        write("overrides: {a: {max_query_series: 7}}");
        let mut overrides = Overrides::load(&config, metrics.clone()).await.unwrap();
        let handle = overrides.handle();
        assert_eq!(series(&handle), 7);
        assert!(!overrides.reload().await.unwrap());

        write("overrides: {a: {max_query_serie: 8}}");
        assert!(overrides.reload().await.unwrap_err().to_string().contains("did you mean 'max_query_series'"));
        assert_eq!(series(&handle), 7);
        assert!(metrics.encode().contains("loki_runtime_config_last_reload_successful 0"));
        // The same error is not reported again, but the metric still shows it.
        assert!(!overrides.reload().await.unwrap());
        assert!(metrics.encode().contains("loki_runtime_config_last_reload_successful 0"));

        write("overrides: {a: {max_query_series: 8}}");
        assert!(overrides.reload().await.unwrap());
        assert_eq!(series(&handle), 8);
        assert!(metrics.encode().contains("loki_runtime_config_last_reload_successful 1"));

        for (text, expect) in [("defaults: {max_query_series: 9}", 9), ("", 500)] {
            write(text);
            assert!(overrides.reload().await.unwrap());
            assert_eq!(series(&handle), expect);
        }

        // The file disappears briefly and returns unchanged.
        write("overrides: {a: {max_query_series: 8}}");
        assert!(overrides.reload().await.unwrap());
        std::fs::remove_file(&file).unwrap();
        assert!(matches!(overrides.reload().await, Err(OverridesError::Read { .. })));
        assert!(metrics.encode().contains("loki_runtime_config_last_reload_successful 0"));
        write("overrides: {a: {max_query_series: 8}}");
        assert!(overrides.reload().await.unwrap());
        assert!(metrics.encode().contains("loki_runtime_config_last_reload_successful 1"));
    }

    #[tokio::test]
    async fn only_a_new_ingestion_rule_with_an_alias_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let mut config = Config::default();
        config.runtime_config.file = dir.path().join("overrides.yaml");
        let write = |text: &str| std::fs::write(&config.runtime_config.file, text).unwrap();
        let rules = "{ingestion_rules: [{name: r, action: drop, selector: '{} | __search__!=`x`'}]}";
        let mistake = "ingestion_rules[0].selector: __search__ works only in queries";

        let first = format!("overrides:\n a: {rules}");
        let (_, warnings) = overrides::parse("", &first, &config).unwrap();
        assert!(warnings[0].to_string().contains(mistake));
        write(&first);
        let mut overrides = Overrides::load(&config, Metrics::default()).await.unwrap();
        write(&format!("{first}\n b: {{max_query_series: 8}}"));
        assert!(overrides.reload().await.unwrap());

        write(&format!("{first}\n b: {rules}"));
        assert!(overrides.reload().await.unwrap_err().to_string().contains(&format!("overrides.b.{mistake}")));
        assert!(overrides.handle().for_tenant(&TenantId::new("b").unwrap()).ingestion_rules.is_empty());
    }
}
