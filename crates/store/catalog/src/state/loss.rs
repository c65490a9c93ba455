//! Loss records: what was lost or corrupt, which rows it held, and what became of them. No I/O.
//!
//! A record is stored twice. The root has it while it matters to readers, so it takes effect in the same commit as the
//! change that it explains. An object of its own keeps it for good.

mod codec;
mod extent;

use std::{collections::BTreeSet, fmt, ops::RangeInclusive};

use skald_model::{LogPosition, Timestamp, Writer};

pub use self::extent::Extent;
use crate::keys;

/// The thing that was lost or corrupt. There is one record per subject.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LossSubject {
    /// The object with this key.
    Object(String),
    /// Objects that a writer committed and the bucket lacks.
    Gap {
        /// Writer of the log.
        writer: Writer,
        /// Their sequence numbers.
        seqs: RangeInclusive<u64>,
    },
    /// A part of an ingester's write-ahead log.
    Wal {
        /// The writer that would have flushed its rows.
        writer: Writer,
        /// Name of the part, such as a file and an offset.
        part: String,
    },
}

/// What became of the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LossState {
    /// A reader failed on the object, or the volume was replaced, and no compactor has reached a verdict yet.
    Suspected,
    /// Other replicas have the rows. The writer counts as a missing replica until their copies are folded.
    Covered,
    /// No copy is known. Queries that need the rows fail.
    Open,
    /// All rows are stored again.
    Healed,
    /// The rows are gone, and queries are answered without them, with a warning.
    GivenUp,
    /// Retention or a delete request has removed the rows anyway.
    Expired,
}

/// One loss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LossRecord {
    /// What was lost.
    pub subject: LossSubject,
    /// What is wrong with it. Every affected tenant sees this text, so it must name no tenant.
    pub cause: String,
    /// What became of the rows.
    pub state: LossState,
    /// When the loss was found. All its rows were acknowledged before.
    pub found_at: Timestamp,
    /// When the state last changed.
    pub changed_at: Timestamp,
    /// Tenants and times that include all unreadable rows.
    pub extents: Vec<Extent>,
    /// Whether an operator has ended the alert and the warnings about rows that were given up.
    pub is_dismissed: bool,
}

/// The part of a write-ahead log in [`LossSubject::missing_log`].
const UNFLUSHED_PART: &str = "all that was not flushed";

impl LossSubject {
    /// The unflushed rows of an ingester that is forgotten, or is down while others are forgotten.
    pub fn missing_log(writer: Writer) -> Self {
        Self::Wal { writer, part: UNFLUSHED_PART.to_owned() }
    }

    /// Whether this is a [`LossSubject::missing_log`].
    pub fn is_missing_log(&self) -> bool {
        matches!(self, Self::Wal { part, .. } if part == UNFLUSHED_PART)
    }

    /// The flushed object at `position`.
    pub fn flushed(position: &LogPosition) -> Self {
        Self::Object(keys::log_key(&position.writer, position.seq))
    }

    /// The key, if the subject is one object.
    pub fn object(&self) -> Option<&str> {
        match self {
            Self::Object(key) => Some(key),
            Self::Gap { .. } | Self::Wal { .. } => None,
        }
    }

    /// The writer, if the subject is one replica's copy of its rows.
    pub fn writer(&self) -> Option<Writer> {
        match self {
            Self::Object(key) => keys::parse_log_key(key).map(|(writer, _)| writer),
            Self::Gap { writer, .. } | Self::Wal { writer, .. } => Some(writer.clone()),
        }
    }

    /// Whether the subject is a folded object.
    pub fn is_folded(&self) -> bool {
        self.object().and_then(keys::created_at).is_some()
    }

    /// Whether the subject is or includes the flushed object at `position`.
    pub fn includes(&self, position: &LogPosition) -> bool {
        match self {
            Self::Object(_) => *self == Self::flushed(position),
            Self::Gap { writer, seqs } => *writer == position.writer && seqs.contains(&position.seq),
            Self::Wal { .. } => false,
        }
    }
}

impl fmt::Display for LossSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(key) => write!(f, "object {key}"),
            Self::Gap { writer, seqs } => {
                write!(f, "objects {} to {}", keys::log_key(writer, *seqs.start()), seqs.end())
            }
            Self::Wal { writer, part } => write!(f, "write-ahead log of {writer}, {part}"),
        }
    }
}

impl LossState {
    /// All states. A state is stored as its index here.
    pub const ALL: [Self; 6] = [Self::Suspected, Self::Covered, Self::Open, Self::Healed, Self::GivenUp, Self::Expired];

    /// The name in metrics and listings.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Suspected => "suspected",
            Self::Covered => "covered",
            Self::Open => "open",
            Self::Healed => "healed",
            Self::GivenUp => "given_up",
            Self::Expired => "expired",
        }
    }

    /// Whether the loss is confirmed, and readers must allow for it.
    pub const fn lacks_rows(self) -> bool {
        matches!(self, Self::Covered | Self::Open)
    }

    /// Whether nothing is left to do, and no query fails for the loss.
    pub const fn is_settled(self) -> bool {
        matches!(self, Self::Healed | Self::GivenUp | Self::Expired)
    }
}

impl LossRecord {
    /// A loss that was found `now`.
    pub fn new(
        subject: LossSubject,
        cause: impl Into<String>,
        state: LossState,
        extents: Vec<Extent>,
        now: Timestamp,
    ) -> Self {
        Self { subject, cause: cause.into(), state, found_at: now, changed_at: now, extents, is_dismissed: false }
    }

    /// The loss of the rows that `writer` had acknowledged before `until` and not flushed.
    pub fn of_missing_log(writer: Writer, until: Timestamp, now: Timestamp) -> Self {
        let cause = "more ingesters are forgotten or down than replication tolerates";
        let loss = Self::new(LossSubject::missing_log(writer), cause, LossState::GivenUp, vec![Extent::UNKNOWN], now);
        Self { found_at: until, ..loss }
    }

    /// Whether queries of its extents must warn that they may lack rows.
    pub fn warns(&self) -> bool {
        self.state == LossState::GivenUp && !self.is_dismissed && !self.extents.is_empty()
    }

    /// The same loss in another state.
    #[must_use]
    pub fn with_state(&self, state: LossState, now: Timestamp) -> Self {
        Self { state, changed_at: now, is_dismissed: false, ..self.clone() }
    }

    /// The error of a query that needs the rows of `extent`.
    pub fn query_error(&self, extent: &Extent) -> String {
        format!(
            "lines of {extent} cannot be read: {}: {}. Put a copy back, restore the lines with `skaldctl backup restore`, \
             or give them up with `skaldctl bucket repair`",
            self.subject, self.cause
        )
    }
}

/// Whether replicas cover the rows of `extent`: at most `spare` writers have `losses` there.
///
/// An acknowledged row is on a write quorum, so `spare` is that quorum less one.
pub fn replicas_cover<'a>(extent: &Extent, losses: impl IntoIterator<Item = &'a LossRecord>, spare: usize) -> bool {
    let overlapping = losses.into_iter().filter(|loss| loss.extents.iter().any(|other| other.overlaps(extent)));
    let writers: BTreeSet<Writer> = overlapping.filter_map(|loss| loss.subject.writer()).collect();
    writers.len() <= spare
}

#[cfg(test)]
mod tests;
