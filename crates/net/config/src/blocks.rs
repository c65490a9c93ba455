//! The types of the configuration file: [`Config`] in `root`, and one module per block.
//!
//! The field comments in `blocks/` become `docs/configuration.md`. Each setting's comment starts with its default.

mod auth;
mod backend_tls;
mod cache;
mod common;
mod compactor;
mod distributor;
mod frontend;
mod ingester;
mod kafka;
mod kvstore;
mod memberlist;
mod querier;
mod root;
mod ruler;
mod runtime;
mod server;
mod storage;
mod syslog;
mod target;
mod tls;

pub use auth::{AuthConfig, JwtConfig};
pub use backend_tls::BackendTlsConfig;
pub use cache::{CacheConfig, DiskCacheConfig, MemcachedConfig, RedisConfig};
pub use common::{CommonConfig, RingConfig};
pub use compactor::CompactorConfig;
pub use distributor::DistributorConfig;
pub use frontend::{FrontendConfig, QueryRangeConfig};
pub use ingester::{IngesterConfig, LifecyclerConfig, WalConfig};
pub use kafka::*;
pub use kvstore::{ConsulConfig, EtcdConfig, KvStoreConfig, MultiStoreConfig, RingStore};
pub use memberlist::MemberlistConfig;
pub use querier::QuerierConfig;
pub use root::Config;
pub use ruler::{
    LocalRulesConfig, RemoteWriteConfig, RulerConfig, RulerEvaluationConfig, RulerFrontendConfig, RulerStorageConfig,
};
pub use runtime::RuntimeConfig;
pub use server::{LogFormat, LogLevel, ServerConfig};
pub use storage::{
    AzureConfig, AzureEnvironment, Backend, FilesystemConfig, GcsConfig, S3BucketLookup, S3Config, S3EncryptionConfig,
    S3EncryptionType, S3HttpConfig, StorageConfig,
};
pub use syslog::*;
pub use target::{Role, Target};
pub use tls::{ClientAuthType, ClusterTlsConfig, PortTlsConfig, TlsTransition};
