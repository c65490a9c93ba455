//! Seeded simulation of the storage protocol: production code under injected faults.
//!
//! A *history* is one run. It uses the real catalog, index gateways, compactors and ring, with a replication factor of
//! one or three. The in-memory bucket delays, rejects, loses and repeats requests. Modelled ingesters accept rows,
//! flush, crash, stall, leave, are forgotten and are sealed by mistake, while readers query throughout. Rows arrive
//! hours or weeks late, expire, and are deleted by request. Compactors stall and have skewed clocks. All randomness
//! comes from the seed and time is virtual, so the seed determines the history.
//!
//! - [`run`]: runs one history. [`Variant`]: the real protocol, or a deliberately broken one.
//! - `world`: the shared state, including `ingester` and `services`. `settings`: the shared constants.
//! - `bucket`, `gossip`: the simulated infrastructure. `startup`: starts the services and the gossip.
//! - `client`, `deleter`, `flush`, `member`, `leave`, `reader`, `chaos`: the actors.
//! - `rows`: the test data. `removal`: the model of retention and delete requests.
//! - `checkers`: one file per invariant, named as in `docs/format/catalog.md`.
//!
//! Not here: disasters (`tests/disasters` of this crate), real processes and networks (`tests/cluster`).

mod bucket;
mod chaos;
mod checkers;
mod client;
mod deleter;
mod flush;
mod gossip;
mod history;
mod ingester;
mod leave;
mod member;
mod peers;
mod reader;
mod removal;
mod rows;
mod seeds;
mod services;
mod settings;
mod startup;
mod unfenced_gc;
mod variant;
mod world;

pub use checkers::Violations;
pub use history::{Summary, run};
pub use seeds::is_caught;
pub use variant::Variant;
