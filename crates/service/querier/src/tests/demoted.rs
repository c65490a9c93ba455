//! Every task gives the same result for demoted labels as for ordinary ones, wherever the rows are stored.

mod data;

use std::collections::BTreeMap;

use skald_effort::Random;
use skald_limits::{Limits, Period, StreamRetention};
use skald_logql::{Expr, demoted::Listing};
use skald_logql_engine::{EncodedSeries, LogEntries, MetricParams, distribute::Distribution};
use skald_model::{DEMOTED_VALUE, Timestamp};
use skald_retention::Retention;
use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome},
};

use super::{
    cancel::{attempt_with, storage},
    counting::{MINUTE, run_query},
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    log_task,
};
use crate::{exec, snapshot::Storage};
use data::{END, Worlds, random_log_query, random_metric_query, random_selector};

/// Returns a result in a form that can be compared and read.
pub(super) fn shown(outcome: Outcome) -> Vec<String> {
    let labels = |bytes: &[u8]| labels_from_bytes(bytes).unwrap();
    let mut lines: Vec<String> = match outcome {
        Outcome::Log(outcome) => {
            let entries = LogEntries::decode(&outcome.entries).unwrap();
            let entries = entries.iter().map(|entry| {
                let (metadata, parsed): (Vec<_>, Vec<_>) =
                    (entry.structured_metadata().collect(), entry.parsed().collect());
                let line = String::from_utf8_lossy(entry.line());
                format!("{} {} {metadata:?} {parsed:?} {line}", entry.timestamp().0, entry.stream())
            });
            return entries.collect();
        }
        // The order of additions may differ.
        Outcome::Metric(outcome) => {
            let series = outcome.series.iter();
            series.map(|s| format!("{} {:?} {:.6?}", labels(&s.labels), s.timestamps_ms, s.values)).collect()
        }
        Outcome::Streams(outcome) => {
            outcome.streams.iter().map(|stream| labels(&stream.labels).to_string()).chain(outcome.labels).collect()
        }
        Outcome::Survey(outcome) => {
            let fields = outcome.fields.iter().map(|field| format!("{field:?}"));
            let counts = outcome.counts.iter().filter(|counts| !counts.steps.is_empty());
            fields.chain(counts.map(|counts| format!("{counts:?}"))).collect()
        }
        other => panic!("unexpected outcome: {other:?}"),
    };
    lines.sort();
    lines
}

/// Runs `rounds` generated tasks in all worlds, and checks that enough of them have a result.
async fn compare(worlds: &Worlds, seed: u64, rounds: usize, generate: impl Fn(&mut Random) -> Task) {
    let (mut random, mut with_results) = (Random::xxh3(seed), 0);
    for _ in 0..rounds {
        let task = generate(&mut random);
        let expect = shown(worlds.ordinary.run(task.clone()).await);
        with_results += usize::from(!expect.is_empty());
        for (layout, world) in &worlds.demoted {
            let got = shown(world.run(task.clone()).await);
            let difference = got.iter().zip(&expect).find(|(got, expect)| got != expect);
            assert!(got == expect, "{layout}: {task:?}: {} for {}, {difference:#?}", got.len(), expect.len());
        }
    }
    assert!(with_results * 2 > rounds, "only {with_results} of {rounds} tasks have a result");
}

fn log(random: &mut Random) -> Task {
    let (backward, limit) = (random.index(2) == 0, random.one_of(&[1, 20, 5_000]));
    Task::Log(pb::LogTask { query: random_log_query(random), ..log_task(backward, limit) })
}

fn metric_task(random: &mut Random) -> pb::MetricTask {
    let (start_ns, step_ns) = random.one_of(&[(END, 0), (WINDOW, 20 * MINUTE), (WINDOW + 17, 31 * MINUTE)]);
    pb::MetricTask { query: random_metric_query(random), start_ns, end_ns: END, step_ns, ..Default::default() }
}

fn metric(random: &mut Random) -> Task {
    Task::Metric(metric_task(random))
}

fn volume(random: &mut Random) -> Task {
    let query = format!(
        "{}(bytes_over_time({}[4h]))",
        random.one_of(&["", "sum by (pod) ", "sum by (app) "]),
        random_selector(random)
    );
    Task::Metric(pb::MetricTask { query, start_ns: END, end_ns: END, without_metadata: true, ..Default::default() })
}

fn selection(matchers: String, name: Option<&str>) -> pb::Selection {
    let labels = name.map(|name| pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
    pb::Selection { tenant: String::new(), matchers, from_ns: WINDOW, to_ns: END, labels, ..Default::default() }
}

fn listing(random: &mut Random) -> pb::Selection {
    selection(random_selector(random), random.one_of(&[None, None, Some(""), Some("pod"), Some("ns"), Some("app")]))
}

fn survey(random: &mut Random) -> Task {
    let fields = |name: Option<&str>| {
        Question::Fields(pb::FieldsRequest { name: name.map(str::to_owned), limit: 99, all: false, own_names: false })
    };
    let counts = Question::Counts(pb::CountsRequest { patterns: vec!["<_>took<_>".into()], step_ns: 30 * MINUTE });
    let question = Some(random.one_of(&[fields(None), fields(Some("pod")), fields(Some("pod_extracted")), counts]));
    let query = if random.index(3) == 0 { random_log_query(random) } else { random_selector(random) };
    Task::Survey(pb::SurveyTask { query, from_ns: WINDOW, to_ns: END, bytes_max: 1 << 30, sample_ppm: 0, question })
}

#[tokio::test]
async fn log_queries_agree() {
    compare(&Worlds::new(1).await, 1, 150, log).await;
}

#[tokio::test]
async fn metric_queries_and_volumes_agree() {
    let worlds = Worlds::new(2).await;
    compare(&worlds, 2, 300, metric).await;
    compare(&worlds, 3, 30, volume).await;
}

#[tokio::test]
async fn streams_labels_fields_and_patterns_agree() {
    let worlds = Worlds::new(3).await;
    compare(&worlds, 4, 100, |random| Task::Streams(listing(random))).await;
    compare(&worlds, 5, 40, survey).await;
}

#[tokio::test]
async fn delete_requests_hide_the_same_rows() {
    let worlds = Worlds::new(4).await;
    let all = || Task::Log(log_task(false, 5_000));
    for query in
        [r#"{ns="secret"}"#, r#"{pod!="p1", app="b"} |= "7""#, r#"{app="a"} | json | pod_extracted="in1" | pod="p2""#]
    {
        let before = shown(worlds.ordinary.run(all()).await).len();
        worlds.all().for_each(|world| world.delete(query, WINDOW, WINDOW + 150 * MINUTE));
        assert!(shown(worlds.ordinary.run(all()).await).len() < before, "{query}");
        compare(&worlds, 0, 1, |_| all()).await;
    }
    compare(&worlds, 6, 30, log).await;
    compare(&worlds, 7, 60, metric).await;
    worlds.all().for_each(|world| world.delete(r#"{pod="p1"}"#, WINDOW, END));
    compare(&worlds, 8, 40, |random| Task::Streams(listing(random))).await;
}

#[tokio::test]
async fn retention_hides_the_same_rows() {
    let worlds = Worlds::new(5).await;
    let rule = |selector: &str, priority, minutes: u64| StreamRetention {
        selector: selector.into(),
        priority,
        period: Period::secs(minutes * 60),
    };
    let retention_stream =
        vec![rule(r#"{ns="secret"}"#, 3, 1), rule(r#"{pod=~"p1|p2"}"#, 2, 600), rule(r#"{app="a", pod!="p3"}"#, 1, 90)];
    let limits = Limits { retention_period: Period::secs(150 * 60), retention_stream, ..Limits::default() };
    let retention = Retention::new(&limits).unwrap();
    let run = async |world: &World, task: &Task| {
        let storage = Storage { retention: retention.clone(), ..storage(world) };
        let attempt = attempt_with(storage, Timestamp(END + MINUTE), 2);
        shown(match task.clone() {
            Task::Log(task) => Outcome::Log(exec::log(&attempt, &task.into()).await.unwrap()),
            Task::Metric(task) => Outcome::Metric(exec::metric(&attempt, &task.into()).await.unwrap()),
            Task::Streams(task) => Outcome::Streams(exec::streams(&attempt, &task.into()).await.unwrap()),
            other => panic!("unexpected task: {other:?}"),
        })
    };
    assert_eq!(run(&worlds.ordinary, &Task::Streams(selection("{}".into(), Some("ns")))).await, ["dev", "prod"]);
    let mut random = Random::xxh3(8);
    for _ in 0..30 {
        for task in [log(&mut random), metric(&mut random), Task::Streams(listing(&mut random))] {
            let expect = run(&worlds.ordinary, &task).await;
            for (layout, world) in &worlds.demoted {
                assert!(run(world, &task).await == expect, "{layout}: {task:?}");
            }
        }
    }
}

#[tokio::test]
async fn shards_make_up_the_whole() {
    let worlds = Worlds::new(6).await;
    let (_, world) = worlds.demoted.iter().find(|(layout, _)| layout == "folded").unwrap();
    compare_shards(world, &worlds.ordinary).await;
}

async fn compare_shards(world: &World, ordinary: &World) {
    let (mut random, mut merged_count, mut unmergeable) = (Random::xxh3(9), 0, 0);
    for _ in 0..120 {
        let task = metric_task(&mut random);
        let Ok(Expr::Metric(expr)) = skald_logql::parse_allow_empty(&task.query) else { panic!("{task:?}") };
        let distribution = Distribution::of(&expr);
        let leaf = pb::MetricTask { query: distribution.leaves()[0].expr.to_string(), ..task.clone() };
        let Outcome::Shards(shards) = world.run(Task::Metric(pb::MetricTask { bytes_max: 500, ..leaf.clone() })).await
        else {
            continue;
        };
        let mut parts = Vec::new();
        for streams in shards.streams {
            let kept = distribution.leaves()[0].kept.clone().map(|names| pb::KeptLabels { names });
            let shard = Task::Leaf(pb::LeafTask { metric: Some(leaf.clone()), streams: Some(streams), kept });
            let Outcome::Metric(outcome) = world.run(shard).await else { panic!("{task:?}") };
            let encoded =
                |pb::MetricSeries { labels, timestamps_ms, values }| EncodedSeries { labels, timestamps_ms, values };
            parts.push(outcome.series.into_iter().map(encoded).collect());
        }
        let (start, end) = (Timestamp(task.start_ns), Timestamp(task.end_ns));
        let params = MetricParams { start, end, step_ns: task.step_ns, max_series: usize::MAX };
        // The frontend runs such a leaf again without shards.
        let Some(merged) = distribution.merge(0, &params, parts).unwrap() else {
            unmergeable += 1;
            continue;
        };
        let series = distribution.combine(&params, vec![merged]).unwrap().into_series().into_iter();
        let series = series.map(|series| pb::MetricSeries::new(&series.labels, series.points)).collect();
        let expect = shown(ordinary.run(Task::Metric(task.clone())).await);
        assert_eq!(shown(Outcome::Metric(pb::MetricOutcome { scalar: false, series })), expect, "{task:?}");
        merged_count += 1;
    }
    assert!(merged_count > 20 && unmergeable > 0, "{merged_count} {unmergeable}");
}

/// Folded rows of `app`, two a second, with the label `pod`.
fn pods(app: &str, count: usize, is_demoted: bool, pod: impl Fn(usize) -> String) -> Vec<(Row, Vec<Location>)> {
    let one = |i: usize| {
        let (labels, demoted) = (vec![("pod", pod(i))], if is_demoted { vec!["pod"] } else { Vec::new() });
        Row { labels, demoted, ..row(app, WINDOW + SECOND + i as i64 * SECOND / 2, 0, "a line of some length") }
    };
    (0..count).map(|i| (one(i), vec![Location::Folded])).collect()
}

#[tokio::test]
async fn a_query_for_one_value_skips_pages() {
    let world = World::new(&pods("a", 2_000, true, |i| format!("p{:02}", i / 100))).await;
    let stats =
        async |query: &str| world.stats(Task::Log(pb::LogTask { query: query.into(), ..log_task(true, 5_000) })).await;
    let all = stats(r#"{app="a"}"#).await;
    for query in [r#"{pod="p07"}"#, r#"{app="a"} | pod="p07""#] {
        let one = stats(query).await;
        assert!(one.pages_read > 0 && one.pages_read * 5 < all.pages_read, "{query}: {one:?} {all:?}");
    }
}

#[tokio::test]
async fn rows_are_counted_from_the_index_unless_their_demoted_label_is_used() {
    let rows = [pods("a", 300, true, |i| format!("p{}", i % 3)), pods("b", 200, false, |i| format!("p{}", i % 2))];
    let world = World::new(&rows.concat()).await;
    let cases = [
        (r#"sum by (app) (count_over_time({app=~".+"}[4h]))"#, (0, 500)),
        (r#"sum by (pod) (count_over_time({app=~".+"}[4h]))"#, (300, 200)),
        (r#"sum(count_over_time({pod="p1"}[4h]))"#, (100, 100)),
    ];
    for (query, expect) in cases {
        let (_, stats) = run_query(&world, query, (END, END, 0)).await;
        assert_eq!((stats.rows, stats.rows_counted), expect, "{query}");
    }
}

#[tokio::test]
async fn listings_are_bounded_and_count_every_row() {
    const EXTRA: usize = 50;
    let world = World::new(&pods("a", Listing::RESTORED_MAX + EXTRA, true, |i| format!("p{i}"))).await;
    let values = shown(world.run(Task::Streams(selection("{}".into(), Some("pod")))).await);
    assert!(values.len() == Listing::RESTORED_MAX && !values.iter().any(|value| value == DEMOTED_VALUE));
    let Outcome::Streams(outcome) = world.run(Task::Streams(selection("{}".into(), None))).await else { panic!() };
    let sizes = outcome.streams.iter().map(|s| (labels_from_bytes(&s.labels).unwrap().to_string(), s.rows));
    let sizes: BTreeMap<String, u64> = sizes.collect();
    assert_eq!((sizes.len(), sizes[r#"{app="a"}"#]), (Listing::RESTORED_MAX + 1, EXTRA as u64));
}
