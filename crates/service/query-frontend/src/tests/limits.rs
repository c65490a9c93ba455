//! The read limit of a query, and the memory of its response.

use super::*;

/// A query is rejected up front if its estimate exceeds the limit, and while running if its actual reads do.
#[tokio::test]
async fn bytes_are_added_up_over_the_query() {
    let estimate = Arc::new(AtomicUsize::new(0));
    let answer = estimate.clone();
    let limits = Limits { max_query_bytes_read: ByteSize(1000), ..Limits::default() };
    let world = World::new(limits, move |task| match task {
        Task::Streams(selection) => {
            let bytes = answer.load(Ordering::Relaxed) as u64;
            let stream = pb::StreamUse { labels: app(), rows: 1, bytes };
            Ok(Outcome::Streams(listed(selection, vec![stream.clone(), stream], 1)))
        }
        Task::Metric(_) | Task::Leaf(_) | Task::Survey(_) => Ok(Outcome::Metric(pb::MetricOutcome::default())),
        Task::Freshness(_) => {
            Ok(Outcome::Freshness(pb::FreshnessOutcome { fingerprint: 1, rows_in_memory: true, stamps: None }))
        }
        Task::Log(_) | Task::Pick(_) => hourly(task),
    });
    let log = "/loki/api/v1/query_range?query={app=%22x%22}|=%22l%22";
    let metric = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])%2Brate({app=%22y%22}[1m])";
    let instant = "/loki/api/v1/query?query=rate({app=%22x%22}[1m])";
    // Three tasks read 900 bytes and four read 1200. Two selectors with two streams each give four times the estimate.
    for (uri, bytes, refused) in [
        (format!("{log}&since=50h"), 500, None),
        (format!("{log}&since=74h"), 0, Some("1.2KiB")),
        (format!("{log}&since=50h"), 501, Some("1002B")),
        (format!("{metric}&since=2h"), 250, None),
        (format!("{metric}&since=2h"), 251, Some("1004B")),
        (instant.to_owned(), 501, Some("1002B")),
        (instant.to_owned(), 500, None),
    ] {
        estimate.store(bytes, Ordering::Relaxed);
        let (status, body) = world.get(&uri, &[]).await;
        let ran = world.take_tasks().iter().filter(|t| !matches!(t, Task::Streams(_))).count();
        let Some(read) = refused else {
            assert_eq!(status, 200, "{uri}: {body}");
            continue;
        };
        let expect = format!("the query would read too many bytes (query: {read}, limit: 1000B); consider adding");
        assert!(status == 400 && body.starts_with(&expect), "{uri}: {body}");
        assert_eq!(ran > 0, bytes == 0, "{uri}");
    }
}

#[tokio::test]
async fn copies_count_neither_in_statistics_nor_against_the_limit() {
    let limits = Limits { max_query_bytes_read: ByteSize(1000), ..Limits::default() };
    let world = World::new(limits, |task| match task {
        Task::Streams(selection) => {
            let copies = if selection.counts { 1 } else { 2 };
            let streams = vec![pb::StreamUse { labels: app(), rows: copies, bytes: 600 * copies }];
            Ok(Outcome::Streams(listed(selection, streams, 2)))
        }
        _ => hourly(task),
    });
    let (_, stats) = world.get("/loki/api/v1/index/stats?query={app=%22x%22}", &[]).await;
    assert_eq!(stats.trim(), r#"{"streams":1,"chunks":2,"bytes":600,"entries":1}"#);
    assert_eq!(world.get("/loki/api/v1/query_range?query={app=%22x%22}|=%22l%22", &[]).await.0, 200);
}

#[tokio::test]
async fn the_tenant_with_the_most_unread_responses_pays_for_a_shortage() {
    let line = "x".repeat(2 << 20);
    let rows: Vec<_> = (1..=3).rev().map(|time| ("x", time, line.as_str(), &[] as &[_])).collect();
    let entries = answer("{app=\"x\"}", Direction::Backward, &rows).encode();
    let world = World::new(Limits::default(), move |_| {
        Ok(Outcome::Log(pb::LogOutcome { entries: entries.clone().into(), next_hash: None }))
    });
    let mut unread = Vec::new();
    for _ in 0..3 {
        let request = Request::get("/loki/api/v1/query_range?query={app=%22x%22}&start=0&end=9");
        let request = request.header("x-scope-orgid", "t").body(Body::empty()).unwrap();
        unread.push(world.frontend.router().oneshot(request).await.unwrap());
    }
    let held = world.memory.reserved(Part::Queries);
    // The largest query of all, but of the tenant that holds less.
    let other = world.memory.share_for(Part::Queries, skald_memory::Owner::named("other"));
    other.hold(held * 2 / 3).unwrap();
    world.memory.share(Part::Folds).force_hold(world.memory.free() + (1 << 20));
    assert_eq!((world.memory.queries_ended(), other.hold(held * 2 / 3)), (1, Ok(())));
}

#[tokio::test]
async fn response_is_charged_until_sent_and_can_be_evicted() {
    let line = "x".repeat(6 << 20);
    let rows = [("x", 1, line.as_str(), &[] as &[_])];
    let entries = answer("{app=\"x\"}", Direction::Backward, &rows).encode();
    let world = World::new(Limits::default(), move |_| {
        Ok(Outcome::Log(pb::LogOutcome { entries: entries.clone().into(), next_hash: None }))
    });
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}&start=0&end=9";
    let request = || Request::get(uri).header("x-scope-orgid", "t").body(Body::empty()).unwrap();
    let response = world.frontend.router().oneshot(request()).await.unwrap();
    assert!(world.memory.reserved(Part::Queries) > 6 << 20);
    let body = axum::body::to_bytes(response.into_body(), 1 << 24).await.unwrap();
    assert!(body.len() > 6 << 20 && body.ends_with(b"}}\n"));
    drop(body);
    while world.memory.reserved(Part::Queries) > 0 {
        tokio::task::yield_now().await;
    }

    let others = world.memory.share(Part::Folds);
    others.force_hold(u64::MAX / 8 * 6);
    let pushes = world.memory.share(Part::Pushes);
    pushes.force_hold(u64::MAX / 64);
    let (status, text) = world.get(uri, &[]).await;
    assert_eq!(status, 429, "{text}");
    assert!(text.contains("it held the most, 6MB") && text.contains("common.memory_limit"), "{text}");
}
