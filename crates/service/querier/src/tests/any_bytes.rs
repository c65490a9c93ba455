//! Lines and metadata with arbitrary bytes. Queries over memory, flushed and folded objects must agree with row-by-row
//! evaluation.

use skald_logql::{Pipeline, parse_log_selector};
use skald_logql_engine::LogEntries;
use skald_model::Timestamp;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    fakes::{Location, Row, SECOND, WINDOW, World, row, to_rows},
    log_task, mixed_locations,
};

/// Pieces of lines: words, parts of characters, other encodings, binary.
const PIECES: [&[u8]; 28] = [
    b"WARN ",
    b" stopped ",
    b"J\xf6rg",
    "J\u{f6}rg".as_bytes(),
    b"user=",
    b" code=",
    b"17 ",
    b"404 ",
    b"\xe2\x82",
    b"\xac",
    b"\xff\xfe",
    b"\0\x01\x02",
    "\u{fffd}".as_bytes(),
    "\u{212a}elvin".as_bytes(),
    b"kelvin ",
    b" /s\xe3o/",
    b"{\"user\":\"",
    b"\"}",
    b"\\u00f6",
    b"\n",
    b"\t\xa0",
    b"10.1.2.3 ",
    b"\x1b[31m",
    b"\x1b[0m",
    b"3f2a9c0d-77e1-4b53-9a0e-5d1c2b3a4f60",
    b"deadbeef\xdeadbeef",
    b"= ",
    b"stra\xdfe",
];

/// Line prefixes that parsers can extract fields from.
const BEGINNINGS: [&[u8]; 6] =
    [b"", b"", b"", b"{\"user\":\"J\xf6rg\",\"n\":1} ", b"user=J\xf6rg code=404 ", b"10.1.2.3 user=\xff code=7 "];

/// Stages that each keep some rows, but not all.
const STAGES: [&str; 34] = [
    r#"|= "stopped""#,
    r#"|= "Jörg""#,
    r#"|= "J\xf6rg""#,
    r#"!= "user=""#,
    r#"|= "kelvin" or "404""#,
    r#"|~ "WARN.*stopped""#,
    r#"!~ "WARN.*stopped""#,
    r#"|~ "(?i)warn.+STOPPED""#,
    r#"|~ "(?i)KELVIN""#,
    r#"|~ "J.rg""#,
    r#"|~ "J[^/]rg.*J.rg""#,
    r#"|~ "/s\\So/""#,
    r#"|~ "user=\\S+ ""#,
    r#"|~ "\\x{fffd}rg""#,
    r#"|~ "stra[ß\\x{fffd}]e|straße""#,
    r#"|~ "€""#,
    r#"|~ "^.{40,60}$""#,
    r#"|~ "deadbeef.adbeef""#,
    r#"|> "<_>user=<_>stopped<_>""#,
    r#"!> "<_>J<_>rg<_>""#,
    r#"|= ip("10.1.0.0/16")"#,
    r#"| regexp "user=(?P<user>\\S+)" | user=~"J.rg.*""#,
    r#"| regexp "code=(?P<code>.[^ ]*) " | code!="" | code!~"[0-9]+""#,
    r#"| pattern "<_>user=<user> <_>" | user=~".*J.rg.*""#,
    r#"| json | user=~".*rg.*""#,
    r#"| json | user="J rg""#,
    r#"| logfmt | user=~"J.rg.*""#,
    r#"| logfmt | code > 100"#,
    r#"| decolorize |~ "J.rg""#,
    r#"| line_format "{{ regexReplaceAll \"J.rg\" __line__ \"found\" }}" |= "found""#,
    r#"| label_format who="{{ __line__ | count \"J.rg\" }}" | who > 1"#,
    r#"| note=~"n.te""#,
    r#"| note!~"n.te""#,
    r#"| note="plain""#,
];

/// Returns a deterministic generator of pseudo-random numbers below a bound.
fn numbers() -> impl FnMut(usize) -> usize {
    let mut state = 0x9e37_79b9_7f4a_7c15u64;
    move |bound| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state >> 33) as usize % bound
    }
}

/// Rows with distinct timestamps. Some lines fill a page, which makes text filters worth reading.
fn rows() -> Vec<Row> {
    let mut below = numbers();
    let mut one = |i: usize| {
        let mut line = BEGINNINGS[below(BEGINNINGS.len())].to_vec();
        for _ in 0..below(14) {
            line.extend_from_slice(PIECES[below(PIECES.len())]);
        }
        if i.is_multiple_of(5) {
            line = line.repeat(200);
        }
        let notes: [&[u8]; 4] = [b"", b"n\xf6te", b"plain", b"\xff"];
        Row {
            line,
            note: notes[below(notes.len())].into(),
            ..row(["a", "b"][i % 2], WINDOW + i as i64 * SECOND, i as u64, "")
        }
    };
    (0..300).map(&mut one).collect()
}

/// Returns the timestamps of the rows that match `query`, evaluated one at a time.
fn kept(query: &str, rows: &[Row]) -> Vec<i64> {
    let log = parse_log_selector(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    let mut pipeline = Pipeline::compile(&log, Timestamp(0)).unwrap();
    let mut selected = Vec::new();
    let mut keeps = |row: &&Row| {
        pipeline.select(&to_rows([*row]), &mut selected).unwrap();
        !selected.is_empty()
    };
    rows.iter().filter(&mut keeps).map(|row| row.time).collect()
}

#[tokio::test]
async fn queries_find_any_bytes_wherever_they_are() {
    let rows = rows();
    let locations: [fn(usize) -> Vec<Location>; 4] =
        [|_| vec![Location::Memory(0)], |_| vec![Location::Flushed(0)], |_| vec![Location::Folded], mixed_locations];
    let cases = STAGES.map(|stages| {
        let query = format!("{{app=~\".+\"}} {stages}");
        let expect = kept(&query, &rows);
        assert!(!expect.is_empty() && expect.len() < rows.len(), "{stages} keeps {} rows", expect.len());
        (query, expect)
    });
    let mut skipped = 0;
    for location in locations {
        let stored: Vec<_> = rows.iter().enumerate().map(|(i, row)| (row.clone(), location(i))).collect();
        let world = World::new(&stored).await;
        for (query, expect) in &cases {
            let task = pb::LogTask { query: query.clone(), ..log_task(false, 5_000) };
            let outcome = world.outcome(Task::Log(task)).await;
            let Some(Outcome::Log(answer)) = outcome.outcome else { panic!("{query}: {:?}", outcome.outcome) };
            let entries = LogEntries::decode(&answer.entries).unwrap();
            let mut found: Vec<i64> = entries.iter().map(|entry| entry.timestamp().0).collect();
            found.sort_unstable();
            assert_eq!(found, *expect, "{query} with rows in {:?}", location(0));
            skipped += outcome.stats.unwrap().pages_skipped_by_text;
        }
    }
    assert!(skipped > 0, "no text filter was asked");
}
