//! Sections of so many streams that their indexes are read in parts.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
};

use futures::FutureExt;
use skald_memory::{Memory, Part};
use skald_model::Labels;
use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};
use tokio::sync::Notify;

use super::fakes::{Location, Row, SECOND, WINDOW, World, row, shown_of};

const PODS: i64 = 6000;
const END: i64 = WINDOW + 7200 * SECOND;

/// Returns the row of a pod. Every 1000th pod has its name demoted.
fn pod(number: i64) -> Row {
    let labels = vec![
        ("service_name", format!("s-{}", number % 24)),
        ("namespace", format!("n-{}", number % 4)),
        ("pod", format!("p-{number}")),
        ("filename", format!("/var/log/pods/{:0>80}.log", if number % 1000 == 7 { 0 } else { number })),
    ];
    let demoted = if number % 1000 == 7 { vec!["pod"] } else { Vec::new() };
    Row { labels, demoted, ..row("a", WINDOW + (number + 1) * SECOND, number as u64, &format!("n={number}")) }
}

/// A few pods also have copies in another run.
async fn world() -> World {
    let locations =
        |number| if number % 1500 == 3 { vec![Location::Folded, Location::Flushed(0)] } else { vec![Location::Folded] };
    World::new(&Vec::from_iter((0..PODS).map(|number| (pod(number), locations(number))))).await
}

fn lines_of(selector: &str) -> Task {
    Task::Log(pb::LogTask { query: selector.into(), from_ns: WINDOW, to_ns: END, limit: 100, ..Default::default() })
}

fn listing(selector: &str) -> pb::Selection {
    pb::Selection { matchers: selector.into(), from_ns: WINDOW, to_ns: END, ..Default::default() }
}

async fn listed(world: &World, selection: pb::Selection) -> pb::StreamsOutcome {
    match world.run(Task::Streams(selection)).await {
        Outcome::Streams(outcome) => outcome,
        other => panic!("not a listing: {other:?}"),
    }
}

/// Returns the sum of the points of each series.
async fn totals(world: &World, query: &str, step_secs: i64) -> BTreeMap<Labels, f64> {
    let step_ns = step_secs * SECOND;
    let task = pb::MetricTask { query: query.into(), start_ns: WINDOW, end_ns: END, step_ns, ..Default::default() };
    let Outcome::Metric(outcome) = world.run(Task::Metric(task)).await else { panic!("{query} failed") };
    outcome
        .series
        .iter()
        .map(|series| (labels_from_bytes(&series.labels).unwrap(), series.values.iter().sum()))
        .collect()
}

#[tokio::test]
async fn answers_equal_those_of_the_rows() {
    let world = world().await;
    world.delete(r#"{pod="p-8"}"#, WINDOW, END);
    let visible = || (0..PODS).filter(|number| *number != 8);
    for (selector, expect) in [
        (r#"{pod="p-4321"}"#, &[4321][..]),
        (r#"{pod="p-1503"}"#, &[1503]),
        (r#"{pod="p-2007"}"#, &[2007]),
        (r#"{pod=~"p-5|p-8|p-5999|other"}"#, &[5, 5999]),
        (r#"{pod=~"p-599[0-4]", namespace="n-2"}"#, &[5990, 5994]),
        (r#"{pod="p-6000"}"#, &[]),
    ] {
        let mut found: Vec<i64> =
            shown_of(world.run(lines_of(selector)).await).iter().map(|line| line.2[2..].parse().unwrap()).collect();
        found.sort_unstable();
        assert_eq!(found, expect, "{selector}");
    }

    let mut by_namespace: BTreeMap<Labels, f64> = BTreeMap::new();
    for number in visible() {
        *by_namespace.entry(Labels::from_pairs([("namespace", format!("n-{}", number % 4))])).or_default() += 1.0;
    }
    // From the sizes of streams, from pages without their lines, and from lines.
    for (stages, step) in [("", 600), ("", 7), (r#" |= "n=" | logfmt | n >= 0"#, 600)] {
        let query = format!(r#"sum by (namespace) (count_over_time({{app="a"}}{stages} [{step}s]))"#);
        assert_eq!(totals(&world, &query, step).await, by_namespace, "{query}");
    }
    let by_pod = totals(&world, r#"sum by (pod) (count_over_time({service_name="s-23"}[10m]))"#, 600).await;
    let pods =
        visible().filter(|number| number % 24 == 23).map(|number| Labels::from_pairs([("pod", format!("p-{number}"))]));
    assert_eq!(by_pod, pods.map(|labels| (labels, 1.0)).collect());

    let values = |name: &str| Some(pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
    let names = listed(&world, pb::Selection { labels: values(""), ..listing("{}") }).await.labels;
    assert_eq!(names, ["app", "filename", "namespace", "pod", "service_name"]);
    let pods = listed(&world, pb::Selection { labels: values("pod"), ..listing(r#"{service_name="s-8"}"#) }).await;
    assert_eq!(pods.labels.len(), visible().filter(|number| number % 24 == 8).count());

    let mut pairs = BTreeSet::new();
    for stream in listed(&world, listing(r#"{namespace=~"n-0|n-3"}"#)).await.streams {
        pairs.extend(labels_from_bytes(&stream.labels).unwrap().iter().map(|(name, value)| format!("{name}={value}")));
    }
    let all = listed(&world, pb::Selection { all_values: true, ..listing(r#"{namespace=~"n-0|n-3"}"#) }).await.values;
    let all = all.iter().flat_map(|label| label.values.iter().map(|value| format!("{}={value}", label.name)));
    assert_eq!(BTreeSet::from_iter(all), pairs);

    let mut sizes: BTreeMap<Labels, (u64, u64)> = BTreeMap::new();
    for stream in listed(&world, listing("{}")).await.streams {
        let labels = labels_from_bytes(&stream.labels).unwrap();
        let sum = sizes.entry(Labels::from_pairs(labels.iter().filter(|(name, _)| *name == "namespace"))).or_default();
        *sum = (sum.0 + stream.rows, sum.1 + stream.bytes);
    }
    let sums = Some(pb::SumsRequest { names: vec!["namespace".into()] });
    let summed = listed(&world, pb::Selection { sums, ..listing("{}") }).await.streams;
    let summed = summed.iter().map(|sum| (labels_from_bytes(&sum.labels).unwrap(), (sum.rows, sum.bytes)));
    assert_eq!(BTreeMap::from_iter(summed), sizes);
}

/// Returns a world whose process has `limit` bytes, and no cache of decoded indexes.
async fn small_world(limit: u64) -> World {
    let mut world = world().await;
    world.executor.fetcher.caches.indexes.disable();
    Arc::get_mut(&mut world.executor).unwrap().memory = Memory::new(limit);
    world
}

#[tokio::test]
async fn a_small_limit_refuses_all_streams_and_serves_one() {
    let world = small_world(4 << 20).await;
    for selection in [listing("{}"), pb::Selection { counts: true, ..listing("{}") }] {
        let Outcome::Error(error) = world.run(Task::Streams(selection)).await else { panic!("nothing was reserved") };
        assert!(error.message.contains("memory"), "{error:?}");
    }
    assert_eq!(shown_of(world.run(lines_of(r#"{pod="p-4321"}"#)).await).len(), 1);
    assert_eq!(totals(&world, r#"sum by (namespace) (count_over_time({app="a"}[10m]))"#, 600).await.len(), 4);
    assert_eq!(world.executor.memory.reserved(Part::Queries), 0);
}

#[tokio::test]
async fn concurrent_tasks_decode_an_index_once_without_a_cache() {
    let world = small_world(1 << 30).await;
    // Not a demoted label, whose listing would read pages.
    let selector = &format!(r#"{{filename="/var/log/pods/{:0>80}.log"}}"#, 4321);
    let lookups = async || {
        let stats = world.stats(Task::Streams(listing(selector))).await;
        stats.page_cache.map_or(0, |cache| cache.requested)
    };
    let alone = lookups().await;
    assert_eq!(lookups().await, alone);

    // The bytes of the index are cached now, so a task asks the bucket only for pages, while it holds the decoded index.
    let asked = Arc::new(Notify::new());
    let hook = asked.clone();
    world.bucket.set_hook(move |_, _| {
        hook.notify_one();
        std::future::pending().boxed()
    });
    let mut holder = pin!(world.stats(lines_of(selector)));
    tokio::select! {
        stats = &mut holder => panic!("no page was fetched: {stats:?}"),
        () = asked.notified() => {}
    }
    let beside = lookups().await;
    assert!(beside < alone, "{beside} lookups, and {alone} alone");
}
