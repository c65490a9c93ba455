//! Per-tenant limits with their defaults, and the rate limiter.
//!
//! - [`Limits`]: all limits of one tenant, under Loki's names and with Loki's defaults.
//! - [`LimitsTable`]: the defaults plus per-tenant overrides.
//! - [`QueryLimits`], [`BlockedQuery`]: stricter limits for a user or a request, and queries that are refused.
//! - [`RateLimiter`]: a token bucket that takes the time as an argument.
//! - [`IngestionRule`], [`DemoteLabels`], [`CatchUp`]: handling of pushes before they are stored.
//! - [`OtlpConfig`]: which attributes of OpenTelemetry become labels.
//! - [`AlertmanagerConfig`], [`RemoteWriteTarget`]: where alerts and recorded series go.
//! - [`Relabeling`]: Prometheus relabelling of those alerts and series, and of pushed streams.
//! - [`Secret`], [`mask_urls`]: masking of credentials.
//! - [`ByteSize`], [`Period`]: sizes and durations as people write them in configuration files.
//!
//! The crate is pure. It does not read or reload files, or count limit violations.

mod blocked_query;
mod byte_size;
mod checks;
mod ingestion;
mod level_mapping;
mod limits;
mod otlp;
mod period;
mod query_limits;
mod rate;
mod relabel;
mod ruler;
mod secret;
mod table;
#[cfg(test)]
mod texts;
mod user_info;
mod whole_regex;

pub use blocked_query::BlockedQuery;
pub use byte_size::{ByteSize, ByteSizeError};
pub use ingestion::{CatchUp, DemoteLabels, IngestionRule, RuleAction};
pub use level_mapping::LevelMapping;
pub use limits::{ChunkEncoding, DeletionMode, IngestionRateStrategy, Limits, ShardStreams, StreamRetention};
pub use otlp::{AttributeAction, AttributeRule, OtlpConfig, ResourceAttributes};
pub use period::{Period, PeriodError};
pub use query_limits::QueryLimits;
pub use rate::RateLimiter;
pub use relabel::Relabeling;
pub use ruler::{
    AlertmanagerClientConfig, AlertmanagerConfig, Authorization, BasicAuth, QueueConfig, RemoteWriteTarget, TlsConfig,
    WebhookFormat,
};
pub use secret::Secret;
pub use table::LimitsTable;
pub use user_info::mask_urls;
pub use whole_regex::WholeRegex;
