//! Flushes, folds and rewrites beneath a running querier.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use skald_blob::BlobStore;
use skald_cache::{Cache, CacheStats, Found, MemoryCache, MemoryConfig, PAGE_KIND};
use skald_model::{TenantId, Timestamp};
use skald_segment::{Codec, LabelFilter, Level, ObjectWriter, SectionEntry, SectionIndex, SectionKey, WriterOptions};
use skald_wire::pb;

use super::{FakeGateway, FakeSection, Row, WINDOW, WINDOW_LEN, World, executor, to_rows, writer};
use crate::{executor::Executor, fetcher::Fetcher};

/// An object with the entries of its sections.
#[derive(Clone)]
pub(in crate::tests) struct Packed {
    pub(in crate::tests) key: String,
    pub(in crate::tests) bytes: Bytes,
    pub(in crate::tests) entries: Vec<SectionEntry>,
}

impl Packed {
    /// Encodes `sections` of the first window, whose rows come from the flush `seq`. They are not compressed, so rows of
    /// equal sizes give equal entries.
    pub(in crate::tests) fn encode(key: &str, tenant: &str, level: Level, seq: u64, sections: &[Vec<Row>]) -> Self {
        let mut object = new_writer();
        for rows in sections {
            let tenant = TenantId::new(tenant).unwrap();
            let key = SectionKey { shard: 0, tenant, window_start: Timestamp(WINDOW), window_len: WINDOW_LEN as u64 };
            object.begin_section(key, level, seq.into(), [(writer(0), seq)].into_iter().collect()).unwrap();
            object.push(&to_rows(rows)).unwrap();
        }
        Self::finish(key, object)
    }

    /// Adopts all sections of the `flushed` objects, as the folds of this release and of 1.1.0 do.
    pub(in crate::tests) fn fold(key: &str, flushed: &[Self]) -> Self {
        let mut pack = new_writer();
        for (object, entry) in flushed.iter().flat_map(|object| object.entries.iter().map(move |it| (object, it))) {
            let part = |range: &Range<u64>| object.bytes.slice(range.start as usize..range.end as usize);
            let index = SectionIndex::decode(entry, &part(&entry.index)).unwrap();
            let labels = LabelFilter::of(index.streams().iter().map(|stream| stream.labels()));
            let adopted = SectionEntry { level: Level::FOLDED, run_id: 1000, labels, ..entry.clone() };
            pack.copy_section(adopted, &part(&entry.data), &part(&entry.index)).unwrap();
        }
        Self::finish(key, pack)
    }

    fn finish(key: &str, object: ObjectWriter<Vec<u8>>) -> Self {
        let (bytes, directory) = object.finish(None).unwrap();
        Self { key: key.to_owned(), bytes: bytes.into(), entries: directory.sections }
    }
}

fn new_writer() -> ObjectWriter<Vec<u8>> {
    let options = WriterOptions { codec: Codec::None, ..WriterOptions::complete(true) };
    ObjectWriter::new(Vec::new(), options).unwrap()
}

/// A cache in memory that notes the keys of the pages that are read and written.
pub(in crate::tests) struct CacheLog {
    cache: MemoryCache,
    keys: Mutex<[BTreeSet<String>; 2]>,
}

impl CacheLog {
    /// Returns the keys that were looked up and those that were written, since the last call.
    pub(in crate::tests) fn take(&self) -> [BTreeSet<String>; 2] {
        let mut keys = std::mem::take(&mut *self.keys.lock());
        keys.iter_mut().for_each(|keys| keys.retain(|key| key.starts_with(PAGE_KIND)));
        keys
    }
}

#[async_trait]
impl Cache for CacheLog {
    async fn get_many(&self, keys: &[String]) -> Vec<Option<Found>> {
        self.keys.lock()[0].extend(keys.iter().cloned());
        self.cache.get_many(keys).await
    }

    async fn put(&self, key: &str, value: Bytes) {
        self.keys.lock()[1].insert(key.to_owned());
        self.cache.put(key, value).await;
    }

    fn stats(&self) -> Vec<CacheStats> {
        self.cache.stats()
    }
}

impl World {
    /// Gives the querier empty caches and the shipped thresholds.
    pub(in crate::tests) fn restart_querier(&mut self) -> Arc<CacheLog> {
        let cache = Arc::new(CacheLog { cache: MemoryCache::new(MemoryConfig::default()), keys: Mutex::default() });
        let fetcher = Fetcher::new(self.bucket.clone(), cache.clone(), u64::MAX, self.executor.workers.clone());
        self.rebuild(Arc::new(fetcher.with_own_requests()), Arc::new(fetcher));
        cache
    }

    /// Uploads `objects`, and makes them all that views list. The querier keeps its caches.
    pub(in crate::tests) async fn commit(&mut self, objects: &[Packed]) {
        let mut gateway = FakeGateway::default();
        for Packed { key, bytes, entries } in objects {
            self.bucket.put(key, bytes.clone()).await.unwrap();
            for entry in entries {
                let unfolded = entry.level == Level::FLUSHED;
                let section =
                    pb::SectionRef { object: key.clone(), entry: entry.encode_without_labels().into(), unfolded };
                gateway.sections.push(FakeSection { section, entry: entry.clone(), position: None });
            }
        }
        self.gateway = Arc::new(gateway);
        self.rebuild(self.executor.rule_fetcher.clone(), self.executor.fetcher.clone());
    }

    fn rebuild(&mut self, rule_fetcher: Arc<Fetcher>, fetcher: Arc<Fetcher>) {
        let new = executor(self.bucket.clone(), &self.ingesters, &self.gateway, &self.rings, self.health.clone());
        self.executor = Arc::new(Executor { fetcher, rule_fetcher, ..new });
    }
}
