//! The distributor: accepts pushes in every format, validates and rate-limits them, encodes each stream once, and sends
//! the same bytes to all replicas. It responds when every stream has reached its quorum.
//!
//! `service` has the [`Distributor`], which wires the parts together. A push passes through these modules:
//!
//! 1. `http` or [`syslog`] receives it, and has the decoder of its protocol.
//! 2. `pipeline` runs that decoder, and then the steps below, which all protocols share.
//! 3. `rules` applies the tenant's ingestion rules.
//! 4. `admission` validates each stream and entry, and encodes the accepted ones.
//! 5. `quota` accepts or rejects the push as a whole.
//! 6. `delivery` sends the rows to ingesters, and waits for the quorum.
//!
//! The steps share `push` (a push and its errors), `report` (metrics, logs and refusals) and `tenants` (state by tenant).
//! `skald_http_formats::push` decodes bodies, and `skald_ring` places streams on ingesters.
//!
//! The distributor stores no data. A restart loses only its measurements of rates and label values.

mod admission;
mod delivery;
mod http;
mod pipeline;
mod push;
mod quota;
mod report;
mod rules;
mod service;
pub mod syslog;
mod tenants;
#[cfg(test)]
mod tests;

pub use pipeline::{ClockReadings, TimeWitness};
pub use push::Sender;
pub use quota::Shares;
pub use rules::{Trial, TrialOutcome, TrialRow};
pub use service::{Distributor, DistributorParts};
pub use skald_ingestion::RingPosition;
