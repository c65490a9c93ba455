//! The index gateway: answers which sections may hold rows of a tenant, in a view that misses nothing.
//!
//! It holds one shard's view in memory: the newest root it knows and the directories of all flushed
//! objects above it. Ingesters and compactors push what they commit, gossip carries the newest numbers,
//! slow probes heal what was lost; but an answer is never older than its caller needs, because the
//! caller says which log positions it must cover, and what is missing is fetched before answering.
//! Where to look: [`IndexGateway`] (the service), `shard` (the view and how it catches up), `background`
//! (gossip and probes), [`GatewayConfig`].
//!
//! Each folded section comes with a small filter of its streams' labels, so that a query for one pod among thousands
//! is told of the sections only in which the pod ran.
//!
//! Memory: 300 to 1300 bytes for each section that the root names (50 MB for a hundred days at 1 TB a day), at most
//! [`GatewayConfig::entry_bytes_max`]: those of older days are read when a query wants them. And 400 for each
//! flushed section above the root, at most [`GatewayConfig::tail_bytes_max`]: while compactors stand still these
//! become more and more, and those with the oldest rows are read when a query wants them.
//!
//! It starts whatever the bucket does, and is ready once it has read the catalog.
//! Invariants: no LIST after the start, except after a sleep of half the grace; a view never goes
//! backwards; nothing is answered that belongs to another tenant.
//! Not here: reading sections (queriers do), placement of shards (`ring`).
mod background;
mod config;
mod metrics;
mod service;
mod shard;
#[cfg(test)]
mod tests;

pub use config::GatewayConfig;
pub use service::{GatewayParts, IndexGateway};
