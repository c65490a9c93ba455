//! Summaries follow the sections of their windows.

use std::{assert_matches, sync::Arc};

use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Change, CommitId, Entry, RootOutcome, keys};
use skald_memory::Memory;
use skald_model::{CommitVector, TimeSet, Timestamp, Writer, imported};
use skald_segment::{Level, ObjectWriter, Resolution, Summary, WriterOptions, sort_rows};

use super::{
    cluster::{Cluster, NOW_MS},
    imported::{PUSHED, key, rows},
};
use crate::jobs::{Output, update_summary};

const IMPORTED_RUN: u128 = 77;

/// Stores a folded section in an object of its own. Only those with an even `number` have a histogram.
async fn section(store: &dyn BlobStore, number: u128, run: u128, texts: &[&str]) -> Entry {
    let options = WriterOptions { histogram: number.is_multiple_of(2), ..WriterOptions::default() };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    let source = if run == IMPORTED_RUN { imported::source(1) } else { Writer::new("i").unwrap() };
    writer.begin_section(key(), Level::FOLDED, run, CommitVector::from_iter([(source, 1)])).unwrap();
    sort_rows(vec![rows(texts, PUSHED)]).for_each(|rows| writer.push(&rows).unwrap());
    let (object, mut directory) = writer.finish(None).unwrap();
    let name: Arc<str> = keys::segment_key(0, Timestamp::from_millis(NOW_MS as i64), 1000 + number).into();
    store.put(&name, object.into()).await.unwrap();
    Entry::new(name, directory.sections.remove(0))
}

pub(super) async fn commit(cluster: &Cluster, change: Change) {
    let base = cluster.content().await;
    let id = CommitId(1000 + u128::from(base.root().generation));
    assert_matches!(cluster.catalog.commit(&base, id, Timestamp(0), change).await.unwrap(), RootOutcome::Committed(_));
}

/// Returns the bytes of lines in the window's summary, if there is one.
async fn summarised_bytes(store: &dyn BlobStore) -> Option<u64> {
    let summary = Summary::decode(&store.get(&keys::summary_key(&key())).await.ok()?).unwrap();
    let minutes = summary.histogram(Resolution::ServiceMinutes).unwrap().unwrap();
    Some(minutes.cells(0).iter().map(|cell| cell.line_bytes).sum())
}

#[tokio::test]
async fn a_summary_is_written_replaced_repaired_and_deleted() {
    let cluster = Cluster::new();
    let store = &**cluster.catalog.store();
    commit(&cluster, Change::default()).await;
    let mut entries = Vec::new();
    for number in 0..40 {
        entries.push(section(store, number, 1, &[&format!("app{number} - 5 four -")]).await);
    }
    let compactor = cluster.compactor_with(false);
    for (added, removed, bytes) in
        [(0..15, 0..0, None), (15..17, 0..0, Some(68)), (17..40, 0..0, Some(160)), (0..0, 0..1, Some(156))]
    {
        let removed = entries[removed].iter().map(Entry::key).collect();
        commit(&cluster, Change { added: entries[added].to_vec(), removed, ..Change::default() }).await;
        compactor.run_now().await.unwrap();
        assert_eq!(summarised_bytes(store).await, bytes);
    }
    store.put(&keys::summary_key(&key()), "damaged".into()).await.unwrap();
    compactor.run_now().await.unwrap();
    assert_eq!(summarised_bytes(store).await, Some(156));

    commit(&cluster, Change { removed: entries[1..].iter().map(Entry::key).collect(), ..Change::default() }).await;
    cluster.compactor_with(false).run_now().await.unwrap();
    assert_eq!(summarised_bytes(store).await, None);
}

#[tokio::test]
async fn only_the_times_of_possible_copies_are_inexact() {
    for (run, text, has_copy) in [
        (2, "a pod=1 5 x -", true),
        (2, "a pod=1 5 other -", false),
        (2, "a pod=1 6 x -", false),
        (2, "b pod=1 5 x -", false),
        (2, "a pod=__demoted__ 5 x pod=1", true),
        (1, "a pod=__demoted__ 5 x pod=2", false),
        (IMPORTED_RUN, "a - 5 x -", true),
    ] {
        for is_continued in [false, true] {
            let store: std::sync::Arc<dyn BlobStore> = std::sync::Arc::new(MemoryStore::new());
            let first = section(&*store, 0, 1, &["a pod=1 1 x -", "a pod=1 5 x -", "a pod=1 9 x -"]).await;
            let second = section(&*store, 1, run, &[text]).await;
            let output = Output { store: &store, memory: &Memory::unlimited() };
            if is_continued {
                assert!(update_summary(output, "s", &[&first]).await.unwrap());
            }
            assert!(update_summary(output, "s", &[&first, &second]).await.unwrap());
            assert!(!update_summary(output, "s", &[&second, &first]).await.unwrap());
            let summary = Summary::decode(&store.get("s").await.unwrap()).unwrap();
            assert_eq!(*summary.inexact(), TimeSet::union(has_copy.then_some((Timestamp(5), Timestamp(6)))), "{text}");
        }
    }
}
