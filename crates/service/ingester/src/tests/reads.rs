//! Tests of the read path: order, limits, filters and live tails.

use futures::StreamExt;
use skald_model::Direction;
use skald_server::GrpcPool;
use skald_wire::{
    api::{IngesterGrpc, ingester_server},
    pb::ingester_client::IngesterClient,
};
use tokio_stream::wrappers::TcpListenerStream;

use super::*;

fn random(state: &mut u64, bound: u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) % bound
}

#[tokio::test]
async fn limited_results_are_the_ends_of_the_full_result() {
    let world = World::new(1);
    let ingester = world.start().await;
    let mut state = 3;
    for number in 1..=60u64 {
        let lines: Vec<(i64, String)> = (0..=random(&mut state, 6))
            .map(|_| {
                (
                    random(&mut state, 40) as i64,
                    format!("{} {}", ["error", "info"][random(&mut state, 2) as usize], random(&mut state, 5)),
                )
            })
            .collect();
        let app = format!("app{}", random(&mut state, 4));
        ingester.push(push_of(number, vec![batch(&app, number * 100, &lines)])).await.unwrap();
        if number % 25 == 0 {
            // Some rows are read from frozen memtables.
            world.store.reject_next(u64::MAX);
            ingester.freeze().await;
        }
    }
    for (matchers, filter) in [("{}", ""), (r#"{app=~"app[12]"}"#, ""), ("{}", r#"{app=~".+"} |= "error""#)] {
        for (from, to) in [(0, 100), (10, 25), (39, 40)] {
            let whole =
                pb::QueryRows { selection: Some(selection(matchers, from, to)), query: filter.to_owned(), ..all() };
            let (_, rows) = query(&ingester, whole.clone()).await.unwrap();
            assert!(rows.iter().all(|r| (from..to).contains(&r.1) && (filter.is_empty() || r.2.starts_with("error"))));
            assert_eq!(rows.iter().collect::<BTreeSet<_>>().len(), rows.len());
            // The full result is sorted by (stream, timestamp, arrival).
            let mut by_time: Vec<(usize, &Row)> = rows.iter().enumerate().collect();
            by_time.sort_by_key(|(i, r)| (r.1, *i));
            for limit in [1, 3, 20, 1000] {
                for backward in [false, true] {
                    let (_, got) = query(&ingester, pb::QueryRows { limit, backward, ..whole.clone() }).await.unwrap();
                    let end = by_time.len().min(limit as usize);
                    let expect = if backward { &by_time[by_time.len() - end..] } else { &by_time[..end] };
                    let mut expect = expect.to_vec();
                    expect.sort_by_key(|(i, _)| *i);
                    assert_eq!(
                        got.iter().collect::<Vec<_>>(),
                        expect.iter().map(|(_, r)| *r).collect::<Vec<_>>(),
                        "{limit} {backward}"
                    );
                }
            }
        }
    }
}

#[tokio::test]
async fn a_thousand_equal_timestamps_stay_in_order_in_memory_and_in_the_bucket() {
    let world = World::new(1);
    let ingester = world.start().await;
    let line = |i: u64| (77, format!("{}", (i * 7919) % 1000));
    // The later half arrives first, as it may on one of several replicas.
    for half in [500u64, 0] {
        let lines: Vec<(i64, String)> = (half..half + 500).map(line).collect();
        ingester.push(push_of(half + 1, vec![batch("a", half, &lines)])).await.unwrap();
    }
    let expect: Vec<String> = (0..1000).map(|i| line(i).1).collect();
    let lines = |rows: Vec<Row>| rows.into_iter().map(|r| r.2).collect::<Vec<_>>();
    assert_eq!(lines(query(&ingester, all()).await.unwrap().1), expect);
    let newest = pb::QueryRows { limit: 300, backward: true, ..all() };
    assert_eq!(lines(query(&ingester, newest).await.unwrap().1), expect[700..]);
    ingester.flush().await;
    assert_eq!(lines(world.bucket_rows().await), expect);
}

#[tokio::test]
async fn large_responses_come_in_parts() {
    let world = World::new(1);
    let ingester = world.start().await;
    for number in 0..6u64 {
        let lines: Vec<(i64, String)> = (0..10).map(|i| (number as i64 * 10 + i, "x".repeat(100_000))).collect();
        ingester.push(push_of(number + 1, vec![batch("a", number * 10, &lines)])).await.unwrap();
    }
    let parts: Vec<pb::QueryRowsPart> = ingester.query(all()).await.unwrap().try_collect().await.unwrap();
    assert!(parts.len() > 4 && parts.iter().all(|p| p.rows.len() < 2 << 20), "{}", parts.len());
    assert_eq!(query(&ingester, all()).await.unwrap().1.len(), 60);
}

/// Serves `ingester` over gRPC, and returns a channel to it.
async fn serve(ingester: &Arc<Ingester>) -> tonic::transport::Channel {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = tonic::transport::Server::builder().add_service(ingester_server(ingester.clone()));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    GrpcPool::new().get(&address).unwrap()
}

/// The generated client without `compress` is that of 1.1.0.
#[tokio::test]
async fn rows_and_tails_are_compressed_only_for_callers_that_ask() {
    let world = World::new(1);
    let ingester = world.start().await;
    let channel = serve(&ingester).await;
    let (client, mut raw) = (IngesterGrpc::new(channel.clone()), IngesterClient::new(channel));
    let tail = |compress| pb::TailRequest {
        tenant: "t".to_owned(),
        query: r#"{app="a"}"#.to_owned(),
        compress,
        ..Default::default()
    };
    let mut unpacked = client.tail(tail(false)).await.unwrap();
    let mut plain = raw.tail(tail(false)).await.unwrap().into_inner();
    let mut packed = raw.tail(tail(true)).await.unwrap().into_inner();
    let lines: Vec<_> = (0..500).map(|n| (n, format!("level=info msg=\"request served\" path=/orders/{n}"))).collect();
    ingester.push(push_of(1, vec![batch("a", 1, &lines)])).await.unwrap();
    let pushed: Vec<Row> = lines.into_iter().map(|(time, line)| ("a".to_owned(), time, line)).collect();

    let mut sent = Vec::new();
    for parts in [&mut plain, &mut packed] {
        let mut with_rows = parts.map(Result::unwrap).filter(|part| std::future::ready(!part.rows.is_empty()));
        sent.push(with_rows.next().await.map(|part| (part.rows, part.plain_bytes)).unwrap());
    }
    for compress in [false, true] {
        let parts = raw.query(pb::QueryRows { compress, ..all() }).await.unwrap().into_inner();
        sent.push(parts.skip(1).next().await.unwrap().map(|part| (part.rows, part.plain_bytes)).unwrap());
    }
    for pair in sent.chunks(2) {
        let [(plain, 0), (packed, plain_bytes)] = pair else { panic!("compressed unasked") };
        assert!(flatten(&Rows::decode(plain).unwrap()) == pushed);
        assert!(*plain_bytes as usize == plain.len() && packed.len() < plain.len() / 5, "{}", packed.len());
    }

    let mut with_rows = unpacked.by_ref().map(Result::unwrap).filter(|part| std::future::ready(!part.rows.is_empty()));
    assert!(with_rows.next().await.unwrap().rows == sent[0].0);
    assert!(client.query(all()).await.unwrap().skip(1).next().await.unwrap().unwrap().rows == sent[2].0);
}

/// A stalled caller may be waiting for another ingester, where other queries are in turn waiting for this one. It must
/// not hold a permit.
#[tokio::test]
async fn stalled_callers_do_not_block_other_queries() {
    let world = World::new(1);
    let ingester = world.start().await;
    for number in 0..6u64 {
        let lines: Vec<(i64, String)> = (0..10).map(|i| (number as i64 * 10 + i, "x".repeat(100_000))).collect();
        ingester.push(push_of(number + 1, vec![batch("a", number * 10, &lines)])).await.unwrap();
    }
    // Compressed, all rows would fit in the buffers of the connection.
    let client = IngesterClient::new(serve(&ingester).await);
    let mut callers = Vec::new();
    for number in 0..40 {
        let begin = async {
            let mut parts = client.clone().query(all()).await.unwrap().into_inner();
            assert!(parts.next().await.unwrap().unwrap().need.is_some());
            parts
        };
        let begun = tokio::time::timeout(Duration::from_secs(30), begin).await;
        callers.push(begun.unwrap_or_else(|_| panic!("caller {number} waits for others")));
    }
    for parts in [callers.pop().unwrap(), callers.swap_remove(0)] {
        let rows = parts.map(|part| Rows::decode(&part.unwrap().rows).unwrap().len());
        assert_eq!(rows.collect::<Vec<_>>().await.into_iter().sum::<usize>(), 60);
    }
}

/// Counting queries get stubs, which are much smaller than rows but can still be deduplicated.
#[tokio::test]
async fn lines_and_metadata_are_sent_only_on_request() {
    let world = World::new(1);
    let ingester = world.start().await;
    let mut builder = StreamBatchBuilder::with_capacity(64);
    for i in 0..100i64 {
        builder.push(Timestamp(i), "x".repeat(1000).as_bytes(), [("trace", i.to_string().as_bytes())]);
    }
    let batch = builder.finish(&Labels::from_pairs([("app", "a")]), 1).unwrap();
    ingester.push(push_of(1, vec![batch.bytes().clone()])).await.unwrap();
    let get = async |request: pb::QueryRows| -> (Rows, usize) {
        let parts: Vec<pb::QueryRowsPart> = ingester.query(request).await.unwrap().try_collect().await.unwrap();
        let bytes = parts.iter().map(|p| p.rows.len()).sum();
        (parts[1..].iter().map(|p| Rows::decode(&p.rows).unwrap()).collect(), bytes)
    };
    let (whole, whole_bytes) = get(all()).await;
    assert_eq!(whole.len(), 100);
    for limit in [0, 60] {
        for (lines, metadata) in [(false, false), (false, true), (true, false), (true, true)] {
            let (rows, bytes) = get(pb::QueryRows { lines, metadata, limit, ..all() }).await;
            let expect = whole.slice(0..if limit == 0 { 100 } else { 60 });
            let expect = if lines { expect } else { expect.stubs(metadata) };
            assert_eq!(rows.len(), expect.len());
            assert!((0..rows.len()).all(|i| rows.same_row(i, &expect, i)), "{lines} {metadata} {limit}");
            assert!(lines || bytes * 10 < whole_bytes, "{bytes} of {whole_bytes}");
        }
    }
}

/// Cancellation stops the work at the next batch, even if the filter lets no rows through.
#[tokio::test]
async fn cancellation_stops_the_work() {
    use crate::read::{RowSelector, limited, select_streams};
    let world = World::new(1);
    let ingester = world.start().await;
    for number in 1..=200 {
        push(&ingester, number).await.unwrap();
    }
    let snapshot = ingester.shared().tables.snapshot();
    let selector = RowSelector::parse(&selection("{}", i64::MIN, i64::MAX)).unwrap();
    for checks_allowed in [0, 7, 1000] {
        let calls = std::cell::Cell::new(0);
        let is_cancelled = || {
            calls.set(calls.get() + 1);
            calls.get() > checks_allowed
        };
        let rows = limited(
            select_streams(&snapshot, &selector, &|_| true).unwrap(),
            &selector,
            None,
            1000,
            Direction::Forward,
            &is_cancelled,
        )
        .unwrap();
        // Each batch has one row.
        assert_eq!(
            (calls.get(), rows.len()),
            ((checks_allowed + 1).min(200), checks_allowed.min(200)),
            "{checks_allowed}"
        );
    }
}

#[tokio::test]
async fn streams_and_bounds_describe_the_rows_in_memory() {
    let world = World::new(1);
    let ingester = world.start().await;
    let nothing = ingester.bounds(pb::BoundsRequest { tenant: "t".to_owned(), standby: None }).await.unwrap();
    assert!(!nothing.any);
    for number in 1..=9 {
        push(&ingester, number).await.unwrap();
    }
    let response = ingester.streams(selection(r#"{app!="app0"}"#, 2, 8)).await.unwrap();
    let sizes: Vec<_> = response.streams.iter().map(|s| (s.rows, s.bytes, s.min_ns, s.max_ns)).collect();
    assert_eq!(sizes, [(2, 12, 4, 7), (2, 12, 2, 5)]);
    // Only the caller knows whether rows before `seen_from_ns` are visible.
    for (name, seen_from_ns, labels, unverified) in
        [("", 0, "app", 0), ("app", 2, "app1 app2", 0), ("app", 6, "app1", 2), ("app", 9, "", 2), ("pod", 0, "", 0)]
    {
        let labels_wanted = Some(pb::LabelsRequest { name: name.to_owned(), seen_from_ns });
        let selector = pb::Selection { labels: labels_wanted, ..selection(r#"{app!="app0"}"#, 2, 8) };
        let response = ingester.streams(selector).await.unwrap();
        assert_eq!(
            (response.labels.join(" ").as_str(), response.streams.len()),
            (labels, unverified),
            "{name} {seen_from_ns}"
        );
    }
    let bounds = ingester.bounds(pb::BoundsRequest { tenant: "t".to_owned(), standby: None }).await.unwrap();
    assert_eq!((bounds.any, bounds.min_ns, bounds.max_ns), (true, 1, 9));
    assert!(!ingester.bounds(pb::BoundsRequest { tenant: "u".to_owned(), standby: None }).await.unwrap().any);
}

#[tokio::test]
async fn a_query_whose_meaning_has_changed_filters_no_rows_for_a_querier_of_1_4() {
    let world = World::new(1);
    let ingester = world.start().await;
    let text = r#"{app="a"} |> "paid <_>""#.to_owned();
    let old = pb::TailRequest { tenant: "t".to_owned(), query: text.clone(), ..Default::default() };
    let new = pb::TailRequest { query: r#"{app="a"}"#.to_owned(), changed_query: text.clone(), ..old.clone() };
    let tails = [ingester.tail(old).await.unwrap(), ingester.tail(new).await.unwrap()];
    let lines = [(1, "not paid yet".to_owned()), (2, "paid 1".to_owned()), (3, "paid 2".to_owned())];
    ingester.push(push_of(1, vec![batch("a", 100, &lines)])).await.unwrap();
    let times = |rows: &[Row]| Vec::from_iter(rows.iter().map(|row| row.1));

    let (_, rows) = query(&ingester, pb::QueryRows { query: text.clone(), limit: 1, ..all() }).await.unwrap();
    assert_eq!(times(&rows), [1, 2, 3]);
    let (_, rows) = query(&ingester, pb::QueryRows { changed_query: text, changed_limit: 1, ..all() }).await.unwrap();
    assert_eq!(times(&rows), [2]);
    for (tail, expect) in tails.into_iter().zip([&[1, 2, 3][..], &[2, 3]]) {
        let mut parts = tail.map(Result::unwrap).filter(|part| std::future::ready(!part.rows.is_empty()));
        assert_eq!(times(&flatten(&Rows::decode(&parts.next().await.unwrap().rows).unwrap())), expect);
    }
}

#[tokio::test]
async fn tails_receive_matching_rows_and_count_dropped_ones() {
    let world = World::new(1);
    let ingester = world.start().await;
    push(&ingester, 1).await.unwrap();
    let request =
        pb::TailRequest { tenant: "t".to_owned(), query: r#"{app="app1"} |= "7""#.to_owned(), ..Default::default() };
    let mut tail = ingester.tail(request.clone()).await.unwrap();
    for number in [4, 5, 7] {
        push(&ingester, number).await.unwrap();
    }
    let part = tail.next().await.unwrap().unwrap();
    assert_eq!(flatten(&Rows::decode(&part.rows).unwrap()), [("app1".to_owned(), 7, "line 7".to_owned())]);

    // The client does not read, so the queue fills and the remaining rows are counted as dropped.
    for number in (1..=1100).map(|i| 100 + 3 * i) {
        push(&ingester, number).await.unwrap();
    }
    let part = tail.next().await.unwrap().unwrap();
    assert_eq!(part.dropped, 1100 - 1024);
    let span = part.dropped_span.unwrap();
    assert_eq!((span.oldest_ns, span.newest_ns), (100 + 3 * 1025, 100 + 3 * 1100));
    // Once the queue is empty, parts without rows report progress.
    let idle = tail.by_ref().map(Result::unwrap).filter(|part| std::future::ready(part.rows.is_empty())).next().await;
    assert!(idle.unwrap().progress_ns > part.progress_ns);
    ingester.shutdown().await;
    while tail.next().await.is_some() {}
    assert!(matches!(ingester.tail(request).await, Err(RpcError::Unavailable(_))));
}
