//! Fields from the heads and sketches of pages equal those from the lines, whatever the read budget.

use skald_model::{Distinct, HyperLogLog};
use skald_patterns::fields::Kind;
use skald_wire::pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome};
use xxhash_rust::xxh3::xxh3_64;

use super::fakes::{Location, Row, SECOND, WINDOW, World, row};

const ALL: &str = "{app=~\".+\"}";
/// Enough rows for several batches of pages.
const ROWS: usize = 40_000;
/// The only row whose `bytes` is no integer, and the only one with the key `rare`.
const FLOAT: usize = 9001;
const RARE: usize = 15_001;

fn time(i: usize) -> i64 {
    WINDOW + i as i64 * SECOND / 10
}

fn random(i: usize) -> u64 {
    xxh3_64(&i.to_le_bytes())
}

/// Returns JSON with columns of every encoding, escapes, and an identifier as metadata.
fn json(i: usize) -> Row {
    let n = random(i);
    let (at, ip, user) = (time(i) / 1_000_000, std::net::Ipv4Addr::from(n as u32), n % 5000);
    let bytes = if i == FLOAT { "0.5".to_owned() } else { (n % 100).to_string() };
    let (took, said) = (["7ms", "1.5s"][i % 2], [r"a\tb", r"a\u0009b", "\u{fffd}", r#"\"x\""#][i / 3 % 4]);
    let rare = if i == RARE { r#","rare":true"# } else { "" };
    let line = format!(
        r#"{{"at":{at},"ip":"{ip}","id":"{n:016x}","bytes":{bytes},"took":"{took}","said":"{said}","to":"\/u{user}"{rare}}}"#
    );
    Row { note: format!("{:016x}", random(i / 2)).into(), ..row("a", time(i), i as u64, &line) }
}

/// Returns rows whose keys are different fields, depending on the line and on the labels of its stream.
fn ambiguous(i: usize) -> Row {
    let n = random(i);
    let line = match i / 50 % 3 {
        0 => format!(r#"{{"user":{{"id":{}}},"pod":"{:08x}"}}"#, n % 3000, n as u32),
        1 => format!(r#"{{"order":{{"id":{n}}},"pod":"{:08x}"}}"#, n as u32),
        _ => format!("took={}ms path=\"/a \\\"{}\\\"\"", n % 2000, n % 40),
    };
    let labels = if i < ROWS / 2 { vec![("pod", "p".to_owned())] } else { Vec::new() };
    Row { labels, ..row(["a", "b", "c", "d"][i * 4 / ROWS], time(i), i as u64, &line) }
}

/// Returns `logfmt` whose backslashes are escapes only in quotes, and are invalid escapes in one row.
fn backslashes(i: usize) -> Row {
    let (n, quote) = (random(i), ["", "\""][i / 2 % 2]);
    let said = if i == RARE { r"\x".to_owned() } else { format!(r"\t{}", n % 9) };
    let line = format!(r#"id={n:016x} dir=C:\new user=corp\tom{} both={quote}a\tb{quote} said="{said}""#, n % 700);
    row("a", time(i), i as u64, &line)
}

/// The same rows in memory, and folded.
struct Worlds {
    in_memory: World,
    folded: World,
}

async fn worlds(row: fn(usize) -> Row) -> Worlds {
    let at = |location| Vec::from_iter((0..ROWS).map(|i| (row(i), vec![location])));
    let in_memory = World::new(&at(Location::Memory(0))).await;
    Worlds { in_memory, folded: World::new(&at(Location::Folded)).await }
}

pub(super) fn task(query: &str, name: Option<&str>) -> pb::SurveyTask {
    let fields = pb::FieldsRequest { name: name.map(str::to_owned), limit: 1000, all: false, own_names: false };
    let question = Some(Question::Fields(fields));
    pb::SurveyTask {
        query: query.into(),
        from_ns: WINDOW,
        to_ns: time(ROWS),
        bytes_max: 1 << 30,
        sample_ppm: 0,
        question,
    }
}

/// Returns the outcome and the number of pages read.
pub(super) async fn survey(world: &World, task: &pb::SurveyTask) -> (pb::SurveyOutcome, u64) {
    match world.outcome(Task::Survey(task.clone())).await {
        pb::TaskOutcome { outcome: Some(Outcome::Survey(outcome)), stats: Some(stats), .. } => {
            (outcome, stats.pages_read)
        }
        other => panic!("not a survey's outcome: {other:?}"),
    }
}

/// Checks that all worlds have the same fields, and returns them.
async fn compare(worlds: &Worlds, task: &pb::SurveyTask) -> Vec<pb::DetectedField> {
    let expect = survey(&worlds.in_memory, &pb::SurveyTask { bytes_max: 1 << 30, ..task.clone() }).await.0.fields;
    let (found, _) = survey(&worlds.folded, task).await;
    assert!(!expect.is_empty() && !found.sampled, "{task:?}");
    assert!(found.fields == expect, "{task:?}: {:?} instead of {:?}", shown(&found.fields), shown(&expect));
    expect
}

pub(super) fn shown(fields: &[pb::DetectedField]) -> Vec<(&str, &'static str, u64)> {
    let count = |field: &pb::DetectedField| {
        HyperLogLog::decode(&field.hyper_log_log)
            .map_or(field.least_hashes.len() as u64, |it| Distinct::Estimated(it).count())
    };
    fields.iter().map(|field| (&*field.name, Kind::from_code(field.kind).name(), count(field))).collect()
}

#[tokio::test]
async fn a_small_budget_finds_every_field_with_its_type_and_number_of_values() {
    let worlds = worlds(json).await;
    let examples = pb::SurveyTask { question: Some(Question::Examples(10)), ..task(ALL, None) };
    let small = pb::SurveyTask { bytes_max: 100_000, ..task(ALL, None) };
    let (_, all) = survey(&worlds.folded, &examples).await;
    let (_, read) = survey(&worlds.folded, &small).await;
    assert!(read * 100 < all, "{read} of {all}");

    let found = compare(&worlds, &small).await;
    let expect = [
        ("at", "int", 40_000),
        ("bytes", "float", 101),
        ("detected_level", "string", 2),
        ("id", "string", 40_000),
        ("ip", "string", 40_000),
        ("note", "string", 20_000),
        ("rare", "boolean", 1),
        ("said", "string", 3),
        ("to", "string", 5000),
        ("took", "duration", 2),
        ("trace", "int", 1),
    ];
    assert_eq!(found.len(), expect.len());
    for (found, (name, kind, count)) in shown(&found).into_iter().zip(expect) {
        let error = if count < 1024 { 0 } else { count / 10 };
        assert!((found.0, found.1) == (name, kind) && found.2.abs_diff(count) <= error, "{found:?}");
    }
}

#[tokio::test]
async fn sketches_never_count_rows_that_the_query_does_not_see() {
    let worlds = worlds(json).await;
    for rows in [0..FLOAT, FLOAT + 1..ROWS, RARE..RARE + 2000] {
        compare(&worlds, &pb::SurveyTask { from_ns: time(rows.start), to_ns: time(rows.end), ..task(ALL, None) }).await;
    }
    compare(&worlds, &task("{app=\"a\"} != \"0.5\"", None)).await;
    for world in [&worlds.folded, &worlds.in_memory] {
        world.delete(ALL, time(FLOAT), time(FLOAT));
    }
    compare(&worlds, &task(ALL, None)).await;
}

#[tokio::test]
async fn values_are_listed_from_the_columns_that_heads_do_not_list() {
    let worlds = worlds(json).await;
    for name in ["bytes", "said", "detected_level"] {
        compare(&worlds, &task(ALL, Some(name))).await;
    }
}

#[tokio::test]
async fn keys_that_are_several_fields_are_read_from_their_columns() {
    let worlds = worlds(ambiguous).await;
    for query in [ALL, "{app=\"b\"}", "{app=~\"a|d\"}"] {
        compare(&worlds, &task(query, None)).await;
    }
}

#[tokio::test]
async fn backslashes_are_read_as_parsers_read_them() {
    let worlds = worlds(backslashes).await;
    for name in [None, Some("dir"), Some("user"), Some("both"), Some("said")] {
        compare(&worlds, &task(ALL, name)).await;
    }
}

#[tokio::test]
async fn a_search_stops_reading_only_the_fields_with_many_values() {
    let world = World::new(&Vec::from_iter((0..ROWS).map(|i| (json(i), vec![Location::Folded])))).await;
    let whole = task("{app=\"a\"} |= \"bytes\"", None);
    let (expect, _) = survey(&world, &whole).await;
    let (found, _) = survey(&world, &pb::SurveyTask { bytes_max: 32 << 20, ..whole }).await;
    assert_eq!((expect.sampled, found.sampled, found.fields.len()), (false, true, expect.fields.len()));
    for (found, (name, kind, count)) in shown(&found.fields).into_iter().zip(shown(&expect.fields)) {
        let counts = if ["at", "id", "ip", "to"].contains(&name) { 1024..=count * 9 / 10 } else { count..=count };
        assert!((found.0, found.1) == (name, kind) && counts.contains(&found.2), "{found:?}");
    }
}
