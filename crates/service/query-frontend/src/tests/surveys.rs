//! Fields and patterns from the outcomes of survey tasks.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde_json::{Value, json};
use skald_model::HyperLogLog;
use skald_patterns::{Example, new_words::WordCounter};
use skald_wire::pb::survey_task::Question;

use super::{exploring::jobs, *};

const DAY: i64 = 24 * HOUR;
const MIDNIGHT: i64 = NOW / DAY * DAY;

/// Each day has its own value for `took`, and two lines of each pattern.
fn world(sampled: bool, stored_bytes: u64) -> World {
    World::new(Limits::default(), move |task| {
        let Task::Survey(task) = task else { return jobs(100, 50_000)(task) };
        Ok(Outcome::Survey(pb::SurveyOutcome { sampled, stored_bytes, ..outcome(task, 2.0) }))
    })
}

fn outcome(task: &pb::SurveyTask, lines: f64) -> pb::SurveyOutcome {
    let (day, mut outcome) = ((MIDNIGHT - task.from_ns) / DAY, pb::SurveyOutcome::default());
    match task.question.as_ref().unwrap() {
        Question::Fields(requested) => outcome.fields.push(pb::DetectedField {
            name: "took".into(),
            kind: if day == 3 { 2 } else { 1 },
            parsers: vec!["logfmt".into()],
            least_hashes: vec![0, day as u64],
            values: requested.name.iter().map(|_| day.to_string()).collect(),
            ..Default::default()
        }),
        Question::Words(_) => outcome.words.push(pb::WordCount { word: 1, place: 0, lines: 1 }),
        Question::Examples(_) | Question::MaskedExamples(_) => outcome.examples.push(pb::ExampleLine {
            line: format!("day {day} ends").into(),
            level: "warn".into(),
            priority: day as u64,
            weight: 1,
            ..Default::default()
        }),
        Question::Counts(requested) => {
            let counts = pb::PatternCounts { steps: vec![task.from_ns / requested.step_ns], lines: vec![lines] };
            outcome.counts = vec![counts; requested.patterns.len()];
        }
        Question::Values(_) => unreachable!("no test here asks for a contrast"),
    }
    outcome
}

async fn of_three_days(world: &World, path: &str, stages: &str) -> Value {
    let start = MIDNIGHT - 3 * DAY;
    let uri = format!("/loki/api/v1/{path}?query={{app=%22x%22}}{stages}&start={start}&end={MIDNIGHT}&step=1h");
    let (status, body) = world.get(&uri, &[]).await;
    assert_eq!(status, 200, "{body}");
    serde_json::from_str(&body).unwrap()
}

#[tokio::test]
async fn fields_of_all_days_join_those_of_the_newest_lines() {
    let level = json!({"label": "detected_level", "type": "string", "cardinality": 1, "parsers": null});
    let took = json!({"label": "took", "type": "float", "cardinality": 4, "parsers": ["logfmt"]});
    assert_eq!(
        of_three_days(&world(false, 0), "detected_fields", "").await,
        json!({"fields": [level, took], "limit": 1000})
    );
    let values = of_three_days(&world(true, 0), "detected_field/took/values", "").await;
    assert_eq!(values["values"], json!(["1", "2", "3"]));
    assert!(values["warnings"][0].as_str().unwrap().starts_with("not every line"));
}

#[tokio::test]
async fn many_values_are_estimated_from_sketches() {
    let world = World::new(Limits::default(), move |task| {
        let Task::Survey(task) = task else { return jobs(100, 50_000)(task) };
        // Neighbouring days share half of their values.
        let first = (MIDNIGHT - task.from_ns) / DAY * 10_000;
        let (mut distinct, mut field) = (HyperLogLog::default(), pb::DetectedField::default());
        for n in first..first + 20_000 {
            distinct.insert(BuildHasherDefault::<DefaultHasher>::new().hash_one(n));
        }

        let mut encoded = Vec::new();
        distinct.encode(&mut encoded);
        field.hyper_log_log = encoded.into();
        let fields = vec![pb::DetectedField { name: "user".into(), ..field }];
        Ok(Outcome::Survey(pb::SurveyOutcome { fields, ..Default::default() }))
    });
    let body = of_three_days(&world, "detected_fields", "").await;
    assert!(body["fields"][1]["cardinality"].as_u64().unwrap().abs_diff(40_000) < 5000, "{body}");
    assert_eq!(body["warnings"], Value::Null);
}

#[tokio::test]
async fn patterns_of_all_days_are_counted_by_queriers() {
    let samples = [3, 2, 1].map(|day| [(MIDNIGHT - day * DAY) / SECOND, 2]);
    let expect =
        json!({"status": "success", "data": [{"pattern": "day <_> ends", "level": "warn", "samples": samples}]});
    for stages in ["", "|=%22day%22"] {
        assert_eq!(of_three_days(&world(false, 1 << 20), "patterns", stages).await, expect);
    }
}

#[tokio::test]
async fn the_comparison_of_a_sample_is_uncertain() {
    let baseline = format!("&baseline_start={}", MIDNIGHT - 6 * DAY);
    for is_sampled in [false, true] {
        let body = of_three_days(&world(is_sampled, 1 << 20), "patterns", &baseline).await;
        assert_eq!((&body["data"][0]["baseline"], &body["data"][0]["new"]), (&json!(6), &json!(false)));
        assert_eq!(body["uncertain"].as_str().is_some_and(|text| text.starts_with("Only a sample")), is_sampled);
    }
}

#[tokio::test]
async fn days_that_list_their_lines_are_not_read_again_for_their_words() {
    let day_of = |task: &pb::SurveyTask| (MIDNIGHT - task.from_ns) / DAY;
    let sent = |Example { text, level, count, weight, priority }| pb::ExampleLine {
        line: text.into(),
        level,
        count,
        weight,
        priority,
    };
    // Each bit is a day that lists its lines. The new word needs the lines of all three days.
    for listing in 0..8 {
        let lists = move |day: i64| listing >> (day - 1) & 1 == 1;
        let world = World::new(Limits::default(), move |task| {
            let Task::Survey(task) = task else { return jobs(100, 50_000)(task) };
            let (day, mut outcome) = (day_of(task), outcome(task, 2.0));
            let text = if day <= 3 { "day late ends" } else { "day 0000 ends" };
            let line = Example { text: text.into(), level: "warn".into(), count: 4, weight: 0, priority: 0 };
            match task.question.as_ref().unwrap() {
                Question::MaskedExamples(_) if lists(day) => outcome.examples.push(sent(line)),
                Question::Words(requested) => {
                    let mut counter = WordCounter::new(&requested.patterns, &requested.known).unwrap();
                    counter.add(&[line]);
                    let (counts, examples, _) = counter.finish();
                    let words =
                        counts.iter().map(|it| pb::WordCount { word: it.word, place: it.place, lines: it.lines });
                    (outcome.words, outcome.examples) = (words.collect(), examples.into_iter().map(sent).collect());
                }
                Question::Counts(requested) if day > 3 => {
                    outcome.counts.truncate(requested.patterns.iter().take_while(|it| !it.contains("late")).count());
                }
                _ => {}
            }
            Ok(Outcome::Survey(outcome))
        });
        let body = of_three_days(&world, "patterns", &format!("&baseline_start={}", MIDNIGHT - 6 * DAY)).await;
        let rows = body["data"].as_array().unwrap().iter().map(|row| json!([row["pattern"], row["new"]]));
        assert_eq!(Vec::from_iter(rows), [json!(["day <_> ends", false]), json!(["day late ends", true])], "{listing}");
        let mut read = Vec::from_iter(world.take_tasks().iter().filter_map(|task| match task {
            Task::Survey(task) if matches!(task.question, Some(Question::Words(_))) => Some(day_of(task)),
            _ => None,
        }));
        read.sort_unstable();
        assert_eq!(read, Vec::from_iter((1..=6).filter(|&day| !lists(day))));
    }
}

#[tokio::test]
async fn new_patterns_are_uncertain_if_a_part_of_the_baseline_is_hidden() {
    let uncertain = async |lookback, horizon_ns, lines_before| {
        let world = World::new(Limits { max_query_lookback: lookback, ..Limits::default() }, move |task| {
            let Task::Survey(task) = task else { return jobs(100, 50_000)(task) };
            let lines = if task.from_ns < MIDNIGHT - 3 * DAY { lines_before } else { 2.0 };
            Ok(Outcome::Survey(outcome(task, lines)))
        });
        world.scheduler.bases.lock().iter_mut().flatten().for_each(|basis| basis.horizons_ns = vec![horizon_ns, 0]);
        let body = of_three_days(&world, "patterns", &format!("&baseline_start={}", MIDNIGHT - 6 * DAY)).await;
        assert_eq!(body["data"][0]["new"], lines_before == 0.0, "{body}");
        body["uncertain"].as_str().is_some_and(|text| text.contains("may hide a part of the baseline"))
    };
    for (days, hides) in [(4, true), (5, true), (6, true), (7, false), (30, false)] {
        for (lookback, horizon_ns) in [(Period::days(days), 0), (Period::default(), NOW - days as i64 * DAY)] {
            assert_eq!(uncertain(lookback, horizon_ns, 0.0).await, hides, "{lookback} {horizon_ns}");
            assert!(!uncertain(lookback, horizon_ns, 2.0).await, "an old pattern is certain");
        }
    }
}

#[tokio::test]
async fn patterns_of_too_many_pages_come_with_a_warning() {
    let large = world(true, 1 << 40);
    let all = of_three_days(&large, "patterns", "").await;
    assert_eq!(all["data"].as_array().unwrap().len(), 2, "the newest lines have one as well");
    assert!(all["warnings"][0].as_str().unwrap().starts_with("patterns were counted in a part"));
    let filtered = of_three_days(&large, "patterns", "|=%22job%22").await;
    assert!(filtered["warnings"][0].as_str().unwrap().starts_with("patterns were found in"));
}
