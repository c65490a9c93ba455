//! Hostile queries and lines must take bounded time, memory and stack, and must not affect other queries.

use skald_logql::parse;
use skald_worked_cases::{LogOptions, Shown};

use crate::cases::{labels, run_log};

/// Maximum size of the result for one line: a template's output and its error message.
const RESULT_BYTES_MAX: usize = 2 << 20;

fn answer(query: &str, line: &str) -> String {
    run_log(query, &LogOptions::default(), Shown::Entries, &[rows(line)]).unwrap()
}

fn rows(line: &str) -> skald_model::Rows {
    let mut builder = skald_model::RowsBuilder::new();
    builder.push(&labels(r#"{app="x"}"#), skald_model::Timestamp(1), 0, line.as_bytes(), []);
    builder.finish()
}

/// Templates that are rejected at parse time.
#[test]
fn templates_that_nest_or_do_not_end() {
    let templates = [
        "{{".repeat(60_000),
        format!("{{{{{}", "(".repeat(100_000)),
        format!("{{{{{}.x{}}}}}", "(".repeat(40_000), ")".repeat(40_000)),
        "{{if .x}}".repeat(12_000),
        format!("{}{}", "{{range .x}}".repeat(5_000), "{{end}}".repeat(5_000)),
        format!("{{{{if .x}}}}{}{{{{end}}}}", "{{else if .x}}".repeat(5_000)),
        "{{define `t`}}".repeat(8_000),
        "{{$x := 1}}".repeat(10_000),
        format!("{{{{/*{}", "*".repeat(120_000)),
        format!("{{{{\"{}", "\\".repeat(100_000)),
    ];
    for template in templates {
        let query = format!("{{app=\"x\"}} | line_format `{}`", template.replace('`', "\""));
        assert!(parse(&query).is_err(), "{}", &query[..60]);
    }
}

/// Templates that parse, but exceed an execution limit.
#[test]
fn templates_that_never_stop() {
    let templates = [
        "{{range 9223372036854775807}}{{end}}",
        "{{range 9223372036854775807}}x{{end}}",
        "{{range 1000}}{{range 1000}}{{range 1000}}{{end}}{{end}}{{end}}",
        r#"{{define "t"}}{{template "t" .}}{{template "t" .}}{{end}}{{template "t" .}}"#,
        r#"{{$x := "ab"}}{{range 99}}{{$x = print $x $x}}{{end}}{{$x}}"#,
        r#"{{$x := repeat 1000000 "a"}}{{range 90000}}{{$y := upper $x}}{{end}}"#,
        r#"{{$x := repeat 1000000 "a"}}{{range 90000}}{{if $x}}{{end}}{{end}}"#,
        r#"{{repeat 9223372036854775807 "ab"}}"#,
        r#"{{indent 9000000 "a"}}"#,
        r#"{{alignLeft 900000000 "a"}}"#,
        r#"{{$a := printf "%60000d" 1}}{{$b := printf "%s%s%s%s%s" $a $a $a $a $a}}{{printf "%s%s%s%s" $b $b $b $b}}"#,
        r#"{{$x := repeat 100000 "a"}}{{replace "a" $x $x}}"#,
        r#"{{$x := repeat 100000 "a"}}{{regexReplaceAll "a" $x $x}}"#,
        r#"{{range 90000}}{{count (print "(a{900}){" 9 "}") "aaa"}}{{end}}"#,
    ];
    for template in templates {
        let query = format!("{{app=\"x\"}} | line_format `{template}` | keep app");
        let answer = answer(&query, "line");
        assert!(answer.contains("TemplateFormatErr"), "{template}: {}", &answer[..answer.len().min(300)]);
        assert!(answer.len() < RESULT_BYTES_MAX, "{template}");
    }
}

#[test]
fn lines_that_nest() {
    let lines = [
        "{\"a\":".repeat(100_000),
        format!("{{\"a\":{}", "[".repeat(100_000)),
        format!("{}{}", "{\"a\":".repeat(10_000), "}".repeat(10_000)),
        "\"".repeat(100_001),
        format!("a={}", "\\".repeat(100_000)),
        "=".repeat(100_000),
    ];
    let stages = [
        "json",
        r#"json x="a.a.a[0]""#,
        "unpack",
        "logfmt --strict",
        r#"logfmt x="a""#,
        r#"pattern "<x>=<y>""#,
        r#"regexp "(?P<x>(a|\\[)*)""#,
        "decolorize",
        "line_format `{{(fromJson __line__).a}}`",
    ];
    for line in &lines {
        for stage in stages {
            let answer = answer(&format!("{{app=\"x\"}} | {stage} | keep app"), line);
            assert_eq!(answer.lines().count(), 1, "{stage}");
        }
    }
}

#[test]
fn large_queries_and_expressions() {
    let rejected = [
        format!("{{app=\"x\"}} |= \"{}\"", "x".repeat(140_000)),
        "{app=\"x\"} |~ `((a{1000}){1000}){1000}`".to_owned(),
        format!("{{app=\"x\"}} |~ `{}`", "(".repeat(100_000)),
        format!("{{app=\"x\"}} |~ `{}a{}`", "(".repeat(50_000), ")".repeat(50_000)),
        format!("{{app=\"x\"}} | regexp `(?P<x>{})`", "(a|b)*?{2}".repeat(5_000)),
        format!("{{app=\"x\"}} | x=~`{}`", "[".repeat(50_000)),
        format!("{{app=\"x\"}} | json x=`{}`", "[".repeat(100_000)),
        format!("{{app=\"x\"}} | pattern `{}`", "<a>".repeat(40_000)),
        format!("{{app=\"x\"}} | json x=`a{}`", ".a".repeat(60_000)),
        "1.1".repeat(40_000),
    ];
    for query in rejected {
        assert!(parse(&query).is_err(), "{}", &query[..40]);
    }
    let long = [
        format!("{{app=\"x\"}}{}", " |= \"y\"".repeat(15_000)),
        format!("{{app=\"x\"}} |= \"y\"{}", " or \"z\"".repeat(15_000)),
        format!("{{app=\"x\"}} | line_format `{}`", "{{.x}} ".repeat(15_000)),
        format!("{{app=\"x\"}} | drop a{}", ",b".repeat(60_000)),
        format!("{{app=\"x\"}} |~ `{}`", "{".repeat(100_000)),
        format!("{{app=\"x\"}} |~ `{}`", "\\Qa\\E".repeat(15_000)),
        format!("{{app=\"x\"}} |~ `[{}x]`", "[:".repeat(50_000)),
        format!("{{app=\"x\"}}{}", " != \"yy\"".repeat(14_000)),
        format!("{{app=\"x\"}} | json | y=\"z\"{}", " or y=\"z\"".repeat(12_000)),
    ];
    for query in long {
        assert!(parse(&query).is_ok(), "{}", &query[..40]);
    }
}
