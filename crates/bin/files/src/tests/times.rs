//! The times and the records of files.

use super::{Folder, Read};
use crate::{Assumption, EntryOptions, Reader};

fn read(name: &str, text: &str, options: EntryOptions) -> Read {
    Folder::of(&[(name, text)]).read_with(Reader { options, ..Reader::default() }, "", &[])
}

fn times(read: &Read, format: &str) -> String {
    let show = |nanos: i64| jiff::Timestamp::from_nanosecond(nanos.into()).unwrap().strftime(format).to_string();
    Vec::from_iter(read.entries.iter().map(|(_, entry)| show(entry.timestamp))).join(" ")
}

#[test]
fn one_instant_in_many_formats() {
    for line in [
        "2026-03-20 03:04:05 pm up",
        "2026-03-20 오후 3:04:05 up",
        "2026. 3. 20. 오후 3:04:05 up",
        "2026年3月20日 15時04分05秒 up",
        "3월 20, 2026 3:04:05 오후 org.shop.Pool start",
        "Mar 20, 2026 @ 15:04:05.000 up",
        "March 20th 2026, 15:04:05 up",
        "3/20/2026 3:04:05 PM up",
        "[20/03/2026 16:04:05 +0100] up",
        "26/03/20 15:04:05 INFO up",
        "Mar-20-26 15:04:05 up",
        "[20/mar./2026:16:04:05 +0100] up",
        "2026-03-20\u{a0}15:04:05 up",
        "20-Mar-26 15:04:05 up",
        "mar 20, 2026 3:04:05 P.\u{a0}M. org.shop.Pool start",
        "mars 20, 2026 3:04:05 EM org.shop.Pool start",
        "2026-03-20 15:04:05.406 Z up",
        "2026-03-20 08:04:05:914-0700\t1\tup",
        "[3/20/26 8:04:05:914 PDT] 00000031 Host I up",
        r#"{"id":7,"Seen (GMT+9)":"2026-03-21 00:04:05"}"#,
        r#"{"id":7,"Seen (GMT+9)":"2026-03-20T16:04:05+01:00"}"#,
        "03-20 15:04:05.811  1702 D up",
        "260320 150405 148 INFO up",
        "20260320T150405Z up",
        "7:M 20 Mar 15:04:05.457 * up",
        "mars 20 15:04:05 web up",
        "15:04:05 20.03.2026 up",
        "web-1  | I0320 15:04:05.000000 1 main.go:7] up",
        "\x1b[32mMar 20 \x1b[33m15:04:05\x1b[0m up",
        "1774019045123 up",
        "@4000000069bd61ef00000000 up",
        "date=2026-03-20 time=15:04:05 up",
        "due=2020-01-01T00:00:00Z ts=1774019045 up",
        "a.log.2020-01-01_00:00:00 2026-03-20 15:04:05 up",
        &format!("{} bucket [20/Mar/2026:15:04:05 +0000] up", "7f".repeat(50)),
        r#"{"id":1500000000,"expires":"2020-01-01T00:00:00Z","event":{"seen_at":1774019045}}"#,
        r#"{"날짜":"2026-03-20","시각":"15:04:05"}"#,
        r#"{"instant":{"epochSecond":1774019045,"nanoOfSecond":5}}"#,
    ] {
        assert_eq!(times(&read("a", line, EntryOptions::default()), "%F %T"), "2026-03-20 15:04:05", "{line}");
    }
}

#[test]
fn the_sample_decides_and_the_rest_follows() {
    use Assumption::{Date, FewTimes, IgnoredTime, JoinedLine, NoTimes, Order, Position, Year, Zone};
    let date = |text: &str| Date(text.parse().unwrap());
    // `~` is a time of day and a message. The files were changed on 2026-06-15.
    for (name, text, expected, assumed) in [
        ("a", "01/02/2026~13/02/2026~", "26-02-01 26-02-13", vec![]),
        ("a", "01/02/2026~01/03/2026~", "26-01-02 26-01-03", vec![Order("month/day/year")]),
        ("a", "Dec 31~Jan  1~Dec 31~Jan  1~", "25-12-31 26-01-01 25-12-31 26-01-01", vec![Year(2025)]),
        ("a", "May  1~Sep  1~Jan  1~May  1~", "25-05-01 25-09-01 26-01-01 26-05-01", vec![Year(2025)]),
        ("a", "Feb 28~Feb 29~", "24-02-28 24-02-29", vec![Year(2024)]),
        ("a-20220102", "Dec 31~Jan  1~", "21-12-31 22-01-01", vec![]),
        ("a", "23:59:00 a\n00:01:00 b\n", "26-06-14 26-06-15", vec![date("2026-06-14")]),
        ("a.log-20260616", "11:00:00 a\n12:00:00 b\n", "26-06-15 26-06-15", vec![date("2026-06-15")]),
        ("a-2024-05-06.log", "23:59:00 a\n00:01:00 b\n", "24-05-06 24-05-07", vec![]),
        ("a", "up\nvalid since 2020-01-01~down\n", "26-06-15 26-06-15 26-06-15", vec![NoTimes]),
        ("a", "2026-01-01~WHERE a > '2026-01-01~2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "[2026-01-01~2020-01-01~[2026-01-01~", "26-01-01 26-01-01", vec![JoinedLine(2)]),
        ("a", "2026-01-01~02-Jan-2026~::1 - - [03/Jan/2026~", "26-01-01 26-01-02 26-01-03", vec![]),
        ("a", "INFO 2026-01-01~| 7 | 8 | 2020-01-01~INFO 2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "1774019045 a\n1774019045 b\n1774019045 due (2020-01-01~", "26-03-20 26-03-20 26-03-20", vec![]),
        ("a", "up\nthe start date is 2020-01-01~down\n", "26-06-15 26-06-15 26-06-15", vec![NoTimes]),
        ("a", "# Time: 2026-01-01~# User: a\nSELECT 1;\n# User: b\nSELECT 2;\n", "26-01-01 26-01-01", vec![]),
        (
            "a",
            "start\nbuild: 3.9 (default, 2021-02-28~2026-01-01~2026-01-02~",
            "26-01-01 26-01-01 26-01-01 26-01-02",
            vec![],
        ),
        ("a", "[debug] 2026-01-01~[error] no time\nmore\n[debug] 2026-01-02~", "26-01-01 26-01-01 26-01-02", vec![]),
        (
            "a",
            "INFO:web 2026-01-01~WARNING:web:a\n INFO b\nINFO:web 2026-01-02~INFO:web 2026-01-02~",
            "26-01-01 26-01-01 26-01-01 26-01-02 26-01-02",
            vec![],
        ),
        (
            "a",
            "warning 2026-01-01~  error 2026-01-02~   info 2026-01-03~warning 2026-01-04~",
            "26-01-01 26-01-02 26-01-03 26-01-04",
            vec![],
        ),
        ("a", "[2026-01-01~  [10:00:01] other\n[2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "[2026-01-01~[10:00:01] other\n[2026-01-02~", "26-01-01 26-01-02", vec![JoinedLine(2)]),
        ("a", "2026-01-01~SEVERE: no stock\n2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "2026-01-01 10:00:00 INFO a\nWARNING: b\n2026-01-02~", "26-01-01 26-01-02", vec![JoinedLine(2)]),
        ("a", &*format!("2026-01-01~{}", "  2026-01-01~".repeat(30)), "26-01-01", vec![JoinedLine(21)]),
        (
            "a",
            "2026-01-01~2026-01-01~web app[3]: 2026-01-01 10:00:01 ERROR x\n",
            "26-01-01 26-01-01",
            vec![JoinedLine(3)],
        ),
        (
            "a",
            &*format!("{}{}", "2026-01-01~".repeat(21), "web app[3]: 2026-01-01~".repeat(20)),
            &*["26-01-01"; 21].join(" "),
            vec![JoinedLine(41)],
        ),
        ("a", "web up 2026-01-01~web up 2026-01-02~web up 2026-01-03~", "26-01-01 26-01-02 26-01-03", vec![]),
        (
            "a",
            "born on 2026-01-02~born on 2026-01-01~born on 2026-01-03~",
            "26-01-02 26-01-01 26-01-03",
            vec![Position("2026-01-02 10:00:00".into())],
        ),
        ("a", "{\"seen\":\"2026-01-01T10:00:00Z\"}\n", "26-01-01", vec![]),
        (
            "a",
            "{\"seen\":\"2026-01-01T10:00:00Z\",\"paid\":\"2026-01-02T10:00:00Z\"}\n",
            "26-01-01",
            vec![Position("field seen".into())],
        ),
        (
            "a",
            "{\"ts\":1774019045}\n{\"seen\":\"2026-03-21T10:00:00Z\"}\n",
            "26-03-20 26-03-20",
            vec![IgnoredTime("line 2".into())],
        ),
        ("a", "2026-01-01~\tat a.B.c\n\nfailed to start\n2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "2026-01-01~a.BError: no\n\tat a.B.c\n\n2026-01-02~", "26-01-01 26-01-02", vec![]),
        ("a", "2026-01-02~{\"updated_at\":\"2026-01-01T10:00:00\"}\n2026-01-03~", "26-01-02 26-01-03", vec![]),
        ("a", "Build started at 2026-01-01~a\nb\nc\n", "26-01-01 26-01-01 26-01-01", vec![FewTimes]),
        ("a", "{\"ts\":1774019045}\n{\"ts\":1774019045,\"time\":1500000000}\n", "26-03-20 26-03-20", vec![]),
    ] {
        let mut read = read(name, &text.replace('~', " 10:00:00 up\n"), EntryOptions::default());
        read.assumptions.retain(|assumption| *assumption != Zone);
        assert_eq!((&*times(&read, "%y-%m-%d"), read.assumptions), (expected, assumed), "{text}");
    }
}

#[test]
fn a_time_further_within_a_line_starts_no_record() {
    for line in [
        "DETAIL:  Failing row contains (8, ~, null).",
        "Key (id, placed)=(8, ~) already exists.",
        "the heartbeat was last seen at [~]",
        "[8, ~]",
        "(8, ~),",
        "(~, 8),",
        r#""~",8"#,
        "- ~ order 8",
        "8,~,paid",
        "| 8 | ~ |",
        "| ~ | 8 |",
        "order=8 timestamp=~",
        r#""time": "~","#,
    ] {
        for quoted in ["2026-01-01 08:00:00+00", "2026-01-01 10:00:00", "2026-01-01T10:00:01Z", "2026-01-01 15:00:00"] {
            for head in ["2026-01-01T10:00:00Z ERROR", "[ERROR] [2026-01-01T10:00:00Z]"] {
                let record = format!("{head} not saved\n{}", line.replace('~', quoted));
                // These stand exactly where the records have their time.
                if head.starts_with('[') && line.ends_with("[~]") {
                    continue;
                }
                let read = read("a", &format!("{record}\n").repeat(3), EntryOptions::default());
                assert_eq!(read.texts(), [&*record; 3]);
                assert!(!read.assumptions.contains(&Assumption::Zone), "{record}");
            }
        }
    }
}

#[test]
fn the_records_of_another_program_keep_their_time() {
    for (line, count) in [
        (r#"::1 - - [01/Jan/2026:10:00:07 +0000] "GET / HTTP/1.1" 200"#, 1),
        ("INFO  [main] 2026-01-01 10:00:07 up", 1),
        ("[GIN] 2026/01/01 - 10:00:07 | 200 |", 1),
        ("level=info ts=2026-01-01T10:00:07Z msg=up", 1),
        ("7:M 01 Jan 2026 10:00:07.000 * up", 3),
    ] {
        let text = "2026-01-01 10:00:00 up\n".repeat(2) + &format!("{line}\n").repeat(count);
        let read = read("a", &text, EntryOptions::default());
        assert_eq!(times(&read, "%S"), format!("00 00{}", " 07".repeat(count)), "{line}");
    }
    // A single line of an unknown form is named, and the option settles it.
    let text = "2026-01-01 10:00:00Z up\n7:M 01 Jan 2026 10:00:07Z * up\n2026-01-01 10:00:09Z up\n";
    assert_eq!(read("a", text, EntryOptions::default()).assumptions, [Assumption::JoinedLine(2)]);
    let read = read("a", text, EntryOptions { firstline: "^[0-9]".parse().ok(), ..EntryOptions::default() });
    assert_eq!((&*times(&read, "%S"), &*read.assumptions), ("00 07 09", &[][..]));
}

#[test]
fn only_the_time_that_begins_a_record_needs_a_zone() {
    let options = EntryOptions { zone: jiff::tz::TimeZone::get("Asia/Seoul").ok(), ..EntryOptions::default() };
    for (text, expected, is_assumed) in [
        ("[2026-01-01T10:00:00+0000] [[\n  2026-01-01 10:00:00,250 up]]\n", "10", false),
        ("2026-01-01 10:00:00 Z up\n2026-01-01 11:00:00 Z INFO up\n", "10 11", false),
        ("{\"time\":\"2026-01-01 10:00:00.406 Z\"}\n", "10", false),
        ("2026-01-01 10:00:00 X: 1\n2026-01-01 10:00:01 Y: 1\n2026-01-01 10:00:02 Z: 1\n", "01 01 01", true),
        ("2026-01-01 10:00:00 X is homed\n2026-01-01 10:00:01 Z is homed\n2026-01-01 10:00:02 up\n", "01 01 01", true),
    ] {
        let read = read("a", text, options.clone());
        let assumed = Vec::from_iter(is_assumed.then_some(Assumption::Zone));
        assert_eq!((&*times(&read, "%H"), read.assumptions), (expected, assumed), "{text}");
    }
}

#[test]
fn options_settle_a_file_and_leave_the_others_alone() {
    let folder = Folder::of(&[
        ("a", "01/02/2026 3:00:00 PM a"),
        ("b", "2026-03-04 10:00:00 b"),
        ("c", "Dec 31 10:00:00 c\nJan  1 10:00:00 d"),
    ]);
    let held = folder.read("");
    assert_eq!(held.entries.len(), 3);
    assert!(held.notes[0].ends_with("--time-format '%m/%d/%Y %H:%M:%S' or '%d/%m/%Y %H:%M:%S'"), "{:?}", held.notes);
    let options =
        EntryOptions { time_format: Some("%d/%m/%Y %H:%M:%S".into()), year: Some(2019), ..EntryOptions::default() };
    let read = folder.read_with(Reader { options, ..Reader::default() }, "", &[]);
    assert_eq!(times(&read, "%FT%H"), "2026-02-01T15 2026-03-04T10 2019-12-31T10 2020-01-01T10");
}

#[test]
fn the_hour_that_comes_twice_keeps_its_order() {
    let options = EntryOptions { zone: jiff::tz::TimeZone::get("Europe/Berlin").ok(), ..EntryOptions::default() };
    for (clocks, expected) in [
        ("01:50 02:11 02:10 02:50 02:10 02:50 03:10", "23:50 00:11 00:10 00:50 01:10 01:50 02:10"),
        ("03:10 02:50 02:10 02:50 02:10 01:50", "02:10 01:50 01:10 00:50 00:10 23:50"),
    ] {
        for line in ["2025-10-26 ~:00 up\n", "{\"time\":\"2025-10-26 ~:00\"}\n"] {
            let text: String = clocks.split(' ').map(|clock| line.replace('~', clock)).collect();
            assert_eq!(times(&read("a", &text, options.clone()), "%H:%M"), expected, "{line}");
        }
    }
}
