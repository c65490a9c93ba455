use proptest::prelude::*;

use crate::{Rule, RuleFile, RuleGroup, unit::TestFile};

#[test]
fn scalars_and_merge_keys_in_labels() {
    for (labels, expect) in [
        ("{a: 1.10, b: true, c: 0x10, d: , e: 'x', f: ~, g: 'null'}", Ok("a=1.10 b=true c=0x10 d= e=x f= g=null")),
        ("", Ok("")),
        ("null", Ok("")),
        ("{<<: *shared, own: 2}", Ok("own=2 severity=page team=web")),
        ("{<<: *shared, team: db}", Ok("severity=page team=db")),
        ("{team: db, <<: *shared}", Ok("severity=page team=db")),
        ("{<<: [{team: 1.0}, *shared]}", Ok("severity=page team=1.0")),
        ("{<<: [{<<: *shared, severity: low}, {team: db, a: b}]}", Ok("a=b severity=low team=web")),
        ("{<<: []}", Ok("")),
        ("{a: &x 1, b: *x, c: &x 2, d: &y 3, e: *x, f: &x 4}", Ok("a=1 b=1 c=2 d=3 e=2 f=4")),
        ("{a: &x 1, b: 'one &x or *x too', # &x\n    c: *x}", Ok("a=1 b=one &x or *x too c=1")),
        ("{a: &x 1, b: &x 2, c: *y}", Err("unknown anchor")),
        ("{a: 1, a: 2}", Err("'a' appears twice")),
        ("{<<: *shared, team: db, <<: {a: b}}", Ok("a=b team=db")),
        ("{<<: , a: b}", Ok("a=b")),
        ("{<<: 5}", Err("expected a mapping to merge")),
        ("{<<: [[*shared]]}", Err("expected names with their texts")),
        ("&own {<<: *own}", Err("recursion limit")),
        ("{a: [1]}", Err("expected a string at line 6")),
        ("[a]", Err("expected names with their texts")),
    ] {
        let text = format!(
            "name: g\nlabels: &shared {{severity: page, team: web}}\nrules:\n- alert: A\n  expr: '1'\n  labels: {labels}\n"
        );
        match (RuleGroup::parse(&text), expect) {
            (Ok(group), Ok(expect)) => {
                let all = group.rules[0].labels.iter().map(|(name, text)| format!("{name}={text}"));
                assert_eq!(all.collect::<Vec<_>>().join(" "), expect, "{labels}");
            }
            (Err(error), Err(expect)) => assert!(error.to_string().contains(expect), "{labels}: {error}"),
            (got, _) => panic!("{labels}: {got:?}"),
        }
    }
}

#[test]
fn files_mean_the_same_as_their_plain_form() {
    for (text, plain) in [
        (
            "groups: [{name: g, rules: [&r {alert: A, expr: 1, for: 5m, labels: {a: b}}, {<<: *r, for: ~, labels: {c: d}}]}]",
            "groups: [{name: g, rules: [{alert: A, expr: 1, for: 5m, labels: {a: b}}, {alert: A, expr: 1, labels: {c: d}}]}]",
        ),
        (
            "groups:\n- &g\n  name: a\n  limit: 1\n- &g\n  <<: {name: b}\n  limit: 2\n- &h\n  name: c\n  <<: *g",
            "groups: [{name: a, limit: 1}, {name: b, limit: 2}, {name: c, limit: 2}]",
        ),
        ("<<: {groups: [{name: g}]}", "groups: [{name: g}]"),
        ("\u{feff}---\ngroups: [~, {name: g, rules: null, limit: -1}]\n---\n# end", "groups: [{name: g}]"),
        ("groups: [{name: g, limit: 1e+06}]", "groups: [{name: g, limit: 1000000}]"),
        ("groups: [{name: g, limit: 1_000}]", "groups: [{name: g, limit: 1000}]"),
        ("groups: null", ""),
        ("# 2 * 2", ""),
    ] {
        assert_eq!(RuleFile::parse(text), Ok(RuleFile::parse(plain).unwrap()), "{text}");
    }
}

#[test]
fn expansion_is_bounded() {
    let aliases = vec!["*a"; 2_000].join(", ");
    let doubling: String = (0..60).map(|i| format!("- &a{} {{<<: [*a{i}, *a{i}]}}\n", i + 1)).collect();
    for (text, expect) in [
        (format!("groups: [&a {{name: {}}}, {aliases}]", "n".repeat(20_000)), "aliases expand"),
        (format!("groups: [&a {{name: 0.{}}}, {aliases}]", "1".repeat(20_000)), "aliases expand"),
        (format!("groups:\n- &a0 {{name: g}}\n{doubling}"), "repetition limit"),
    ] {
        let error = RuleFile::parse(&text).unwrap_err().to_string();
        assert!(error.contains(expect), "{error}");
    }
}

#[test]
fn unit_tests_merge_too() {
    let text = "rule_files: []\ntests:\n- alert_rule_test: [&a {eval_time: 1m, alertname: A}, {<<: *a, eval_time: 2m}]";
    let file = TestFile::parse(text).unwrap();
    let second = &file.tests[0].alert_rule_test[1];
    assert_eq!(format!("{} {}", second.alertname, second.eval_time), "A 2m");
    assert!(TestFile::parse(&text.replace("<<: *a, ", "")).unwrap_err().contains("missing field `alertname`"));
}

proptest! {
    #[test]
    fn any_text_survives_being_stored(text in r"(null|~|<<|1\.0| &a | \*a|: |#|'|\n|\t|\x00|\u{85}|\u{feff}|ü|告|🔥| ){1,8}") {
        let labels = [("a".to_owned(), text.clone())].into();
        let rule = Rule { alert: text.clone(), expr: "1".to_owned(), labels, ..Rule::default() };
        let group = RuleGroup { name: text, rules: vec![rule], ..RuleGroup::default() };
        prop_assert_eq!(RuleGroup::parse(&group.to_yaml()), Ok(group));
    }
}
