//! Fields, examples and pattern counts are independent of where rows are stored, and never reveal hidden rows.

use std::collections::{BTreeMap, BTreeSet};

use skald_limits::{Limits, Period, StreamRetention};
use skald_logql::PatternFilter;
use skald_model::Timestamp;
use skald_patterns::{Examples, Line};
use skald_retention::Retention;
use skald_wire::pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    cancel::{attempt_with, storage},
    fakes::{self, Location, Row, SECOND, WINDOW, World, row},
    log_task, mixed_locations,
};
use crate::{exec, snapshot::Storage};

pub(super) const ALL: &str = "{app=~\".+\"}";
pub(super) const ROWS: usize = 6000;
const STEP: i64 = 600 * SECOND;
/// The row with the only value "secret" of `u`, and the one with the only key `rare`.
const SECRET: usize = 3001;
const RARE: usize = 4501;

fn time(i: usize) -> i64 {
    WINDOW + i as i64 * 2 * SECOND
}

fn line(i: usize) -> (&'static str, String) {
    let n = xxh3_64(&i.to_le_bytes()) as usize % 9973;
    let user = if i == SECRET { "secret" } else { ["ada", "bob"][n % 2] };
    match (i % 3, i / 3 % 40) {
        (0, 0) => ("a", format!(r#"{{"s":{n},"p":"cut"#)),
        (0, 1..12) => ("a", format!(r#"{{"in":{{"s":{}.5}},"app":"x","z":null}}"#, n % 7)),
        (0, _) => ("a", format!(r#"{{"s":{},"p":"{}"}}"#, 200 + n % 3, ["/a", "", r"\u00e9\n", "/a b"][n % 4])),
        (1, _) if i == RARE => ("b", "u=ada rare=true".to_owned()),
        (1, _) => ("b", format!("u={user} t={}ms", n % 300)),
        (_, 0..20) => ("c", format!("sent {n} in k={}", n % 9)),
        _ => ("c", format!("got it to=\"h {}\"", n % 5)),
    }
}

/// Returns a line that only the reader of any format takes apart.
pub(super) fn line_of_any_format(i: usize) -> (&'static str, String) {
    let n = xxh3_64(&i.to_le_bytes()) as usize % 9973;
    let (status, name) = ([200, 200, 404, 502][n % 4], ["ada", r"M\u00fcller", "결제"][n % 3]);
    let access =
        format!(r#"10.0.0.{} - - [25/Mar/2026:10:00:00 +0000] "GET /p{} HTTP/1.1" {status} {n}"#, n % 9, n % 5);
    match i % 8 {
        0 => ("a", access),
        1 => ("a", format!(r#"shop:443 10.0.0.1 - - [25/Mar/2026:10:00:00 +0000] "\x16{}" 400 0 "-" "a b""#, n % 3)),
        2 => ("b", format!(r#"{{"log":"{}\n","stream":"stdout"}}"#, access.replace('"', "\\\""))),
        3 => ("b", format!(r#"{{"log":"status={status} app=x took={n}ms\n","stream":"stderr"}}"#)),
        4 => ("c", format!(r#"10:00 INFO done {{"user":{{"name":"{name}"}},"tags":["t{}","u"]}}"#, n % 3)),
        5 => ("c", format!("2026-03-25T10:00:00Z stdout F \u{1b}[2mstatus\u{1b}[0m={status} note=n{}", n % 2)),
        6 => ("c", format!(r#"{{"k{}":{n},"o":{{"k{}":"{name}"}},"status":{status}}}"#, n % 20, n % 70)),
        _ => line(i),
    }
}

pub(super) type LineOf = fn(usize) -> (&'static str, String);

async fn world(locations: impl Fn(usize) -> Vec<Location>) -> World {
    world_of(line, locations).await
}

pub(super) async fn world_of(line: LineOf, locations: impl Fn(usize) -> Vec<Location>) -> World {
    let one = |i: usize| {
        let (app, line) = line(i);
        (Row { note: ["", "x", "C:\\y", ""][i % 4].into(), ..row(app, time(i), i as u64, &line) }, locations(i))
    };
    World::new(&(0..ROWS).map(one).collect::<Vec<_>>()).await
}

/// Returns the same rows in four layouts: memory, text, columns, and a mix with duplicates.
async fn worlds() -> [World; 4] {
    worlds_of(line).await
}

pub(super) async fn worlds_of(line: LineOf) -> [World; 4] {
    let at = |location| world_of(line, move |_| vec![location]);
    let moving = world_of(line, |i| {
        if i < ROWS / 3 { vec![Location::Folded] } else { mixed_locations(if i < ROWS / 2 { 3 } else { i }) }
    });
    [at(Location::Memory(0)).await, at(Location::Flushed(0)).await, at(Location::Folded).await, moving.await]
}

pub(super) fn task(query: &str, kind: Question) -> pb::SurveyTask {
    pb::SurveyTask {
        query: query.into(),
        from_ns: WINDOW,
        to_ns: time(ROWS),
        bytes_max: 1 << 30,
        sample_ppm: 0,
        question: Some(kind),
    }
}

pub(super) fn fields(name: Option<&str>) -> Question {
    Question::Fields(pb::FieldsRequest { name: name.map(str::to_owned), limit: 1000, all: false, own_names: false })
}

pub(super) fn counts(patterns: &[&str]) -> Question {
    Question::Counts(pb::CountsRequest { patterns: patterns.iter().map(|&text| text.into()).collect(), step_ns: STEP })
}

pub(super) async fn run_query(world: &World, task: pb::SurveyTask) -> pb::SurveyOutcome {
    match world.run(Task::Survey(task)).await {
        Outcome::Survey(outcome) => outcome,
        other => panic!("not a survey's outcome: {other:?}"),
    }
}

#[tokio::test]
async fn fields_are_the_same_wherever_rows_are() {
    let [in_memory, others @ ..] = worlds().await;
    let found = run_query(&in_memory, task("{app=\"b\"}", fields(None))).await.fields;
    let shown =
        |name: &str| found.iter().find(|field| field.name == name).map(|field| (field.kind, field.least_hashes.len()));
    assert_eq!(["u", "rare", "note", "s"].map(shown), [Some((6, 3)), Some((3, 1)), Some((6, 2)), None]);
    for query in [ALL, "{app=\"b\"}", "{app=~\"a|c\"} |= \"1\" | json"] {
        for name in [None, Some("p"), Some("to"), Some("note")] {
            for rows in [0..ROWS, 100..117] {
                let task =
                    pb::SurveyTask { from_ns: time(rows.start), to_ns: time(rows.end), ..task(query, fields(name)) };
                let expect = run_query(&in_memory, task.clone()).await.fields;
                for world in &others {
                    let outcome = run_query(world, task.clone()).await;
                    assert_eq!((&outcome.fields, outcome.sampled), (&expect, false), "{task:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn lines_of_any_format_have_the_fields_of_the_reader_wherever_rows_are() {
    let counted = |outcome: pb::SurveyOutcome| -> BTreeMap<(String, String), u64> {
        let fields = outcome.values.into_iter().flat_map(|counts| counts.fields);
        let values = fields.flat_map(|pb::FieldCounts { present, values, .. }| {
            let name = present.unwrap().text;
            values.into_iter().map(move |value| ((name.clone(), value.text), value.lines))
        });
        values.collect()
    };
    let [in_memory, others @ ..] = worlds_of(line_of_any_format).await;
    let values = || Question::Values(pb::ValuesRequest { only: Vec::new(), derives: false });
    let all = counted(run_query(&in_memory, task(ALL, values())).await);
    let failures = (0..ROWS).filter(|&i| i % 8 != 7 && line_of_any_format(i).1.contains("502")).count() as u64;
    let of_status = all[&("status".to_owned(), "502".to_owned())];
    assert!(of_status > 800 && of_status <= failures, "{of_status} of {failures}");
    assert_eq!(all[&("vhost".to_owned(), "shop:443".to_owned())], ROWS as u64 / 8);

    let of_parsers = run_query(&in_memory, task(ALL, fields(None))).await.fields;
    assert!(of_parsers.iter().any(|field| field.name == "log") && of_parsers.iter().all(|field| field.name != "took"));
    for world in &others {
        assert_eq!(run_query(world, task(ALL, fields(None))).await.fields, of_parsers);
    }

    for search in ["", "status:>=500", "müller", "-user.name:결제 app:c", "client:10.0.0.1 OR took:<100ms"] {
        let query = if search.is_empty() { ALL.to_owned() } else { format!("{ALL} | search `{search}`") };
        let fields =
            task(&query, Question::Fields(pb::FieldsRequest { name: None, limit: 1000, all: true, own_names: false }));
        let expect_fields = run_query(&in_memory, fields.clone()).await.fields;
        let expect_values = counted(run_query(&in_memory, task(&query, values())).await);
        assert!(expect_fields.len() > 2, "{query}");
        for world in &others {
            assert_eq!(run_query(world, fields.clone()).await.fields, expect_fields, "{query}");
            assert_eq!(counted(run_query(world, task(&query, values())).await), expect_values, "{query}");
        }
    }
}

#[tokio::test]
async fn each_value_of_a_name_in_metadata_and_in_the_line_counts_once_wherever_rows_are() {
    // The keys of the metadata that every second row has, and of the line. The stream has the label `app`.
    for (metadata_key, line_key) in [("app", "app"), ("app_extracted", "app"), ("app", "app_extracted")] {
        let one = |i: usize| Row {
            metadata: Some(Vec::from_iter(i.is_multiple_of(2).then(|| (metadata_key.to_owned(), b"m".to_vec())))),
            ..row("a", time(i), i as u64, &format!(r#"{{"{line_key}":"f","n":{i}}}"#))
        };
        for location in [Location::Memory(0), Location::Flushed(0), Location::Folded] {
            let world = World::new(&Vec::from_iter((0..600).map(|i| (one(i), vec![location])))).await;
            let values = Question::Values(pb::ValuesRequest { only: Vec::new(), derives: false });
            let fields = run_query(&world, task(ALL, values)).await.values.into_iter().flat_map(|it| it.fields);
            // One filter finds all renamed forms of a name, so the frontend takes them for one field.
            let renamed = fields.filter(|field| field.present.as_ref().unwrap().text.starts_with("app_extracted"));
            let mut counts = BTreeMap::new();
            for value in renamed.flat_map(|field| field.values) {
                *counts.entry(value.text).or_default() += value.lines;
            }
            let expect = BTreeMap::from([("f".to_owned(), 600u64), ("m".to_owned(), 300)]);
            assert_eq!(counts, expect, "{metadata_key} and {line_key}");
        }
    }
}

#[tokio::test]
async fn renamed_metadata_and_metadata_of_that_name_count_once() {
    let metadata = Some(["app", "app_extracted"].map(|key| (key.to_owned(), b"m".to_vec())).to_vec());
    let one = |i: usize| Row { metadata: metadata.clone(), ..row("a", time(i), i as u64, &format!(r#"{{"n":{i}}}"#)) };
    let world = World::new(&Vec::from_iter((0..600).map(|i| (one(i), vec![Location::Folded])))).await;
    let values = Question::Values(pb::ValuesRequest { only: Vec::new(), derives: false });
    let fields = run_query(&world, task(ALL, values)).await.values.into_iter().flat_map(|it| it.fields);
    let renamed = fields.filter_map(|field| field.present).find(|present| present.text == "app_extracted");
    assert_eq!(renamed.unwrap().lines, 600);
}

#[tokio::test]
async fn fields_have_their_own_names_only_on_request_wherever_rows_are() {
    let line = |i: usize| match (i % 3, ["성공", "실패"][i % 2]) {
        (0, result) => ("a", format!(r#"{{"결과":"{result}","지역":"r{}"}}"#, i % 5)),
        (1, result) => ("b", format!("결과={result} größe={}", i % 7)),
        (_, result) => ("c", format!(r#"{{"n":1,"узел":{{"k{}":1,"\uacb0\uacfc":"{result}"}}}}"#, i % 70)),
    };
    for world in &worlds_of(line).await {
        for (own_names, expect) in [
            (true, &[("größe", 7), ("узел_결과", 2), ("결과", 2), ("지역", 5)][..]),
            (false, &[("__", 7), ("_______", 2), ("gr__e", 7)]),
        ] {
            let request = pb::FieldsRequest { name: None, limit: 1000, all: true, own_names };
            let found = run_query(world, task(ALL, Question::Fields(request))).await.fields;
            let found = found.iter().filter(|field| !field.parsers.is_empty() && !field.name.contains(['k', 'n']));
            assert_eq!(Vec::from_iter(found.map(|field| (&*field.name, field.least_hashes.len()))), expect);
        }
        let only = [("결과", "실패"), ("узел_결과", "실패"), ("지역", "실패")];
        let only = only.map(|(field, value)| pb::FieldValue { field: field.into(), value: value.into() }).into();
        let request = pb::ValuesRequest { only, derives: false };
        let counts = run_query(world, task(ALL, Question::Values(request))).await.values;
        let fields = counts.into_iter().flat_map(|counts| counts.fields);
        let lines =
            |field: pb::FieldCounts| (field.present.unwrap().text, field.values.iter().map(|it| it.lines).sum());
        let expect = [("결과", 2000), ("узел_결과", 1000), ("지역", 0)].map(|(name, lines)| (name.to_owned(), lines));
        assert_eq!(fields.map(lines).collect::<BTreeMap<String, u64>>(), expect.into());
    }
}

#[tokio::test]
async fn typed_columns_with_many_values_give_the_sketches_and_lists_of_their_lines() {
    let line = |i: usize| {
        let n = xxh3_64(&i.to_le_bytes());
        let (at, ip) = (time(i) / 1_000_000, std::net::Ipv4Addr::from(n as u32));
        let (bytes, took) = (n % 90_000, n % 3000);
        format!(r#"{{"at":{at},"ip":"{ip}","id":"{n:016x}","bytes":{bytes},"took":"{took}ms","odd":"\t{took}"}}"#)
    };
    let at = async |location| {
        World::new(&(0..ROWS).map(|i| (row("a", time(i), i as u64, &line(i)), vec![location])).collect::<Vec<_>>())
            .await
    };
    let (in_memory, folded) = (at(Location::Memory(0)).await, at(Location::Folded).await);
    for (name, count, values) in [(None, 6, 0), (Some("id"), 1, 2000)] {
        let task = task(
            ALL,
            Question::Fields(pb::FieldsRequest {
                name: name.map(str::to_owned),
                limit: 2000,
                all: false,
                own_names: false,
            }),
        );
        let (mut expect, mut found) =
            (run_query(&in_memory, task.clone()).await.fields, run_query(&folded, task).await.fields);
        let of_lines = found.iter().filter(|field| !field.parsers.is_empty());
        let sizes: Vec<_> = of_lines.map(|field| (field.hyper_log_log.is_empty(), field.values.len())).collect();
        assert_eq!(sizes, vec![(false, values); count]);
        // The values in a full list depend on their order of arrival.
        expect.iter_mut().chain(&mut found).for_each(|field| field.values.clear());
        assert_eq!(found, expect);
    }
}

#[tokio::test]
async fn patterns_count_the_lines_that_their_filter_finds() {
    let odd = [
        "<_>",
        "",
        "<_>1<_>",
        "<_>0",
        "u=ada<_>",
        "<_>b t=2<_>ms",
        "<_>\"p\":\"<_>\"}",
        "<_>:201,<_>",
        "<_> <_> <_>",
        "sent <_>",
    ];
    for world in worlds().await {
        let mut examples = Examples::new(1000);
        for sent in run_query(&world, task(ALL, Question::Examples(300))).await.examples {
            examples.add(
                Line { text: &sent.line, group: &sent.level, count: sent.count, weight: sent.weight },
                sent.priority,
            );
        }
        let found = examples.patterns(|| Ok::<_, ()>(())).unwrap();
        let found: Vec<&str> = found.iter().map(|(text, _)| &**text).collect();
        assert!(found.contains(&"sent <_> in k=<_>"), "{found:?}");
        // Also test each pattern alone, so that it cannot rely on columns read for the others.
        for patterns in [&found[..], &odd].into_iter().chain(odd.chunks(1)) {
            let outcome = run_query(&world, task(ALL, counts(patterns))).await;
            assert_eq!((outcome.counts.len(), outcome.sampled), (patterns.len(), false));
            for (pattern, counts) in patterns.iter().zip(outcome.counts) {
                let (filter, mut expect) = (PatternFilter::compile(pattern).unwrap(), BTreeMap::<i64, f64>::new());
                let rows = (0..ROWS).filter(|&i| filter.matches(line(i).1.as_bytes()));
                rows.for_each(|i| *expect.entry(time(i) / STEP).or_default() += 1.0);
                assert_eq!(counts.steps.into_iter().zip(counts.lines).collect::<BTreeMap<_, _>>(), expect, "{pattern}");
            }
        }
    }
}

#[tokio::test]
async fn heads_lead_to_rare_fields_and_values_where_few_pages_are_read() {
    let world = world(|_| vec![Location::Folded]).await;
    let few = |kind| pb::SurveyTask { bytes_max: 700, ..task("{app=\"b\"}", kind) };
    let all = world.stats(Task::Survey(task("{app=\"b\"}", fields(None)))).await.pages_read;
    let read = world.stats(Task::Survey(few(fields(None)))).await.pages_read;
    assert!(read * 2 < all, "{read} of {all}");
    assert!(run_query(&world, few(fields(None))).await.fields.iter().any(|field| field.name == "rare"));
    assert_eq!(run_query(&world, few(fields(Some("u")))).await.fields[0].values, ["ada", "bob", "secret"]);
    let examples = run_query(&world, few(Question::Examples(60))).await.examples;
    for skeleton in ["u=secret t=0000ms", "u=ada rare=true"] {
        assert!(examples.iter().any(|example| example.line == skeleton), "{skeleton}");
    }
    let scaled = run_query(&world, few(counts(&["u=<_>"]))).await;
    assert_eq!((scaled.sampled, scaled.counts[0].lines.iter().sum::<f64>().round()), (true, 2000.0));
}

#[tokio::test]
async fn the_heads_of_unread_pages_give_all_values_of_their_dictionaries() {
    let value = |i: usize| format!("v{:03}{}", i / 20, ["x", "y"][i % 2]);
    let one = |i: usize| (row("a", time(i), 0, &format!("k={} n={i}", value(i))), vec![Location::Folded]);
    let world = World::new(&(0..ROWS).map(one).collect::<Vec<_>>()).await;
    let few = pb::SurveyTask { bytes_max: 700, ..task(ALL, fields(Some("k"))) };
    let all = world.stats(Task::Survey(task(ALL, fields(Some("k"))))).await.pages_read;
    let read = world.stats(Task::Survey(few.clone())).await.pages_read;
    assert!(read * 4 < all, "{read} of {all}");
    let values = async |task| run_query(&world, task).await.fields.remove(0).values;
    assert_eq!(values(few.clone()).await, Vec::from_iter((0..ROWS).map(value).collect::<BTreeSet<_>>()));

    // A head also lists the values of rows that the query does not see.
    for cut in (1000..1100).step_by(20) {
        let found = values(pb::SurveyTask { to_ns: time(cut), ..few.clone() }).await;
        assert!(found.iter().all(|found| *found < value(cut)), "{cut}");
    }
    world.delete(ALL, time(3000), time(3019));
    assert!(!values(few).await.contains(&value(3000)));
}

#[tokio::test]
async fn deleted_and_expired_rows_show_nowhere() {
    let shows = |outcome: pb::SurveyOutcome| {
        format!("{outcome:?}").contains("secret") || outcome.counts.iter().any(|counts| !counts.lines.is_empty())
    };
    let stream = StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::days(1) };
    let limits = Limits { retention_period: Period::days(9), retention_stream: vec![stream], ..Limits::default() };
    let tasks = [fields(Some("u")), Question::Examples(300), counts(&["u=secret <_>"])].map(|kind| task(ALL, kind));
    for world in worlds().await {
        for task in &tasks {
            for (oldest, is_shown) in [(SECRET, true), (SECRET + 1, false)] {
                let storage = Storage { retention: Retention::new(&limits).unwrap(), ..storage(&world) };
                let attempt = attempt_with(storage, Timestamp(time(oldest) + 86_400 * SECOND), 2);
                assert_eq!(
                    shows(exec::survey(&attempt, &task.clone().try_into().unwrap()).await.unwrap()),
                    is_shown,
                    "{task:?}"
                );
            }
        }
        world.delete("{app=\"b\"} |= \"secret\"", time(SECRET), time(SECRET));
        for task in &tasks {
            assert!(!shows(run_query(&world, task.clone()).await), "{task:?}");
        }
    }
}

#[tokio::test]
async fn an_identifier_in_metadata_is_found_in_its_page_alone() {
    let trace = |i: usize| format!("{:016x}", xxh3_64(&i.to_le_bytes()));
    // Distinct lines make pages cost more than their filters.
    let line = |i: usize| trace(i).bytes().map(|digit| char::from(b'g' + digit % 20)).collect::<String>().repeat(15);
    let one = |i: usize| (Row { note: trace(i).into(), ..row("a", time(i), 0, &line(i)) }, vec![Location::Folded]);
    let world = World::new(&(0..1500).map(one).collect::<Vec<_>>()).await;
    let query = format!("{ALL} | note=\"{}\"", trace(1234));
    let outcome = world.outcome(Task::Log(pb::LogTask { query, ..log_task(true, 10) })).await;
    assert_eq!(fakes::shown_of(outcome.outcome.unwrap()), [("a".into(), time(1234), line(1234))]);
    let stats = outcome.stats.unwrap();
    assert!(stats.pages_read == 1 && stats.pages_skipped_by_text > 0, "{stats:?}");
}
