//! The kinds of fault: what each is called, which roles it stops, and where the runbooks explain it.

use super::Roles;
use crate::Dependency::{self, *};

/// Something that needs an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Unreachable,
    Dependency(Dependency),
    /// A role that no process runs.
    MissingRole,
    /// Fewer ingesters than the replication factor. One that has flushed all its lines leaves no row.
    TooFewIngesters,
    CrashLoop,
    /// Flushes fail although the probes of the bucket pass, as when the bucket is full or was emptied.
    Flushes,
    Avoided,
    NotReady,
    RejectedFiles,
    TooFewZones,
}

/// A fault can cause the later ones. A wrong clock makes S3 reject requests, which makes index gateways fail, and so on.
pub(super) const CAUSES_FIRST: [Fault; 21] = [
    Fault::Unreachable,
    Fault::Dependency(Clock),
    Fault::Dependency(WalDisk),
    Fault::Dependency(BucketReads),
    Fault::Dependency(BucketWrites),
    Fault::MissingRole,
    Fault::TooFewIngesters,
    Fault::CrashLoop,
    Fault::Dependency(Gossip),
    Fault::Dependency(Ingesters),
    Fault::Dependency(IndexGateways),
    Fault::Avoided,
    Fault::Dependency(Schedulers),
    Fault::Dependency(Frontends),
    Fault::Flushes,
    Fault::NotReady,
    Fault::Dependency(Receivers),
    Fault::Dependency(Relay),
    Fault::Dependency(Kafka),
    Fault::TooFewZones,
    Fault::RejectedFiles,
];

impl Fault {
    pub(super) fn rank(self) -> usize {
        CAUSES_FIRST.iter().position(|fault| *fault == self).unwrap_or(CAUSES_FIRST.len())
    }

    /// The name of the fault in a sentence. The text follows the names of one or more processes.
    pub(super) const fn predicate(self) -> &'static str {
        match self {
            Self::Unreachable => "cannot be reached",
            Self::Dependency(Clock) => "cannot agree with other processes on the time",
            Self::Dependency(WalDisk) => "cannot write to the WAL disk",
            Self::Dependency(BucketReads) => "cannot read the object store",
            Self::Dependency(BucketWrites) => "cannot write to the object store",
            Self::Dependency(Gossip) => "cannot hear enough ingesters through memberlist",
            Self::Dependency(Ingesters) => "cannot reach enough ingesters",
            Self::Dependency(IndexGateways) => "cannot use any index gateway",
            Self::Dependency(Schedulers) => "cannot use any query scheduler",
            Self::Dependency(Frontends) => "cannot use the query frontend",
            Self::Dependency(Receivers) => "cannot deliver alerts to Alertmanager or the webhook",
            Self::Dependency(Relay) => "cannot relay alerts through another ruler",
            Self::Dependency(Kafka) => "cannot consume from Kafka",
            Self::Avoided => "cannot run the query scheduler's probes",
            Self::Flushes => "cannot flush",
            Self::CrashLoop => "cannot stay running",
            Self::NotReady => "cannot become ready",
            Self::RejectedFiles => "cannot reload settings or rules",
            // These belong to no process.
            Self::MissingRole | Self::TooFewIngesters | Self::TooFewZones => "",
        }
    }

    /// The roles whose work the fault stops.
    pub(super) fn stops(self) -> Roles {
        match self {
            Self::Unreachable | Self::MissingRole | Self::CrashLoop | Self::NotReady => Roles::ALL | Roles::KAFKA,
            Self::Dependency(WalDisk) | Self::TooFewIngesters => Roles::INGESTER,
            Self::Dependency(BucketReads) => Roles::QUERIER | Roles::GATEWAY | Roles::COMPACTOR | Roles::RULER,
            Self::Dependency(BucketWrites) => Roles::COMPACTOR,
            Self::Dependency(Gossip) => {
                Roles::DISTRIBUTOR | Roles::QUERIER | Roles::FRONTEND | Roles::RULER | Roles::KAFKA
            }
            Self::Dependency(Ingesters) => Roles::DISTRIBUTOR | Roles::QUERIER | Roles::KAFKA,
            Self::Dependency(IndexGateways) | Self::Avoided => Roles::QUERIER,
            Self::Dependency(Schedulers) => Roles::FRONTEND,
            Self::Dependency(Frontends | Receivers | Relay) => Roles::RULER,
            Self::Dependency(Kafka) => Roles::KAFKA,
            Self::Dependency(Clock) | Self::Flushes | Self::RejectedFiles | Self::TooFewZones => Roles::default(),
        }
    }

    /// The section of `docs/runbooks.md`. `roles` are those that have the fault.
    pub(super) fn runbook(self, roles: Roles) -> &'static str {
        match self {
            Self::Unreachable if roles.overlaps(Roles::INGESTER) => "SkaldIngesterUnhealthy",
            Self::TooFewIngesters => "SkaldIngesterUnhealthy",
            Self::Unreachable | Self::MissingRole | Self::CrashLoop | Self::NotReady => "SkaldComponentDown",
            Self::Dependency(Clock) => "SkaldClockIsWrong",
            Self::Dependency(WalDisk) => "SkaldIngesterDiskFilling",
            Self::Dependency(Receivers) => "SkaldAlertsNotSent",
            Self::Dependency(Kafka) => "SkaldKafkaUnreachable",
            Self::Dependency(_) => "SkaldDependencyFails",
            Self::Flushes => "SkaldIngesterFlushesFail",
            Self::Avoided => "SkaldQuerierIsAvoided",
            Self::RejectedFiles => "SkaldOverridesInvalid",
            Self::TooFewZones => "SkaldTooFewZones",
        }
    }
}
