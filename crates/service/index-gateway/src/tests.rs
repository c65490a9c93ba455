mod damage;
mod floors;
mod usage;

use std::{assert_matches, sync::Arc, time::Duration};

use bytes::Bytes;
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, FaultStore, MemoryStore, MeteredStore, Operation};
use skald_catalog::{Catalog, Change, CommitId, Content, Entry, FlushBody, FlushOutcome, PageRef, RootOutcome};
use skald_model::{CommitVector, Labels, LogPosition, RowsBuilder, TenantId, Timestamp, Writer};
use skald_ring::Rings;
use skald_runtime::MonotonicClock;
use skald_segment::{CommitInfo, Directory, Level, ObjectWriter, SectionEntry, SectionKey, WriterOptions};
use skald_wire::{RpcError, api::GatewayApi, pb};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{GatewayConfig, GatewayParts, IndexGateway};

struct Cluster {
    store: Arc<MeteredStore>,
    catalog: Catalog,
    rings: watch::Sender<Arc<Rings>>,
}

impl Cluster {
    fn new() -> Self {
        let store = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
        let catalog = Catalog::new(store.clone(), 0);
        Self { store, catalog, rings: watch::Sender::new(Arc::default()) }
    }

    async fn gateway(&self) -> Arc<IndexGateway> {
        let gateway = self.starting(self.store.clone());
        gateway.opened().await;
        gateway
    }

    fn starting(&self, store: Arc<dyn BlobStore>) -> Arc<IndexGateway> {
        self.starting_with(store, GatewayConfig::default())
    }

    fn starting_with(&self, store: Arc<dyn BlobStore>, config: GatewayConfig) -> Arc<IndexGateway> {
        let started = std::time::Instant::now();
        let parts = GatewayParts {
            config,
            store,
            clock: MonotonicClock::new(move || started.elapsed()),
            rings: self.rings.subscribe(),
            shutdown: CancellationToken::new(),
        };
        IndexGateway::start(parts, &mut Registry::default())
    }

    /// Flushes one row per tenant as object `seq` of the writer `id`.
    async fn flush(&self, id: &str, seq: u64, tenants: &[&str]) -> Directory {
        let position = LogPosition { writer: Writer::new(id).unwrap(), seq };
        let mut object = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
        for tenant in tenants {
            let key = SectionKey {
                shard: 0,
                tenant: TenantId::new(tenant).unwrap(),
                window_start: Timestamp(0),
                window_len: 1000,
            };
            object.begin_section(key, Level::FLUSHED, 1, vector(&[(id, seq)])).unwrap();
            let mut rows = RowsBuilder::new();
            rows.push(&Labels::from_pairs([("app", "x")]), Timestamp(500), seq, b"line", []);
            object.push(&rows.finish()).unwrap();
        }
        let commit = CommitInfo { position: position.clone(), flush_id: 1, row_hash: 0, receipts: Vec::new() };
        let (body, directory) = object.finish(Some(commit)).unwrap();
        self.catalog.register_flush(None, &position, &directory).await.unwrap();
        let body = FlushBody::Bytes(body.into());
        let outcome = self.catalog.commit_flush(&position.writer, seq, 1, body).await.unwrap();
        assert_eq!(outcome, FlushOutcome::Committed);
        directory
    }

    /// Commits a root after `base` that consumes `upto` and references the sections of `folded`.
    async fn root(&self, base: &Content, upto: &[(&str, u64)], folded: &Directory) -> Arc<Content> {
        let entry = |section: &skald_segment::SectionEntry| Entry::new("seg/0/x".into(), section.clone());
        let added = folded.sections.iter().map(entry).collect();
        let change = Change { consumed: vector(upto), added, ..Change::default() };
        match self.catalog.commit(base, CommitId(5), Timestamp(0), change).await.unwrap() {
            RootOutcome::Committed(content) => content,
            RootOutcome::Lost => panic!("there is no other committer"),
        }
    }

    fn footer_reads(&self) -> u64 {
        self.store.stats().of(Operation::GetSuffix).requests
    }
}

fn vector(positions: &[(&str, u64)]) -> CommitVector {
    positions.iter().map(|&(id, seq)| (Writer::new(id).unwrap(), seq)).collect()
}

fn request(tenant: &str, need: &[(&str, u64)]) -> pb::ViewRequest {
    let need = Some(pb::CommitVector::from(&vector(need)));
    pb::ViewRequest { tenant: tenant.into(), from_ns: 0, to_ns: 1000, need, ..pb::ViewRequest::default() }
}

async fn objects(gateway: &IndexGateway, tenant: &str, need: &[(&str, u64)]) -> Result<Vec<String>, RpcError> {
    let response = gateway.view(request(tenant, need)).await?;
    assert_eq!(response.lost_rows, "");
    let covers = CommitVector::try_from(&response.covers.unwrap()).unwrap();
    assert!(covers.covers(&vector(need)));
    Ok(response.sections.into_iter().map(|section| section.object).collect())
}

fn log(id: &str, seq: u64) -> String {
    format!("log/{id}/{seq:020}")
}

#[tokio::test]
async fn a_cold_start_sees_roots_and_logs() {
    let cluster = Cluster::new();
    let folded = cluster.flush("a", 1, &["t"]).await;
    cluster.flush("a", 2, &["t", "u"]).await;
    cluster.flush("b", 1, &["u"]).await;
    cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    let gateway = cluster.gateway().await;
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), ["seg/0/x".to_owned(), log("a", 2)]);
    assert_eq!(objects(&gateway, "u", &[]).await.unwrap(), [log("a", 2), log("b", 1)]);
    assert_eq!(objects(&gateway, "v", &[]).await.unwrap(), Vec::<String>::new());
    let seen = CommitVector::try_from(&gateway.seen().await.unwrap()).unwrap();
    assert_eq!(seen, vector(&[("a", 2), ("b", 1)]));
    gateway.shutdown().await;
}

/// A gateway that starts while the bucket is down reports that, and serves once the bucket is back.
#[tokio::test]
async fn startup_survives_a_bucket_outage() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &["t"]).await;
    let bucket = Arc::new(FaultStore::new(cluster.store.clone(), 1));
    bucket.reject_next(u64::MAX);
    let gateway = cluster.starting(bucket.clone());
    let tried = async {
        while !gateway.ready().unwrap_err().contains("the catalog cannot be read") {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), tried).await.expect("it tries at once");
    let error = objects(&gateway, "t", &[]).await.unwrap_err();
    assert_matches!(&error, RpcError::Unavailable(text) if text.contains("not ready"), "{error}");
    assert_matches!(gateway.seen().await, Err(RpcError::Unavailable(_)));

    // One more attempt fails.
    bucket.reject_next(1);
    tokio::time::timeout(Duration::from_secs(60), gateway.opened()).await.expect("it tries again");
    assert_eq!(gateway.ready(), Ok(()));
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), [log("a", 1)]);
    gateway.shutdown().await;

    // A gateway that never reached the bucket can be shut down.
    bucket.reject_next(u64::MAX);
    let gateway = cluster.starting(bucket.clone());
    gateway.shutdown().await;
    gateway.opened().await;
    assert!(gateway.ready().is_err());
}

#[tokio::test]
async fn needed_objects_are_fetched_once() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    for seq in 1..=3 {
        cluster.flush("a", seq, &["t"]).await;
    }
    let before = cluster.footer_reads();
    let responses = futures::future::join_all((0..8).map(|_| objects(&gateway, "t", &[("a", 3)]))).await;
    for response in responses {
        assert_eq!(response.unwrap(), [log("a", 1), log("a", 2), log("a", 3)]);
    }
    assert_eq!(cluster.footer_reads() - before, 3);
}

#[tokio::test]
async fn pushes_save_the_fetch_and_heal_lost_ones() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    cluster.flush("a", 1, &["t"]).await;
    let second = cluster.flush("a", 2, &["t"]).await;
    let third = cluster.flush("a", 3, &["t"]).await;
    let notice = |seq, directory: &Directory| pb::CommitNotice {
        position: Some(pb::LogPosition { writer: "a".into(), seq }),
        directory: directory.encode().into(),
    };
    let before = cluster.footer_reads();
    gateway.committed(notice(2, &second)).await.unwrap();
    assert_eq!(cluster.footer_reads() - before, 1, "object 1 was never pushed");
    gateway.committed(notice(3, &third)).await.unwrap();
    assert_eq!(objects(&gateway, "t", &[("a", 3)]).await.unwrap().len(), 3);
    assert_eq!(cluster.footer_reads() - before, 1);
    let bad = [notice(4, &third), pb::CommitNotice { directory: Bytes::from_static(b"x"), ..notice(3, &third) }];
    for notice in bad {
        assert_matches!(gateway.committed(notice).await, Err(RpcError::Invalid(_)));
    }
}

/// A needed object that does not exist has been consumed by a newer root.
#[tokio::test]
async fn a_missing_object_means_a_newer_root() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    let folded = cluster.flush("a", 1, &["t"]).await;
    cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    cluster.store.delete(&[log("a", 1)]).await.unwrap();
    assert_eq!(objects(&gateway, "t", &[("a", 1)]).await.unwrap(), ["seg/0/x"]);
    let error = gateway.view(request("t", &[("a", 2)])).await.unwrap().lost_rows;
    assert!(error.contains(&log("a", 2)), "{error}");
}

#[tokio::test]
async fn new_roots_come_by_push_and_by_gossip_without_listing() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    let lists = cluster.store.stats().of(Operation::List).requests;
    let folded = cluster.flush("a", 1, &["t"]).await;
    let first = cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    gateway.rooted(pb::RootNotice { shard: "0".into(), generation: 1, floors: Vec::new() }).await.unwrap();
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), ["seg/0/x"]);
    cluster.flush("a", 2, &["t"]).await;
    cluster.root(&first, &[("a", 2)], &Directory::default()).await;
    cluster.rings.send_modify(|rings| {
        let rings = Arc::make_mut(rings);
        rings.raise_generation("0", 2, 1);
        rings.raise_watermark(&Writer::new("a").unwrap(), 2, 1);
    });
    let followed = async {
        while gateway.view(request("t", &[])).await.unwrap().generation < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), followed).await.expect("gossip is followed");
    assert_eq!(cluster.store.stats().of(Operation::List).requests, lists);
    for notice in [("1", 3), ("0", 0)] {
        let notice = pb::RootNotice { shard: notice.0.into(), generation: notice.1, floors: Vec::new() };
        assert_matches!(gateway.rooted(notice).await, Err(RpcError::Invalid(_)));
    }
}

/// Entries beyond the memory limit are read on demand, and the latest days stay in memory.
#[tokio::test]
async fn old_entries_are_read_on_demand() {
    const DAY: i64 = 86_400_000_000_000;
    let cluster = Cluster::new();
    let section = cluster.flush("a", 1, &["t"]).await.sections.remove(0);
    let mut content = Arc::new(Content::genesis(0));
    for day in 0..4 {
        let entry = |number: u32| {
            let mut section = section.clone();
            section.key.tenant = TenantId::new(["t", "u"][number as usize % 2]).unwrap();
            section.key.window_start = Timestamp(day * DAY);
            (section.tmin, section.tmax) = (Timestamp(day * DAY), Timestamp(day * DAY + 9));
            Entry::new(format!("seg/0/{day}-{number:04}").into(), section)
        };
        let added: Vec<Entry> = (0..6000).map(entry).collect();
        let change = Change { consumed: vector(&[("a", 1)]), added, ..Change::default() };
        let commit = CommitId(5 + day as u128);
        content = match cluster.catalog.commit(&content, commit, Timestamp(0), change).await.unwrap() {
            RootOutcome::Committed(content) => content,
            RootOutcome::Lost => panic!("there is no other committer"),
        };
    }
    let pages = &content.root().pages;
    assert!(pages.len() > 1 && content.root().added.is_empty(), "{} pages", pages.len());
    let memory = |page: &PageRef| page.entries * 200 + page.bytes;
    let newest = memory(&pages[pages.len() - 1]);
    let everything: u64 = pages.iter().map(memory).sum();
    let mut read = Vec::new();
    for entry_bytes_max in [0, newest, everything] {
        let config = GatewayConfig { entry_bytes_max, ..GatewayConfig::default() };
        let gateway = cluster.starting_with(cluster.store.clone(), config);
        gateway.opened().await;
        for (from, to) in [(3, 4), (0, 1), (0, 4), (1, 3), (9, 10)] {
            let before = cluster.store.stats().of(Operation::Get).requests;
            let request = pb::ViewRequest { from_ns: from * DAY, to_ns: to * DAY, ..request("u", &[]) };
            let sections = gateway.view(request).await.unwrap().sections;
            let tenant = TenantId::new("u").unwrap();
            let expected = content.find(&tenant, Timestamp(from * DAY)..Timestamp(to * DAY));
            let expected: Vec<&str> = expected.map(|entry| &*entry.object).collect();
            assert_eq!(sections.iter().map(|section| &*section.object).collect::<Vec<_>>(), expected);
            read.push(cluster.store.stats().of(Operation::Get).requests - before);
        }
        gateway.shutdown().await;
    }
    let [nothing, last, all] = [&read[..5], &read[5..10], &read[10..]];
    assert!(nothing[..4].iter().all(|&pages| pages > 0) && nothing[4] == 0, "{read:?}");
    assert!(last[0] == 0 && last[1] > 0 && last[2] == nothing[2] - 1, "{read:?}");
    assert_eq!(all, [0; 5]);
}

#[tokio::test]
async fn folded_sections_without_matching_streams_are_skipped() {
    let cluster = Cluster::new();
    let mut object = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    for (window, pods) in [(0, ["a", "b"]), (1, ["b", "c"]), (2, ["d", "e"])] {
        let window_start = Timestamp(window * 100);
        let key = SectionKey { shard: 0, tenant: TenantId::new("t").unwrap(), window_start, window_len: 100 };
        object.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
        let mut rows = RowsBuilder::new();
        for pod in pods {
            rows.push(&Labels::from_pairs([("app", "x"), ("pod", pod)]), window_start, 1, b"line", []);
        }
        object.push(&rows.finish()).unwrap();
    }
    let (_, folded) = object.finish(None).unwrap();
    cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    // Not folded, so it has no label filter.
    cluster.flush("a", 2, &["t"]).await;
    let gateway = cluster.gateway().await;
    // required labels → windows of the returned sections, -1 for the flushed one
    let cases: [(&str, &[i64]); 7] = [
        ("", &[0, 100, 200, -1]),
        ("app=x", &[0, 100, 200, -1]),
        ("pod=b", &[0, 100, -1]),
        ("pod=a|e", &[0, 200, -1]),
        ("pod=a app=y", &[-1]),
        ("pod=x", &[-1]),
        ("pod=", &[]),
    ];
    for (labels, expect) in cases {
        let label = |label: &str| {
            let (name, values) = label.split_once('=').unwrap();
            let values = values.split('|').filter(|value| !value.is_empty()).map(str::to_owned).collect();
            pb::LabelValues { name: name.to_owned(), values }
        };
        let request = pb::ViewRequest { labels: labels.split_whitespace().map(label).collect(), ..request("t", &[]) };
        let response = gateway.view(request).await.unwrap();
        let window = |section: &pb::SectionRef| match section.unfolded {
            true => -1,
            false => SectionEntry::decode(&section.entry).unwrap().key.window_start.0,
        };
        assert_eq!(response.sections.iter().map(window).collect::<Vec<_>>(), expect, "{labels:?}");
        assert_eq!(response.skipped as usize, 4 - expect.len(), "{labels:?}");
    }
    gateway.shutdown().await;
}

/// While compactors are stalled, flushed objects do not fill the memory and are still found.
#[tokio::test]
async fn directories_beyond_the_memory_limit_are_read_on_demand() {
    let cluster = Cluster::new();
    let folded = cluster.flush("a", 1, &["t"]).await;
    for (id, seq, tenants) in [("a", 2, &["t", "u"][..]), ("b", 1, &["u"]), ("b", 2, &["t"])] {
        cluster.flush(id, seq, tenants).await;
    }
    let config = GatewayConfig { unfolded_bytes_max: 0, ..GatewayConfig::default() };
    let gateway = cluster.starting_with(cluster.store.clone(), config);
    gateway.opened().await;
    for (tenant, expect) in [("t", vec![log("a", 1), log("a", 2), log("b", 2)]), ("u", vec![log("a", 2), log("b", 1)])]
    {
        let before = cluster.footer_reads();
        let sections = gateway.view(request(tenant, &[("a", 2), ("b", 2)])).await.unwrap().sections;
        assert!(sections.iter().all(|section| section.unfolded));
        assert_eq!(sections.into_iter().map(|section| section.object).collect::<Vec<_>>(), expect);
        assert_eq!(cluster.footer_reads() - before, 4);
    }
    // A fold that the gateway has not seen, whose input is already deleted.
    cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    cluster.store.delete(&[log("a", 1)]).await.unwrap();
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), [log("a", 2), log("b", 2), "seg/0/x".to_owned()]);
    gateway.shutdown().await;
}

#[tokio::test]
async fn malformed_requests_are_rejected() {
    let cluster = Cluster::new();
    let gateway = cluster.gateway().await;
    let need = Some(pb::CommitVector { positions: vec![pb::LogPosition { writer: "a/b".into(), seq: 1 }] });
    for bad in [request("", &[]), request("a/b", &[]), pb::ViewRequest { need, ..request("t", &[]) }] {
        assert_matches!(gateway.view(bad).await, Err(RpcError::Invalid(_)));
    }
}

#[tokio::test]
async fn large_windows_are_listed_on_request_and_abridged_if_huge() {
    // Folded sections and the request. Then the sections in the response and in its window.
    for (count, takes_windows, summarised, expect) in [
        (15, true, 0, (16, 0)),
        (16, true, 0, (17, 16)),
        (4096, true, 0, (1, 4096)),
        (4096, false, 500, (4097, 0)),
        (16, false, 501, (1, 0)),
    ] {
        let cluster = Cluster::new();
        let mut folded = cluster.flush("a", 1, &["t"]).await;
        cluster.flush("a", 2, &["t"]).await;
        let first = folded.sections.remove(0);
        folded.sections.extend((0..count).map(|at| skald_segment::SectionEntry {
            data: at..at + 1,
            level: Level::FOLDED,
            ..first.clone()
        }));
        cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
        let summarised = vec![pb::TimeRange { from_ns: 0, to_ns: summarised }];
        let request = pb::ViewRequest { takes_windows, summarised, ..request("t", &[("a", 2)]) };
        let view = cluster.gateway().await.view(request).await.unwrap();
        let in_windows: usize = view.windows.iter().map(|window| window.sections.len()).sum();
        assert_eq!((view.sections.len(), in_windows), expect);
        assert_eq!(view.is_abridged, in_windows == 4096);
    }
}
