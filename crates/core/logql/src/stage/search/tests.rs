//! Worked cases of plain search. The suite compares generated ones with the reference.

use skald_model::{Labels, LineCondition, Rows, RowsBuilder, Timestamp};

use super::SearchCondition;
use crate::{LogExpr, Pipeline, parse_log_selector, syntax::quote};

const LINES: [(&str, &str, &[(&str, &str)]); 7] = [
    ("shop", r#"{"msg":"payment failed","status":502,"took":"1.5s","tags":["eu","new"]}"#, &[]),
    ("shop", r#"{"msg":"M\u00fcnchen \"paid\" \/cart","status":200,"n":10.5}"#, &[("detected_level", "unknown")]),
    ("mail", "status=5020 to=ann@example.org GRÖSSE", &[("detected_level", "error")]),
    ("mail", "charge failed", &[("err_type", "TimeoutError"), ("status", "451")]),
    ("web", r#"10.0.0.12 - - [1/Jan/2026:00:00:00 +0000] "GET /cart HTTP/1.1" 502 3000"#, &[]),
    ("web", "see https://example.org/a at App.java:12, status:502", &[]),
    ("unknown_service", "", &[]),
];

fn rows(range: std::ops::Range<usize>) -> Rows {
    let mut rows = RowsBuilder::new();
    for (app, line, metadata) in &LINES[range] {
        let metadata = metadata.iter().map(|(name, value)| (*name, value.as_bytes()));
        rows.push(&Labels::from_pairs([("app", *app)]), Timestamp(1), 0, line.as_bytes(), metadata);
    }
    rows.finish()
}

fn query(before: &str, text: &str) -> LogExpr {
    parse_log_selector(&format!("{{app=~`.+`}} {before} | search {}", quote(text))).unwrap()
}

#[test]
fn records_that_pass() {
    let cases: &[(&str, &[u32])] = &[
        ("*", &[0, 1, 2, 3, 4, 5, 6]),
        ("FAILED", &[0, 3]),
        ("\"FAILED\"", &[]),
        ("timeouterror charge mail", &[3]),
        ("failed -mail", &[0]),
        ("payment OR größe OR grösse", &[0, 2]),
        ("time*err", &[3]),
        ("charge*failed", &[]),
        ("münchen /cart \"\\\"paid\\\"\"", &[1]),
        ("MÜNCHEN", &[1]),
        ("unknown", &[]),
        ("status:502", &[0, 4, 5]),
        ("status:50*", &[0, 2, 4, 5]),
        ("status:>450 status:<=502", &[0, 3, 4]),
        ("status:(200 OR 451)", &[1, 3]),
        ("-status:*", &[6]),
        ("took:>900ms OR size:>2KB", &[0, 4]),
        ("msg:failed tags:new", &[0]),
        ("msg:fail OR n:5 OR client:10.0.0.1", &[]),
        ("msg:=\"payment failed\"", &[0]),
        ("msg:=failed", &[]),
        ("msg:MÜNCHEN", &[1]),
        ("err.type:timeouterror app:mail", &[3]),
        ("level:error to:ann", &[2]),
        ("https://example.org/a app.java:12", &[5]),
    ];
    // Other stages do not change what is searched.
    for before in ["", "| logfmt | line_format `x` | keep none"] {
        for (text, expect) in cases {
            let log = query(before, text);
            let mut passed = Vec::new();
            Pipeline::compile(&log, Timestamp(0)).unwrap().select(&rows(0..LINES.len()), &mut passed).unwrap();
            assert_eq!(passed, *expect, "{log}");
        }
    }
}

#[test]
fn fields_have_their_own_names_in_any_script() {
    let lines: [(&str, &[(&str, &str)]); 7] = [
        (r#"{"결과":"실패","지역":"부산"}"#, &[]),
        (r#"{"\uacb0\uacfc":"성공","\uc9c0\uc5ed":"실패"}"#, &[]),
        ("größe=9 grüße=1 запрос.код=502", &[]),
        ("{\"запрос\":{\"код\":200},\"cafe\u{301} σ\":1,\"स्थिति\":1}", &[]),
        ("paid", &[("결과", "실패"), ("स_थिति", "1")]),
        ("주문 결과:실패 错误:(超时)", &[]),
        (r#"{"log":"{\"\\uacb0\\uacfc\":\"실패\"}\n"}"#, &[]),
    ];
    let mut rows = RowsBuilder::new();
    for (line, metadata) in lines {
        let metadata = metadata.iter().map(|(name, value)| (*name, value.as_bytes()));
        rows.push(&Labels::from_pairs([("app", "a")]), Timestamp(1), 0, line.as_bytes(), metadata);
    }
    let rows = rows.finish();
    let cases: &[(&str, &[u32])] = &[
        ("결과:실패", &[0, 4, 5, 6]),
        ("지역:실패", &[1]),
        ("-결과:*", &[2, 3]),
        ("결과:(성공 OR 취소)", &[1]),
        ("größe:>5", &[2]),
        ("grüße:>5 OR Größe:>5", &[]),
        ("запрос.код:>=200 запрос_код:<=502", &[2, 3]),
        ("cafe\u{301}_σ:1", &[3]),
        ("स्थिति:1", &[3, 4]),
        // As in release 1.1.0.
        ("gr__e:>5", &[2]),
        ("错误:(超时)", &[5]),
    ];
    for (text, expect) in cases {
        let mut passed = Vec::new();
        Pipeline::compile(&query("", text), Timestamp(0)).unwrap().select(&rows, &mut passed).unwrap();
        assert_eq!(passed, *expect, "{text}");
    }
}

#[test]
fn a_quoted_value_tests_only_its_field_wherever_that_is_stored() {
    let lines: [(&str, &[(&str, &str)]); 7] = [
        ("tag=a tag=b", &[]),
        (r#"{"tag":["c","b"],"d":"","level":"error"}"#, &[]),
        (r#"app=b d="" tag=B"#, &[("tag", "b")]),
        (r#"{"msg":"set tag:=b and tag:=\"b\"","d":"x"}"#, &[("detected_level", "error")]),
        ("tag=bb", &[("app", "b")]),
        (r#"d="\q" {"d":null}"#, &[]),
        (r#"{"d":["x",""]}"#, &[]),
    ];
    let mut rows = RowsBuilder::new();
    for (line, metadata) in lines {
        let metadata = metadata.iter().map(|(name, value)| (*name, value.as_bytes()));
        rows.push(&Labels::from_pairs([("app", "a")]), Timestamp(1), 0, line.as_bytes(), metadata);
    }
    let rows = rows.finish();
    let cases: &[(&str, &[u32])] = &[
        (r#"tag:="b""#, &[0, 1, 2]),
        (r#"-tag:="b""#, &[3, 4, 5, 6]),
        (r#"app:="a" app:="b""#, &[2, 4]),
        (r#"d:="""#, &[1, 6]),
        (r#"level:="error""#, &[1]),
        (r#"tag:="b" OR tag:=bb"#, &[0, 1, 2, 4]),
        // Without quotes, the term may be pasted text.
        ("tag:=b", &[0, 1, 2, 3]),
        ("level:=error", &[1, 3]),
    ];
    for (text, expect) in cases {
        let mut passed = Vec::new();
        Pipeline::compile(&query("", text), Timestamp(0)).unwrap().select(&rows, &mut passed).unwrap();
        assert_eq!(passed, *expect, "{text}");
    }
}

#[test]
fn a_word_in_labels_or_metadata_is_not_required_of_lines() {
    let condition = SearchCondition::of(&query("", "mail timeout charge -x")).unwrap();
    let mut hits = condition.no_hits();
    assert_eq!(condition.of_lines(&hits, true).to_string(), r#"((?i)"mail" and (?i)"timeout" and (?i)"charge")"#);
    condition.add_labels(&Labels::from_pairs([("app", "mail")]), &mut hits);
    condition.add_unknown("detected_level", &mut hits);
    condition.add_metadata(&rows(3..4), &mut hits);
    assert_eq!(condition.of_lines(&hits, true).to_string(), r#"(?i)"charge""#);
    condition.add_unknown("other", &mut hits);
    assert_eq!(condition.of_lines(&hits, true), LineCondition::Always);
}
