//! Rules in the bucket. Each object `rules/<tenant>/<namespace>/<group>` is one group, in the YAML format of the API.
//! Keys are readable, and operators may copy or upload objects with other tools.

use std::{collections::HashMap, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use skald_blob::{BlobError, BlobMeta, BlobStore};
use skald_model::TenantId;
use skald_rules::RuleGroup;
use skald_runtime::{Clock, blocking};

use super::{GroupKey, Loaded, RuleStoreError};
use crate::names::{escape, unescape};

const ROOT: &str = "rules";

/// Page size for listing objects.
const PAGE: usize = 1000;

/// Maximum number of concurrent reads.
const READS_MAX: usize = 16;

/// An object that was read less than this long after its write is read again. Stores have timestamps in whole seconds,
/// which cannot distinguish two writes in the same second. The margin also covers clock skew.
const SETTLED_AFTER_MS: i64 = 10_000;

/// The rules of all tenants, with a cache so that an object is read only when it has changed.
pub(crate) struct BucketRules {
    store: Arc<dyn BlobStore>,
    clock: Clock,
    cached: Mutex<HashMap<String, CachedGroup>>,
}

#[derive(Clone)]
struct CachedGroup {
    meta: BlobMeta,
    read_ms: i64,
    /// The last valid version.
    group: Option<Arc<RuleGroup>>,
    broken: bool,
}

impl BucketRules {
    pub(crate) fn new(store: Arc<dyn BlobStore>, clock: Clock) -> Self {
        Self { store, clock, cached: Mutex::default() }
    }

    pub(super) async fn load(&self, tenant: Option<&TenantId>) -> Result<Loaded, RuleStoreError> {
        let prefix = match tenant {
            Some(tenant) => format!("{ROOT}/{}/", escape(tenant.as_str())),
            None => format!("{ROOT}/"),
        };
        let mut listed: Vec<BlobMeta> = Vec::new();
        loop {
            let after = listed.last().map(|meta| meta.key.clone());
            let page = self.store.list(&prefix, after.as_deref(), PAGE).await?;
            let last = page.len() < PAGE;
            listed.extend(page);
            if last {
                break;
            }
        }
        if tenant.is_none() {
            let listed_keys: std::collections::HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
            self.cached.lock().retain(|key, _| listed_keys.contains(key.as_str()));
        }
        let reads = stream::iter(listed).map(|meta| self.read(meta)).buffered(READS_MAX);
        let mut loaded = Loaded::default();
        for outcome in reads.collect::<Vec<_>>().await {
            let Some((key, cached)) = outcome? else { continue };
            if cached.broken {
                loaded.broken.insert(key.tenant.clone());
            }
            if let Some(group) = cached.group {
                loaded.rules.insert(key, group);
            }
        }
        Ok(loaded)
    }

    /// Reads one group, from the cache if it is unchanged. Returns `None` if the object was deleted or its key is not
    /// that of a group.
    async fn read(&self, meta: BlobMeta) -> Result<Option<(GroupKey, CachedGroup)>, RuleStoreError> {
        let Some(key) = group_of(&meta.key) else {
            tracing::warn!(key = meta.key, "an object among the rules is none");
            return Ok(None);
        };
        let before = self.cached.lock().get(&meta.key).cloned();
        if let Some(cached) = &before
            && cached.meta == meta
            && cached.read_ms - meta.modified_ms > SETTLED_AFTER_MS
        {
            return Ok(before.map(|cached| (key, cached)));
        }
        let read_ms = self.clock.now_ms();
        let body = match self.store.get(&meta.key).await {
            Ok(body) => body,
            Err(BlobError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        // Parsing thousands of rules is slow.
        let parsed = blocking(move || {
            let text = std::str::from_utf8(&body).map_err(|error| error.to_string())?;
            RuleGroup::parse(text).map_err(|error| error.to_string())
        });
        let parsed = parsed.await.unwrap_or_else(|error| Err(error.to_string()));
        // The key determines the name, because the object may be a copy of another group.
        let parsed = parsed.map(|group| RuleGroup { name: key.group.clone(), ..group });
        let cached = match parsed {
            Ok(group) => CachedGroup { meta, read_ms, group: Some(Arc::new(group)), broken: false },
            Err(error) => {
                tracing::warn!(group = %key, error, "rules in the bucket cannot be read, the last good ones hold");
                CachedGroup { meta, read_ms, group: before.and_then(|cached| cached.group), broken: true }
            }
        };
        self.cached.lock().insert(cached.meta.key.clone(), cached.clone());
        Ok(Some((key, cached)))
    }

    pub(super) async fn put(&self, key: &GroupKey, group: &RuleGroup) -> Result<(), RuleStoreError> {
        let key = key_of(ROOT, key);
        self.store.put(&key, Bytes::from(group.to_yaml())).await?;
        self.cached.lock().remove(&key);
        Ok(())
    }

    pub(super) async fn delete(&self, keys: &[GroupKey]) -> Result<(), RuleStoreError> {
        let keys: Vec<String> = keys.iter().map(|key| key_of(ROOT, key)).collect();
        Ok(self.store.delete(&keys).await?)
    }
}

/// Object key of a group under `root`.
pub(crate) fn key_of(root: &str, key: &GroupKey) -> String {
    format!("{root}/{}/{}/{}", escape(key.tenant.as_str()), escape(&key.namespace), escape(&key.group))
}

fn group_of(key: &str) -> Option<GroupKey> {
    let parts: Vec<&str> = key.split('/').collect();
    let [ROOT, tenant, namespace, group] = parts.as_slice() else { return None };
    let tenant = TenantId::new(&unescape(tenant)?).ok()?;
    Some(GroupKey { tenant, namespace: unescape(namespace)?, group: unescape(group)? })
}

#[cfg(test)]
mod tests {
    use skald_blob::MemoryStore;

    use super::*;

    fn key(tenant: &str, namespace: &str, group: &str) -> GroupKey {
        let tenant = TenantId::new(tenant).unwrap();
        GroupKey { tenant, namespace: namespace.to_owned(), group: group.to_owned() }
    }

    #[test]
    fn names_survive_their_keys() {
        for name in ["a", "A b/ä", "..", ".x", "a=b", "a.yaml", "x%2f", "=", "a:b"] {
            let key = key("t*1", name, name);
            let object = key_of(ROOT, &key);
            skald_blob::check_key(&object).unwrap();
            assert_eq!(group_of(&object), Some(key), "{object}");
        }
        for object in ["rules/t/a", "rules/t/a/b/c", "rules/t/a/=zz", "rules/t/a/=1"] {
            assert_eq!(group_of(object), None, "{object}");
        }
    }

    #[tokio::test]
    async fn the_last_valid_version_stays_in_effect() {
        let store = Arc::new(MemoryStore::new());
        let rules = BucketRules::new(store.clone(), Clock::system());
        let group = |interval: &str| RuleGroup::parse(&format!("name: g\ninterval: {interval}\nrules: []")).unwrap();
        let (a, b) = (key("t", "n", "g"), key("u", "n", "g"));
        for key in [&a, &b] {
            rules.put(key, &group("1m")).await.unwrap();
        }
        assert_eq!(rules.load(None).await.unwrap().rules.len(), 2);
        // A write that bypasses the API, within the same second.
        store.put(&key_of(ROOT, &a), Bytes::from(group("2m").to_yaml())).await.unwrap();
        let loaded = rules.load(Some(&a.tenant)).await.unwrap();
        assert_eq!(*loaded.rules[&a], group("2m"));
        store.put(&key_of(ROOT, &a), Bytes::from_static(b"name: [")).await.unwrap();
        let loaded = rules.load(None).await.unwrap();
        assert_eq!(*loaded.rules[&a], group("2m"));
        assert!(loaded.broken.len() == 1 && loaded.broken.contains(&a.tenant));
        rules.delete(&[a.clone(), b]).await.unwrap();
        assert!(rules.load(None).await.unwrap().rules.is_empty());
    }
}
