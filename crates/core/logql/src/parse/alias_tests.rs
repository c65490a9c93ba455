//! Aliases in queries, in tasks and in stored queries. `S` stands for a selector.

use super::*;
use crate::syntax::{may_have_alias, quote};

fn full(query: &str) -> String {
    query.replace('S', r#"{a="b"}"#)
}

#[test]
fn an_alias_becomes_the_tree_of_its_addition() {
    for (alias, addition) in [
        (r#"S | __search__=`"a b" -c` != "d""#, r#"S | search `"a b" -c` != "d""#),
        ("S | __fields__=`all`", "S | fields"),
        (r#"S | __fields__=`r="결과", a` != "b""#, r#"S | fields r="결과", a="a" != "b""#),
        (r#"S | __fields__=`in="a"`"#, r#"S | fields in="a""#),
        ("S | __search__=``", "S | search ``"),
        ("S | __top__=`3 by took per a, b` | c=`d`", "S | c=`d` | top 3 by took per a, b"),
        ("S | __bottom__=`by took`", "S | bottom 1 by took"),
        ("S | __first__=`2`", "S | first 2"),
        ("S | __last__=`per user`", "S | last 1 per user"),
        ("S | __context__=`5`", "S | context 5"),
        ("S | __context__=`before=1 after=2`", "S | context before=1 after=2"),
        ("S | __in__=`id in (S | json)` or c=`d`", "S | id in (S | json) or c=`d`"),
        (r#"S | c=`d`, __in__=`id not in ("x", "y")`"#, "S | c=`d`, id not in (`x`, `y`)"),
        (r#"S | __in__=`id in (S | __last__="2")`"#, "S | id in (S | last 2)"),
        ("rate(S | __top__=`3 by took` | drop x [1m])", "rate(S | drop x [1m])"),
        ("rate(S | unwrap n | __in__=`id in (S)` [1m])", "rate(S | unwrap n | id in (S) [1m])"),
        ("count_over_time(S | __distinct__=`u by ()` | json [1m])", "approx_count_distinct(u, S | json [1m]) by ()"),
        ("count_over_time((S | __distinct__=`u`)[1m] offset 1h)", "approx_count_distinct(u, S[1m] offset 1h)"),
        ("S | __distinct__=`u` | json | last 1", "S | json | u!=`` | last 1"),
    ] {
        let expr = parse(&full(alias)).unwrap();
        assert_eq!(expr, parse(&full(addition)).unwrap(), "{alias}");
        assert!(may_have_alias(alias) && !may_have_alias(&expr.to_string()), "{alias}");
    }
}

#[test]
fn the_check_for_errors_is_repeated_after_later_comparisons_only_in_queries() {
    // `E` stands for the check, and `+` for a repetition of it.
    for case in [
        "S | json | E | status >= 500 +",
        "rate(S | logfmt | E | took > 1s + | a=`b` | size < 1KB + | drop __error__ [1m])",
        "S | E, a=`b` | n > 1 and (a=`b` and m == 2) + | last 1",
        "S | E and n > 1 +",
        "S | id in (S | E | n > 1 +) | n > 1",
        "S | n > 1 | E",
        "S | n > 1 and E",
        "S | E | n > 1 | E",
        "S | E | n > 1 or m > 2 | n > 1 and (a=`b` or a=`c`) | a=ip(`::1`)",
        "S | E or a=`b` | n > 1",
        "S | __error__!=`` | n > 1",
        "sum_over_time(S | E | unwrap n | E | m > 1 [1m])",
    ] {
        let text = |repetition| full(case).replace('+', repetition).replace('E', "__error__=``");
        let expr = parse(&text("")).unwrap();
        assert_eq!(expr, parse_task(&text("| E")).unwrap(), "{case}");
        assert_eq!(parse(&expr.to_string()).unwrap(), expr, "{case}");
        assert!(may_have_alias(&text("")), "{case}");
    }
    assert_eq!(parse_stored(&full("S | __error__=`` | n > 1")).unwrap().stages.len(), 2);
}

#[test]
fn similar_filters_keep_their_meaning() {
    for query in [
        "S | __context__!=`before` | __context__=`after` | __context__=``",
        "S | id in (`S`) | id=`S`",
        "S | __other__=`x` | search=`x` |= `__top__`",
        "{__search__=`x`} | drop __top__=`1`",
    ] {
        assert_eq!(parse(&full(query)).unwrap(), Expr::Log(parse_stored(&full(query)).unwrap()));
    }
}

#[test]
fn a_misused_alias_is_an_error() {
    for (query, expect) in [
        ("S | __search__!=`x`", "__search__ must be written as in: | __search__=`timeout status:>=500`"),
        ("S | __search__=~`x`", "__search__ must be written"),
        ("S | __search__=`x` or a=`b`", "__search__ must be written"),
        ("S | a=`b` and __search__=`x`", "__search__ must be written"),
        ("S | __fields__=`some`", "__fields__ must be written"),
        ("S | __fields__=`a=b`", "in __fields__: syntax error"),
        ("S | __context__=5", "__context__ must be written"),
        ("S | __last__=``", "__last__ must be written"),
        ("S | __in__=`S`", "__in__ must be written"),
        ("S | __in__ in (`id in (S)`)", "__in__ must be written"),
        (r#"S | __in__=`__in__ in ("x")`"#, "__in__ must be written"),
        ("S | __distinct__=`__in__`", "__distinct__ must be written"),
        ("S | __top__=`0 by a`", "in __top__: top takes a whole number"),
        ("S | __top__=`1 by a | json`", "in __top__: syntax error: unexpected |"),
        ("S | __in__=`id in (S) or a>1`", "in __in__: syntax error"),
        ("S | __in__=`id in ({})`", "queries require at least one"),
        ("S | __top__=`1 by a` | last 1", "a query can have only one of"),
        ("S | __distinct__=`a` | __distinct__=`b`", "a pipeline can have only one __distinct__"),
        ("rate(S | __distinct__=`a` [1m])", "__distinct__ works only in count_over_time"),
        ("count_over_time(S | __distinct__=`a` [1m]) by ()", "__distinct__ works only in count_over_time"),
        ("count_over_time(1, S | __distinct__=`a` [1m])", "__distinct__ works only in count_over_time"),
        ("approx_count_distinct(b, S | __distinct__=`a` [1m])", "__distinct__ works only in count_over_time"),
        ("count_over_time(S | __distinct__=`a` | unwrap b [1m])", "invalid aggregation"),
    ] {
        let message = parse(&full(query)).unwrap_err().message;
        assert!(message.starts_with(expect), "{query}: {message}");
    }
}

#[test]
fn inner_queries_in_aliases_count_towards_the_limit() {
    let wrap = |inner: String, _| format!("{{a=`b`}} | __in__={}", quote(&format!("id in ({inner})")));
    let nested = |depth: usize| parse(&(0..depth).fold(full("S"), wrap));
    assert_eq!(nested(8).unwrap().all_selectors().len(), 9);
    assert!(nested(9).unwrap_err().message.ends_with("a query can have at most 8 inner queries"));
}

#[test]
fn stored_queries_and_tasks_have_label_filters() {
    for (query, name) in [
        (r#"S | __search__="x""#, "__search__"),
        (r#"S | __search__!="x""#, "__search__"),
        (r#"S | ( a="b" or __top__>3 )"#, "__top__"),
    ] {
        let stored = parse_stored(&full(query)).unwrap();
        assert_eq!(stored.literal_alias(), Some(name));
        assert_eq!(stored, parse_log_task(&full(query)).unwrap());
    }
}
