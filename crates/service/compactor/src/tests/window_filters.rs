//! Window filters follow the sections of their days.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
};

use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Change, Entry, day_of, keys};
use skald_model::{CommitVector, Labels, RowsBuilder, Timestamp, Writer};
use skald_runtime::Clock;
use skald_segment::{Level, ObjectWriter, SectionSpan, TextFilters, UnitList, WriterOptions};

use super::{
    cluster::{Cluster, NOW_MS},
    imported::key,
    summaries::commit,
};

/// Stores a folded section with text filters in an object of its own.
pub(crate) async fn section(store: &dyn BlobStore, number: u128) -> Entry {
    let options = WriterOptions { text_filters: TextFilters::Full, ..WriterOptions::default() };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key(), Level::FOLDED, 1, CommitVector::from_iter([(Writer::new("i").unwrap(), 1)])).unwrap();
    let labels = Labels::from_pairs([("app", format!("app{number}").as_str())]);
    let mut rows = RowsBuilder::new();
    for row in 0..200 {
        let line = format!("request {:032x} done", (number * 1000 + row + 1).wrapping_mul(u128::MAX / 1_000_003 * 7));
        rows.push(&labels, Timestamp(row as i64), 0, line.as_bytes(), [("level", &b"info"[..])]);
    }
    writer.push(&rows.finish()).unwrap();
    let (object, mut directory) = writer.finish(None).unwrap();
    let name: Arc<str> = keys::segment_key(0, Timestamp::from_millis(NOW_MS as i64), 1000 + number).into();
    store.put(&name, object.into()).await.unwrap();
    Entry::new(name, directory.sections.remove(0))
}

/// Checks that the bucket has intact filters of exactly the `entries`, and nothing else. Returns the keys of their objects.
async fn check(cluster: &Cluster, entries: &[Entry]) -> Vec<String> {
    let store = cluster.catalog.store();
    let folder = keys::filters_folder(&day_of(&key()));
    let mut objects = BTreeSet::new();
    let mut named = Vec::new();
    if !entries.is_empty() {
        let object = format!("{folder}{}", UnitList::NAME);
        for unit in UnitList::decode(&store.get(&object).await.unwrap()).unwrap().units {
            for (part, name) in (0..).zip(unit.part_names()) {
                unit.verify_part(part, &store.get(&format!("{folder}{name}")).await.unwrap()).unwrap();
                objects.insert(format!("{folder}{name}"));
            }
            named.extend_from_slice(unit.sections());
        }
        objects.insert(object);
    }
    let mut expected: Vec<u64> =
        entries.iter().map(|entry| SectionSpan::of(&entry.object, &entry.section).id).collect();
    expected.sort_unstable();
    named.sort_unstable();
    assert_eq!(named, expected);
    let listed = cluster.catalog.list_all(keys::FILTERS_PREFIX).await.unwrap();
    assert_eq!(listed.into_iter().map(|meta| meta.key).collect::<BTreeSet<_>>(), objects);
    objects.into_iter().collect()
}

async fn run(cluster: &Cluster) {
    cluster.compactor_with(false).run_now().await.unwrap();
}

#[tokio::test]
async fn filters_are_written_replaced_repaired_and_deleted() {
    let age_ms = Arc::new(AtomicI64::new(0));
    let written_ago = age_ms.clone();
    let clock = Clock::new(move || (NOW_MS as i64 - written_ago.load(Relaxed)) * 1_000_000);
    let cluster = Cluster::on(Arc::new(MemoryStore::with_clock(clock)));
    let store = &*cluster.catalog.store().clone();
    commit(&cluster, Change::default()).await;
    let mut entries = Vec::new();
    for number in 0..20 {
        entries.push(section(store, number).await);
    }
    for (added, removed, covered) in
        [(0..15, 0..0, 0..0), (15..17, 0..0, 0..17), (17..20, 0..0, 0..20), (0..0, 0..1, 1..20)]
    {
        let removed = entries[removed].iter().map(Entry::key).collect();
        commit(&cluster, Change { added: entries[added].to_vec(), removed, ..Change::default() }).await;
        run(&cluster).await;
        check(&cluster, &entries[covered]).await;
    }

    let live = &entries[1..];
    for object in check(&cluster, live).await {
        let mut bytes = store.get(&object).await.unwrap().to_vec();
        bytes[20] ^= 1;
        store.put(&object, bytes.into()).await.unwrap();
        run(&cluster).await;
        check(&cluster, live).await;
        store.delete(std::slice::from_ref(&object)).await.unwrap();
        let stray = format!("{object}-left-by-a-crash");
        store.put(&stray, "x".into()).await.unwrap();
        run(&cluster).await;
        assert!(store.head(&stray).await.is_ok(), "its writer may still run");
        age_ms.store(15 * 60_000, Relaxed);
        store.put(&stray, "x".into()).await.unwrap();
        age_ms.store(0, Relaxed);
        run(&cluster).await;
        check(&cluster, live).await;
    }

    commit(&cluster, Change { removed: live.iter().map(Entry::key).collect(), ..Change::default() }).await;
    run(&cluster).await;
    check(&cluster, &[]).await;
}
