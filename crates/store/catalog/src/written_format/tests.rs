use std::time::Duration;

use futures::future::join_all;
use skald_blob::{FaultStore, MemoryStore};
use skald_model::{
    SegmentFormat::{V1, V2},
    Timestamp, Writer,
};
use skald_runtime::MonotonicClock;

use super::*;
use crate::{ClusterId, GRACE, LogWriter, Volume};

fn catalog() -> Catalog {
    Catalog::new(Arc::new(MemoryStore::new()), 0)
}

fn new_volume(number: u128) -> Volume {
    let writer = Writer::new(&format!("w{number}")).unwrap();
    Volume { bucket: None, writer, committed: 0, pending: None, former: Vec::new() }
}

/// Starts an ingester with a new volume, and returns the format that it then writes.
async fn start(catalog: &Catalog, number: u128, format: WrittenFormat) -> SegmentFormat {
    let clock = MonotonicClock::new(|| Duration::ZERO);
    let mut log = LogWriter::new(catalog.clone(), clock, GRACE, ClusterId(number)).with_format(format.clone());
    log.join_cluster(&new_volume(number)).await.unwrap();
    format.get()
}

#[tokio::test]
async fn a_new_store_gets_the_newest_format_and_keeps_it() {
    let catalog = catalog();
    let compactor = WrittenFormat::of_store(V2);
    assert_eq!((compactor.settle(&catalog).await.unwrap(), compactor.suggestion()), (V1, None));
    assert_eq!(start(&catalog, 1, WrittenFormat::of_store(V2)).await, V2);
    assert_eq!((compactor.settle(&catalog).await.unwrap(), compactor.suggestion()), (V2, None));

    catalog.store().put(&keys::log_key(&Writer::new("w").unwrap(), 1), "rows".into()).await.unwrap();
    assert_eq!(start(&catalog, 2, WrittenFormat::of_store(V2)).await, V2);
    assert_eq!(start(&catalog, 3, WrittenFormat::fixed(V1)).await, V1);
    assert_eq!(start(&catalog, 4, WrittenFormat::of_store(V1)).await, V1);
    assert_eq!(catalog.cluster_id().await.unwrap(), Some(ClusterId(1)));
}

#[tokio::test]
async fn an_existing_store_keeps_format_1_and_gets_a_suggestion() {
    let traces = [
        (keys::CLUSTER_KEY.to_owned(), ClusterId(7).encode(V1)),
        (keys::log_key(&Writer::new("w").unwrap(), 1), "rows".into()),
        (keys::segment_key(0, Timestamp(0), 1), "rows".into()),
    ];
    for (key, bytes) in traces {
        let catalog = catalog();
        catalog.store().put(&key, bytes).await.unwrap();
        let format = WrittenFormat::of_store(V2);
        assert_eq!((start(&catalog, 1, format.clone()).await, format.suggestion()), (V1, Some(V2)), "{key}");
        let configured = WrittenFormat::fixed(V2);
        assert_eq!((start(&catalog, 2, configured.clone()).await, configured.suggestion()), (V2, None), "{key}");
    }
    assert_eq!(WrittenFormat::fixed(V1).suggestion(), None);
}

#[tokio::test(start_paused = true)]
async fn processes_that_start_together_agree() {
    let mut outcomes = Vec::new();
    for delay in 0..12 {
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 0));
        store.set_hook(|_, _| Box::pin(tokio::time::sleep(Duration::from_millis(10))));
        let catalog = &Catalog::new(store, 0);
        // The last one acts as an earlier release does.
        let processes = [(0, V2), (7, V2), (25, V2), (delay * 5, V1)].into_iter().zip(1..);
        let starts = processes.map(|((delay, newest), number)| async move {
            tokio::time::sleep(Duration::from_millis(delay)).await;
            start(catalog, number, WrittenFormat::of_store(newest)).await
        });
        let formats = join_all(starts).await;
        let later = WrittenFormat::of_store(V2).settle(catalog).await.unwrap();
        assert_eq!(formats, [later, later, later, V1], "{delay}");
        outcomes.push(later);
    }
    outcomes.dedup();
    assert_eq!(outcomes, [V1, V2]);
}

#[tokio::test]
async fn a_new_store_takes_its_default_from_the_first_ingester() {
    for (configured, expect) in [(None, V2), (Some(V2), V2), (Some(V1), V1)] {
        let catalog = catalog();
        let format = WrittenFormat::new(configured);
        assert_eq!(start(&catalog, 1, format.clone()).await, expect);
        assert_eq!(format.suggestion(), None);
        let stored = catalog.store().get(keys::CLUSTER_KEY).await.unwrap();
        assert_eq!(stored, ClusterId(1).encode(expect));
    }
}

#[tokio::test]
async fn the_default_outlasts_the_loss_of_the_cluster_id() {
    let catalog = catalog();
    let log = |format| {
        LogWriter::new(catalog.clone(), MonotonicClock::new(|| Duration::ZERO), GRACE, ClusterId(1)).with_format(format)
    };
    let mut first = log(WrittenFormat::of_store(V2));
    let mut volume = new_volume(1);
    volume.bucket = Some(first.check(&volume).await.unwrap().bucket);
    first.check(&volume).await.unwrap();
    first.note_progress(&volume, 5).await.unwrap();
    catalog.store().delete(&[keys::CLUSTER_KEY.to_owned()]).await.unwrap();

    let format = WrittenFormat::of_store(V2);
    log(format.clone()).join_cluster(&volume).await.unwrap();
    assert_eq!((format.get(), catalog.read_cluster().await.unwrap()), (V2, Some((ClusterId(1), V2))));
}
