//! Dependencies and kinds of work. Their discriminants are the positions of bits in a report, and never change.

use std::{
    cmp::Ordering,
    ops::{BitAnd, BitOr},
};

/// Something that a process relies on. The later one is listed, the worse is its failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dependency {
    /// The brokers from which the process consumes. No work depends on them, because they divide the partitions themselves.
    Kafka = 9,
    /// Room on the disk of the WAL. No work depends on it, because queries need the ingester.
    WalDisk = 10,
    /// The agreement of the process's clock with those of its peers.
    Clock = 11,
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
    /// All dependencies, from the mildest failure to the worst.
    pub const ALL: [Self; 12] = [
        Self::Kafka,
        Self::WalDisk,
        Self::Clock,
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
            Self::Kafka => "kafka",
            Self::WalDisk => "wal_disk",
            Self::Clock => "clock",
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

    /// What its failure means for the process, for the log.
    pub const fn effect(self) -> &'static str {
        match self {
            Self::Kafka => "this process cannot consume from Kafka, so lines may arrive late",
            Self::WalDisk => "this ingester has no room for its WAL, and rejects pushes",
            Self::Clock => "the clocks of this process and others disagree, so lines and alerts may get wrong times",
            Self::Receivers => "this ruler cannot reach Alertmanager or the webhook, and tries through other rulers",
            Self::BucketWrites => "this process cannot write to the object store, so flushes and compaction wait",
            Self::BucketReads => "this process cannot read the object store, so its queries and compaction fail",
            Self::Relay => "this ruler can deliver alerts neither itself nor through another ruler",
            Self::Frontends => "this ruler reaches no query frontend, so it cannot evaluate rules",
            Self::IndexGateways => "this process reaches no index gateway, so its queries fail",
            Self::Schedulers => "this process reaches no query scheduler, so its queries fail",
            Self::Ingesters => "this process reaches too few ingesters, so its pushes or queries fail",
            Self::Gossip => "this process gets too few heartbeats through gossip (memberlist), so it is not ready",
        }
    }

    /// The words with which `/ready` begins.
    pub(crate) const fn headline(self) -> &'static str {
        match self {
            Self::Kafka => "Kafka cannot be consumed",
            Self::WalDisk => "the WAL cannot be written",
            Self::Clock => "wrong clock",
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

impl Ord for Dependency {
    fn cmp(&self, other: &Self) -> Ordering {
        Dependencies::of([*self]).cmp(&Dependencies::of([*other]))
    }
}

impl PartialOrd for Dependency {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Dependencies(pub(crate) u16);

impl Dependencies {
    pub(crate) fn of(dependencies: impl IntoIterator<Item = Dependency>) -> Self {
        Self(dependencies.into_iter().fold(0, |bits, dependency| bits | 1 << dependency as u16))
    }

    pub(crate) const fn contains(self, dependency: Dependency) -> bool {
        self.0 & (1 << dependency as u16) != 0
    }

    pub(crate) fn without(self, dependencies: impl IntoIterator<Item = Dependency>) -> Self {
        Self(self.0 & !Self::of(dependencies).0)
    }

    pub(crate) const fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl Ord for Dependencies {
    /// Version 1.4 ignores the bits above that of gossip. They rank lowest, so that they only break its ties. Otherwise
    /// a process of each version could take the other to be better off, and both would give up their work.
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |set: &Self| set.0.rotate_right(Dependency::Gossip as u32 + 1);
        rank(self).cmp(&rank(other))
    }
}

impl PartialOrd for Dependencies {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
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
