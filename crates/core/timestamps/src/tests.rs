//! Tables of values and lines. Expected times are milliseconds after 2023-11-14T22:13:20Z.

use jiff::tz::{TimeZone, offset};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use skald_model::Timestamp;

use super::*;

const NOW: Timestamp = Timestamp::from_secs(1_704_412_800);
const ZONE: TimeZone = TimeZone::fixed(offset(1));

fn millis(time: Timestamp) -> i64 {
    time.as_millis() - 1_700_000_000_000
}

#[test]
fn exact_times() {
    const SECOND: i64 = 1_700_000_000_000_000_000;
    for (text, expect) in [
        ("2023-11-14T22:13:20Z", Some(SECOND)),
        ("2023-11-14 23:13:20.000000007+01:00", Some(SECOND + 7)),
        ("1700000000", Some(SECOND)),
        ("1700000000.25", Some(SECOND + 250_000_000)),
        ("1700000000123", Some(SECOND + 123_000_000)),
        ("1700000000000123", Some(SECOND + 123_000)),
        ("1700000000000000123.9", Some(SECOND + 123)),
        ("2023-11-14T22:13:20", None),
        ("9999-01-01T00:00:00Z", None),
        ("9999999999", None),
        ("0.003", None),
        ("-1700000000", None),
        ("", None),
    ] {
        assert_eq!(exact(text), expect.map(Timestamp), "{text}");
    }
}

#[test]
fn values() {
    for (text, expect) in [
        ("1700000000.25", Some(250)),
        ("1.700000000125E9", Some(125)),
        ("1.7e+12", Some(0)),
        ("2023-11-14 23:13:20,123", Some(123)),
        ("2023-11-14T23:13", Some(-20_000)),
        ("2023-11-14 22:13:20 UTC", Some(0)),
        ("2023-11-14 22:13:20.406 Z", Some(406)),
        ("2023-11-14 17:13:20.5 EST", Some(500)),
        ("2023-11-14 22:13:20 WET", Some(0)),
        ("2023-11-14 17:13:20 America/New_York", Some(0)),
        ("2023-11-15 06:13:20.001 +0800 CST", Some(1)),
        ("2023-11-14 23:13:20 +01:00", Some(0)),
        ("[14/Nov/2023:17:13:20 -0500]", Some(0)),
        ("Tue, 14 Nov 2023 22:13:20 GMT", Some(0)),
        ("Tue Nov 14 14:13:20 PST 2023", Some(0)),
        ("Tue Nov 14 2023 23:13:20 GMT+0100 (Central European Standard Time)", Some(0)),
        ("November 14, 2023, 11:13:20 PM", Some(0)),
        ("2023-11-14 16:13:20 CST", None),
        ("2023-11-14 16:13:20 Europe/Nowhere", None),
        ("2023-11-14 16:13:20 or later", None),
        ("2023-11-14", None),
        ("2023-02-30 10:00:00", None),
        ("11/12/2023 10:00:00", None),
        ("23:13:20", None),
        ("1.5e3", None),
    ] {
        assert_eq!(of_value(text, Some(&ZONE), NOW).map(millis), expect, "{text}");
    }
    assert_eq!(of_value("2023-11-14 23:13:20", None, NOW), None);
    assert_eq!(of_value("2023-11-14 23:13:20 CET", None, NOW).map(millis), Some(0));
}

#[test]
fn lines() {
    for (line, expect) in [
        ("1:M 14 Nov 2023 23:13:20.123 * Ready", Some(123)),
        ("I1114 23:13:20.250000       1 main.go:7] up", Some(250)),
        ("E20231114 23:13:20.250000 7 main.cc:7] down", Some(250)),
        ("14-Nov-2023 23:13:20.007 INFO [main] up", Some(7)),
        ("Nov 14, 2023 11:13:20 PM org.shop.Main run", Some(0)),
        ("Nov 15, 2023 12:13:20\u{202f}AM org.shop.Main run", Some(3_600_000)),
        ("[15-Nov-2023 07:13:20 Asia/Tokyo] PHP Warning", Some(0)),
        (r#"[14/Nov/2023 23:13:20] "GET / HTTP/1.1" 200"#, Some(0)),
        ("[GIN] 2023/11/14 - 23:13:20 | 200 |", Some(0)),
        ("2023.11.14 23:13:20.001000 [ 7 ] {} <Debug>", Some(1)),
        ("14.11.2023 23:13:20 up", Some(0)),
        ("2023-11-14 14:13:20.002 PST [7] LOG: up", Some(2)),
        ("2023-11-14 16:13:20 CST [7] LOG: up", Some(-7 * 3_600_000)),
        ("1700000000.123    7 10.0.0.1 TCP_MISS/200", Some(123)),
        ("type=SYSCALL msg=audit(1700000000.123:45): arch=c", Some(123)),
        ("2023-11-14 23:13:20 CAT scan done", Some(0)),
        ("2023-11-14 23:13:20 ESTABLISHED", Some(0)),
        ("info [2023-11-14 22:13:20.406 Z] up", Some(406)),
        ("2023-11-14 22:13:20 Z INFO up", Some(0)),
        ("2023-11-14 22:13:20 Z: up", Some(0)),
        ("2023-11-14 23:13:20 Zone 7 is armed", Some(0)),
        ("2023-11-14 23:13:20 Z-Wave is up", Some(0)),
        (r"2023-11-14 23:13:20 Z:\logs is full", Some(0)),
        ("2023-11-14 23:13:20 -1 retries", Some(0)),
        ("2023-11-14 23:13:20 -12345 left", Some(0)),
        ("Nov 14 23:13:20 2048 bytes", Some(0)),
        ("order 1700000000.5 paid", None),
        ("01/02/2023 23:13:20 up", None),
    ] {
        assert_eq!(in_line(line).find_map(|time| time.resolve_past(&ZONE, NOW)).map(millis), expect, "{line}");
    }
}

#[test]
fn the_first_readable_field_counts() {
    let cases: [(&[(&str, &str)], Option<(&str, i64)>); 4] = [
        (&[("date", "1700000001"), ("time", "12ms"), ("ts", "1700000002")], Some(("ts", 2000))),
        (&[("__REALTIME_TIMESTAMP", "1700000000007000")], Some(("__REALTIME_TIMESTAMP", 7))),
        (
            &[("instant.epochSecond", "1700000000"), ("instant.nanoOfSecond", "5000000")],
            Some(("instant.epochSecond", 5)),
        ),
        (&[("instant.nanoOfSecond", "1700000000")], None),
    ];
    for (record, expect) in cases {
        let value_of = |field: usize| record.iter().find(|(name, _)| *name == FIELDS[field]).map(|(_, value)| *value);
        let found = in_fields(value_of, |_, text| exact(text));
        assert_eq!(found.map(|(field, time)| (FIELDS[field], millis(time))), expect, "{record:?}");
    }
}

/// Parts of timestamps, separated by `~`.
const PARTS: &str = "2023-11-14~9999-12-31~0000.1.1~31 Dec 2199~Feb 29~I1231~ ~T~23:59:60~12:00:00~.5~ PM~+99:99~-25:59~Z~ GMT~ \
                     Etc/~ 2026~9999999999~9.9e18~Sun~,~[~]~ä";

proptest! {
    #![proptest_config(ProptestConfig { cases: 5000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_value_with_a_written_time_means_the_same_in_a_line(
        parts in prop::collection::vec(select(PARTS.split('~').collect::<Vec<_>>()), 0..7),
    ) {
        let text = parts.concat();
        let (of_value, of_line) = (of_value(&text, Some(&ZONE), NOW), in_line(&text).next());
        if let Some((value, line)) = of_value.zip(of_line.and_then(|time| time.resolve_past(&ZONE, NOW))) {
            prop_assert_eq!(value, line, "{}", text);
        }
    }
}
