//! What a tenant may do: every limit with its default, and the arithmetic that enforces rates.
//!
//! - [`Limits`]: all limits of one tenant, under Loki's names and with Loki's defaults.
//! - [`LimitsTable`]: the defaults plus the tenants that differ; what a lookup reads.
//! - [`RateLimiter`]: a token bucket that is told the time.
//! - [`OtlpConfig`]: which attributes of OpenTelemetry become labels.
//! - [`AlertmanagerConfig`], [`RemoteWriteTarget`]: where alerts and recorded series go.
//! - [`Relabeling`]: Prometheus' steps that change or drop their labels on the way.
//! - [`Secret`], [`mask_urls`]: what must not be shown.
//! - [`ByteSize`], [`Period`]: sizes and durations as people write them in configuration files.
//!
//! Not here: reading files, reloading them, counting who hit a limit. The crate is pure.

mod byte_size;
mod limits;
mod otlp;
mod period;
mod rate;
mod relabel;
mod ruler;
mod secret;
mod table;
#[cfg(test)]
mod texts;
mod user_info;
mod whole_regex;

pub use byte_size::{ByteSize, ByteSizeError};
pub use limits::{ChunkEncoding, DeletionMode, IngestionRateStrategy, Limits, ShardStreams, StreamRetention};
pub use otlp::{AttributeAction, AttributeRule, OtlpConfig, ResourceAttributes};
pub use period::{Period, PeriodError};
pub use rate::RateLimiter;
pub use relabel::Relabeling;
pub use ruler::{
    AlertmanagerClientConfig, AlertmanagerConfig, Authorization, BasicAuth, QueueConfig, RemoteWriteTarget, TlsConfig,
};
pub use secret::Secret;
pub use table::LimitsTable;
pub use user_info::mask_urls;
pub use whole_regex::WholeRegex;
