//! Mutes, which keep the alerts of a rule from the webhook for a time.
//!
//! Each is one object, `rules-mutes/<tenant>/<hash of the body>`. No object changes, so a ruler reads each once, and
//! deleting an expired mute cannot remove the one that renews it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use skald_blob::{BlobError, BlobStore};
use skald_limits::Period;
use skald_model::TenantId;
use skald_runtime::Clock;
use tokio::sync::SetOnce;
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    deadline::{LOAD, within},
    names::segment,
    rules::GroupKey,
};

const ROOT: &str = "rules-mutes/";

/// Limits on a tenant's mutes, and on the size of each. Every ruler has all of them in memory.
const MUTES_MAX: usize = 500;
const MUTE_BYTES_MAX: usize = 16 << 10;

const READS_MAX: usize = 16;

/// The mute of all rules with one name in one group.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Mute {
    tenant: String,
    namespace: String,
    group: String,
    alert: String,
    /// The user, if the server has users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) by: Option<String>,
    /// In nanoseconds since the epoch.
    pub(crate) until: i64,
    /// The time at which it was set. A renewal keeps it.
    #[serde(default)]
    since: i64,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum MuteError {
    #[error("the mute cannot be stored, try again: {0}")]
    Blob(#[from] BlobError),
    #[error("a tenant can mute {MUTES_MAX} rules at a time; unmute one")]
    TooMany,
    #[error("a mute has at most {MUTE_BYTES_MAX} bytes; give the rule a shorter name")]
    TooLarge,
}

/// Mutes by their group, and by the key of their object.
type Known = BTreeMap<GroupKey, BTreeMap<String, Mute>>;

/// The mutes of all tenants.
pub(crate) struct Mutes {
    store: Arc<dyn BlobStore>,
    clock: Clock,
    known: Mutex<Known>,
    /// Held during each use of the bucket, so that an older listing cannot undo a change.
    turn: tokio::sync::Mutex<()>,
    first_attempt: SetOnce<()>,
}

impl Mutes {
    pub(crate) fn new(store: Arc<dyn BlobStore>, clock: Clock) -> Self {
        Self { store, clock, known: Mutex::default(), turn: Default::default(), first_attempt: SetOnce::new() }
    }

    /// Returns the mute of the rule `alert` at `now`. Of two that were made at once, the longer one holds.
    pub(crate) fn get(&self, group: &GroupKey, alert: &str, now: i64) -> Option<Mute> {
        let known = self.known.lock();
        let own = known.get(group)?.values().filter(|mute| mute.alert == alert && now < mute.until);
        own.max_by_key(|mute| mute.until).cloned()
    }

    pub(crate) fn is_muted(&self, group: &GroupKey, alert: &str, now: i64) -> bool {
        self.get(group, alert, now).is_some()
    }

    /// Returns true if the rule is muted at `now`, and already was at the evaluation `time`.
    pub(crate) fn is_muted_since(&self, group: &GroupKey, alert: &str, time: i64, now: i64) -> bool {
        self.get(group, alert, now).is_some_and(|mute| mute.since <= time)
    }

    /// Mutes the rule `alert` for `duration` from now, in place of any earlier mute.
    pub(crate) async fn set(
        &self,
        group: &GroupKey,
        alert: &str,
        by: Option<String>,
        duration: Duration,
    ) -> Result<Mute, MuteError> {
        let now = self.clock.now_ns();
        let mute = Mute {
            tenant: group.tenant.to_string(),
            namespace: group.namespace.clone(),
            group: group.group.clone(),
            alert: alert.to_owned(),
            by,
            until: now.saturating_add(Period(duration).as_nanos()),
            since: self.get(group, alert, now).map_or(now, |renewed| renewed.since.min(now)),
        };
        let body = serde_json::to_vec(&mute).expect("only strings and numbers");
        if body.len() > MUTE_BYTES_MAX {
            return Err(MuteError::TooLarge);
        }
        let key = format!("{}{:032x}", prefix(&group.tenant), xxh3_128(&body));
        within(LOAD, ROOT, async {
            let _turn = self.turn.lock().await;
            self.load().await?;
            let mut replaced = self.keys(|other, mute| other == group && mute.alert == alert);
            if replaced.is_empty() && self.keys(|other, _| other.tenant == group.tenant).len() >= MUTES_MAX {
                return Err(MuteError::TooMany);
            }
            self.store.put(&key, body.into()).await?;
            replaced.retain(|other| *other != key);
            self.known.lock().entry(group.clone()).or_default().insert(key, mute.clone());
            self.delete(&replaced).await?;
            Ok(mute)
        })
        .await
    }

    /// Ends the mutes for whose group and rule name `predicate` holds. Returns false if there are none.
    pub(crate) async fn remove(&self, predicate: impl Fn(&GroupKey, &str) -> bool) -> Result<bool, BlobError> {
        within(LOAD, ROOT, async {
            let _turn = self.turn.lock().await;
            self.load().await?;
            let keys = self.keys(|group, mute| predicate(group, &mute.alert));
            self.delete(&keys).await.map(|()| !keys.is_empty())
        })
        .await
    }

    /// Reads the changes of other rulers, and deletes the expired mutes.
    pub(crate) async fn refresh(&self) {
        let refreshed = within(LOAD, ROOT, async {
            let _turn = self.turn.lock().await;
            self.load().await?;
            let now = self.clock.now_ns();
            self.delete(&self.keys(|_, mute| mute.until <= now)).await
        });
        if let Err(error) = refreshed.await {
            tracing::warn!(%error, "mutes cannot be updated from the object store; retrying, and the known ones hold");
        }
        let _ = self.first_attempt.set(());
    }

    /// Waits for the end of the first [`Mutes::refresh`].
    pub(crate) async fn first_refresh(&self) {
        self.first_attempt.wait().await;
    }

    async fn load(&self) -> Result<(), BlobError> {
        let listed = self.store.list(ROOT, None, usize::MAX).await?;
        let mut earlier = BTreeMap::from_iter(self.known.lock().clone().into_values().flatten());
        let keys = listed.into_iter().filter(|meta| meta.size <= MUTE_BYTES_MAX as u64).map(|meta| meta.key);
        let reads = Vec::from_iter(keys.map(|key| {
            let mute = earlier.remove(&key);
            self.read(key, mute)
        }));
        let mut known = Known::new();
        let all: Vec<_> = stream::iter(reads).buffered(READS_MAX).try_collect().await?;
        for (group, key, mute) in all.into_iter().flatten() {
            known.entry(group).or_default().insert(key, mute);
        }
        *self.known.lock() = known;
        Ok(())
    }

    /// Returns the mute at `key` with its group. The bucket is asked only if the mute is not `known`.
    async fn read(&self, key: String, known: Option<Mute>) -> Result<Option<(GroupKey, String, Mute)>, BlobError> {
        let mute = match known {
            Some(mute) => Some(mute),
            None => match self.store.get(&key).await {
                Err(BlobError::NotFound { .. }) => return Ok(None),
                Err(BlobError::NotServed { .. }) => None,
                body => serde_json::from_slice::<Mute>(&body?).ok(),
            },
        };
        let tenant = mute.as_ref().and_then(|mute| TenantId::new(&mute.tenant).ok());
        let Some((mute, tenant)) = mute.zip(tenant).filter(|(_, tenant)| key.starts_with(&prefix(tenant))) else {
            tracing::warn!(key, "a mute in the object store cannot be read, and has no effect; delete the object");
            return Ok(None);
        };
        Ok(Some((GroupKey { tenant, namespace: mute.namespace.clone(), group: mute.group.clone() }, key, mute)))
    }

    fn keys(&self, predicate: impl Fn(&GroupKey, &Mute) -> bool) -> Vec<String> {
        let known = self.known.lock();
        let all = known.iter().flat_map(|(group, mutes)| mutes.iter().map(move |(key, mute)| (group, key, mute)));
        all.filter(|(group, _, mute)| predicate(group, mute)).map(|(_, key, _)| key.clone()).collect()
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        if !keys.is_empty() {
            self.store.delete(keys).await?;
            self.known.lock().values_mut().for_each(|mutes| mutes.retain(|key, _| !keys.contains(key)));
        }
        Ok(())
    }
}

fn prefix(tenant: &TenantId) -> String {
    format!("{ROOT}{}/", segment(tenant.as_str()))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

    use skald_blob::MemoryStore;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    const SAMPLE: &str = r#"{"tenant":"t","namespace":"n","group":"g","alert":"A","by":"ann","until":7,"since":1}"#;

    fn group(tenant: &str) -> GroupKey {
        GroupKey { tenant: TenantId::new(tenant).unwrap(), namespace: "n".into(), group: "g".into() }
    }

    #[tokio::test]
    async fn the_stored_sample_is_read_and_written() {
        let store = Arc::new(MemoryStore::new());
        let mutes = Mutes::new(store.clone(), Clock::fixed(1));
        for (key, body) in [("u/copied", SAMPLE), ("t/damaged", "{")] {
            store.put(&format!("{ROOT}{key}"), body.into()).await.unwrap();
        }
        mutes.refresh().await;
        assert!(!mutes.is_muted(&group("t"), "A", 1) && !mutes.is_muted(&group("u"), "A", 1));
        mutes.set(&group("t"), "A", Some("ann".into()), Duration::from_nanos(6)).await.unwrap();
        let key = format!("rules-mutes/t/{:032x}", xxh3_128(SAMPLE.as_bytes()));
        assert_eq!(store.get(&key).await.unwrap(), SAMPLE);
        let other = Mutes::new(store, Clock::fixed(1));
        other.refresh().await;
        assert_eq!(other.get(&group("t"), "A", 6).unwrap().by.unwrap(), "ann");
        assert!(!other.is_muted(&group("t"), "A", 7));
    }

    #[tokio::test]
    async fn a_tenant_at_its_limit_can_only_renew() {
        let mutes = Mutes::new(Arc::new(MemoryStore::new()), Clock::fixed(1));
        let set = async |tenant, alert: &str| mutes.set(&group(tenant), alert, None, Duration::from_secs(1)).await;
        for number in 0..MUTES_MAX {
            set("t", &number.to_string()).await.unwrap();
        }
        assert!(matches!(set("t", "more").await, Err(MuteError::TooMany)));
        assert!(set("t", "0").await.is_ok() && set("u", "more").await.is_ok());
        assert!(matches!(set("u", &"a".repeat(MUTE_BYTES_MAX)).await, Err(MuteError::TooLarge)));
    }

    #[tokio::test]
    async fn a_mute_covers_no_earlier_evaluation() {
        let store = Arc::new(MemoryStore::new());
        // The second ruler renews the mute.
        for now in [5, 8] {
            let mutes = Mutes::new(store.clone(), Clock::fixed(now));
            mutes.refresh().await;
            mutes.set(&group("t"), "A", None, Duration::from_nanos(10)).await.unwrap();
            for time in 0..=9 {
                assert_eq!(mutes.is_muted_since(&group("t"), "A", time, 9), time >= 5, "{time} at {now}");
            }
        }
    }

    /// Two rulers mute and unmute in turns, each with a stale view.
    #[tokio::test]
    async fn the_last_change_holds_until_it_expires() {
        let (store, now) = (Arc::new(MemoryStore::new()), Arc::new(AtomicI64::new(0)));
        let rulers = [(); 2].map(|()| Arc::clone(&now)).map(|now| Clock::new(move || now.load(Relaxed)));
        let rulers = rulers.map(|clock| Mutes::new(store.clone(), clock));
        let mut expect = BTreeMap::new();
        for step in 0..500_i64 {
            now.store(step, Relaxed);
            let [ruler, tenant, alert, duration, ..] = xxh3_64(&step.to_le_bytes()).to_le_bytes().map(usize::from);
            let (ruler, group, alert) = (&rulers[ruler % 2], group(["t", "u"][tenant % 2]), ["A", "B"][alert % 2]);
            match duration as u64 % 8 {
                0 => _ = ruler.remove(|other, name| *other == group && name == alert).await.unwrap(),
                nanos => _ = ruler.set(&group, alert, None, Duration::from_nanos(nanos)).await.unwrap(),
            }
            expect.insert((group, alert), step + duration as i64 % 8);
            ruler.refresh().await;
            for ((group, alert), &until) in &expect {
                let got = ruler.get(group, alert, step).map(|mute| mute.until);
                assert_eq!(got, (step < until).then_some(until), "step {step}");
            }
            let active = expect.values().filter(|&&until| step < until).count();
            assert_eq!(store.list(ROOT, None, 9).await.unwrap().len(), active, "step {step}");
        }
    }
}
