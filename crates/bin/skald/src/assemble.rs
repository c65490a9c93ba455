//! One function per role, which builds it and registers its shutdown.

mod avoided_queriers;
mod compactor;
mod distributor;
mod index_gateway;
mod ingester;
mod instance_name;
#[cfg_attr(not(feature = "kafka"), path = "assemble/kafka_absent.rs")]
mod kafka;
mod querier;
mod query_frontend;
mod query_scheduler;
mod ruler;
mod syslog;

use skald_config::Role;

use crate::RoleSpec;

/// Serves catalog views.
pub const INDEX_GATEWAY: RoleSpec = RoleSpec::new(Role::IndexGateway, |p| Box::pin(index_gateway::assemble(p)));
/// Queues query tasks.
pub const QUERY_SCHEDULER: RoleSpec = RoleSpec::new(Role::QueryScheduler, |p| Box::pin(query_scheduler::assemble(p)));
/// Holds recent rows.
pub const INGESTER: RoleSpec = RoleSpec::new(Role::Ingester, |p| Box::pin(ingester::assemble(p)));
/// Runs query tasks.
pub const QUERIER: RoleSpec = RoleSpec::new(Role::Querier, |p| Box::pin(querier::assemble(p)));
/// Serves the query API.
pub const QUERY_FRONTEND: RoleSpec = RoleSpec::new(Role::QueryFrontend, |p| Box::pin(query_frontend::assemble(p)));
/// Accepts pushes.
pub const DISTRIBUTOR: RoleSpec = RoleSpec::new(Role::Distributor, |p| Box::pin(distributor::assemble(p)));
/// Folds flushed objects.
pub const COMPACTOR: RoleSpec = RoleSpec::new(Role::Compactor, |p| Box::pin(compactor::assemble(p)));
/// Evaluates rules.
pub const RULER: RoleSpec = RoleSpec::new(Role::Ruler, |p| Box::pin(ruler::assemble(p)));
/// Consumes Kafka topics. Without the feature `kafka`, it only explains how to get it.
pub const KAFKA: RoleSpec =
    RoleSpec { verify: kafka::verify, ..RoleSpec::new(Role::Kafka, |p| Box::pin(kafka::assemble(p))) };

/// All roles in start order: a role starts before those that call it.
pub const ALL: [RoleSpec; 9] =
    [INDEX_GATEWAY, QUERY_SCHEDULER, INGESTER, QUERIER, QUERY_FRONTEND, DISTRIBUTOR, COMPACTOR, RULER, KAFKA];
