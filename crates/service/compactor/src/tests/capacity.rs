//! A catalog that does not fit in memory stops the jobs, and costs no object.

use std::sync::Arc;

use prometheus_client::{encoding::text::encode, registry::Registry};
use skald_blob::{MemoryStore, MeteredStore, Operation};
use skald_catalog::{Change, CommitId, Entry};
use skald_model::{Labels, Timestamp, Writer};

use super::cluster::Cluster;

const SECTIONS: u64 = 8000;

/// Lists one folded section many times, each with labels of its own and positions in the logs of 24 ingesters.
async fn grow_catalog(cluster: &Cluster) {
    cluster.flush("a", 1, &[("t", "x", 1, 1, "line".into())]).await;
    cluster.compactor().run_now().await.unwrap();
    let base = cluster.content().await;
    let copy = |number: u64| {
        let mut entry: Entry = base.entries().next().unwrap().clone();
        entry.section.key.window_start = Timestamp(number as i64 * 86_400_000_000_000);
        let labels =
            |pod: u64| Labels::from_pairs([("service_name", "checkout"), ("pod", &format!("checkout-{pod:020}"))]);
        (entry.section.first, entry.section.last) = (labels(2 * number), labels(2 * number + 1));
        for ingester in 0..24 {
            entry.section.sources.raise(&Writer::new(&format!("skald-ingester-{ingester:030}")).unwrap(), number);
        }
        entry
    };
    let change = Change { added: (1..SECTIONS).map(copy).collect(), ..Change::default() };
    cluster.catalog.commit(&base, CommitId(1 << 70), Timestamp(0), change).await.unwrap();
}

#[tokio::test]
async fn a_catalog_beyond_the_limit_is_read_once_and_nothing_is_deleted() {
    let store = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
    let mut cluster = Cluster::on(store.clone());
    grow_catalog(&cluster).await;
    let content = cluster.content().await;
    let needed = content.memory_bytes();
    assert!((500..1000).contains(&(needed / SECTIONS)), "{} bytes for each section", needed / SECTIONS);

    cluster.flush("a", 2, &[("t", "x", 2, 2, "line".into())]).await;
    cluster.config.catalog_bytes_max = needed / 2;
    let mut registry = Registry::default();
    let compactor = cluster.start("small", true, &mut registry);
    let error = compactor.run_now().await.unwrap_err().to_string();
    assert!(error.contains("the catalog needs about") && error.contains("common.memory_limit"), "{error}");
    let before = store.stats();
    compactor.run_now().await.unwrap_err();
    let after = store.stats();
    let read = after.of(Operation::Get).bytes - before.of(Operation::Get).bytes;
    assert!(read < content.root().pages[0].bytes, "{read} bytes are read again");
    assert_eq!(after.of(Operation::Delete).requests, 0);

    let mut metrics = String::new();
    encode(&mut metrics, &registry).unwrap();
    let reported = metrics.lines().find_map(|line| line.strip_prefix("skald_compactor_catalog_memory_bytes "));
    assert!(reported.unwrap().parse::<u64>().unwrap().abs_diff(needed) < needed / 10, "{reported:?} for {needed}");

    cluster.config.catalog_bytes_max = needed * 2;
    assert_eq!(cluster.start("large", false, &mut Registry::default()).run_now().await.unwrap().folds, 1);
}
