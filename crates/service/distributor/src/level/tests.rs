//! Tables of lines and pairs with their levels.

use super::*;

fn names() -> Vec<String> {
    ["level", "severity", "lvl"].map(str::to_owned).to_vec()
}

#[test]
fn lines() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    let cases: &[(&str, &str)] = &[
        (r#"{"level":"warn","msg":"error"}"#, "warn"),
        (r#"{"msg":"level","log":{"LEVEL":"ERR"}}"#, "error"),
        (r#"{"a":{"b":{"level":"fatal"}}}"#, "fatal"),
        (r#"{"a":"x\"level\":\"info\"","severity":"Information"}"#, "info"),
        (r#"{"level":null,"msg":"x"}"#, "unknown"),
        (r#"{"msg":"an error occurred"}"#, "error"),
        ("ts=1 level=dbg msg=\"error\"", "debug"),
        ("ts=1 lvl=\"WARNING\" msg=x", "warn"),
        ("level=", "unknown"),
        ("2024-01-01 ERROR failed, then info", "error"),
        ("[info] fine, no error", "info"),
        ("terrors and informational", "unknown"),
        ("", "unknown"),
        ("plain text", "unknown"),
    ];
    for (line, level) in cases {
        assert_eq!(detector.of_line(line.as_bytes()), *level, "{line}");
    }
}

/// Level formats other than plain words.
#[test]
fn dialects() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    let cases: &[(&str, &str)] = &[
        // klog, MongoDB, Celery
        ("E0301 12:00:00.123456       1 watch.go:7] no info", "error"),
        ("2026-03-01T12:00:00.1Z stderr F I0301 12:00:00.123456 1 a.go:7] \"retry\" err=\"x\"", "info"),
        (r#"{"log":"W20260301 12:00:00.123456 1 a.cc:7] slow\n"}"#, "warn"),
        ("E0301 is the code", "unknown"),
        (r#"{"t":{"$date":"2026-03-01T12:00:00.123+00:00"},"s":"D2", "attr":{"error":"x"}}"#, "debug"),
        (r#"{"s":"E"}"#, "unknown"),
        ("[2026-03-01 12:00:00,123: WARNING/ForkPoolWorker-1] no error", "warn"),
        // pino, bunyan
        (r#"{"level":40,"time":1700000000000,"msg":"no error"}"#, "warn"),
        (r#"{"name":"api","pid":7,"level":60,"msg":"x"}"#, "fatal"),
        (r#"{"level":"20","msg":"x"}"#, "debug"),
        (r#"{"level":1700,"msg":"x","severity":"info"}"#, "info"),
        // syslog: numeric fields, priorities and names
        (r#"{"version":"1.1","short_message":"x","level":3}"#, "error"),
        (r#"{"PRIORITY":"4","MESSAGE":"x"}"#, "warn"),
        (r#"{"priority":1,"message":"x"}"#, "unknown"),
        ("severity=notice msg=\"error 5\"", "info"),
        ("severity=emerg", "critical"),
        ("<11>Dec 22 13:00:00 host app[1]: cannot open", "error"),
        ("<190>1 2026-12-22T13:00:00Z host app - - - no error", "info"),
        ("<15>1 2026-12-22T13:00:00Z host app - - - level=warn", "warn"),
        ("<html> <body>", "unknown"),
        ("<999>x", "unknown"),
        ("2026/12/22 13:00:00 [notice] 1#1: error log reopened", "info"),
        ("2026/12/22 13:00:00 [emerg] 1#1: bind() failed", "critical"),
        ("a notice of an alert for the crit", "unknown"),
        // .NET and Serilog
        ("fail: Shop.Cart[3]", "error"),
        ("dbug: Shop.Cart[0]", "debug"),
        ("2 tests fail here", "unknown"),
        (r#"{"EventId":3,"LogLevel":"Warning","Message":"an error"}"#, "warn"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error","@l":"Verbose"}"#, "trace"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error"}"#, "info"),
        ("[13:00:00 WRN] error rate", "warn"),
        ("2026-12-22 13:00:00 [FTL] x", "fatal"),
        ("it goes to inf or +Inf", "unknown"),
        // colours, with the raw escape character and as agents encode it
        ("\u{1b}[1;31mFATAL\u{1b}[0m: error", "fatal"),
        ("13:00 \u{1b}[35mdebug\u{1b}[0m an error", "debug"),
        ("\u{1b}[90m13:00\u{1b}[0m \u{1b}[32mINF\u{1b}[0m an error", "info"),
        (r"#033[33mwarning#033[0m an error", "warn"),
        (r#"{"level":"\u001b[33mwarn\u001b[39m","message":"an error"}"#, "warn"),
        (r#"{"log":"\u001b[34mdebug\u001b[39m: an error"}"#, "debug"),
        ("level=\u{1b}[31merror\u{1b}[0m info", "error"),
        ("[farmerror [0;xmerror", "unknown"),
    ];
    for (line, level) in cases {
        assert_eq!(detector.of_line(line.as_bytes()), *level, "{line}");
    }
}

#[test]
fn severity_numbers() {
    for (text, level) in [("1", "trace"), ("8", "debug"), ("12", "info"), ("24", "fatal"), ("25", "unknown")] {
        assert_eq!(of_severity_number(text), level);
    }
}

#[test]
fn the_first_configured_name_wins() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    type Pairs<'a> = &'a [(&'a str, &'a str)];
    let cases: [(Pairs<'_>, Option<Stated<'_>>); 6] = [
        (&[("lvl", "info"), ("severity", "WARN"), ("other", "fatal")], Some(Stated::Word("warn"))),
        (&[("severity", "WARN"), ("level", "")], Some(Stated::Word("warn"))),
        (&[("level", "notice")], Some(Stated::Word("info"))),
        (&[("level", "50")], Some(Stated::Number)),
        (&[("level", "loud")], Some(Stated::Word("loud"))),
        (&[("levels", "info"), ("lv", "info")], None),
    ];
    for (pairs, expect) in cases {
        assert_eq!(detector.of_pairs(pairs.iter().copied()), expect, "{pairs:?}");
    }
}

#[test]
fn a_number_counts_only_on_a_scale_that_the_line_shows() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    for (line, level) in [
        // A word beats it.
        (r#"{"message":"error count reset","levelName":"INFO","level":1}"#, "info"),
        (r#"{"level":30,"time":1,"pid":7,"hostname":"h","levelname":"WARNING"}"#, "warn"),
        (r#"{"level":30,"time":1,"severity":"error"}"#, "error"),
        (r#"{"message":"no error","level":300,"level_name":"WARNING"}"#, "warn"),
        (r#"{"short_message":"x","level":1,"severity":"info"}"#, "info"),
        (r#"{"level":1,"log":{"level":"error"}}"#, "error"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"packing","level":1}"#, "info"),
        ("2026-03-01 10:00:00 INFO packing archive level=1 files=20", "info"),
        ("10:00:00 WARN tank level=50 time=3s pid=7 msg=low", "warn"),
        ("level=3 severity=debug", "debug"),
        ("<14>Dec 22 13:00:00 host zip: level=1", "info"),
        // No scale.
        (r#"{"reqId":"r","level":0,"time":"t","app":"files","message":"done","version":"28.0.1"}"#, "unknown"),
        (r#"{"level":1,"time":1,"pid":7,"hostname":"h","msg":"x"}"#, "unknown"),
        (r#"{"msg":"battery","level":50}"#, "unknown"),
        (r#"{"level":42,"msg":"level up"}"#, "unknown"),
        (r#"{"level":20,"message":"from Python"}"#, "unknown"),
        (r#"{"PRIORITY":"1","task":"x"}"#, "unknown"),
        ("time=10:00 level=50 msg=battery", "unknown"),
        // pino, bunyan, GELF, syslog and the journal.
        (r#"{"level":30,"time":1,"msg":"an error","db":{"severity":"ERROR"},"newLevel":"debug"}"#, "info"),
        (r#"{"level":35,"time":1,"pid":7,"hostname":"h"}"#, "info"),
        (r#"{"zip":{"level":1},"hostname":"h","level":50,"pid":7}"#, "error"),
        (r#"{"log":{"level":40,"time":1,"msg":"x"}}"#, "warn"),
        ("level=50 time=1 pid=7 hostname=h msg=x", "error"),
        (r#"{"level":6,"short_message":"an error"}"#, "info"),
        (r#"{"version":"1.1","host":"h","message":"x","level":2}"#, "critical"),
        (r#"{"severity":7,"facility":3}"#, "debug"),
        ("PRIORITY=3 _PID=7", "error"),
    ] {
        assert_eq!(detector.of_line(line.as_bytes()), level, "{line}");
    }
}
