//! Dependencies and kinds of work. Their discriminants are the positions of bits in a report, and never change.

use std::ops::{BitAnd, BitOr};

/// Something that a process calls. The later one is listed, the worse is its failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dependency {
    /// The cluster's Alertmanagers and webhook. No work depends on them, because other rulers relay alerts.
    Receivers = 0,
    /// Creating objects.
    BucketWrites = 1,
    /// Listing and reading objects.
    BucketReads = 2,
    /// Another ruler that relays alerts while the receivers fail.
    Relay = 3,
    /// Any query frontend.
    Frontends = 4,
    /// Any index gateway.
    IndexGateways = 5,
    /// Any query scheduler.
    Schedulers = 6,
    /// Calls to a quorum of the ingesters.
    Ingesters = 7,
    /// Heartbeats from a quorum of the ingesters. Without them, the process is *cut off*.
    Gossip = 8,
}

impl Dependency {
    /// All dependencies, in the order of their discriminants.
    pub const ALL: [Self; 9] = [
        Self::Receivers,
        Self::BucketWrites,
        Self::BucketReads,
        Self::Relay,
        Self::Frontends,
        Self::IndexGateways,
        Self::Schedulers,
        Self::Ingesters,
        Self::Gossip,
    ];

    /// The name in metrics, logs and status pages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Receivers => "alert_receivers",
            Self::BucketWrites => "bucket_writes",
            Self::BucketReads => "bucket_reads",
            Self::Relay => "alert_relay",
            Self::Frontends => "query_frontends",
            Self::IndexGateways => "index_gateways",
            Self::Schedulers => "query_schedulers",
            Self::Ingesters => "ingesters",
            Self::Gossip => "gossip",
        }
    }

    /// The words with which `/ready` begins.
    pub(crate) const fn headline(self) -> &'static str {
        match self {
            Self::Receivers | Self::Relay => "alerts cannot be delivered",
            Self::BucketWrites | Self::BucketReads => "Object store not ready",
            Self::Frontends => "calls to the query frontends fail",
            Self::IndexGateways => "calls to the index gateways fail",
            Self::Schedulers => "calls to the query schedulers fail",
            Self::Ingesters => "calls to the ingesters fail",
            Self::Gossip => "cut off from gossip",
        }
    }
}

/// The work of one role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// Of a distributor.
    Pushes,
    /// Of an ingester.
    Flushes,
    /// Of a query frontend.
    Queries,
    /// Of a querier.
    Tasks,
    /// Of an index gateway.
    Views,
    /// Of a compactor.
    Compaction,
    /// Of a ruler.
    Rules,
}

/// A report has this many bits for kinds of work. The next bit says that the process is ready.
pub(crate) const WORK_BITS: u8 = 7;

impl Work {
    pub(crate) const fn bit(self) -> u8 {
        const fn nth<const N: u8>() -> u8 {
            const { assert!(N < WORK_BITS, "a report has no bit for another kind of work") };
            1 << N
        }
        match self {
            Self::Pushes => nth::<0>(),
            Self::Flushes => nth::<1>(),
            Self::Queries => nth::<2>(),
            Self::Tasks => nth::<3>(),
            Self::Views => nth::<4>(),
            Self::Compaction => nth::<5>(),
            Self::Rules => nth::<6>(),
        }
    }
}

/// A set of dependencies. Of two sets, the one with the worst dependency that the other lacks is the greater. This order
/// is total, so some process is always best off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dependencies(pub(crate) u16);

impl Dependencies {
    pub(crate) fn of(dependencies: impl IntoIterator<Item = Dependency>) -> Self {
        Self(dependencies.into_iter().fold(0, |bits, dependency| bits | 1 << dependency as u16))
    }

    pub(crate) const fn contains(self, dependency: Dependency) -> bool {
        self.0 & (1 << dependency as u16) != 0
    }

    pub(crate) const fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl BitAnd for Dependencies {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Dependencies {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}
