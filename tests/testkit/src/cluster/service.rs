//! The services of a cluster, and their start and shutdown order.

/// A service with a program of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// Serves catalog views.
    IndexGateway,
    /// Queues query tasks.
    QueryScheduler,
    /// Holds recent rows.
    Ingester,
    /// Runs query tasks.
    Querier,
    /// Serves the query API.
    QueryFrontend,
    /// Accepts pushes.
    Distributor,
    /// Folds flushed objects.
    Compactor,
    /// Evaluates rules.
    Ruler,
    /// Consumes Kafka topics. A cluster has none until a test adds one.
    Kafka,
    /// Runs all roles of [`Service::ALL`]. Only [`super::Topology::single_process`] has it.
    AllInOne,
}

impl Service {
    /// The services of every cluster in start order, dependencies first.
    pub const ALL: [Self; 8] = [
        Self::IndexGateway,
        Self::QueryScheduler,
        Self::Ingester,
        Self::Querier,
        Self::QueryFrontend,
        Self::Distributor,
        Self::Compactor,
        Self::Ruler,
    ];

    /// All services in shutdown order, starting with those that accept work.
    pub const STOP_ORDER: [Self; 10] = [
        Self::AllInOne,
        Self::Kafka,
        Self::Ruler,
        Self::Distributor,
        Self::QueryFrontend,
        Self::Querier,
        Self::Ingester,
        Self::Compactor,
        Self::QueryScheduler,
        Self::IndexGateway,
    ];

    /// The name on command lines.
    pub fn name(self) -> &'static str {
        match self {
            Self::IndexGateway => "index-gateway",
            Self::QueryScheduler => "query-scheduler",
            Self::Ingester => "ingester",
            Self::Querier => "querier",
            Self::QueryFrontend => "query-frontend",
            Self::Distributor => "distributor",
            Self::Compactor => "compactor",
            Self::Ruler => "ruler",
            Self::Kafka => "kafka",
            Self::AllInOne => "all",
        }
    }

    /// The file name of the program that runs only this role.
    pub fn program(self) -> String {
        format!("skald-{}", self.name())
    }

    /// Returns whether a process of this service does the work of `role`.
    pub fn runs(self, role: Self) -> bool {
        self == role || (self == Self::AllInOne && Self::ALL.contains(&role))
    }

    /// The services that a topology can have, in start order.
    pub(super) fn of_topologies() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([Self::AllInOne])
    }
}
