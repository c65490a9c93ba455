//! The top level of the configuration file.

use std::path::PathBuf;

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
    /// Default `all`. The process runs these roles, given as a list or separated by commas. `read`, `write` and
    /// `backend` are groups of roles, and `skald -list-targets` prints all names.
    pub target: Vec<Target>,
    /// Default `true`. If true, each request names its tenant in the header `X-Scope-OrgID`. If false, every request
    /// belongs to the tenant `fake`. Logins are configured separately, in `auth`.
    pub auth_enabled: bool,
    /// This block configures [authentication and permissions](users.md). Without a users file or a JWT issuer, no login
    /// is required.
    pub auth: AuthConfig,
    /// This block configures the ports, their TLS and the process's own log. On the gRPC port, `grpc_tls_config` takes
    /// precedence over `cluster_tls`.
    pub server: ServerConfig,
    /// Several roles share these settings.
    pub common: CommonConfig,
    /// The processes of a cluster find each other and exchange [the ring](ring.md) by gossip. A single process needs
    /// none of these settings.
    pub memberlist: MemberlistConfig,
    /// This block enables [TLS between the processes](security.md) of a cluster.
    pub cluster_tls: ClusterTlsConfig,
    /// Distributors accept pushes, check them and pass them to the ingesters.
    pub distributor: DistributorConfig,
    /// Distributors can also receive [syslog messages](syslog.md).
    pub syslog: SyslogConfig,
    /// The role `kafka` stores the records of [Kafka topics](kafka.md) as lines.
    pub kafka: KafkaConfig,
    /// An ingester writes new lines to a write-ahead log on its disk, and keeps them in memory (the memtable) until it
    /// flushes them to the object store.
    pub ingester: IngesterConfig,
    /// Queriers read lines and execute the parts of queries.
    pub querier: QuerierConfig,
    /// Query frontends serve the query API, and split each query into parts for the queriers.
    pub frontend: FrontendConfig,
    /// Query frontends apply these settings to metric queries over a range of time.
    pub query_range: QueryRangeConfig,
    /// All processes of a cluster share one [object store](object-stores.md). Only the block of the selected backend is
    /// used.
    pub storage_config: StorageConfig,
    /// The compactor combines flushed objects into larger ones, and enforces [retention and delete
    /// requests](retention-and-deletes.md).
    pub compactor: CompactorConfig,
    /// Rulers evaluate [alerting and recording rules](rules.md).
    pub ruler: RulerConfig,
    /// Stored data and query results are [cached](caches.md) in memory, and optionally on disk, in Redis and in
    /// Memcached. `results_memcached` names separate servers for query results, which otherwise go to `memcached` too.
    pub cache: CacheConfig,
    /// These limits apply to each tenant separately, unless `runtime_config.file` overrides them. Without a
    /// configuration file, the limits on rates, bursts and streams are higher than shown here.
    pub limits_config: Limits,
    /// The runtime configuration holds overrides of the limits, and is reloaded while the processes run.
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
        config
    }

    /// Returns whether results are to be cached, and there is a tier to keep them in.
    pub fn caches_results(&self) -> bool {
        let cache = &self.cache;
        let has_redis = cache.redis.endpoint.iter().any(|endpoint| !endpoint.is_empty());
        let has_memcached = cache.memcached_blocks().iter().any(|(_, block)| !block.servers().is_empty());
        let has_local = cache.memory_size.0 > 0 || self.disk_cache_directory().is_some();
        self.query_range.cache_results && (has_local || has_redis || has_memcached)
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

    /// Returns whether this process has some roles, but not all that an installation needs.
    pub(crate) fn needs_other_roles(&self) -> bool {
        let roles = self.roles();
        !roles.is_empty() && !Role::ALL.iter().all(|role| roles.contains(role))
    }

    /// Returns the directory of the disk cache, if the process has one.
    pub fn disk_cache_directory(&self) -> Option<PathBuf> {
        let disk = &self.cache.disk;
        if disk.size.0 == 0 {
            return None;
        }
        if !disk.directory.is_empty() {
            return Some(disk.directory.clone().into());
        }
        // The processes of a cluster may share `path_prefix`, or have no volume for it.
        let is_single = self.is_standalone() && Role::ALL.iter().all(|role| self.roles().contains(role));
        let has_bucket =
            !matches!(self.storage_config.backend, Backend::Auto | Backend::Filesystem | Backend::InMemory);
        (is_single && has_bucket).then(|| self.common.path_prefix.join("cache"))
    }
}
