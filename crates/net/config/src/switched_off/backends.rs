//! The settings of the object store, the ring stores and the caches.

use super::Found;
use crate::{
    AzureConfig, Backend, BackendTlsConfig, Config, MemcachedConfig, RingStore, S3BucketLookup, S3Config,
    S3EncryptionType, StorageConfig,
};

pub(super) fn check(found: &mut Found<'_>, config: &Config) {
    storage(found, &config.storage_config);
    ring_stores(found, config);
    caches(found, config);
}

fn storage(found: &mut Found<'_>, storage: &StorageConfig) {
    let (path, reason) = ("storage_config.", "while storage_config.backend selects another store");
    if storage.backend != Backend::Filesystem {
        off!(found, path, storage, [filesystem.directory], reason);
    }
    if storage.backend == Backend::S3 {
        s3(found, &storage.s3);
    } else {
        off!(found, path, storage, [s3], reason);
    }
    if storage.backend == Backend::Azure {
        azure(found, &storage.azure);
    } else {
        off!(found, path, storage, [azure], reason);
    }
    if storage.backend != Backend::Gcs {
        off!(found, path, storage, [gcs], reason);
    } else if storage.gcs.endpoint.starts_with("http://") {
        off!(found, path, storage, [gcs.service_account], "while the endpoint begins with http://");
    }
}

fn s3(found: &mut Found<'_>, s3: &S3Config) {
    let path = "storage_config.s3.";
    let has_keys = !s3.access_key_id.is_empty();
    if has_keys {
        off!(found, path, s3, [sts_endpoint], "while access_key_id is set");
    } else {
        off!(found, path, s3, [session_token], "without access_key_id");
    }
    let is_plain = s3.endpoint_url().ok().flatten().is_some_and(|url| url.starts_with("http://"));
    if !is_plain {
        off!(found, path, s3, [insecure], "unless there is an endpoint without a scheme");
    }
    // Without keys, the certificates also serve the exchange of a web identity.
    if has_keys && is_plain {
        off!(found, path, s3, [http_config], "while the endpoint uses plain HTTP");
    } else if has_keys && s3.http_config.insecure_skip_verify {
        off!(found, path, s3, [http_config.ca_file], "while insecure_skip_verify is true");
    }
    if s3.s3forcepathstyle && s3.bucket_lookup_type == S3BucketLookup::VirtualHosted {
        found.add(path, "bucket_lookup_type", "while s3forcepathstyle is true");
    }
    if s3.sse.kind == S3EncryptionType::Kms {
        off!(found, path, s3, [sse_encryption], "while sse.type is SSE-KMS");
    } else {
        off!(found, path, s3, [sse.kms_key_id, sse.kms_encryption_context], "unless sse.type is SSE-KMS");
    }
}

fn azure(found: &mut Found<'_>, azure: &AzureConfig) {
    let path = "storage_config.azure.";
    if !azure.connection_string.is_empty() {
        let reason = "while connection_string is set";
        off!(found, path, azure, [environment, account_name, account_key, endpoint_suffix, user_assigned_id], reason);
        off!(found, path, azure, [use_managed_identity, use_federated_token, use_service_principal], reason);
    } else if azure.use_federated_token || azure.use_service_principal {
        off!(
            found,
            path,
            azure,
            [account_key, user_assigned_id],
            "while use_federated_token or use_service_principal is set"
        );
    } else if azure.use_managed_identity || !azure.user_assigned_id.is_empty() {
        off!(found, path, azure, [account_key], "while use_managed_identity or user_assigned_id is set");
    }
    if !azure.use_service_principal {
        off!(found, path, azure, [client_id, client_secret, tenant_id], "while use_service_principal is false");
    }
}

fn ring_stores(found: &mut Found<'_>, config: &Config) {
    let (path, kvstore) = ("common.ring.kvstore.", &config.common.ring.kvstore);
    let selected = kvstore.selected();
    if kvstore.store != "multi" {
        off!(found, path, kvstore, [multi], "unless the store is multi");
        if config.gossips() && !selected.is_empty() {
            found.add(
                path,
                "store",
                "while memberlist.join_members is set: only gossip is used, unless the store is multi",
            );
        }
    }
    if selected.is_empty() {
        off!(found, path, kvstore, [prefix], "unless the store is consul or etcd");
    }
    if !selected.contains(&RingStore::Consul) {
        off!(found, path, kvstore, [consul], "unless the store is consul");
    }
    if !selected.contains(&RingStore::Etcd) {
        off!(found, path, kvstore, [etcd], "unless the store is etcd");
    } else if !kvstore.etcd.uses_tls() {
        without_tls(found, "common.ring.kvstore.etcd.", &kvstore.etcd.tls);
    }
}

fn caches(found: &mut Found<'_>, config: &Config) {
    let cache = &config.cache;
    if cache.disk.size.0 == 0 {
        off!(found, "cache.", cache, [disk.directory], "while cache.disk.size is 0");
    } else if config.disk_cache_directory().is_none() {
        off!(found, "cache.", cache, [disk.size], "without cache.disk.directory");
    }
    let has_redis = cache.redis.endpoint.iter().any(|endpoint| !endpoint.is_empty());
    if !has_redis {
        let reason = "without cache.redis.endpoint";
        off!(found, "cache.redis.", &cache.redis, [username, password, tls_enabled, tls_ca_path], reason);
    }
    if cache.redis.master_name.is_empty() {
        off!(found, "cache.", cache, [redis.sentinel_password], "without cache.redis.master_name");
    }
    memcached(found, "cache.memcached.", &cache.memcached);
    memcached(found, "cache.results_memcached.", &cache.results_memcached);
    if !config.query_range.cache_results && !cache.results_memcached.servers().is_empty() {
        found.add("cache.", "results_memcached", "while query_range.cache_results is false");
    }
}

fn memcached(found: &mut Found<'_>, path: &str, memcached: &MemcachedConfig) {
    if memcached.servers().is_empty() {
        off!(found, path, memcached, [service, max_item_size], "without addresses or host");
        off!(found, path, &memcached.tls, [tls_enabled], "without addresses or host");
    } else if memcached.addresses.iter().any(|address| !address.is_empty()) {
        off!(found, path, memcached, [host, service], "while addresses is set");
    }
    if !memcached.tls.tls_enabled {
        without_tls(found, path, &memcached.tls);
    }
}

fn without_tls(found: &mut Found<'_>, path: &str, tls: &BackendTlsConfig) {
    off!(found, path, tls, [tls_ca_path, tls_cert_path, tls_key_path, tls_server_name], "while tls_enabled is false");
}
