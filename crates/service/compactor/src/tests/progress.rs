//! Every job makes progress: merges come to rest, short runs add up, and old records leave the bucket.

use std::{sync::Arc, time::Duration};

use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, MemoryStore, Operation};
use skald_catalog::{DeleteLedger, GRACE, Root, keys};
use skald_limits::{Limits, Period, StreamRetention};
use skald_model::Writer;
use skald_ring::{INDEX_GATEWAY_RING, Instance, PROTOCOL, State};
use skald_runtime::Clock;
use skald_segment::Level;
use tokio::time::sleep;

use super::{
    cluster::{Cluster, Line, NOW_MS},
    deletion::delete_api,
    digits,
    floors::SickGateway,
    sharing::rings,
    site::{ROOT_COPY, ROOTS, Site},
};
use crate::Compactor;

const MINUTE: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);

/// Makes `m0` the only compactor, beside four ingesters and a gateway.
fn join(site: &Site) {
    let mut rings = rings(&[PROTOCOL]);
    let gateway =
        Instance { state: State::Active, protocol: PROTOCOL, ..Instance::new(INDEX_GATEWAY_RING, "g", "g:1") };
    rings.update(INDEX_GATEWAY_RING, gateway, 1).unwrap();
    site.cluster.rings.send_replace(Arc::new(rings));
}

fn start(site: &Site) -> Arc<Compactor> {
    site.cluster.start("m0", true, &mut Registry::default())
}

/// Runs a compactor for three minutes. The next one starts three hours later.
async fn run_briefly(site: &mut Site) {
    site.cluster.config.interval = MINUTE;
    let compactor = start(site);
    for _ in 0..3 {
        sleep(MINUTE).await;
        site.pass(MINUTE);
    }
    compactor.shutdown().await;
    site.pass(3 * HOUR);
}

/// Runs forced rounds, a grace period apart.
async fn run_for_hours(site: &Site, compactor: &Compactor) {
    for _ in 0..6 {
        compactor.run_now().await.unwrap();
        site.pass(GRACE);
    }
}

/// The objects of the writer `a`.
async fn traces(site: &Site) -> Vec<String> {
    let mut all = site.keys("").await;
    all.retain(|key| ["writers/a", "heads/a", "log/a/", "ring/a."].iter().any(|prefix| key.starts_with(prefix)));
    all
}

#[tokio::test]
async fn late_rows_of_many_retention_classes_are_merged_once() {
    const APPS: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];
    let site = Site::new();
    let rule = |(app, days): (&str, u64)| StreamRetention {
        selector: format!("{{app=\"{app}\"}}"),
        priority: 1,
        period: Period::days(days),
    };
    let retention_stream = APPS.into_iter().zip(30..).map(rule).collect();
    *site.cluster.limits.lock() = Limits { retention_stream, ..Limits::default() };
    let start = (NOW_MS as i64 - 60_000) * 1_000_000;
    let line = |i: u64| -> Line { ("t", APPS[i as usize % 12], start + (i % 1000) as i64, i, digits(i + 1)) };
    site.cluster.flush("a", 1, &(0..2400).map(line).collect::<Vec<_>>()).await;
    let compactor = site.round().await;
    for piece in 1..=9 {
        let late: Vec<Line> = (0..12).map(|i| line(2400 + 12 * piece + i)).collect();
        site.cluster.flush("a", piece + 1, &late).await;
        let merges = compactor.run_now().await.unwrap().merges;
        let content = site.cluster.content().await;
        let late = content.entries().filter(|entry| entry.section.level == Level::LATE).count() as u64;
        assert_eq!((merges, late), if piece < 9 { (1, 12 * piece) } else { (2, 12) }, "piece {piece}");
    }
    assert_eq!(site.rows().await.len(), 2400 + 9 * 12);
    assert!(site.cluster.compactor().run_now().await.unwrap().is_idle(), "also after a restart");
}

#[tokio::test(start_paused = true)]
async fn a_forced_round_ends_although_folds_keep_coming() {
    let mut site = Site::new();
    site.cluster.config.interval = Duration::from_secs(1);
    site.cluster.config.policy.fold_age = Duration::ZERO;
    site.cluster.window_ns = 1_000_000;
    join(&site);
    let at = NOW_MS as i64 * 1_000_000;
    let compactor = start(&site);
    let store = site.store.clone();
    let flushes = async {
        for seq in 1..=600 {
            site.cluster.flush("m1", seq, &[("t", "x", at + seq as i64, seq, digits(seq))]).await;
            let writer = Writer::new("m1").unwrap();
            site.cluster.rings.send_modify(|rings| _ = Arc::make_mut(rings).raise_watermark(&writer, seq, NOW_MS));
            sleep(Duration::from_secs(1)).await;
        }
    };
    let forced = async {
        sleep(Duration::from_secs(4)).await;
        // Only merges read packs, so each of them now outlasts several folds.
        store.set_hook(|operation, key| {
            let is_slow = operation == Operation::GetRange && key.starts_with("seg/");
            Box::pin(sleep(Duration::from_secs(if is_slow { 3 } else { 0 })))
        });
        compactor.run_now().await.unwrap()
    };
    tokio::select! {
        summary = forced => assert!(summary.merges > 0, "{summary:?}"),
        () = flushes => panic!("the round has lasted as long as the flushes"),
    }
}

#[tokio::test(start_paused = true)]
async fn the_time_before_a_start_counts_towards_the_age_of_unfolded_objects() {
    // minutes since the flush, which are negative if its clock was ahead | whether the first round folds
    for (minutes, expect) in [(59, false), (60, true), (-5, false), (-600_000, true)] {
        let written = Clock::fixed((NOW_MS as i64 - minutes * 60_000) * 1_000_000);
        let mut cluster = Cluster::on(Arc::new(MemoryStore::with_clock(written)));
        cluster.config.policy.fold_age = HOUR;
        cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL])));
        cluster.flush("m1", 1, &[("t", "x", 1, 1, "line".into())]).await;
        cluster.start("m0", false, &mut Registry::default());
        sleep(MINUTE).await;
        assert_eq!(cluster.folded().await.len(), usize::from(expect), "{minutes}");
    }
}

#[tokio::test(start_paused = true)]
async fn short_runs_fold_seal_collect_and_retire() {
    let mut site = Site::new();
    site.cluster.config.policy.fold_age = HOUR;
    join(&site);
    site.pass(3 * HOUR);
    site.write([1, 2]).await;
    site.cluster.flush("m1", 1, &[("t", "x", 1, 1, "line1".into())]).await;
    site.pass(3 * HOUR);
    run_briefly(&mut site).await;
    assert_eq!(site.rows().await, site.written);
    assert_eq!(site.keys("log/a/").await.len(), 2, "the flushed object and the SEAL");
    run_briefly(&mut site).await;
    assert_eq!(site.cluster.content().await.root().collected.get(&Writer::new("m1").unwrap()), 1);
    run_briefly(&mut site).await;
    assert_eq!(traces(&site).await, [""; 0]);
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test]
async fn a_replaced_ingester_leaves_only_its_end_in_the_root() {
    let mut site = Site::new();
    let writer = Writer::new("a").unwrap();
    site.write([1, 2]).await;
    site.store.put(&keys::roster_key(&writer, 7), "record".into()).await.unwrap();
    site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL])));
    let compactor = start(&site);
    run_for_hours(&site, &compactor).await;
    assert_eq!(traces(&site).await.len(), 3, "a ring without a gateway may be incomplete");

    join(&site);
    for expect in [3, 0] {
        compactor.run_now().await.unwrap();
        assert_eq!(traces(&site).await.len(), expect);
        let audit = site.verify().await;
        assert!(audit.losses.is_empty() && audit.unread.is_empty(), "{audit:?}");
    }
    compactor.shutdown().await;
    let restarted = start(&site);
    restarted.run_now().await.unwrap();
    assert_eq!(traces(&site).await, [""; 0], "nothing is fixed");
    assert_eq!(site.states().await, []);

    restarted.shutdown().await;
    site.delete_all(ROOTS).await;
    site.delete_all(ROOT_COPY).await;
    site.repair(0).await;
    let root = site.cluster.content().await.root().clone();
    assert!(root.is_retired(&writer) && root.consumed.get(&writer) == 2, "a rebuilt catalog still fences: {root:?}");
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test(start_paused = true)]
async fn rows_of_archived_delete_requests_stay_deleted() {
    let mut site = Site::new();
    site.cluster.gateway = Some(Arc::new(SickGateway::default()));
    let at = 1_600_000_000_000_000_000;
    site.write([at]).await;
    site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL])));
    let compactor = start(&site);
    for number in 0..20 {
        let query = format!("query=%7Bapp%3D%22x%22%7D%7C%3D%22secret{number}%22&start=1500000000");
        assert_eq!(delete_api(&compactor, "POST", &query).await.0, 204);
    }
    run_for_hours(&site, &compactor).await;
    assert_eq!(site.keys(keys::DELETES_PREFIX).await.len(), 60, "a ring without a gateway may be incomplete");

    join(&site);
    site.pass(31 * 24 * HOUR);
    run_for_hours(&site, &compactor).await;
    assert_eq!(site.keys(keys::DELETES_PREFIX).await.len(), 2);
    assert_eq!(site.cluster.content().await.root().deletes, []);
    assert!(site.verify().await.losses.is_empty());
    let ledger = DeleteLedger::load(&site.cluster.catalog).await.unwrap();
    assert_eq!(ledger.in_force(&Root::genesis(0)).len(), 20);

    // An old volume returns with a deleted row.
    compactor.shutdown().await;
    site.cluster.flush("old", 1, &[("t", "x", at + 1, 1, "secret7".to_owned())]).await;
    start(&site).run_now().await.unwrap();
    assert_eq!(site.rows().await, site.written);
}
