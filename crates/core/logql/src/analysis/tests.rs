//! Checks that every line that passes a pipeline meets the pipeline's condition.

use proptest::prelude::*;
use skald_model::{Labels, LineCondition, Rows, RowsBuilder, Timestamp};

use super::LineConditions;
use crate::{Pipeline, parse_log_selector};

fn condition(stages: &str, elsewhere: &[&str]) -> String {
    let log = parse_log_selector(&format!("{{app=\"x\"}} {stages}")).unwrap_or_else(|e| panic!("{stages}: {e}"));
    LineConditions::of(&log).given(&|name| elsewhere.contains(&name)).to_string()
}

#[test]
fn conditions_of_pipelines() {
    let cases: &[(&str, &[&str], &str)] = &[
        ("", &[], "always"),
        ("|= \"a\" != \"b\" |~ \"c.*d\"", &[], r#"("a" and "c" and "d")"#),
        ("|= \"a\" or \"b\"", &[], r#"("a" or "b")"#),
        ("|= \"a\" or ip(\"1.2.3.0/24\")", &[], r#"("a" or "1.2.3.")"#),
        ("|> \"<_> foo <_>bar\"", &[], r#"(" foo " and "bar")"#),
        ("!> \"<_> foo <_>bar\"", &[], "always"),
        ("| json | a=\"x y\"", &[], r#"(("x" and "y") or "\\u00")"#),
        ("| json | a=\"x\"", &["a"], "always"),
        ("| json | a=\"\"", &[], "always"),
        ("| json | a!=\"x\"", &[], "always"),
        ("| json | a=~\"x.+\"", &[], r#"("x" or "\\u00")"#),
        ("| json | a=~\"x|\"", &[], "always"),
        ("| json | a > 5", &[], "always"),
        ("| pattern \"<a> <_>\" | a=\"x\"", &[], r#""x""#),
        ("| pattern \"<a> <_>\" | a=\"x\" or b=\"y\"", &[], r#"("x" or "y")"#),
        ("| pattern \"<a> <_>\" | a=\"x\" or b > 5", &[], "always"),
        ("| pattern \"<a> <_>\" | a_extracted=\"x\"", &["a"], "always"),
        ("| a=\"x\"", &[], "never"),
        ("| a=\"x\"", &["a"], "always"),
        ("| json | label_format a=b | a=\"x\"", &[], "always"),
        ("| json | line_format \"{{.a}}\" |= \"x\"", &["a"], "always"),
        ("| json | line_format `{{.a}}` |= `x`", &[], r#"("x" or "\\u00")"#),
        ("| json | line_format `{{ .a }}` | json | b=`x`", &[], r#"("x" or "\\u00")"#),
        ("| json | line_format `{{.a}}{{.b}}` |= `x`", &[], "always"),
        ("| json | a=`x/y`", &[], r#"((("x" and "y") or "\\u00") and ("x/y" or "\\"))"#),
        ("|= \"y\" | decolorize |= \"x\"", &[], "\"y\""),
        (r#"| label_format t=`{{ contains "id" __line__  }}` | t="true" or trace="id""#, &[], r#""id""#),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | t="true" OR trace="id""#, &["trace"], "always"),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | t="true""#, &["t"], "always"),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | t="false""#, &[], "always"),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | t!="false""#, &[], "always"),
        (r#"| label_format t=`{{ contains "i\x64" __line__ }}` | t="true""#, &[], "always"),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | label_format t="true" | t="true""#, &[], "always"),
        (r#"| label_format t=`{{ contains "id" __line__ }}` | logfmt | t="true""#, &[], "always"),
        (r#"| decolorize | label_format t=`{{ contains "id" __line__ }}` | t="true""#, &[], "always"),
        (r#"| json | line_format `{{.a}}` | label_format t=`{{ contains "id" __line__ }}` | t="true""#, &[], "always"),
        ("| json | __error__=\"JSONParserErr\"", &[], "always"),
    ];
    for (stages, elsewhere, expect) in cases {
        assert_eq!(condition(stages, elsewhere), *expect, "{stages}");
    }
}

/// Stages over a small alphabet, so that generated lines pass some of them.
const STAGES: &[&str] = &[
    "|= \"ab\"",
    "|= \"a\" or \"k\"",
    "!= \"b b\"",
    "| label_format a=`{{ contains \"ab\" __line__ }}` | a=\"true\" or b=\"k\"",
    "|~ \"(?i)aK\"",
    "|~ \"(?i)s+b|k\"",
    "|~ \"[ab]k\"",
    "|~ \"(a.*b|k)a?\"",
    "|~ \"^{|b$\"",
    "!~ \"bb\"",
    "|> \"<_>a<_>k\"",
    "|> \"<_>a<_>\"",
    "| json",
    "| json a=\"b\"",
    "| logfmt",
    "| logfmt b=\"a\"",
    "| regexp \"(?P<a>[abk]+)\"",
    "| pattern \"<_>a<b>b<_>\"",
    "| a=\"ab\"",
    "| a=\"a b\"",
    "| a=~\"(?i)k.*\"",
    "| a=~\"ab|b\" or b=\"k\"",
    "| a=~\"a|\"",
    "| a_extracted=\"ab\"",
    "| b!=\"a\", a=\"b\"",
    "| a=\"\" or a=\"k\"",
    "| label_format a=b",
    "| label_format a=\"ab\"",
    "| drop a",
    "| keep b",
    "| line_format \"ab\"",
    "| json | line_format `{{.a}}`",
    "| logfmt | line_format `{{.b}}` | logfmt",
    "| decolorize",
    "| unpack",
];

const PIECES: &[&str] = &[
    "a",
    "b",
    "k",
    "K",
    "\u{212a}",
    "s",
    "\u{17f}",
    "ab",
    "a b",
    " ",
    "{\"a\":\"",
    "\"",
    "\"}",
    "\",\"b\":\"",
    "a=",
    " b=",
    "a=\"",
    "\\u0061",
    "\\\\",
    "\\n",
    "{\"a\":",
    ",\"b\":",
    "}",
    "\\ud800",
    "\\u005cu0061",
    "\\u212a",
    "{\"_entry\":\"",
];

fn line() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop_oneof![
        12 => prop::sample::select(PIECES).prop_map(|piece| piece.as_bytes().to_vec()),
        1 => Just(vec![0xff]),
    ];
    prop::collection::vec(piece, 0..9).prop_map(|pieces| pieces.concat())
}

fn one_row(line: &[u8], in_stream: bool, in_metadata: bool) -> Rows {
    let labels = Labels::from_pairs([("app", "x")].into_iter().chain(in_stream.then_some(("a", "ab"))));
    let metadata = in_metadata.then_some(("a", &b"ab"[..]));
    let mut builder = RowsBuilder::new();
    builder.push(&labels, Timestamp(1), 0, line, metadata);
    builder.finish()
}

/// Generates raw conditions, without the simplifications of the constructors.
fn plain() -> impl Strategy<Value = LineCondition> {
    let text = prop_oneof![Just(""), Just("a"), Just("b"), Just("ab"), Just("k"), Just("ba")];
    let literal = (text, any::<bool>()).prop_map(|(text, any_case)| match (text, any_case) {
        ("", _) => LineCondition::Always,
        (text, case_insensitive) => LineCondition::Literal { bytes: text.as_bytes().into(), case_insensitive },
    });
    literal.prop_recursive(3, 40, 6, |inner| {
        let parts = prop::collection::vec(inner, 0..6);
        prop_oneof![parts.clone().prop_map(LineCondition::All), parts.prop_map(LineCondition::Any)]
    })
}

/// Rebuilds a condition with the constructors.
fn built(condition: &LineCondition) -> LineCondition {
    match condition {
        LineCondition::All(parts) => LineCondition::all(parts.iter().map(built)),
        LineCondition::Any(parts) => LineCondition::any(parts.iter().map(built)),
        other => other.clone(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn constructors_preserve_meaning(condition in plain(), line in "[abKk]{0,4}") {
        let built = built(&condition);
        prop_assert_eq!(built.matches(line.as_bytes()), condition.matches(line.as_bytes()), "{} as {}", condition, built);
    }

    #[test]
    fn passing_lines_meet_the_condition(
        stages in prop::collection::vec(prop::sample::select(STAGES), 1..4),
        lines in prop::collection::vec(line(), 1..24),
        in_stream in any::<bool>(),
        in_metadata in any::<bool>(),
    ) {
        let query = format!("{{app=\"x\"}} {}", stages.join(" "));
        let log = parse_log_selector(&query).unwrap();
        let conditions = LineConditions::of(&log);
        let mut pipeline = Pipeline::compile(&log, skald_model::Timestamp(0)).unwrap();
        for line in lines {
            let is_verbatim = !skald_model::escapes::may_hide_plain(&line);
            let condition = conditions.given_lines(is_verbatim, &|name| name == "a" && (in_stream || in_metadata));
            let mut selection = Vec::new();
            pipeline.select(&one_row(&line, in_stream, in_metadata), &mut selection).unwrap();
            prop_assert!(
                selection.is_empty() || condition.matches(&line),
                "{} requires {} but keeps {:?}", query, condition, String::from_utf8_lossy(&line)
            );
        }
    }

    #[test]
    fn hints_do_not_change_the_result(
        stages in prop::collection::vec(prop::sample::select(STAGES), 1..4),
        lines in prop::collection::vec(line(), 1..24),
        in_stream in any::<bool>(),
        in_metadata in any::<bool>(),
    ) {
        let query = format!("{{app=\"x\"}} {}", stages.join(" "));
        let log = parse_log_selector(&query).unwrap();
        let rows: Rows = lines.iter().map(|line| one_row(line, in_stream, in_metadata)).collect();
        let select = |mut pipeline: Pipeline| {
            let mut selection = Vec::new();
            pipeline.select(&rows, &mut selection).unwrap();
            selection
        };
        let with = select(Pipeline::compile(&log, skald_model::Timestamp(0)).unwrap());
        let without = select(Pipeline::compile(&log, skald_model::Timestamp(0)).unwrap().without_hints());
        prop_assert_eq!(with, without, "{} on {:?}", query, lines);
    }
}
