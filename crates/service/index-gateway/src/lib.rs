//! The index gateway: tells queriers which sections may hold a tenant's rows, from a view that misses nothing.
//!
//! It keeps one shard's view in memory: the newest root seen and the directories of all flushed objects above it.
//! Ingesters and compactors push their commits, gossip carries the newest positions, and slow probes make up for lost
//! messages. Each request states the log positions that the view must cover, and the gateway fetches any missing ones
//! before it responds. So a response is never older than the caller needs.
//!
//! - `service`: [`IndexGateway`], its startup and its API.
//! - `response`: selects the sections for a view request.
//! - `shard`: the view and its catch-up.
//! - `floors`: the oldest root that may serve a tenant.
//! - `losses`, `fallback`, `reports`: what damage means for a query, the fallback to replicas, and its report to compactors.
//! - `background`: gossip and probes.
//! - `usage`: [`UsageService`], which stores the bytes that tenants send and read, and the record of refusals.
//! - `config`: [`GatewayConfig`].
//!
//! Each folded section has a small filter of its streams' labels, so a query for one pod among thousands gets only the
//! sections in which that pod ran.
//!
//! Memory: each section of the root takes 300 to 1300 bytes (50 MB for a hundred days at 1 TB a day), up to
//! [`GatewayConfig::entry_bytes_max`]. Beyond that, older days are read on demand. Each flushed section above the root
//! takes 400 bytes, up to [`GatewayConfig::unfolded_bytes_max`]. These pile up while compactors are stalled, and those
//! with the oldest rows are then read on demand.
//!
//! The gateway starts even if the bucket is down, and is ready once it has read the catalog.
//!
//! Invariants:
//!
//! - No LIST after startup, except after a pause of half the grace period, and to report damage or usage.
//! - A view never goes backwards, and is never older than its tenant's floor.
//! - A response never includes another tenant's data.
//!
//! Not here: reading sections (queriers), placement of shards (`ring`).
mod background;
mod config;
mod days;
mod deletes;
mod fallback;
mod floors;
mod losses;
mod metrics;
mod reports;
mod response;
mod service;
mod shard;
#[cfg(test)]
mod tests;
mod usage;
mod windows;

pub use config::GatewayConfig;
pub use service::{GatewayParts, IndexGateway};
pub use usage::UsageService;
