use std::{
    assert_matches,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use futures::future::join_all;
use skald_pace::Class;
use tokio::time::sleep;

use super::*;
use crate::{MemoryStore, Pacer, on_behalf_of};

/// The status of a request for a key, given the offset of its range. With 0 it hangs, and 504 takes long.
type Server = Arc<dyn Fn(&str, u64) -> u16 + Send + Sync>;

/// The offset that stands for a read of a whole object.
const WHOLE: u64 = u64::MAX;

/// A bucket behind a pacer, like the cloud backends.
struct Paced {
    objects: MemoryStore,
    pacer: Pacer,
    server: Server,
    requests: Arc<AtomicUsize>,
}

impl Paced {
    async fn request(&self, key: &str, offset: u64) -> Result<(), BlobError> {
        let (server, requests, owned) = (self.server.clone(), self.requests.clone(), key.to_owned());
        let request = move |_, _| {
            requests.fetch_add(1, Relaxed);
            respond(owned.clone(), server(&owned, offset))
        };
        self.pacer.read(key, None, request).await
    }
}

async fn respond(key: String, status: u16) -> Result<(), BlobError> {
    sleep(Duration::from_millis(match status {
        200 => 30,
        504 => 10_000,
        _ => 5,
    }))
    .await;
    let reason = status.to_string();
    match status {
        0 => std::future::pending().await,
        200 => Ok(()),
        403 => Err(BlobError::Denied { key, reason }),
        429 => Err(BlobError::Throttled { key, reason }),
        _ => Err(BlobError::Unavailable { key, reason }),
    }
}

#[async_trait]
impl BlobStore for Paced {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.objects.create(key, body).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.objects.create_from_file(key, file).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.objects.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.request(key, WHOLE).await?;
        self.objects.get(key).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.request(key, range.start).await?;
        self.objects.get_range(key, range).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.request(key, 0).await?;
        self.objects.get_suffix(key, len).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.request(key, 0).await?;
        self.objects.head(key).await
    }

    async fn list(&self, key: &str, after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.request(key, 0).await?;
        self.objects.list(key, after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.objects.delete(keys).await
    }
}

fn key(number: u64) -> String {
    format!("seg/{number:02}")
}

async fn bucket(
    objects: u64,
    server: impl Fn(&str, u64) -> u16 + Send + Sync + 'static,
) -> (DiagnosingStore, Arc<Paced>) {
    let paced = Arc::new(Paced {
        objects: MemoryStore::new(),
        pacer: Pacer::default(),
        server: Arc::new(server),
        requests: Arc::default(),
    });
    for key in (0..objects).map(key).chain(["cluster/id".to_owned()]) {
        paced.put(&key, vec![0; 1000].into()).await.unwrap();
    }
    (DiagnosingStore::new(paced.clone(), "cluster/"), paced)
}

/// Makes `reads` at once, of the first `keys`. Returns how many succeed, how many are not served, and the seconds.
async fn query(store: &DiagnosingStore, keys: u64, reads: u64) -> (usize, usize, u64) {
    let began_at = Instant::now();
    let reads = (0..reads).map(async |at| store.get_range(&key(at % keys), at..at + 1).await);
    let results = on_behalf_of(Class::Query, join_all(reads)).await;
    let not_served = results.iter().filter(|result| matches!(result, Err(BlobError::NotServed { .. }))).count();
    (results.iter().flatten().count(), not_served, began_at.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn one_failing_key_is_named_soon_and_slows_nothing() {
    for (status, seconds_max) in [(500, 3), (403, 3), (429, 6), (0, 80)] {
        for objects in [1, 20] {
            let (store, paced) = bucket(objects, move |key, _| if key == "seg/00" { status } else { 200 }).await;
            let found = query(&store, 1, 30).await;
            assert!(found.1 == 30 && found.2 <= seconds_max, "{status} {objects}: {found:?}");
            assert!(paced.pacer.status().rate.is_infinite());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_known_key_costs_one_request_until_it_is_back() {
    let back_at = Instant::now() + Duration::from_secs(10);
    let is_broken = move |key: &str, offset| key == "seg/00" && offset == 1 && Instant::now() < back_at;
    let (store, paced) = bucket(3, move |key, offset| if is_broken(key, offset) { 500 } else { 200 }).await;
    assert_eq!(query(&store, 1, 5).await, (4, 1, 2));
    paced.requests.store(0, Relaxed);
    assert_eq!((query(&store, 1, 5).await, paced.requests.load(Relaxed)), ((4, 1, 0), 5));
    assert!(!paced.pacer.status().is_lowered);
    tokio::time::sleep_until(back_at).await;
    assert_eq!(query(&store, 1, 5).await, (5, 0, 0));
    assert!(!store.suspects.is_unreadable("seg/00"));
}

#[tokio::test(start_paused = true)]
async fn many_failing_keys_are_an_outage() {
    // the keys that fail | keys that are read | reads that are not served
    let table: [(fn(&str) -> bool, u64, usize); 5] = [
        (|key| ("seg/00"..="seg/02").contains(&key), 3, 3),
        (|key| key.ends_with('0'), 80, 0),
        (|key| key > "seg/", 1, 0),
        (|key| !key.ends_with('/'), 1, 0),
        (|_| true, 80, 0),
    ];
    for (case, (fails, keys, expect)) in table.into_iter().enumerate() {
        let (store, _) = bucket(80, move |key, _| if fails(key) { 500 } else { 200 }).await;
        let found = query(&store, keys, keys).await;
        assert!(found.1 == expect && found.2 <= 10, "{case}: {found:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_gets_few_requests_and_is_soon_forgotten() {
    let back_at = Instant::now() + Duration::from_secs(8);
    let (store, paced) = bucket(50, move |_, _| if Instant::now() < back_at { 500 } else { 200 }).await;
    assert_eq!(query(&store, 50, 900).await, (0, 0, 3));
    assert!(paced.requests.load(Relaxed) < 250);
    tokio::time::sleep_until(back_at).await;
    assert_matches!(query(&store, 50, 900).await, (900, 0, ..=3));
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_is_waited_out_whatever_its_status() {
    for status in [429, 500] {
        for (keys, only_first_key) in [(1, true), (1, false), (2, false), (40, false)] {
            for rate in [3.0, 8.0, 50.0] {
                let tokens = Mutex::new((rate, Instant::now()));
                let server = move |key: &str, _| {
                    if only_first_key && key != "seg/00" {
                        return 200;
                    }
                    let (left, at) = &mut *tokens.lock();
                    let filled = f64::min(rate, *left + at.elapsed().as_secs_f64() * rate);
                    (*left, *at) = (if filled < 1.0 { filled } else { filled - 1.0 }, Instant::now());
                    if filled < 1.0 { status } else { 200 }
                };
                let (store, paced) = bucket(keys, server).await;
                let needed = 10 * rate as usize;
                let (served, _, seconds) = query(&store, keys, needed as u64).await;
                let sent = paced.requests.load(Relaxed);
                let case = format!("{status}, {keys} keys, {rate}/s: {served} by {sent} requests in {seconds} s");
                assert!(served == needed && sent <= 3 * needed + 30 && seconds < 15, "{case}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn random_failures_blame_no_object() {
    use rand::{RngExt, SeedableRng, rngs::SmallRng};
    for (percent, status) in
        [10, 30, 50, 70, 90].into_iter().flat_map(|percent| [(percent, 500), (percent, 504), (percent, 0)])
    {
        let dice = Mutex::new(SmallRng::seed_from_u64(percent));
        let (store, _) =
            bucket(4, move |_, _| if dice.lock().random_range(0..100) < percent { status } else { 200 }).await;
        for _ in 0..100 {
            assert_eq!(query(&store, 2, 2).await.1, 0, "{percent} % of {status}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_fails_all_large_reads_blames_no_object() {
    for (last_failing, expect) in [("seg/02", true), ("seg/19", false)] {
        let (store, _) =
            bucket(20, move |key, offset| if offset == WHOLE && key <= last_failing { 500 } else { 200 }).await;
        assert_eq!(matches!(store.get("seg/00").await, Err(BlobError::NotServed { .. })), expect, "{last_failing}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_half_broken_object_leaves_no_lowered_rate_behind() {
    for status in [429, 500] {
        let (store, paced) =
            bucket(20, move |key, offset| if key == "seg/00" && offset < 15 { status } else { 200 }).await;
        let found = query(&store, 1, 30).await;
        assert_matches!(found, (15, 15, ..20), "{status}: {found:?}");
        assert!(paced.pacer.status().rate.is_infinite(), "{status}: {found:?}");
    }
}
