//! A gateway that is behind a tenant's floor refuses that tenant, and no other.

use skald_ring::{SPREAD_TIME, floor_name, floor_slot};

use super::*;

/// Commits the first root, with a cutoff of the tenant `t`.
async fn cut(cluster: &Cluster) {
    let cutoffs = [(TenantId::new("t").unwrap(), Timestamp(600))].into();
    let change = Change { cutoffs: Some(cutoffs), ..Change::default() };
    cluster.catalog.commit(&Content::genesis(0), CommitId(5), Timestamp(0), change).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_gateway_behind_the_floor_refuses_only_that_tenant() {
    for source in ["notice", "gossip", "caller"] {
        for is_slow in [false, true] {
            let cluster = Cluster::new();
            cluster.flush("a", 1, &["t", "u"]).await;
            let bucket = Arc::new(FaultStore::new(cluster.store.clone(), 1));
            let gateway = cluster.starting(bucket.clone());
            gateway.opened().await;
            match is_slow {
                true => bucket.set_hook(|_, _| Box::pin(tokio::time::sleep(Duration::from_secs(5)))),
                false => bucket.reject_next(u64::MAX),
            }
            cut(&cluster).await;
            let mut asked = request("t", &[]);
            match source {
                "notice" => {
                    let floors = vec![pb::Floor { slot: floor_slot("t"), generation: 1 }];
                    let notice = gateway.rooted(pb::RootNotice { shard: "0".into(), generation: 1, floors });
                    assert!(!matches!(tokio::time::timeout(Duration::from_secs(2), notice).await, Ok(Ok(()))));
                }
                "gossip" => cluster.rings.send_modify(|rings| {
                    Arc::make_mut(rings).raise_generation(&floor_name(floor_slot("t")), 1, 0);
                }),
                _ => asked.floor = 1,
            }
            let error = gateway.view(asked.clone()).await.unwrap_err();
            let text = error.to_string();
            assert!(error.is_transient() && text.contains("delete request") && text.contains("object store"), "{text}");
            assert_eq!(objects(&gateway, "u", &[]).await.unwrap(), [log("a", 1)], "{source}");

            // A bucket that stays slow is enough, well before the next probe.
            bucket.reject_next(0);
            tokio::time::sleep(GatewayConfig::default().root_probe / 2 + Duration::from_secs(15)).await;
            let view = gateway.view(asked).await.unwrap();
            assert_eq!((view.generation, view.deletions.len()), (1, 1), "{source}");
        }
    }
}

/// No notice and no gossip reaches the gateway here.
#[tokio::test(start_paused = true)]
async fn a_new_gateway_finds_what_was_deleted_before_the_compactors_knew_it() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &["t"]).await;
    let config = GatewayConfig { open_delay: SPREAD_TIME, ..GatewayConfig::default() };
    let gateway = cluster.starting_with(cluster.store.clone(), config);
    tokio::time::sleep(SPREAD_TIME - Duration::from_millis(1)).await;
    cut(&cluster).await;
    assert!(gateway.ready().unwrap_err().contains("waiting 2s"));
    assert_eq!(gateway.view(request("t", &[])).await.unwrap().deletions.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn requests_wait_only_briefly_for_a_new_gateway_without_a_bucket() {
    let cluster = Cluster::new();
    let bucket = Arc::new(FaultStore::new(cluster.store.clone(), 1));
    bucket.reject_next(u64::MAX);
    let started = tokio::time::Instant::now();
    let gateway = cluster.starting_with(bucket, GatewayConfig { open_delay: SPREAD_TIME, ..GatewayConfig::default() });
    for _ in 0..2 {
        let error = gateway.view(request("t", &[])).await.unwrap_err();
        assert!(error.is_transient() && error.to_string().contains("the catalog cannot be read"), "{error}");
        assert_eq!(started.elapsed(), SPREAD_TIME * 2);
    }
}

#[tokio::test]
async fn a_floor_above_the_newest_root_costs_one_look_and_masks_no_other() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    let asked = pb::ViewRequest { floor: 9, ..request("t", &[]) };
    let view = gateway.view(asked.clone()).await.unwrap();
    assert_eq!((view.generation, view.floor), (0, 9));
    let requests = cluster.store.stats().requests();
    assert_eq!(gateway.view(asked).await.unwrap(), view);
    assert_eq!(cluster.store.stats().requests(), requests);
    cut(&cluster).await;
    assert_eq!(gateway.view(pb::ViewRequest { floor: 1, ..request("t", &[]) }).await.unwrap().generation, 1);
}
