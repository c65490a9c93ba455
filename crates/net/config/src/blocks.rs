//! The types of the configuration file: the root here, and one module per block.
//!
//! The doc comments of the fields become `docs/configuration.md`. Each setting's comment starts with its default.

mod auth;
mod cache;
mod common;
mod compactor;
mod distributor;
mod frontend;
mod ingester;
mod memberlist;
mod querier;
mod ruler;
mod runtime;
mod server;
mod storage;
mod target;
mod tls;

use serde::{Deserialize, Serialize};
use skald_limits::Limits;

pub use auth::{AuthConfig, JwtConfig};
pub use cache::{CacheConfig, DiskCacheConfig, RedisConfig};
pub use common::{CommonConfig, RingConfig};
pub use compactor::CompactorConfig;
pub use distributor::DistributorConfig;
pub use frontend::{FrontendConfig, QueryRangeConfig};
pub use ingester::{IngesterConfig, LifecyclerConfig, WalConfig};
pub use memberlist::MemberlistConfig;
pub use querier::QuerierConfig;
pub use ruler::{
    LocalRulesConfig, RemoteWriteConfig, RulerConfig, RulerEvaluationConfig, RulerFrontendConfig, RulerStorageConfig,
};
pub use runtime::RuntimeConfig;
pub use server::{LogFormat, LogLevel, ServerConfig};
pub use storage::{
    AzureConfig, AzureEnvironment, Backend, FilesystemConfig, GcsConfig, S3BucketLookup, S3Config, S3EncryptionConfig,
    S3EncryptionType, S3HttpConfig, StorageConfig,
};
pub use target::{Role, Target};
pub use tls::{ClientAuthType, ClusterTlsConfig, PortTlsConfig, TlsTransition};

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

    /// Whether this process is standalone, with no members to join.
    pub fn is_alone(&self) -> bool {
        self.memberlist.join_members.iter().all(String::is_empty)
    }

    /// The roles of this process, with groups expanded and duplicates removed.
    pub fn roles(&self) -> Vec<Role> {
        let named = |role: &Role| self.target.iter().any(|target| target.roles().contains(role));
        Role::ALL.into_iter().filter(named).collect()
    }
}
