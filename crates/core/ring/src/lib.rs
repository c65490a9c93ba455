//! Membership, ownership and quorums, as pure functions of a ring snapshot and the current time.
//!
//! - [`Instance`]: the gossiped record of one member. [`State`] is its lifecycle state.
//! - [`Rings`]: the replicated state of all rings (a CRDT) with the newest log watermarks and shard
//!   generations beside it; [`Rings::merge`], [`Rings::encode`], [`decode`].
//! - [`Item`]: the units of state that gossip sends separately.
//! - [`RingView`]: one ring at one moment: replica sets for writes, read sets, shuffle shards and owners.
//! - [`QuorumTracker`], [`ReadQuorum`]: counting of responses.
//! - [`Health`]: members that cannot do their work, and who does it for them.
//! - [`Floors`]: the roots that hide each tenant's deleted rows.
//! - [`auto_forget`]: automatic removal of silent members.
//! - [`LostLog`]: rows lost with a disk. [`MissingLog`]: rows that forgotten members may have taken with them.
//! - [`Callee`], [`Sender`], [`Rival`]: the detection of misdirected requests.
//! - [`Rings::restore`], [`Rings::silence_ms`]: cold starts and isolation.
//! - [`PROTOCOL`], [`Rings::check_protocols`]: rolling upgrades.
//!
//! Invariants: nothing here reads a clock, draws a random number or does I/O. A record is never larger than
//! [`RECORD_BYTES_MAX`], and [`decode`] never panics. The transport and heartbeats belong to `gossip`.

mod codec;
mod config;
mod contact;
mod floor;
mod forget;
mod hand_over;
mod health;
mod identity;
mod instance;
mod item;
mod lost_log;
mod missing_logs;
mod placement;
mod protocol;
mod quorum;
mod read_quorum;
mod record_codec;
mod shuffle;
mod state;
mod stored;
mod token_file;
mod view;
mod write_set;

#[cfg(test)]
mod tests;

pub use codec::{DecodeError, SENDER_BYTES_MAX, decode, decode_message};
pub use config::RingConfig;
pub use floor::{FLOOR_SLOTS, Floors, SPREAD_TIME, floor_name, floor_slot};
pub use forget::{AutoForget, FORGET_AFTER_TIMEOUTS, auto_forget};
pub use health::{Health, HealthCheck};
pub use identity::{ADDRESSED_PREFIX, CLUSTER_HEADER, Callee, ClusterTag, INCARNATION_HEADER, Incarnation, Sender};
pub use instance::{Instance, InstanceError, LostLog, Process, RECORD_BYTES_MAX, Rival, State, token_for};
pub use item::Item;
pub use missing_logs::MissingLog;
pub use placement::{stream_token, tenant_key};
pub use protocol::{OldMember, PROTOCOL};
pub use quorum::{Progress, QuorumTracker, ReadTracker};
pub use read_quorum::{NoQuorum, ReadQuorum};
pub use state::{Record, Rings, UNSEALED_KEPT_MS};
pub use token_file::{TokenFileError, decode_tokens, encode_tokens};
pub use view::{Member, ReadSet, RingView};
pub use write_set::{ReplicaSet, RingError};

/// Ring of the ingesters. It determines the targets of writes and reads.
pub const INGESTER_RING: &str = "ingester";
/// The ring of the distributors: global rate limits divide by its healthy members.
pub const DISTRIBUTOR_RING: &str = "distributor";
/// Ring of the index gateways. It assigns the shards of the catalog.
pub const INDEX_GATEWAY_RING: &str = "index-gateway";
/// The ring of the compactors.
pub const COMPACTOR_RING: &str = "compactor";
/// The ring of the query schedulers.
pub const SCHEDULER_RING: &str = "scheduler";
/// Ring of the rulers. It assigns the rule groups.
pub const RULER_RING: &str = "ruler";
/// The health reports of all processes. It assigns no keys.
pub const HEALTH_RING: &str = "health";
