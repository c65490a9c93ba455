//! Rules in the bucket. Each object `rules/<tenant>/<namespace>/<group>` is one group, in the YAML format of the API.
//! Keys are readable, and operators may copy or upload objects with other tools.
//!
//! A name that is too long for a key is shortened there, and the object begins with a comment that has the full key.

use std::{collections::HashMap, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use skald_blob::{BlobError, BlobMeta, BlobStore};
use skald_job::Reservation;
use skald_model::TenantId;
use skald_rules::RuleGroup;
use skald_runtime::Clock;
use skald_server::{Workers, query_text};
use tokio::sync::Semaphore;

use super::{GroupKey, Loaded, RuleStoreError, Source};
use crate::{
    names::{escape, segment, unescape},
    quota::{Claim, Quota, QuotaExceeded},
};

pub(super) const ROOT: &str = "rules";

/// Start of the first line of an object whose key is shortened.
const FULL_KEY: &str = "# key: ";

/// Maximum number of concurrent reads.
const READS_MAX: usize = 16;

/// Maximum size of the objects that are read and parsed at a time. A larger object is read alone.
const READING_BYTES_MAX: u32 = 4 << 20;

/// An object that was read less than this long after its write is read again. Stores have timestamps in whole seconds,
/// which cannot distinguish two writes in the same second. The margin also covers clock skew.
const SETTLED_AFTER_MS: i64 = 10_000;

/// The rules of all tenants, with a cache so that an object is read only when it has changed.
pub(crate) struct BucketRules {
    store: Arc<dyn BlobStore>,
    clock: Clock,
    cached: Mutex<HashMap<String, CachedGroup>>,
    workers: Workers,
    reading: Semaphore,
    quota: Quota,
    /// The memory of each group, by the key of its object.
    claims: Mutex<HashMap<String, Claim>>,
}

#[derive(Clone)]
struct CachedGroup {
    key: GroupKey,
    meta: BlobMeta,
    /// 0 if there was no memory for the group or the store did not serve it, so that it is read again.
    read_ms: i64,
    /// The last valid version.
    group: Option<Arc<RuleGroup>>,
    broken: bool,
}

impl BucketRules {
    pub(crate) fn new(store: Arc<dyn BlobStore>, clock: Clock, workers: Workers, quota: Quota) -> Self {
        let reading = Semaphore::new(READING_BYTES_MAX as usize);
        Self { store, clock, cached: Mutex::default(), workers, reading, quota, claims: Mutex::default() }
    }

    pub(super) async fn load(&self, tenant: Option<&TenantId>) -> Result<Loaded, RuleStoreError> {
        let prefix = match tenant {
            Some(tenant) => format!("{ROOT}/{}/", segment(tenant.as_str())),
            None => format!("{ROOT}/"),
        };
        let listed = self.store.list(&prefix, None, usize::MAX).await?;
        if tenant.is_none() {
            let listed_keys: std::collections::HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
            self.cached.lock().retain(|key, _| listed_keys.contains(key.as_str()));
            self.claims.lock().retain(|key, _| listed_keys.contains(key.as_str()));
        }
        let reads = stream::iter(listed).map(|meta| self.read(meta)).buffered(READS_MAX);
        let mut loaded = Loaded::default();
        for outcome in reads.collect::<Vec<_>>().await {
            let Some((key, cached)) = outcome? else { continue };
            if cached.broken {
                loaded.broken.insert(key.tenant.clone());
                loaded.broken_groups.push(key.clone());
                loaded.unreadable.insert(Source::Object(cached.meta.key));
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
        let may_be_shortened = meta.key.contains('+');
        if group_of(&meta.key).is_none() && !may_be_shortened {
            tracing::warn!(
                key = meta.key,
                "ignoring an object under the rules prefix: its key does not name a rule group"
            );
            return Ok(None);
        }
        let before = self.cached.lock().get(&meta.key).cloned();
        if let Some(cached) = &before
            && cached.meta == meta
            && cached.read_ms - meta.modified_ms > SETTLED_AFTER_MS
        {
            return Ok(before.map(|cached| (cached.key.clone(), cached)));
        }
        let _reading = self.reading.acquire_many(meta.size.min(READING_BYTES_MAX.into()) as u32).await;
        let read_ms = self.clock.now_ms();
        let body = match self.store.get(&meta.key).await {
            Ok(body) => Ok(body),
            Err(error @ BlobError::NotServed { .. }) => Err(error),
            Err(BlobError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let known = body.as_ref().ok().and_then(|body| full_key(&meta.key, body));
        let known = known.or_else(|| before.as_ref().map(|cached| cached.key.clone()));
        let Some(key) = known.or_else(|| group_of(&meta.key)) else { return Ok(None) };
        let parsed = match body {
            Ok(body) => self.parse(&key, &meta.key, body).await,
            Err(error) => Err(error.into()),
        };
        let (parsed, read_ms) = match parsed {
            Ok(parsed) => (parsed, read_ms),
            Err(transient) => (Err(transient.to_string()), 0),
        };
        // Running groups and checkpoints share the earlier copy.
        let earlier = before.as_ref().and_then(|cached| cached.group.clone());
        let parsed =
            parsed.map(|group| earlier.filter(|earlier| **earlier == group).unwrap_or_else(|| Arc::new(group)));
        let cached = match parsed {
            Ok(group) => CachedGroup { key: key.clone(), meta, read_ms, group: Some(group), broken: false },
            Err(error) => {
                tracing::warn!(
                    group = %key, error = query_text(&error),
                    "a rule group in the bucket cannot be read; its last valid version, if any, stays in effect"
                );
                CachedGroup {
                    key: key.clone(),
                    meta,
                    read_ms,
                    group: before.and_then(|cached| cached.group),
                    broken: true,
                }
            }
        };
        self.cached.lock().insert(cached.meta.key.clone(), cached.clone());
        Ok(Some((key, cached)))
    }

    /// Returns the group in `body`, or the reason why it is invalid.
    ///
    /// # Errors
    /// If there is no memory for it.
    async fn parse(
        &self,
        key: &GroupKey,
        object: &str,
        body: Bytes,
    ) -> Result<Result<RuleGroup, String>, RuleStoreError> {
        let parsed = self.workers.run(move |_| {
            let text = std::str::from_utf8(&body).map_err(|error| error.to_string())?;
            RuleGroup::parse_stored(text).map_err(|error| error.to_string())
        });
        // The key determines the name, because the object may be a copy of another group.
        let parsed = parsed.await?.map(|group| RuleGroup { name: key.group.clone(), ..group });
        if let Ok(group) = &parsed {
            self.claim(object, &key.tenant, group)?;
        }
        Ok(parsed)
    }

    pub(super) async fn put(&self, key: &GroupKey, group: &RuleGroup) -> Result<(), RuleStoreError> {
        let full = join(ROOT, key, escape);
        let tenant = &key.tenant;
        let key = key_of(ROOT, key);
        self.claim(&key, tenant, group)?;
        let comment = if key == full { String::new() } else { format!("{FULL_KEY}{full}\n") };
        let group = group.clone();
        let text = self.workers.run(move |_| {
            let _text = Reservation::of(2 * group.bytes());
            comment + &group.to_yaml()
        });
        self.store.put(&key, Bytes::from(text.await?)).await?;
        self.cached.lock().remove(&key);
        Ok(())
    }

    pub(super) async fn delete(&self, keys: &[GroupKey]) -> Result<(), RuleStoreError> {
        let keys: Vec<String> = keys.iter().map(|key| key_of(ROOT, key)).collect();
        self.store.delete(&keys).await?;
        for key in &keys {
            self.claims.lock().remove(key);
        }
        Ok(())
    }

    fn claim(&self, object: &str, tenant: &TenantId, group: &RuleGroup) -> Result<(), QuotaExceeded> {
        self.claims.lock().entry(object.to_owned()).or_insert_with(|| self.quota.claim(tenant)).resize(group.bytes())
    }
}

/// Object key of a group under `root`. It is valid in every store, whatever the names.
pub(crate) fn key_of(root: &str, key: &GroupKey) -> String {
    join(root, key, segment)
}

fn join(root: &str, key: &GroupKey, encode: fn(&str) -> String) -> String {
    format!("{root}/{}/{}/{}", encode(key.tenant.as_str()), encode(&key.namespace), encode(&key.group))
}

/// Returns the group that the first line of `body` names, unless the object was copied from another key.
fn full_key(object: &str, body: &[u8]) -> Option<GroupKey> {
    let line = body.strip_prefix(FULL_KEY.as_bytes())?.split(|&byte| byte == b'\n').next()?;
    group_of(std::str::from_utf8(line).ok()?.trim_end()).filter(|key| key_of(ROOT, key) == object)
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
    async fn names_of_any_length_are_stored_listed_and_deleted() {
        let store = Arc::new(MemoryStore::new());
        let rules = BucketRules::new(store.clone(), Clock::system(), Workers::new(1), Quota::of_groups(u64::MAX));
        let long = "告警".repeat(600);
        let tenant = "*".repeat(150);
        let mut keys = Vec::new();
        for name in ["a".repeat(255), "a".repeat(256), "/a/../\n".to_owned(), format!("{long}1"), format!("{long}2")] {
            keys.extend([key("t", "n", &name), key("t", &name, "g"), key(&tenant, &name, &name)]);
        }
        keys.sort();
        for key in &keys {
            skald_blob::check_key(&key_of(ROOT, key)).unwrap();
            rules.put(key, &RuleGroup { name: key.group.clone(), ..RuleGroup::default() }).await.unwrap();
        }
        assert_eq!(rules.load(None).await.unwrap().rules.into_keys().collect::<Vec<_>>(), keys);
        assert_eq!(rules.load(Some(&keys[0].tenant)).await.unwrap().rules.len(), 5);
        rules.delete(&keys).await.unwrap();
        assert!(store.list("", None, 1).await.unwrap().is_empty());
    }

    #[tokio::test]
    async fn stored_samples_keep_their_names() {
        let shortened = format!("rules/t/{}+c834d52a68dcbd8415ad04ae33d834d9/g", "=c3=bc".repeat(37));
        let body = format!("# key: rules/t/{}/g\nname: g\nrules: []\n", "=c3=bc".repeat(43));
        for (object, body, expect) in [
            (shortened, body.clone(), key("t", &"ü".repeat(43), "g")),
            ("rules/u/copy/g".to_owned(), body, key("u", "copy", "g")),
            (format!("rules/t/{}/=2e", "a".repeat(255)), "name: .".to_owned(), key("t", &"a".repeat(255), ".")),
        ] {
            assert_eq!(key_of(ROOT, &expect), object);
            let store = Arc::new(MemoryStore::new());
            store.put(&object, Bytes::from(body)).await.unwrap();
            let loaded = BucketRules::new(store, Clock::system(), Workers::new(1), Quota::of_groups(u64::MAX))
                .load(None)
                .await
                .unwrap();
            assert_eq!(loaded.rules.into_keys().collect::<Vec<_>>(), [expect]);
        }
    }

    #[tokio::test]
    async fn the_last_valid_version_stays_in_effect() {
        let store = Arc::new(MemoryStore::new());
        let rules = BucketRules::new(store.clone(), Clock::system(), Workers::new(1), Quota::of_groups(u64::MAX));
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
