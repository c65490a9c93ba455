use skald_wire::api::UsageApi;

use super::*;

#[tokio::test]
async fn every_section_counts_once_wherever_the_catalog_names_it() {
    let cluster = Cluster::new();
    let section = cluster.flush("a", 1, &["t"]).await.sections.remove(0);
    let entry = |number: u32| Entry::new(format!("seg/0/{number:04}").into(), section.clone());
    let mut content = Arc::new(Content::genesis(0));
    // Enough entries to spill into pages. Then one inline entry replaces two of them.
    for (added, removed) in [(0..9000, 0..0), (9000..9001, 0..2)] {
        let (added, removed) = (added.map(entry).collect(), removed.map(|number| entry(number).key()).collect());
        let change = Change { consumed: vector(&[("a", 1)]), added, removed, ..Change::default() };
        let outcome = cluster.catalog.commit(&content, CommitId(5), Timestamp(0), change).await.unwrap();
        let RootOutcome::Committed(committed) = outcome else { panic!("there is no other committer") };
        content = committed;
    }
    assert_eq!((content.root().added.len(), content.root().removed.len()), (1, 2));
    let flushed = cluster.flush("a", 2, &["t", "u"]).await.sections;
    let expect =
        [("t", 9000, 8999 * section.stored_bytes + flushed[0].stored_bytes), ("u", 1, flushed[1].stored_bytes)];
    let expect = expect.map(|(tenant, rows, bytes)| pb::TenantStored { tenant: tenant.into(), rows, bytes });
    for memory in [0, 1 << 30] {
        let config = GatewayConfig { entry_bytes_max: memory, tail_bytes_max: memory, ..GatewayConfig::default() };
        let gateway = cluster.starting_with(cluster.store.clone(), config);
        gateway.opened().await;
        assert_eq!(gateway.stored().await.unwrap(), expect, "{memory} bytes of memory");
        gateway.shutdown().await;
    }
}
