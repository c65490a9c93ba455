//! The record of one ring member, as carried by gossip.
//!
//! A change must fit in one gossip packet, so every string is bounded and placement needs only one token (see
//! `placement`). Only the owner writes a record, except that any member may write LEFT to forget a dead one.

use crate::{Callee, ClusterTag, Health, Incarnation};
use skald_model::{LogPosition, Writer};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Upper bound on an encoded record; the field limits below add up to less. A record therefore always fits in a gossip
/// packet of about 1.3 KB, framing included.
pub const RECORD_BYTES_MAX: usize = 950;

/// Longest ring name, in bytes.
pub(crate) const RING_BYTES_MAX: usize = 32;
/// Longest instance id, in bytes; host names have at most 63 per label.
pub(crate) const ID_BYTES_MAX: usize = 128;
/// Longest address, in bytes.
pub(crate) const ADDR_BYTES_MAX: usize = 160;
/// Longest zone name, in bytes.
pub(crate) const ZONE_BYTES_MAX: usize = 64;
/// Longest version text, in bytes.
pub(crate) const VERSION_BYTES_MAX: usize = 48;

/// Lifecycle state of a member. The discriminants are part of the wire format and match Loki's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum State {
    /// Accepts writes and serves reads.
    Active = 0,
    /// Shutting down: rejects writes, but serves reads until it exits.
    Leaving = 1,
    /// Registered only: waiting, or replaying its log.
    Pending = 2,
    /// Joining the ring; the next state is ACTIVE.
    Joining = 3,
    /// Departed. The record is a tombstone that keeps older records from reappearing.
    Left = 4,
}

impl State {
    /// The state's name as Loki spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "ACTIVE",
            Self::Leaving => "LEAVING",
            Self::Pending => "PENDING",
            Self::Joining => "JOINING",
            Self::Left => "LEFT",
        }
    }

    /// Converts a wire discriminant to a state.
    pub(crate) const fn from_wire(byte: u8) -> Option<Self> {
        Some(match byte {
            0 => Self::Active,
            1 => Self::Leaving,
            2 => Self::Pending,
            3 => Self::Joining,
            4 => Self::Left,
            _ => return None,
        })
    }

    /// Tie-breaker for records with equal stamps: the later lifecycle state wins.
    pub(crate) const fn rank(self) -> u8 {
        match self {
            Self::Pending => 0,
            Self::Joining => 1,
            Self::Active => 2,
            Self::Leaving => 3,
            Self::Left => 4,
        }
    }
}

/// One member of one ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instance {
    /// Stable name, unique in its ring. It survives restarts and address changes.
    pub id: String,
    /// The run of the process that wrote the record; `None` in stored records of early releases.
    pub incarnation: Option<Incarnation>,
    /// gRPC address, `host:port`.
    pub addr: String,
    /// HTTP address, `host:port`; empty when unknown.
    pub http_addr: String,
    /// The availability zone; empty when none is configured.
    pub zone: String,
    /// Lifecycle state.
    pub state: State,
    /// Whether it can do its work.
    pub health: Health,
    /// Placement token. It is persisted with the data, so a returning instance owns the same keys.
    pub token: u32,
    /// Start of its uninterrupted membership for writes, in ms since the epoch; 0 if it never accepted writes. Set at
    /// the first ACTIVE, kept across restarts, and reset when read-only is switched off.
    pub registered_ms: u64,
    /// The version of the record: `max(owner's clock, last stamp seen of itself + 1)`, in ms.
    pub stamp: u64,
    /// The owner's clock at its last heartbeat, in ms since the epoch.
    pub heartbeat_ms: u64,
    /// Time at which it became read-only for a scale-down; `None` while it accepts writes.
    pub read_only_since_ms: Option<u64>,
    /// The log it writes; `None` for services without one.
    pub writer: Option<Writer>,
    /// Newest object of that log. In a LEAVING or LEFT record written by its owner this is the final object, and
    /// readers add it to their commit vector.
    pub last_seq: u64,
    /// Last recorded position of the member's previous log. A member that returns with an empty disk starts a new log
    /// at once, and its new record replaces the one from which readers learned the end of the old log.
    pub earlier: Option<LogPosition>,
    /// All rows accepted before this time are in the bucket. In ms since the epoch by its own clock; 0 when unknown.
    pub flushed_ms: u64,
    /// Progress of its WAL; 0 when unknown. A volume that is behind it at a start has been rolled back.
    pub wal_position: u64,
    /// Rows lost in an earlier disk loss.
    pub lost: Option<LostLog>,
    /// True in a LEFT record written by another member. `last_seq` may then not be the end of the log.
    pub forgotten: bool,
    /// True in a forgotten record once its log has been sealed, see [`crate::Rings::mark_sealed`].
    pub sealed: bool,
    /// SHA-256 of the token with which it logs in to other members' HTTP ports. Only rulers have one.
    pub login: Option<[u8; 32]>,
    /// Software version, for display.
    pub version: String,
    /// The internal protocol version it speaks, for rolling upgrades.
    pub protocol: u32,
    /// True while it has no unflushed rows and takes none: during its first start, and from a stop that flushed all
    /// until it is ACTIVE again.
    pub holds_nothing: bool,
    /// A hash of the tenants' shard sizes under which it got all its unflushed rows; 0 when unknown.
    pub shard_sizes: u32,
    /// Only in a health report, whose id is no name. Version 1.4 drops it when it passes the record on.
    pub process: Option<Process>,
}

/// The process behind a health report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// Its id in the rings of its roles.
    pub name: String,
    /// A bit for each of its roles.
    pub roles: u32,
}

/// A period in which a member accepted rows that were only in its log. Both ends are in ms since the epoch by its
/// clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostLog {
    /// Rows accepted before this time are in the bucket.
    pub flushed_ms: u64,
    /// Its last heartbeat. It took rows for no longer than a heartbeat timeout after that.
    pub ended_ms: u64,
}

/// Another process that writes the same ring record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rival {
    /// It started earlier, and keeps the name if it is alive. Versions without incarnations never give a name up.
    Older,
    /// It started later, and must give the name up.
    Younger,
}

/// Returns the default token of an instance. It is derived from the names, so a member that lost its disk owns the same
/// keys again.
pub fn token_for(ring: &str, id: &str) -> u32 {
    xxh3_64_with_seed(id.as_bytes(), xxh3_64(ring.as_bytes())) as u32
}

/// Reason why a record cannot be gossiped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InstanceError {
    /// A field is too long for a gossip packet.
    #[error("{field} of a ring instance has {bytes} bytes, but the limit is {max}; shorten it")]
    TooLong {
        /// Name of the field.
        field: &'static str,
        /// Its length.
        bytes: usize,
        /// The bound.
        max: usize,
    },
    /// The id or the ring's name is empty.
    #[error("{field} of a ring instance is empty")]
    Empty {
        /// Name of the field.
        field: &'static str,
    },
}

impl Instance {
    /// Creates a PENDING record that has never accepted writes. The token is derived from the ring and the id; callers
    /// replace it with the persisted token if there is one.
    pub fn new(ring: &str, id: &str, addr: &str) -> Self {
        Self {
            id: id.to_owned(),
            incarnation: None,
            addr: addr.to_owned(),
            http_addr: String::new(),
            zone: String::new(),
            state: State::Pending,
            health: Health::Unknown,
            token: token_for(ring, id),
            registered_ms: 0,
            stamp: 0,
            heartbeat_ms: 0,
            read_only_since_ms: None,
            writer: None,
            last_seq: 0,
            earlier: None,
            flushed_ms: 0,
            wal_position: 0,
            lost: None,
            forgotten: false,
            sealed: false,
            login: None,
            version: String::new(),
            protocol: 0,
            holds_nothing: false,
            shard_sizes: 0,
            process: None,
        }
    }

    /// Checks that the record and the ring name are within their bounds.
    ///
    /// # Errors
    /// The first field that is empty or too long.
    pub fn validate(&self, ring: &str) -> Result<(), InstanceError> {
        for (field, text) in [("ring", ring), ("id", self.id.as_str())] {
            if text.is_empty() {
                return Err(InstanceError::Empty { field });
            }
        }
        // The name takes the room of the logs, which a health report never has.
        let name_bytes_max = if self.writer.is_some() || self.earlier.is_some() { 0 } else { ID_BYTES_MAX };
        for (field, text, max) in [
            ("name", self.process.as_ref().map_or("", |process| &process.name), name_bytes_max),
            ("ring", ring, RING_BYTES_MAX),
            ("id", &self.id, ID_BYTES_MAX),
            ("addr", &self.addr, ADDR_BYTES_MAX),
            ("http_addr", &self.http_addr, ADDR_BYTES_MAX),
            ("zone", &self.zone, ZONE_BYTES_MAX),
            ("version", &self.wire_version(), VERSION_BYTES_MAX),
        ] {
            if text.len() > max {
                return Err(InstanceError::TooLong { field, bytes: text.len(), max });
            }
        }
        Ok(())
    }

    /// The process that wrote this record, as a caller in `cluster` names it.
    pub const fn callee(&self, cluster: Option<ClusterTag>) -> Callee {
        Callee { cluster, incarnation: self.incarnation }
    }

    /// The version, followed by the health and the incarnation. Older versions drop unknown fields when they pass a record
    /// on, but keep this text.
    pub(crate) fn wire_version(&self) -> String {
        let mut text = self.version.clone();
        if self.health != Health::Unknown {
            text = format!("{text}+{}", self.health.name());
        }
        match self.incarnation {
            Some(incarnation) => format!("{text}+{incarnation}"),
            None => text,
        }
    }

    /// Returns the rival of this record's owner, if the ring's record `found` under the same id comes from one.
    pub fn rival(&self, found: &Self) -> Option<Rival> {
        if found.forgotten || found.incarnation == self.incarnation {
            return None;
        }
        Some(if found.incarnation < self.incarnation { Rival::Older } else { Rival::Younger })
    }

    /// Switches to the log of `writer`. Does nothing if that is the current log.
    pub fn write_log(&mut self, writer: Option<Writer>) {
        if self.writer == writer {
            return;
        }
        let before = std::mem::replace(&mut self.writer, writer);
        let seq = std::mem::take(&mut self.last_seq);
        // An empty log has no position that readers need.
        if let Some(writer) = before
            && seq > 0
        {
            self.earlier = Some(LogPosition { writer, seq });
        }
    }

    /// True if this record of the ring comes from the bucket, so that the time of the last heartbeat is unknown.
    pub const fn is_restored(&self) -> bool {
        self.heartbeat_ms == 0
    }

    /// True if it was forgotten and its log has not been sealed since. Rows that it accepted may exist nowhere else.
    pub fn has_unsealed_log(&self) -> bool {
        self.state == State::Left && self.forgotten && !self.sealed && self.writer.is_some()
    }

    /// True if it takes part in write placement, even if it cannot accept writes right now: it has been ACTIVE and is
    /// not read-only. A restarting member stays in placement, so its streams do not move. A new member owns nothing
    /// until it is ACTIVE.
    pub fn has_place(&self) -> bool {
        self.registered_ms != 0 && self.read_only_since_ms.is_none() && self.state != State::Left
    }
}
