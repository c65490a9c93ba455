use proptest::prelude::*;

use super::*;
use crate::parse;

/// Puts a selector in the place of `S`.
fn full(text: &str) -> String {
    text.replace("S ", r#"{a="b"} "#)
}

#[test]
fn a_syntax_error_keeps_its_message_and_gains_a_hint() {
    for (query, expect) in [
        (r#"S | jsn | c="é | jsn""#, "write json in place of jsn"),
        ("S | lofgmt", "write logfmt in place of lofgmt"),
        (r#"S | line_fromat "x""#, "write line_format in place of line_fromat"),
        ("sum(count_overtime(S [1m]))", "write count_over_time in place of count_overtime"),
        (r#"sum(rate(S |= "[x)"))"#, "rate needs a range, such as [5m], before its closing parenthesis"),
        ("S | json | n=5 | label_format c=d | region=eu-1.x", r#"put the value in double quotes, as in "eu-1.x""#),
        ("{a=“b”}", r#"put the value in double quotes, as in "b""#),
        ("S | host=10.0.0.1", r#"put the value in double quotes, as in "10.0.0.1""#),
        ("{a='b c'}", r#"put the value in double quotes, as in "b c""#),
        (
            "{a=5} |= timeout",
            r#"put the value in double quotes, as in "5"; put the value in double quotes, as in "timeout""#,
        ),
        (
            r#"{service.name="a.b"} | n > 1.5"#,
            "write service_name, because a label's name has only letters, digits and underscores",
        ),
        ("S | frobnicate", "the query ends too early"),
        (r#"{a="b" | jsn"#, "`|` cannot stand here: write `}` or `,`"),
        ("{a=", "the query ends too early: write text in double quotes"),
        ("S | json\n | x > 1 é_1 ?", "`?` cannot stand here"),
        ("rate(S [1m]) / foo", "`foo` cannot stand here"),
        (r#"S |= "x"#, "a quote is opened here, but not closed"),
        (r#"{a=""} | top 5 by n"#, ""),
    ] {
        let query = full(query);
        let error = parse(&query).unwrap_err();
        let hinted = error.clone().with_hint(&query).to_string();
        let hint = hinted.strip_prefix(&error.to_string()).unwrap();
        assert_eq!(hint.trim_start_matches(HINT_SEPARATOR), expect, "{query}");
    }
}

#[test]
fn the_fixed_query_is_the_one_that_was_meant() {
    for (query, expect) in [
        ("S | json | status => 500", "S | json | status >= 500"),
        ("S | json | status =>500 && n=<2 || m <> 1", "S | json | status >=500 and n<=2 or m != 1"),
        (r#"{a=“b c”, d=~‘e’, f="g”}"#, r#"{a="b c", d=~"e", f="g"}"#),
        (r#"{a=="b", c:"d"} | e == 5 | "f""#, r#"{a="b", c="d"} | e == 5 |= "f""#),
        (r#"S |~ "\d+" |> "<_>" | n >= "5""#, r#"S |~ `\d+` |> "<_>" | n >= 5"#),
        ("rate({a=5s} | took > 1sec [5 minutes])", r#"rate({a="5s"} | took > 1s [5m])"#),
        ("S | grep -v paid | grep -i 'a.b' | egrep \"c|d\"", r#"S != "paid" |~ "(?i)a\\.b" |~ "c|d""#),
        ("S [error] x", r#"S | search "[error] x""#),
        ("{user_id}", r#"{l=~".+"} | search `"{user_id}"`"#),
    ] {
        assert_eq!(Hint::of_invalid(&full(query), "l").and_then(|hint| hint.query), Some(full(expect)), "{query}");
    }
    assert_eq!(Hint::of_invalid(&full("S [5m]"), "l"), None);
}

#[test]
fn a_plain_search_gets_its_corrected_query() {
    for (text, expect) in [
        ("S a or b", Some(r#"S | search "a OR b""#)),
        ("| json | a=`b`", Some(r#"{l=~".+"} | json | a=`b`"#)),
        ("| grep failed", Some(r#"{l=~".+"} |= "failed""#)),
        ("S timeout | logfmt", Some(r#"S | search "timeout" | logfmt"#)),
        ("INFO | main | drops", None),
    ] {
        let text = full(text);
        let hint = Hint::of_search(PlainSearch::of(&text).unwrap(), "l");
        assert_eq!(hint.and_then(|hint| hint.query), expect.map(full), "{text}");
    }
}

#[test]
fn a_valid_query_is_warned_of_as_it_was_typed() {
    for (query, expect) in [
        ("S | search `level:>=warn or a`", "write `level:>=warn OR a`"),
        ("rate(S | __search__=`a=1` [1m])", "write `a:1`"),
        ("S | id in (S | search `a=1`)", "write `a:1`"),
        ("S #590", r##"write {a="b"} | search "#590""##),
        ("S //api failed", r#"write {a="b"} | search "//api failed""#),
        ("S /*.js", r#"write {a="b"} | search "/*.js""#),
    ] {
        let warnings = Hint::warnings(&full(query));
        assert!(matches!(&warnings[..], [warning] if warning.ends_with(expect)), "{query}: {warnings:?}");
    }
    for query in
        ["S # all", "S #| json", "S /*a*/", "S #a\n| json", "S | json #a", "S | search=`a or b`", "S |= `a or b`"]
    {
        assert_eq!(Hint::warnings(&full(query)), [""; 0], "{query}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_syntax_error_has_a_hint_and_every_fix_parses(
        query in r#"(\{a="b"\})?([{}()|="'`“”#é.a>5 \\\n]|jsn|rate|a\.b|grep |sec){0,16}"#,
    ) {
        if let Err(error) = parse(&query) {
            let (bare, hinted) = (error.to_string(), error.with_hint(&query).to_string());
            prop_assert!(hinted.starts_with(&bare) && (hinted != bare || !bare.contains("syntax error: unexpected")));
        }
        let hints = [Hint::of_invalid(&query, "l"), PlainSearch::of(&query).and_then(|it| Hint::of_search(it, "l"))];
        for fixed in hints.into_iter().flatten().filter_map(|hint| hint.query) {
            prop_assert!(parse_allow_empty(&fixed).is_ok(), "{}", fixed);
        }
    }
}
