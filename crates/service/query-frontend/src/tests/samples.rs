//! Contrasts, patterns and fields of more lines than a request reads.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skald_logql_engine::LogEntries;
use skald_patterns::contrast::{Count, ValueCounter};
use skald_wire::pb::survey_task::Question;

use super::*;

const LINES: usize = 4000;
/// The size that the index reports for a line, so that 256 of them need no sample.
const LARGE_LINE_BYTES: u64 = 1 << 20;
const START: i64 = NOW - 40 * SECOND;

/// Returns the service and the text of a line. A sample has only lines whose number is a multiple of its stride, and so
/// neither the failures nor the service `rare`.
fn line(n: usize) -> (&'static str, String) {
    let (status, version) = if (3001..3011).contains(&n) { (500, "new") } else { (200, "old") };
    let (zone, mark) = (["a", "b", "b"][n % 3], if n == 1 { "unusual" } else { "usual" });
    let host = if n >= LINES / 2 && n % 7 < 3 { "h2" } else { "h1" };
    let text = format!("status={status} version={version} zone={zone} host={host} cell={} mark={mark}", n % 7 % 5);
    (if n == 3 { "rare" } else { "shop" }, text)
}

fn matching(query: &str, (from_ns, to_ns): (i64, i64), stride: usize) -> LogEntries {
    let numbers = (0..LINES).filter(|&n| stride == 1 || n % stride == 0 && !(3001..3011).contains(&n) && n != 3);
    let timed =
        numbers.map(|n| (START + n as i64 * SECOND / 100, line(n))).filter(|(at, _)| (from_ns..to_ns).contains(at));
    let mut rows = RowsBuilder::new();
    for (at, (service, text)) in timed {
        let labels = Labels::from_pairs([("app", "x"), ("service_name", service)]);
        rows.push(&labels, Timestamp(at), 0, text.as_bytes(), std::iter::empty::<(&str, &[u8])>());
    }
    let (start, end) = (Timestamp(from_ns), Timestamp(to_ns));
    let params = LogParams { start, end, direction: Direction::Forward, limit: LINES, interval_ns: 0 };
    let mut evaluator = LogEvaluator::new(&skald_logql::parse_log_task(query).unwrap(), params).unwrap();
    evaluator.push(&rows.finish()).unwrap();
    evaluator.finish()
}

fn count(task: &pb::MetricTask) -> pb::MetricOutcome {
    let (query, length) = task.query.split_once("count_over_time(").unwrap().1.rsplit_once('[').unwrap();
    let length_ns = length.trim_end_matches([')', ']', 's', 'm']).parse::<i64>().unwrap() * 1_000_000;
    let mut counts = BTreeMap::<_, f64>::new();
    for entry in matching(query, (task.end_ns + 1 - length_ns, task.end_ns + 1), 1).iter() {
        let service = entry.stream().get("service_name").filter(|_| task.query.starts_with("sum by"));
        *counts.entry(service.map(str::to_owned)).or_default() += 1.0;
    }
    let series = counts.iter().map(|(service, &lines)| {
        let labels = Labels::from_pairs(service.as_deref().map(|name| ("service_name", name)));
        pb::MetricSeries::new(&labels, [(task.end_ns / 1_000_000, lines)])
    });
    pb::MetricOutcome { scalar: false, series: series.collect() }
}

fn count_values(task: &pb::SurveyTask, only: &[pb::FieldValue], stride: usize) -> pb::ValueCounts {
    let only: Vec<_> = only.iter().map(|only| (only.field.clone(), only.value.clone())).collect();
    let mut counter = ValueCounter::new(&skald_logql::parse_log_task(&task.query).unwrap(), &only);
    counter.weight = stride as u64;
    counter.add_entries(&matching(&task.query, (task.from_ns, task.to_ns), stride));
    let sent = |text: &str, Count { lines, missed }| pb::TextCount { text: text.to_owned(), lines, missed };
    let fields = counter.counts.fields().map(|(name, field)| pb::FieldCounts {
        present: Some(sent(name, field.present)),
        parsers: field.parsers,
        values: field.values.iter().map(|(value, count)| sent(value, *count)).collect(),
        unlisted_max: 0,
        ..Default::default()
    });
    let (lines, seen_values) = (counter.counts.lines, counter.counts.seen_values);
    pb::ValueCounts { lines, seen_values, fields: fields.collect(), ..Default::default() }
}

/// Queriers whose lines count as `line_bytes` each. Those of release 1.1.0 take no `samples`.
fn world(line_bytes: u64, samples: bool) -> World {
    World::new(Limits::default(), move |task| {
        Ok(match task {
            Task::Streams(task) => {
                let rows = matching(&task.matchers, (task.from_ns, task.to_ns), 1).len() as u64;
                let streams = vec![pb::StreamUse { labels: app(), rows, bytes: rows * line_bytes }];
                Outcome::Streams(pb::StreamsOutcome { streams, ..Default::default() })
            }
            Task::Metric(task) => Outcome::Metric(count(task)),
            Task::Log(task) => {
                let mut entries = matching(&task.query, (task.from_ns, task.to_ns), 1);
                entries.reverse();
                entries.truncate(task.limit as usize);
                Outcome::Log(pb::LogOutcome { entries: entries.encode().into(), next_hash: None })
            }
            Task::Survey(task) => {
                // A prime, so that it follows no cycle of the lines.
                let stride = if samples && task.sample_ppm > 0 { 13 } else { 1 };
                let mut outcome = pb::SurveyOutcome { sampled: stride > 1, ..Default::default() };
                if let Some(Question::Values(asked)) = &task.question {
                    outcome.values.push(count_values(task, &asked.only, stride));
                }
                Outcome::Survey(outcome)
            }
            other => panic!("unexpected task {other:?}"),
        })
    })
}

async fn get(world: &World, path: &str, stages: &str, more: &str) -> Value {
    let start = if more.contains("start=") { String::new() } else { format!("&start={START}") };
    let uri = format!("/loki/api/v1/{path}?query={{app=`x`}}{stages}&end={NOW}{start}&{more}");
    let uri = uri.replace('`', "%22").replace(' ', "%20").replace('>', "%3E").replace('<', "%3C");
    let (status, body) = world.get(&uri, &[]).await;
    assert_eq!(status, 200, "{uri}: {body}");
    serde_json::from_str(&body).unwrap()
}

fn surveys(world: &World) -> Vec<pb::SurveyTask> {
    world
        .take_tasks()
        .into_iter()
        .filter_map(|task| if let Task::Survey(task) = task { Some(task) } else { None })
        .collect()
}

#[tokio::test]
async fn a_sampled_contrast_has_the_values_and_counts_of_a_complete_one_and_says_so() {
    let second_half = format!("start={}&against=20s", START + 20 * SECOND);
    for (stages, more, first) in [
        // Few lines are selected, and then few are the baseline.
        ("", "where=status>=500", "version"),
        ("", "where=status<500", "version"),
        ("", "where=-status:500", "version"),
        (" != `=500`", "against=services&order=causes", "status"),
        (" |= `=500`", "against=services&order=causes", "status"),
        ("", "where=host=`h2`&limit=3", "cell"),
        ("", &second_half, "host"),
        ("", "limit=4", "mark"),
    ] {
        let mut expect = get(&world(100, true), "contrast", stages, more).await;
        assert!(expect["warnings"].is_null() && expect["data"]["sampled"].is_null(), "{expect}");
        let values = expect["data"]["values"].as_array().unwrap();
        assert!(values.iter().any(|value| value["field"] == first), "{more}: {expect}");
        expect["data"]["sampled"] = json!(true);
        for samples in [true, false] {
            let world = world(LARGE_LINE_BYTES, samples);
            let found = get(&world, "contrast", stages, more).await;
            assert_eq!(found["data"], expect["data"], "{stages} {more}");
            assert!(found["warnings"][0].as_str().unwrap().starts_with("a sample of the lines"), "{found}");
            for task in surveys(&world) {
                let Some(Question::Values(asked)) = &task.question else { panic!("{task:?}") };
                let lines = matching(&task.query, (task.from_ns, task.to_ns), 1).len();
                let is_sample = task.sample_ppm > 0;
                assert_eq!(is_sample, asked.only.is_empty() && lines > 256, "{task:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_sampled_contrast_without_a_difference_warns_and_has_exact_totals() {
    let found = get(&world(LARGE_LINE_BYTES, true), "contrast", "", "where=zone=`a`").await;
    let data = &found["data"];
    assert_eq!([&data["selected"], &data["baseline"], &data["values"]], [&json!(1334), &json!(2666), &json!([])]);
    assert!(data["sampled"] == true && found["warnings"][0].is_string(), "{found}");
}

#[tokio::test]
async fn few_matching_lines_of_large_streams_are_all_read() {
    let large = world(LARGE_LINE_BYTES, true);
    // Each side has 256 lines or fewer, although both together have more.
    let (stages, more) = (" |= `cell=2` |= `zone=b`", "where=host=`h2`");
    let expect = get(&world(100, true), "contrast", stages, more).await;
    assert_eq!([&expect["data"]["selected"], &expect["data"]["baseline"]], [190, 191]);
    assert_eq!(get(&large, "contrast", stages, more).await, expect);
    assert_eq!(get(&large, "patterns", " |= `=500`", "").await["warnings"], Value::Null);
    assert!(surveys(&large).iter().all(|task| task.sample_ppm == 0));
}

#[tokio::test]
async fn patterns_and_fields_read_one_ratio_of_the_matching_lines_and_warn_even_of_nothing() {
    let world = world(LARGE_LINE_BYTES, true);
    for (path, stages, lines) in [
        ("patterns", "", 4000),
        ("patterns", " |= `zone=a`", 1334),
        ("detected_fields", " | logfmt", 4000),
        ("detected_field/unseen/values", "", 4000),
    ] {
        let found = get(&world, path, stages, "").await;
        assert!(found["warnings"][0].is_string(), "{path}: {found}");
        let ratios: Vec<u32> = surveys(&world).iter().map(|task| task.sample_ppm).collect();
        assert!(!ratios.is_empty() && ratios.iter().all(|&ppm| ppm == 256_000_000 / lines), "{path}: {ratios:?}");
    }
}
