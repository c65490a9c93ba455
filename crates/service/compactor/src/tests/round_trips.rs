//! Round trips in sequence, counted on a paused clock by a bucket whose every request takes the same time.

use std::{sync::Arc, time::Duration};

use prometheus_client::registry::Registry;
use skald_catalog::keys;
use skald_model::{Labels, RowsBuilder, Timestamp, Writer};
use skald_ring::PROTOCOL;
use skald_segment::WriterOptions;
use tokio::time::{Instant, sleep};

use super::{cluster::NOW_MS, imported::key, sharing::rings, site::Site};

const ROUND_TRIP: Duration = Duration::from_millis(30);

/// Each of four ingesters flushes a large section, which the fold adopts.
async fn flush(site: &Site, seq: u64) {
    for id in ["m0", "m1", "m2", "m3"] {
        let mut rows = RowsBuilder::new();
        let padding = vec![b' '; 2 << 20];
        rows.push(&Labels::from_pairs([("app", id)]), Timestamp(seq as i64), 1, b"line", [("padding", &padding[..])]);
        site.cluster.flush_rows(id, seq, [(key(), rows.finish())]).await;
        let writer = Writer::new(id).unwrap();
        site.cluster.rings.send_modify(|rings| _ = Arc::make_mut(rings).raise_watermark(&writer, seq, NOW_MS));
    }
}

/// The round trips of three forced rounds: a fold with its summary, a fold and a merge of two slices, and no work.
async fn round_trips(compactors: usize) -> Vec<u128> {
    let mut site = Site::new();
    site.cluster.flush_options = WriterOptions::complete(true);
    site.cluster.config.part_bytes = 1 << 20;
    site.cluster.rings.send_replace(Arc::new(rings(&vec![PROTOCOL; compactors])));
    let team: Vec<_> = (0..compactors)
        .map(|number| site.cluster.start(&format!("m{number}"), false, &mut Registry::default()))
        .collect();
    site.store.set_hook(|_, _| Box::pin(sleep(ROUND_TRIP)));
    sleep(100 * ROUND_TRIP).await;
    let mut counts = Vec::new();
    for (seqs, merges, summaries) in [(1..5, 0, 1), (5..10, 1, 0), (10..10, 0, 0)] {
        for seq in seqs {
            flush(&site, seq).await;
        }
        let started = Instant::now();
        let summary = team[0].run_now().await.unwrap();
        counts.push(started.elapsed().as_millis() / ROUND_TRIP.as_millis());
        let stored = site.keys("sum/").await.len() - site.keys(keys::FILTERS_PREFIX).await.len();
        assert_eq!((summary.merges, summary.lost, stored), (merges, 0, summaries));
    }
    let mut rows = site.rows().await;
    assert_eq!(rows.len(), 36);
    rows.dedup();
    assert_eq!(rows.len(), 36);
    counts
}

#[tokio::test(start_paused = true)]
async fn a_fold_takes_six_round_trips_and_so_does_a_merge() {
    // The first round also writes window filters, and the second deletes them.
    assert_eq!(round_trips(1).await, [8 + 5, 13 + 4, 3]);
}

#[tokio::test(start_paused = true)]
async fn four_compactors_that_commit_at_once_take_short_turns() {
    // The winner of each turn varies, and with it the number of roots that the others have to read.
    let counts = round_trips(4).await;
    assert!(counts.iter().zip([33, 32, 9]).all(|(&count, limit)| count <= limit), "{counts:?}");
}
