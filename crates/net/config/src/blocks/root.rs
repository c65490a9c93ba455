//! The top level of the configuration file.

use serde::{Deserialize, Serialize};
use skald_limits::Limits;

use super::{
    AuthConfig, Backend, CacheConfig, ClusterTlsConfig, CommonConfig, CompactorConfig, DistributorConfig,
    FrontendConfig, IngesterConfig, KafkaConfig, MemberlistConfig, QuerierConfig, QueryRangeConfig, Role, RulerConfig,
    RuntimeConfig, ServerConfig, StorageConfig, SyslogConfig, Target,
};

/// The whole configuration. [`Default`] corresponds to an empty file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Config {
    /// Default `all`. Roles of this process, as a list or separated by commas. `read`, `write` and `backend` are groups
    /// of roles.
    pub target: Vec<Target>,
    /// Default `true`. Enables multi-tenancy. If off, every request belongs to the tenant `fake`, regardless of its
    /// headers.
    pub auth_enabled: bool,
    /// Users and their rights. Without a users file or a JWT issuer, no login is required.
    pub auth: AuthConfig,
    /// Ports, TLS and logging.
    pub server: ServerConfig,
    /// Settings shared by several components.
    pub common: CommonConfig,
    /// Gossip between the processes of a cluster.
    pub memberlist: MemberlistConfig,
    /// TLS between the processes of a cluster, see [Security](security.md).
    pub cluster_tls: ClusterTlsConfig,
    /// Handling of pushes.
    pub distributor: DistributorConfig,
    /// Listeners for syslog, see [Syslog](syslog.md).
    pub syslog: SyslogConfig,
    /// Topics that the `kafka` role consumes, see [Kafka](kafka.md).
    pub kafka: KafkaConfig,
    /// The write-ahead log, the memtable and its flushes.
    pub ingester: IngesterConfig,
    /// Query execution.
    pub querier: QuerierConfig,
    /// The query API.
    pub frontend: FrontendConfig,
    /// Step alignment and the results cache.
    pub query_range: QueryRangeConfig,
    /// The object store.
    pub storage_config: StorageConfig,
    /// Folding of flushed objects into segments.
    pub compactor: CompactorConfig,
    /// Alerting and recording rules.
    pub ruler: RulerConfig,
    /// Caches for stored data and query results.
    pub cache: CacheConfig,
    /// Default limits, for tenants without overrides.
    pub limits_config: Limits,
    /// The file with per-tenant overrides of the limits.
    pub runtime_config: RuntimeConfig,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            target: vec![Target::All],
            auth_enabled: true,
            auth: AuthConfig::default(),
            server: ServerConfig::default(),
            common: CommonConfig::default(),
            memberlist: MemberlistConfig::default(),
            cluster_tls: ClusterTlsConfig::default(),
            distributor: DistributorConfig::default(),
            syslog: SyslogConfig::default(),
            kafka: KafkaConfig::default(),
            ingester: IngesterConfig::default(),
            querier: QuerierConfig::default(),
            frontend: FrontendConfig::default(),
            query_range: QueryRangeConfig::default(),
            storage_config: StorageConfig::default(),
            compactor: CompactorConfig::default(),
            ruler: RulerConfig::default(),
            cache: CacheConfig::default(),
            limits_config: Limits::default(),
            runtime_config: RuntimeConfig::default(),
        }
    }
}

impl Config {
    /// The configuration used when no file is given: a single process, data below `./data`, no multi-tenancy and
    /// generous limits.
    pub fn unconfigured() -> Self {
        let mut config = Self { auth_enabled: false, limits_config: Limits::unconfigured(), ..Self::default() };
        config.common.replication_factor = 1;
        config.storage_config.backend = Backend::Filesystem;
        config.query_range.cache_results = true;
        config
    }

    /// Returns whether this process is standalone, with neither members to join nor a ring store.
    pub fn is_standalone(&self) -> bool {
        !self.gossips() && self.ring_stores().is_empty()
    }

    /// The roles of this process, with groups expanded and duplicates removed.
    pub fn roles(&self) -> Vec<Role> {
        let named = |role: &Role| self.target.iter().any(|target| target.roles().contains(role));
        let kafka = named(&Role::Kafka) || (self.target.contains(&Target::All) && !self.kafka.topics.is_empty());
        Role::ALL.into_iter().filter(named).chain(kafka.then_some(Role::Kafka)).collect()
    }
}
