//! A survey of columns finds the fields that the lines have, although their shapes hide some.

use skald_wire::pb::{self, survey_task::Question};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    sketches::{shown, survey, task},
};

const ALL: &str = "{app=~\".+\"}";
const ROWS: u64 = 4000;

/// Returns the line with a number, given a random one.
pub(super) type Generator = fn(u64, u64) -> String;

/// Returns a word without digits that differs between numbers.
fn word(number: u64) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'a')).collect()
}

/// Has keys in the query of a URL, and in a quoted phrase.
pub(super) fn request(i: u64, n: u64) -> String {
    let query = if i.is_multiple_of(97) { format!("?{}={}", word(i), n % 50) } else { String::new() };
    let agent = if i == 1234 { "bot kind=rare v1".to_owned() } else { format!("agent/{} (any)", n % 300) };
    format!(r#"10.0.{}.{} - - "GET /item{query} HTTP/1.1" 200 {} "{agent}""#, n % 256, n % 199, n % 9000)
}

/// Has keys in the rests of rare messages, and keys that vary in a frequent one.
pub(super) fn prose(i: u64, n: u64) -> String {
    match i % 3 {
        0 => format!("node-{} set {}={} at once", n % 7, word(n % 40), n % 500),
        _ if i.is_multiple_of(101) => format!("node-{} daemon says {} and {}={}ms", n % 7, word(n), word(i), n % 90),
        _ => format!("node-{} daemon says {}", n % 7, format!("{} ", word(n % 5000)).repeat(1 + (n % 9) as usize)),
    }
}

/// Has a long message with escapes, which is cut into slots.
pub(super) fn message(i: u64, n: u64) -> String {
    let text = format!(r#"request {} of \"user\" u{} was served from the cache in {} ms\n"#, n % 900, n % 3, i % 5);
    format!(r#"{{"log":"{text}","stream":"stdout","size":{}}}"#, n % 700)
}

/// Has JSON within a string.
pub(super) fn nested(i: u64, n: u64) -> String {
    format!(r#"{{"log":"{{\"level\":\"info\",\"took\":{},\"by\":\"u{}\"}}\n","size":{}}}"#, n % 90, i % 7, n % 700)
}

/// Has irregular objects and arrays.
pub(super) fn containers(i: u64, n: u64) -> String {
    let rare = if i.is_multiple_of(89) { word(i) } else { word(n % 23) };
    let list = vec!["1"; (n % 6) as usize].join(",");
    format!(r#"{{"id":{},"attr":{{"{}":{},"in":{{"{rare}":"x"}}}},"list":[{list}]}}"#, n % 800, word(n % 31), n % 40)
}

async fn world(location: Location, rows: impl Iterator<Item = Row>) -> World {
    PAGE_BYTES.set(64 << 10);
    World::new(&Vec::from_iter(rows.map(|row| (row, vec![location])))).await
}

fn row_of(app: &str, i: u64, line: Generator) -> Row {
    row(app, WINDOW + i as i64 * SECOND / 10, i, &line(i, xxh3_64(&i.to_le_bytes())))
}

fn names(outcome: &pb::SurveyOutcome) -> Vec<&str> {
    outcome.fields.iter().map(|field| &*field.name).collect()
}

#[tokio::test]
async fn columns_have_the_fields_of_the_lines() {
    let cases: [(Generator, &[&str]); 5] = [
        (request, &["kind"]),
        (prose, &["bab", "a"]),
        (message, &["log", "size"]),
        (nested, &["log"]),
        (containers, &["id", "attr_in_ij"]),
    ];
    for (line, listed) in cases {
        let rows = || (0..ROWS).map(|i| row_of("a", i, line));
        let lines = world(Location::Memory(0), rows()).await;
        let text = world(Location::Flushed(1), rows()).await;
        let columns = world(Location::Folded, rows()).await;
        for name in listed.iter().copied().map(Some).chain([None]) {
            // A list that is cut off would depend on the order in which the values are met.
            let fields = pb::FieldsRequest { name: name.map(str::to_owned), limit: ROWS, all: false, own_names: false };
            let uncut = pb::SurveyTask { question: Some(Question::Fields(fields)), ..task(ALL, None) };
            let expect = survey(&lines, &uncut).await.0.fields;
            let found = survey(&columns, &uncut).await.0.fields;
            assert!(!expect.is_empty(), "{name:?}");
            assert!(found == expect, "{name:?}: {:?} instead of {:?}", shown(&found), shown(&expect));
        }

        // This budget covers all pages, but not the parsing of all lines.
        let thinned = pb::SurveyTask { bytes_max: 1 << 20, ..task(ALL, None) };
        let (before, after) = (survey(&text, &thinned).await.0, survey(&columns, &thinned).await.0);
        let lost: Vec<&str> = names(&before).into_iter().filter(|name| !names(&after).contains(name)).collect();
        assert!(lost.is_empty(), "{lost:?}");
    }
}

/// Returns the row of one of 400 pods. Every tenth is selected, and has neighbours in each page that it lies in.
fn pod(i: u64) -> Row {
    let number = i / 100;
    let is_selected = number % 10 == 3;
    let line: Generator = match (number, i % 100) {
        (213, 50) => |_, _| "level=info rare=1".to_owned(),
        // Only the last of these pods is selected.
        (1 | 81 | 161 | 241 | 333, 7) => |_, _| "level=info shared=true".to_owned(),
        (122, 9) => |_, _| "level=info foreign=1".to_owned(),
        _ => |_, n| format!("level=info path=/items/{} took={}ms request={n:016x}", n % 900, n % 400),
    };
    let note = if i == 28_350 { b"x".to_vec() } else { Vec::new() };
    let labels = vec![("pod", format!("p-{number:03}")), ("team", is_selected.to_string())];
    Row { labels, note, ..row_of("a", i, line) }
}

#[tokio::test]
async fn pods_that_share_their_pages_have_only_their_own_fields() {
    let world = world(Location::Folded, (0..40_000).map(pod)).await;
    let whole = task("{team=\"true\"}", None);
    let (expect, _) = survey(&world, &whole).await;
    assert!(!expect.sampled);
    assert!(["rare", "shared", "note"].iter().all(|name| names(&expect).contains(name)));
    assert!(!names(&expect).contains(&"foreign"));

    let (found, _) = survey(&world, &pb::SurveyTask { bytes_max: 1 << 20, ..whole }).await;
    let types = |outcome| Vec::from_iter(shown(outcome).into_iter().map(|(name, kind, _)| (name, kind)));
    assert_eq!(types(&found.fields), types(&expect.fields));

    // Values are listed from all pages.
    let values = task("{team=\"true\"}", Some("took"));
    let small = pb::SurveyTask { bytes_max: 1 << 20, ..values.clone() };
    assert_eq!(survey(&world, &small).await.0.fields, survey(&world, &values).await.0.fields);
}
