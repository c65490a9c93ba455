//! Under retention rules on metadata, every task gives the result that it would give if the expired rows were gone.

use skald_blob::BlobStore;
use skald_limits::{Limits, Period, StreamRetention};
use skald_model::{TimeSet, Timestamp};
use skald_retention::Retention;
use skald_wire::pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome};

use super::{
    cancel::{attempt_with, storage},
    counting::MINUTE,
    demoted::shown,
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    log_task, mixed_locations,
};
use crate::{exec, snapshot::Storage};

const NOW: i64 = WINDOW + 200 * MINUTE;

/// A row, with the minutes for which [`retention`] keeps it.
fn row_and_period(i: usize) -> (Row, i64) {
    // `old` has placeholders, as version 1.3 stored them, and `quiet` has only lines that expire early.
    let app = ["shop", "old", "labelled", "shop", "quiet"][i % 5];
    let is_quiet = app == "quiet";
    let level = if is_quiet { "debug" } else { ["error", "info", "debug", "", "info", "fatal", "info"][i % 7] };
    let pod = ["a", "b", ""][i % 3];
    let team = if i.is_multiple_of(11) && !is_quiet { "audit" } else { ["", "tmp"][i / 5 % 2] };
    let minute = if is_quiet { 100 + i as i64 / 20 } else { i as i64 / 3 };
    let mut row = row(app, WINDOW + minute * MINUTE + i as i64 % 50 * SECOND + 1, i as u64, &format!("took={i}"));
    let mut metadata = vec![("detected_level", level), ("pod", pod), ("team", team)];
    if app == "old" {
        row.labels = metadata.drain(..2).map(|(name, value)| (name, value.to_owned())).collect();
        row.demoted = vec!["detected_level", "pod"];
    } else if app == "labelled" {
        row.labels = vec![("pod", "c".to_owned())];
    }
    row.metadata = Some(metadata.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect());
    let period = match (level, pod) {
        ("error" | "fatal", _) => 180,
        _ if team == "audit" => 150,
        ("debug", _) => 30,
        (_, "a") if app != "labelled" => 60,
        _ => 120,
    };
    (row, period)
}

fn retention() -> Retention {
    let rules = [
        (r#"{detected_level=~"error|fatal"}"#, 3, 180),
        (r#"{team="audit"}"#, 2, 150),
        (r#"{team="tmp"}"#, 1, 10),
        (r#"{detected_level="debug"}"#, 0, 30),
        (r#"{pod="a"}"#, 0, 60),
    ];
    let rule = |(selector, priority, minutes): (&str, i64, u64)| StreamRetention {
        selector: selector.into(),
        priority,
        period: Period::minutes(minutes),
    };
    let retention_stream = rules.map(rule).into();
    let mut limits = Limits { retention_period: Period::minutes(120), retention_stream, ..Limits::default() };
    limits.demote_labels.metadata = vec!["pod".to_owned()];
    Retention::new(&limits).unwrap()
}

fn tasks() -> Vec<Task> {
    let mut tasks = Vec::new();
    for (backward, limit) in [(false, 5_000), (false, 7), (true, 200)] {
        tasks.push(Task::Log(log_task(backward, limit)));
    }
    for (query, without_metadata) in [
        ("sum(count_over_time(X[R]))", false),
        ("sum by (app) (bytes_over_time(X[R]))", false),
        ("sum by (detected_level) (count_over_time(X[R]))", false),
        ("sum by (team) (count_over_time(X |= \"1\" [R]))", false),
        ("sum by (app) (sum_over_time(X | logfmt | unwrap took [R]))", false),
        ("count_over_time(X[R])", false),
        ("bytes_over_time(X[R])", true),
    ] {
        for (range, start_ns, step_ns) in [("4h", NOW, 0), ("20m", WINDOW, 20 * MINUTE)] {
            let query = query.replace('X', r#"{app=~".+"}"#).replace('R', range);
            let task = pb::MetricTask { query, start_ns, end_ns: NOW, step_ns, without_metadata, ..Default::default() };
            tasks.push(Task::Metric(task));
        }
    }
    for to_ns in [NOW, WINDOW + 40 * MINUTE] {
        let all = pb::Selection { matchers: "{}".into(), from_ns: WINDOW, to_ns, ..Default::default() };
        let labels = Some(pb::LabelsRequest { name: "app".into(), seen_from_ns: 0 });
        let selections = [pb::Selection { labels, ..all.clone() }, pb::Selection { counts: true, ..all.clone() }, all];
        tasks.extend(selections.map(Task::Streams));
    }
    let question = Some(Question::Counts(pb::CountsRequest { patterns: vec!["took<_>".into()], step_ns: 30 * MINUTE }));
    let query = r#"{app=~".+"}"#.to_owned();
    let survey = pb::SurveyTask { query, from_ns: WINDOW, to_ns: NOW, bytes_max: 1 << 30, sample_ppm: 0, question };
    tasks.push(Task::Survey(survey));
    tasks
}

async fn run(world: &World, retention: Retention, task: Task) -> Vec<String> {
    let attempt = attempt_with(Storage { retention, ..storage(world) }, Timestamp(NOW), 2);
    shown(match task {
        Task::Log(task) => Outcome::Log(exec::log(&attempt, &task.into()).await.unwrap()),
        Task::Metric(task) => Outcome::Metric(exec::metric(&attempt, &task.into()).await.unwrap()),
        Task::Survey(task) => Outcome::Survey(exec::survey(&attempt, &task.try_into().unwrap()).await.unwrap()),
        Task::Streams(task) => {
            let is_exact = task.counts;
            let outcome = exec::streams(&attempt, &task.into()).await.unwrap();
            if is_exact {
                return outcome.streams.iter().map(|it| format!("{:?} {} {}", it.labels, it.rows, it.bytes)).collect();
            }
            Outcome::Streams(outcome)
        }
        other => panic!("unexpected task: {other:?}"),
    })
}

#[tokio::test]
async fn rows_are_hidden_by_their_own_metadata_wherever_they_are() {
    let rows: Vec<(Row, i64)> = (0..590).map(row_and_period).collect();
    let kept = rows.iter().filter(|(row, minutes)| row.time >= NOW - minutes * MINUTE);
    let kept: Vec<_> = kept.map(|(row, _)| (row.clone(), vec![Location::Memory(0)])).collect();
    assert!((200..400).contains(&kept.len()), "{}", kept.len());
    let reference = World::new(&kept).await;
    let mut expected = Vec::new();
    for task in tasks() {
        let expect = run(&reference, Retention::forever(), task.clone()).await;
        assert!(!expect.is_empty(), "{task:?}");
        expected.push((task, expect));
    }

    type Layout = (&'static str, fn(usize) -> Vec<Location>);
    let layouts: [Layout; 6] = [
        ("memory", |_| vec![Location::Memory(0)]),
        ("flushed", |_| vec![Location::Flushed(0)]),
        ("folded", |_| vec![Location::Folded]),
        ("copies", |_| vec![Location::Folded, Location::Flushed(1)]),
        ("mixed", mixed_locations),
        ("summarised", |i| vec![Location::Run(0, (i % 5) as u8)]),
    ];
    for (layout, locations) in layouts {
        let placed: Vec<_> = rows.iter().map(|(row, _)| row.clone()).zip((0..).map(locations)).collect();
        let world = World::new(&placed).await;
        if layout == "summarised" {
            let summaries = world.summaries(u8::MAX, &TimeSet::new()).await;
            assert!(!summaries.is_empty());
            for (key, bytes) in summaries {
                world.bucket.put(&key, bytes.into()).await.unwrap();
            }
        }
        for (task, expect) in &expected {
            assert_eq!(&run(&world, retention(), task.clone()).await, expect, "{layout}: {task:?}");
        }
    }
}
