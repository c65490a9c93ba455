//! Lines of JSON among lines of text.

use proptest::{prelude::*, sample::select, test_runner::RngSeed};

use super::{Folder, Read};
use crate::{Assumption, EntryOptions, Reader};

/// 2026-03-20T15:04:00Z
const START: i64 = 1_774_019_040;

/// `~` stands for the second.
const HEADERS: [&str; 4] = [
    "2026-03-20 15:04:~ ERROR the bank answered:",
    "[2026-03-20T15:04:~Z] request",
    "ERROR 2026-03-20 15:04:~,120 shop.Pay - got",
    "Mar 20 15:04:~ web shop[7]: response",
];

const BODIES: [&str; 11] = [
    r#"{"code":"DOWN"}"#,
    r#"{"code":"DOWN","timestamp":"2026-03-20T13:00:00Z"}"#,
    r#"{"timestamp":"2026-03-20T13:00:00Z","battery_level":3,"status":"error"}"#,
    r#"{ "time": 1774010000, "user": { "level": "gold" } }"#,
    r#"{"level":"debug","name":"a setting"}"#,
    r#"{"timestamp":"2026-03-20T13:00:00Z","text":"cut of"#,
    r#"{"ts":1774010000} (7 bytes)"#,
    r#"[{"timestamp":"2026-03-20T13:00:00Z"}]"#,
    r#"[{"id":1},{"id":2}]"#,
    "{\n  \"timestamp\": \"2026-03-20T13:00:00Z\"\n}",
    r#"{"e":"trade","time":"2026-03-20T13:00:00Z","s":"BTCUSDT"}"#,
];

const TRACES: [&str; 4] = [
    "",
    "\n\tat shop.Pay.run(Pay.java:7)",
    "\njava.io.IOException: no\n\tat a.B.c(B.java:1)\nCaused by: x",
    "\nTraceback (most recent call last):\n  File \"a.py\"\nshop.Refused: no",
];

const RECORDS: [&str; 7] = [
    r#"{"time":"2026-03-20T15:04:~Z","fields":{"level":"error"}}"#,
    r#"{"time":"2026-03-20T15:04:~Z","record":{"level":{"name":"ERROR"}}}"#,
    r#"{"time":"2026-03-20T15:04:~Z","level":"info"}"#,
    r#"{"level":30,"time":"2026-03-20T15:04:~Z"}"#,
    r#"{"@t":"2026-03-20T15:04:~Z","@l":"Warning"}"#,
    r#"{"@timestamp":"2026-03-20T15:04:~Z","log":{"level":"warn"}}"#,
    r#"{"asctime":"2026-03-20 15:04:~","levelname":"INFO"}"#,
];

/// Gives each entry the second of its index.
fn numbered(entries: impl IntoIterator<Item = String>) -> Vec<String> {
    entries.into_iter().enumerate().map(|(second, entry)| entry.replace('~', &format!("{second:02}"))).collect()
}

fn read(entries: &[String]) -> Read {
    Folder::of(&[("a", entries.join("\n"))]).read("")
}

fn seconds(read: &Read) -> Vec<i64> {
    read.entries.iter().map(|(_, entry)| entry.timestamp / 1_000_000_000 - START).collect()
}

fn joined_line(read: &Read) -> Option<u64> {
    read.assumptions.iter().find_map(|it| if let Assumption::JoinedLine(line) = it { Some(*line) } else { None })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_body_and_its_trace_stay_with_their_record(
        header in select(&HEADERS[..]),
        bodies in prop::collection::vec(prop::option::of((select(&BODIES[..]), select(&TRACES[..]))), 1..20),
        record in prop::option::of(select(&RECORDS[..])),
    ) {
        let with_body = |body: &Option<(&str, &str)>| match body {
            Some((body, trace)) => format!("{header}\n{body}{trace}"),
            None => header.to_owned(),
        };
        let start = [header].into_iter().chain(record).map(str::to_owned);
        let entries = numbered(start.chain(bodies.iter().map(with_body)));
        let read = read(&entries);
        prop_assert_eq!(read.texts(), entries.clone());
        prop_assert_eq!(seconds(&read), Vec::from_iter(0..entries.len() as i64));
    }

    #[test]
    fn records_of_json_stay_records_among_a_few_lines_of_text(
        header in select(&HEADERS[..]),
        record in prop_oneof![select(&RECORDS[..]), Just(r#"{"time":"2026-03-20T15:04:~Z","path":"/"}"#)],
        runs in prop::collection::vec(2..9usize, 1..5),
    ) {
        let run = |length: &usize| [vec![header.to_owned()], vec![record.to_owned(); *length]].concat();
        let entries = numbered(runs.iter().flat_map(run));
        let read = read(&entries);
        prop_assert_eq!(read.texts(), entries.clone());
        prop_assert_eq!(seconds(&read), Vec::from_iter(0..entries.len() as i64));
    }
}

#[test]
fn records_without_times_stay_records_after_a_banner() {
    for prefix in ["", "web  | "] {
        let entries = numbered([HEADERS[0], BODIES[4], BODIES[4]].map(|line| format!("{prefix}{line}")));
        assert_eq!(read(&entries).texts(), entries);
    }
}

#[test]
fn a_record_may_have_its_time_in_any_field() {
    let entries =
        numbered([HEADERS[0], r#"{"logged":"2026-03-20T15:04:~Z","level":"info"}"#, HEADERS[0]].map(str::to_owned));
    assert_eq!(read(&entries).texts(), entries);
}

#[test]
fn a_level_and_a_message_make_a_record() {
    for record in [
        r#"{"level":"error","message":"db down"}"#,
        r#"{"time":"2026-03-20T15:04:~Z","level":"error","msg":"cut of"#,
        r#"{"time":"2026-03-20T15:04:~Z","level":"error","msg":"m"} (7 bytes)"#,
    ] {
        let entries = numbered([HEADERS[0], HEADERS[0], record, HEADERS[0]].map(str::to_owned));
        assert_eq!(read(&entries).texts(), entries);
    }
}

#[test]
fn a_log_that_goes_on_in_json_keeps_its_records() {
    for record in [r#"{"time":"2026-03-20T15:04:~Z","status":200}"#, r#"{"level":"error","code":7}"#] {
        let lines = numbered([[HEADERS[0]; 4], [record; 4]].concat().into_iter().map(str::to_owned));
        let read = read(&lines);
        // The first one cannot be told from a body.
        assert_eq!(
            (&read.texts()[4..], joined_line(&read)),
            (&Vec::from_iter(lines[5..].iter().map(|line| &**line))[..], Some(5))
        );
    }
}

#[test]
fn a_body_with_a_message_that_names_a_level_gets_a_note() {
    let entries =
        numbered([format!("{}\n{}", HEADERS[0], r#"{"status":"error","message":"m"}"#), HEADERS[0].to_owned()]);
    let read = read(&entries);
    assert_eq!((read.texts().len(), joined_line(&read)), (2, Some(2)));
}

#[test]
fn a_body_stays_within_its_container() {
    let (header, body) = (HEADERS[0], BODIES[1]);
    let entries = numbered([
        format!("web | {header}\nweb | {body}\nweb | \tat a"),
        format!("web | {header}"),
        format!("db  | {}", BODIES[0]),
    ]);
    assert_eq!(read(&entries).texts(), entries);
}

#[test]
fn only_a_body_that_may_be_the_next_record_gets_a_note() {
    for (time, expected) in [("13:00:00", None), ("15:04:00", None), ("15:04:01", Some(2)), ("23:00:00", None)] {
        let entries = numbered([format!("{}\n{{\"time\":\"2026-03-20T{time}Z\"}}", HEADERS[0]), HEADERS[0].to_owned()]);
        let read = read(&entries);
        assert_eq!((read.texts().len(), joined_line(&read)), (2, expected), "{time}");
    }
}

#[test]
fn multiline_joins_a_body_and_firstline_overrules() {
    let entries = numbered([format!("{}\n{}{}", HEADERS[0], BODIES[1], TRACES[1]), HEADERS[0].to_owned()]);
    let folder = Folder::of(&[("a", entries.join("\n"))]);
    let options = EntryOptions { parse_time: true, multiline: true, ..EntryOptions::default() };
    let read = folder.read_with(Reader { options, keeps_named_text: true, ..Reader::default() }, "a", &[]);
    assert_eq!(read.texts(), entries);
    let options = EntryOptions { firstline: Some(r"^[\d{]".parse().unwrap()), ..EntryOptions::default() };
    assert_eq!(seconds(&folder.read_with(Reader { options, ..Reader::default() }, "a", &[])), [0, -7440, 1]);
}

#[test]
fn a_record_waits_for_the_body_that_is_being_written() {
    let entries = numbered([HEADERS[0], HEADERS[0], r#"{"code":"DO"#].map(str::to_owned));
    let folder = Folder::of(&[("a", entries.join("\n"))]);
    let _writer = std::fs::File::options().append(true).open(folder.0.path().join("a")).unwrap();
    assert_eq!(folder.read("").texts(), entries[..1]);
}
