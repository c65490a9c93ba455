//! Rules in the bucket: `rules/<tenant>/<namespace>/<group>`, each object one group as YAML, as the API
//! takes it. People can read the keys, copy the objects, and put them there by other means.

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

/// Objects of one listing.
const PAGE: usize = 1000;

/// Objects read at the same time.
const READS_MAX: usize = 16;

/// An object read sooner after it was written is read again: stores keep time in seconds, so that a second
/// write in the same one cannot be told from the first. Covers clocks that differ by as much.
const SETTLED_AFTER_MS: i64 = 10_000;

/// The rules of all tenants, each object read once for each time it changes.
pub(crate) struct BucketRules {
    store: Arc<dyn BlobStore>,
    clock: Clock,
    cached: Mutex<HashMap<String, CachedGroup>>,
}

#[derive(Clone)]
struct CachedGroup {
    meta: BlobMeta,
    read_ms: i64,
    /// The last version that could be read.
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

    /// One group, from memory where it has not changed; `None` for an object that is no group or has gone.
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
        // Thousands of rules take a while.
        let parsed = blocking(move || {
            let text = std::str::from_utf8(&body).map_err(|error| error.to_string())?;
            RuleGroup::parse(text).map_err(|error| error.to_string())
        });
        let parsed = parsed.await.unwrap_or_else(|error| Err(error.to_string()));
        // The key says the name, whatever the text does: it may be a copy.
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

/// The object of a group below `root`.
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
        // Behind the back of the API, within the same second.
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
