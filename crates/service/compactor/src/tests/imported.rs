//! Lines that agents push after their copies were imported from Loki.

use std::{assert_matches, sync::Arc};

use skald_catalog::{Change, CommitId, Entry, RootOutcome, keys};
use skald_model::{CommitVector, Labels, Rows, RowsBuilder, TenantId, Timestamp, imported};
use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions, sort_rows};

use super::cluster::Cluster;

/// An arrival number as a distributor assigns it.
pub(super) const PUSHED: u64 = 1 << 60;

/// Parses rows written as `app other=label timestamp line name=metadata`, where `-` stands for no pair.
pub(super) fn rows(texts: &[&str], arrival: u64) -> Rows {
    let mut rows = RowsBuilder::new();
    for text in texts {
        let [app, label, timestamp, line, metadata] = text.split(' ').collect::<Vec<_>>()[..] else { panic!("{text}") };
        let labels = Labels::from_pairs([("app", app)].into_iter().chain(label.split_once('=')));
        let metadata = metadata.split_once('=').map(|(name, value)| (name, value.as_bytes()));
        rows.push(&labels, Timestamp(timestamp.parse().unwrap()), arrival, line.as_bytes(), metadata);
    }
    rows.finish()
}

pub(super) fn key() -> SectionKey {
    SectionKey { shard: 0, tenant: TenantId::new("t").unwrap(), window_start: Timestamp(0), window_len: 1000 }
}

/// Commits `texts` as a run of their own, as an import does.
pub(super) async fn import(cluster: &Cluster, texts: &[&str]) {
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    writer.begin_section(key(), Level::FOLDED, 77, CommitVector::from_iter([(imported::source(1), 1)])).unwrap();
    sort_rows(vec![rows(texts, 0)]).for_each(|rows| writer.push(&rows).unwrap());
    let (object, directory) = writer.finish(None).unwrap();
    let name: Arc<str> = keys::segment_key(0, Timestamp(0), 77).into();
    cluster.catalog.store().put(&name, object.into()).await.unwrap();
    let added = directory.sections.into_iter().map(|section| Entry::new(name.clone(), section)).collect();
    let (base, change) = (cluster.content().await, Change { added, ..Change::default() });
    let outcome = cluster.catalog.commit(&base, CommitId(77), Timestamp(0), change).await.unwrap();
    assert_matches!(outcome, RootOutcome::Committed(_));
}

async fn sources(cluster: &Cluster) -> Vec<String> {
    let mut sources = CommitVector::new();
    cluster.content().await.entries().for_each(|entry| sources.merge(&entry.section.sources));
    sources.iter().map(|(writer, _)| writer.to_string()).collect()
}

#[tokio::test]
async fn a_pushed_copy_of_an_imported_row_is_dropped() {
    // (imported, pushed, whether they are one line)
    let cases = [
        ("a - 5 x detected_level=unknown", "a - 5 x detected_level=info", true),
        ("a __time_shard__=0_9 5 x -", "a __stream_shard__=1 5 x -", true),
        ("a __stream_shard__=1 5 x -", "a - 5 x -", true),
        ("a - 5 x -", "a service_name=a 5 x -", true),
        ("a pod=1 5 x -", "a pod=__demoted__ 5 x pod=1", true),
        ("a - 5 x -", "a pod=1 5 x -", false),
        ("a - 5 x -", "a - 5 y -", false),
    ];
    for (from_loki, pushed, is_copy) in cases {
        // An import that is committed after the fold is noticed by the next merge.
        for is_folded_first in [false, true] {
            let cluster = Cluster::new();
            let compactor = cluster.compactor();
            cluster.flush_rows("i", 1, [(key(), rows(&[pushed, "z - 9 new -"], PUSHED))]).await;
            if is_folded_first {
                compactor.run_now().await.unwrap();
            }
            import(&cluster, &[from_loki, "z - 1 old -"]).await;
            let summary = compactor.run_now().await.unwrap();
            let (case, left) = (format!("{from_loki} | {pushed} | {is_folded_first}"), cluster.folded().await.concat());
            assert_eq!((summary.duplicates, left.len()), if is_copy { (1, 3) } else { (0, 4) }, "{case}: {left:?}");
            assert_eq!(sources(&cluster).await, ["compared-with-import", "i", "import-0000000000000001"], "{case}");
        }
    }
}

#[tokio::test]
async fn rows_of_one_origin_must_be_equal_to_be_duplicates() {
    let cluster = Cluster::new();
    import(&cluster, &["a - 5 x detected_level=info", "a - 5 x detected_level=warn", "a - 9 x -"]).await;
    let compactor = cluster.compactor();
    for (seq, pushed) in [(1, "a - 7 x detected_level=info"), (2, "a - 7 x detected_level=warn")] {
        cluster.flush_rows("i", seq, [(key(), rows(&[pushed], PUSHED))]).await;
        assert_eq!(compactor.run_now().await.unwrap().duplicates, 0);
    }
    assert_eq!(cluster.folded().await.concat().len(), 5);
}
