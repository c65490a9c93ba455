//! The requests and bytes that reads take from the bucket.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::FutureExt;
use skald_blob::{BlobStore, FaultStore, MemoryStore};
use skald_cache::{MemoryCache, MemoryConfig};
use skald_model::TenantId;
use skald_planner::{StoreCost, total_bytes};
use skald_server::Workers;

use super::{Fetcher, Object, Read};
use crate::cost::TaskCost;

const AREA: Range<u64> = 1000..1 << 20;

fn bytes(range: &Range<u64>) -> Bytes {
    range.clone().map(|at| (at % 251) as u8).collect()
}

async fn fetcher(store_cost: StoreCost) -> Fetcher {
    let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
    store.put("o", bytes(&(0..AREA.end))).await.unwrap();
    // Let other futures run before each response.
    store.set_hook(|_, _| tokio::task::yield_now().boxed());
    let cache = Arc::new(MemoryCache::new(MemoryConfig::default()));
    let mut fetcher = Fetcher::new(Arc::new(store), cache, u64::MAX, Workers::new(2));
    fetcher.thresholds.store = store_cost;
    fetcher
}

/// Checks the bytes of `parts`, and returns the requests and bytes that they took from the bucket.
async fn read_in(
    fetcher: &Fetcher,
    unfolded: &[Range<u64>],
    parts: &[&[Range<u64>]],
    other_readers: u64,
) -> (u64, u64) {
    let (cost, tenant) = (&Arc::new(TaskCost::default()), &TenantId::new("t").unwrap());
    let object = Object { name: "o", ingester: None, unfolded: unfolded.to_vec() };
    let read = Read { cost, tenant, object, kind: "page", area: Some(AREA), parts: parts.to_vec(), other_readers };
    let found = fetcher.look_up(read).await.finish().await.unwrap();
    assert!(found.into_iter().eq(parts.concat().iter().map(bytes)), "{parts:?}");
    let stats = cost.to_stats();
    (stats.bucket_requests, stats.fetched_bucket_bytes)
}

async fn read(fetcher: &Fetcher, ranges: &[Range<u64>], other_readers: u64) -> (u64, u64) {
    read_in(fetcher, &[], &[ranges], other_readers).await
}

/// Returns the ranges of a page that has 500 bytes in each of 20 lanes.
fn page(number: u64) -> Vec<Range<u64>> {
    (0..20).map(|lane| AREA.start + lane * 50_000 + number * 500).map(|start| start..start + 500).collect()
}

#[tokio::test]
async fn parts_of_a_query_fetch_a_filter_once() {
    let (fetcher, ranges) = (fetcher(StoreCost::BUCKET).await, [2000..3000, 500_000..500_010]);
    let (first, second) = tokio::join!(read(&fetcher, &ranges, 20), read(&fetcher, &ranges, 20));
    assert_eq!((first.0, second), (1, (0, 0)));
}

#[tokio::test]
async fn later_readers_get_the_blocks_in_the_gaps() {
    let fetcher = fetcher(StoreCost::BUCKET).await;
    let (requests, bytes) = read(&fetcher, &[1000..1001, 600_000..600_001], 20).await;
    assert!(requests == 1 && (599_000..630_000).contains(&bytes), "{bytes}");
    assert_eq!(read(&fetcher, &[30_000..31_000, 300_000..340_000], 20).await, (0, 0));
    let (requests, bytes) = read(&fetcher, &[5000..5001, AREA.end - 1..AREA.end], 20).await;
    assert!(requests == 1 && bytes <= 32 << 10, "only what is missing: {bytes}");
}

#[tokio::test]
async fn a_few_wide_pages_cost_their_own_bytes_once() {
    let fetcher = fetcher(StoreCost::DIRECTORY).await;
    let (first, second) = (page(3), page(40));
    assert_eq!(read_in(&fetcher, &[], &[&first], 0).await, (20, total_bytes(&first)));
    assert_eq!(read_in(&fetcher, &[], &[&second, &first], 0).await, (20, total_bytes(&second)));
    assert_eq!(read_in(&fetcher, &[], &[&first, &second], 0).await, (0, 0));
}

#[tokio::test]
async fn a_few_wide_pages_come_out_of_the_blocks_that_a_scan_has_left() {
    let fetcher = fetcher(StoreCost::DIRECTORY).await;
    let scanned = AREA.start..AREA.start + 475_000;
    read(&fetcher, std::slice::from_ref(&scanned), 0).await;
    assert_eq!(read(&fetcher, &page(3), 0).await, (10, 5000));
    assert_eq!(read(&fetcher, &page(3), 0).await, (0, 0));
}

#[tokio::test]
async fn an_unfolded_section_is_fetched_whole_after_several_parts() {
    const BLOCK: u64 = 32 << 10;
    for (unfolded, expected) in
        [(vec![], (20, 20 * BLOCK)), (vec![0..1000, AREA], (5, 4 * BLOCK + AREA.end - AREA.start))]
    {
        let fetcher = fetcher(StoreCost::BUCKET).await;
        let mut total = (0, 0);
        for start in (0..20).map(|block| AREA.start + block * BLOCK) {
            let (requests, bytes) =
                read_in(&fetcher, &unfolded, &[std::slice::from_ref(&(start..start + 10))], 0).await;
            total = (total.0 + requests, total.1 + bytes);
        }
        assert_eq!(total, expected);
    }
}
