//! `target`: the roles of a process.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One entry of `target`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// Every role in one process. It includes `kafka` only if there are topics.
    All,
    /// The roles that serve queries.
    Read,
    /// The roles that ingest lines.
    Write,
    /// The roles that neither agents nor Grafana's queries reach directly.
    Backend,
    /// Accepts pushes.
    Distributor,
    /// Holds recent rows.
    Ingester,
    /// Executes queries.
    Querier,
    /// Serves the query API.
    QueryFrontend,
    /// Queues queries fairly.
    QueryScheduler,
    /// Serves the catalog.
    IndexGateway,
    /// Folds flushed objects.
    Compactor,
    /// Evaluates rules.
    Ruler,
    /// Consumes Kafka topics.
    Kafka,
}

/// One role of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Accepts pushes.
    Distributor,
    /// Holds recent rows.
    Ingester,
    /// Executes queries.
    Querier,
    /// Serves the query API.
    QueryFrontend,
    /// Queues queries fairly.
    QueryScheduler,
    /// Serves the catalog.
    IndexGateway,
    /// Folds flushed objects.
    Compactor,
    /// Evaluates rules.
    Ruler,
    /// Consumes Kafka topics.
    Kafka,
}

impl Role {
    /// The roles that every installation has. [`Role::Kafka`] is optional.
    pub const ALL: [Self; 8] = [
        Self::Distributor,
        Self::Ingester,
        Self::Querier,
        Self::QueryFrontend,
        Self::QueryScheduler,
        Self::IndexGateway,
        Self::Compactor,
        Self::Ruler,
    ];

    /// The name used on the command line, in rings and in logs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Distributor => "distributor",
            Self::Ingester => "ingester",
            Self::Querier => "querier",
            Self::QueryFrontend => "query-frontend",
            Self::QueryScheduler => "query-scheduler",
            Self::IndexGateway => "index-gateway",
            Self::Compactor => "compactor",
            Self::Ruler => "ruler",
            Self::Kafka => "kafka",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Target {
    /// The targets that expand to several roles. The last three form Loki's simple scalable deployment.
    pub const GROUPS: [Self; 4] = [Self::All, Self::Read, Self::Write, Self::Backend];

    /// The roles that this target expands to.
    pub const fn roles(self) -> &'static [Role] {
        match self {
            Self::All => &Role::ALL,
            Self::Read => &[Role::Querier, Role::QueryFrontend],
            Self::Write => &[Role::Distributor, Role::Ingester],
            Self::Backend => &[Role::QueryScheduler, Role::IndexGateway, Role::Compactor, Role::Ruler],
            Self::Distributor => &[Role::Distributor],
            Self::Ingester => &[Role::Ingester],
            Self::Querier => &[Role::Querier],
            Self::QueryFrontend => &[Role::QueryFrontend],
            Self::QueryScheduler => &[Role::QueryScheduler],
            Self::IndexGateway => &[Role::IndexGateway],
            Self::Compactor => &[Role::Compactor],
            Self::Ruler => &[Role::Ruler],
            Self::Kafka => &[Role::Kafka],
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Read => f.write_str("read"),
            Self::Write => f.write_str("write"),
            Self::Backend => f.write_str("backend"),
            one => one.roles().iter().try_for_each(|role| f.write_str(role.name())),
        }
    }
}
