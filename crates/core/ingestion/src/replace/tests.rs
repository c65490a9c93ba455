//! Tables of rules and texts, and properties of generated documents.

use std::assert_matches;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn rule(keys: &str) -> IngestionRule {
    yaml_serde::from_str(&format!("{{name: r, action: replace, {keys}}}")).unwrap()
}

fn replacer(keys: &str) -> Replacer {
    Replacer::compile(&rule(keys)).unwrap()
}

/// The line and the values after the rule, joined by `|`, with `§` for the default replacement.
fn row(replacer: &Replacer, line: &[u8], pairs: &[(&str, &str)]) -> String {
    let mut row = vec![RowText::line(line)];
    row.extend(pairs.iter().map(|&(name, value)| RowText::value(name, value.into())));
    replacer.replace_row(&mut row, 1 << 20).unwrap();
    row.iter().map(RowText::current).collect::<Vec<_>>().join("|").replace(REDACTED, "§")
}

#[test]
fn patterns() {
    for (keys, line, expect) in [
        (r"regex: '\d{4}'", "a 1234 b 5678 c", "a § b § c"),
        (r"regex: '(token|key)=\S+', replacement: '$1=*'", "key=abc token=def", "key=* token=*"),
        (r"regex: '(?P<user>\w+):\w+@', replacement: '${user}:$$@'", "ann:secret@db", "ann:$@db"),
        (r"regex: 'pw=\S+'", r#"pw=a"b c"#, "§ c"),
        (r"regex: 'pw=\S+'", r#"{"a":"pw=x","b":["pw=y\"z"],"c":1}"#, r#"{"a":"§","b":["§"],"c":1}"#),
        (r"regex: 'pw=\S+'", r#"<14>app: pw=x {"a":"pw=y","c":1}"#, r#"<14>app: § {"a":"§","c":1}"#),
        (r"regex: 'pw=\w+'", r#"{"a":"pw\u003dx\u0079\nz"}"#, r#"{"a":"§\nz"}"#),
        (r"regex: 'pw=\w+'", r#"msg="pw\u003dx" pw=y"#, r#"msg="§" §"#),
        (r"regex: '\d{4}'", r#"{"a":1234,"b":"\u0026","5678":1}"#, r#"{"a":"§","b":"\u0026","§":1}"#),
        (r"regex: '^\d{4}$', replacement: '0'", r#"[1234, "5678", 12345]"#, r#"[0, "0", 12345]"#),
        (r#"regex: x, replacement: '"x\'"#, r#"{"a":"x"}"#, r#"{"a":"\"x\\"}"#),
        (r"regex: tom", r#"path="C:\tom""#, r#"path="C:\§""#),
        (r#"regex: '"pw":"[^"]*"', replacement: '"pw":"*"'"#, r#"{"pw":"x","a":1}"#, r#"{"pw":"*","a":1}"#),
        (r#"regex: '"pw":"[^"]*"', replacement: '"pw":"*"'"#, r#"{"pw":"x\"y","a":1}"#, r#"{"pw":"§","a":1}"#),
        (r#"regex: '"pw":"[^"]*",?', replacement: ''"#, r#"{"pw":"x","a":1}"#, r#"{"a":1}"#),
        (r#"regex: '"pw":"[^"]*"'"#, r#"{"log":"{\"pw\":\"x\"}"}"#, r#"{"log":"{\"pw\":\"§\"}"}"#),
        (r"regex: 'pw\W+\S+'", r#"{"u":"pw=x","pw":"y","a":1}"#, r#"{"u":"§","pw":"§","a":1}"#),
        (r"regex: 'pins.:\[[^\]]*'", r#"{"pins":[1,2],"a":1}"#, r#"{"pins":["§","§"],"a":1}"#),
    ] {
        assert_eq!(row(&replacer(keys), line.as_bytes(), &[]), expect, "{keys}");
    }
}

#[test]
fn fields_in_lines() {
    let replacer = replacer("fields: [pw, user_pin, '*token*', sd_login_1_key]");
    for (line, expect) in [
        (r#"{"PW": "x", "a": {"p\u0077": 1}, "pwd": "/"}"#, r#"{"PW": "§", "a": {"p\u0077": "§"}, "pwd": "/"}"#),
        (r#"{"user":[{"pin":1},{"pin":null}],"pin":2}"#, r#"{"user":[{"pin":"§"},{"pin":null}],"pin":2}"#),
        (r#"{"pw":{"old":["x"]},"X-Token-Id":"y"}"#, r#"{"pw":"§","X-Token-Id":"§"}"#),
        (r#"{"log":"{\"pw\":\"x\"}\n","m":"a pw=y"}"#, r#"{"log":"{\"pw\":\"§\"}\n","m":"a pw=§"}"#),
        (r#"[INFO] got {"user":{"pin":1}} pw=x"#, r#"[INFO] got {"user":{"pin":"§"}} pw=§"#),
        (r#"{"a":NaN,"pw":1,"token":"cut of"#, r#"{"a":NaN,"pw":§,"token":"§""#),
        (r#"pw="x \" y" user.pin=1&2 pw= a=1"#, r#"pw="§" user.pin=§ pw= a=1"#),
        (r#"msg="set pw=x" body="{\"pw\":1}""#, r#"msg="set pw=§" body="{\"pw\":\"§\"}""#),
        (r#"a 5" disk pw="x y""#, r#"a 5" disk pw="§""#),
        (r#""GET /?pw=x&a=1 HTTP/1.1" --pw=y"#, r#""GET /?pw=§&a=1 HTTP/1.1" --pw=§"#),
        (r#"[login@1 a="\]" key="x"][b key="y"]"#, r#"[login@1 a="\]" key="§"][b key="y"]"#),
        (r"{'pw': 'x\' y', 'token': [1, 2], 'a': 1}", "{'pw': '§', 'token': §, 'a': 1}"),
        ("/?user[pin]=1&a%5Bpw%5D=x&b=2", "/?user[pin]=§&a%5Bpw%5D=§&b=2"),
        ("\x1b[1;36mpw\x1b[0m\x1b[2m=\x1b[0m\"x y\"", "\x1b[1;36mpw\x1b[0m\x1b[2m=\x1b[0m\"§\""),
        (r#"{:pw=>"x y", "token" => "z"}"#, r#"{:pw=>"§", "token" => "§"}"#),
        ("wrong pw: try again", "wrong pw: try again"),
    ] {
        assert_eq!(row(&replacer, line.as_bytes(), &[]), expect);
    }
}

#[test]
fn values_and_their_copies() {
    let cases: &[(&str, &[u8], &[(&str, &str)], &str)] = &[
        ("fields: [pw]", b"x", &[("req.Pw", "1"), ("pw.old", "2"), ("has_pw", "3")], "x|§|§|3"),
        ("fields: [user_pw]", b"x", &[("user", r#"[{"pw":"y"}]"#)], r#"x|[{"pw":"§"}]"#),
        ("fields: [pw]", b"ann:hunter2 hunter22", &[("pw", "hunter2"), ("raw", "a hunter2")], "ann:§ hunter22|§|a §"),
        ("fields: [pw], replacement: x", b"cHc9aHVudGVyMg==", &[], "cHc9eA=="),
        ("fields: [pw]", b"took 1 s", &[("pw", "1")], "took 1 s|§"),
        (r"fields: [card], regex: '^\d\d'", br#"{"card":[123],"n":123}"#, &[], r#"{"card":["§3"],"n":123}"#),
        (r"regex: 'pw=\S+'", br#"anne pw="hunter2""#, &[("p", "hunter2"), ("user", "anne")], "anne §|§|anne"),
        (r"regex: 'pw=\S+'", b"pw=stra\xdfe ok", &[("replaced_bytes", "df")], "§ ok|"),
        (r"regex: 'pw=\S+'", b"\xdf", &[("replaced_bytes", "df")], "\u{fffd}|df"),
    ];
    for (keys, line, pairs, expect) in cases {
        assert_eq!(row(&replacer(keys), line, pairs), *expect, "{keys}");
    }
}

#[test]
fn growth_is_bounded() {
    let replacer = replacer("regex: a, replacement: '123456'");
    assert_eq!(replacer.replace_value("n", "aa", 10), Ok(Some("123456123456".to_owned())));
    for value in ["aaa", r#"["a","a","a"]"#] {
        assert_eq!(replacer.replace_value("n", value, 10), Err(GrowthError));
    }
}

#[test]
fn mistakes_are_refused_or_warned_about() {
    for (keys, expect) in [
        (r#"regex: "a\n""#, "ends with a line break"),
        (r#"regex: "\ba""#, "has a backspace"),
        ("regex: '(a)', replacement: '$2'", "no group '2'"),
        ("regex: '(a)', replacement: '$1_x'", "no group '1_x'"),
        ("regex: '(?P<a>a)', replacement: '$$b${a}${c}'", "no group 'c'"),
    ] {
        let error = Replacer::compile(&rule(keys)).unwrap_err();
        assert!(error.contains(expect) && error.ends_with("(rule 'r')"), "{error}");
    }
    for (keys, expect) in [
        (r#"regex: "a|\nb""#, "regex: it has a line break"),
        ("regex: '${SECRET}'", "regex: it has a variable"),
        (r#"replacement: "a\n""#, "replacement: it ends with a line break"),
        (r"regex: '(a)', replacement: '\1x'", "replacement: a backslash is plain text"),
        (r"regex: '(?P<n>a)', replacement: '\g<n>'", "replacement: a backslash is plain text"),
        (r"relabel_configs: [{target_label: a, regex: '(a)', replacement: '\1'}]", "relabel_configs: a backslash"),
        (r#"selector: '{} |~ "\ba"'"#, "selector: it has a backspace"),
        (r#"relabel_configs: [{action: labeldrop, regex: "a\n"}]"#, "relabel_configs: it ends with a line break"),
        ("relabel_configs: [{target_label: a, regex: '(a)', replacement: $2}]", "a group that its regex lacks"),
    ] {
        let warnings = rule_warnings(&[rule(keys)]);
        assert_matches!(&warnings[..], [warning] if warning.contains(expect), "{keys}: {warnings:?}");
    }
    assert_eq!(rule_warnings(&[rule(r#"regex: '\ba\n', selector: '{} |~ `\ba` |~ "\\ba"'"#)]), [""; 0]);
    assert_eq!(rule_warnings(&[rule(r#"replacement: 'C:\tmp', selector: '{} |> "a<_>"'"#)]), [""; 0]);
}

/// Wraps `secret` in objects, arrays and strings of JSON, each with a neighbour.
fn wrap(secret: &str, layers: &[(u8, String)]) -> String {
    let wrapped = layers.iter().fold(json!({"pw": secret}), |inner, (kind, neighbour)| match kind {
        0 => json!({"a": neighbour, "b": inner, "c": neighbour}),
        1 => json!([neighbour, inner, neighbour]),
        _ => json!({"a": inner.to_string(), "b": neighbour}),
    });
    wrapped.to_string()
}

#[test]
fn only_the_secret_of_a_document_changes() {
    let replacers = ["fields: [pw]", r"regex: 'key=\S+'"].map(replacer);
    let layers = prop::collection::vec((0..3u8, r#"[a"\\{}\[\]:=, é]{0,6}"#), 0..5);
    proptest!(|(secret in r#"key=[a"\\{}:,é]{1,6}"#, layers in layers)| {
        for replacer in &replacers {
            prop_assert_eq!(row(replacer, wrap(&secret, &layers).as_bytes(), &[]), wrap("§", &layers));
        }
    });
}

#[test]
fn any_text_is_accepted_and_json_stays_valid() {
    let replacers =
        ["fields: [a]", "fields: [a], regex: '..'", r"regex: 'a\S+'", r"regex: '\W.'", r#"regex: '"'"#].map(replacer);
    proptest!(|(text in r#"(a=|"a":|[au1"'\\{}\[\]:=, é]){0,16}"#)| {
        let document = json!({"a": [&text, 1], "b": &text}).to_string();
        for replacer in &replacers {
            row(replacer, text.as_bytes(), &[("a", &text)]);
            let new = row(replacer, document.as_bytes(), &[]);
            prop_assert!(serde_json::from_str::<Value>(&new).is_ok(), "{}", new);
        }
    });
}
