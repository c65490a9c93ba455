//! Generators of selectors and pipeline stages.

use skald_logql::{
    LogExpr, MatchOp, Matcher,
    syntax::ast::{
        CompareOp, Comparison, Extraction, LabelFilter, LabelFormat, LabelFormatSource, LineFilter, LineFilterOp,
        LineFilterText, NameOrMatcher, Stage,
    },
};

use super::{
    Choices,
    words::{LABELS, QUANTITIES, VALUES},
};
use crate::raw_bytes;

const SECOND: i64 = 1_000_000_000;

/// Generates a selector with up to `most` stages.
pub(crate) fn log(choices: &mut Choices<'_>, most: usize) -> LogExpr {
    let matchers = matchers(choices);
    let mut stages: Vec<Stage> = Vec::new();
    for _ in 0..choices.below(most + 1).min(choices.below(most + 1)) {
        let stage = stage(choices);
        let names = matches!(stages.last(), Some(Stage::Drop(_) | Stage::Keep(_)));
        // `| keep a != "b"` would parse as one stage with a matcher.
        let negative = matches!(&stage, Stage::LineFilter(f) if matches!(f.op, LineFilterOp::NotContains | LineFilterOp::NotRegex));
        if !(names && negative) {
            stages.push(stage);
        }
    }
    LogExpr { matchers, stages }
}

fn matchers(choices: &mut Choices<'_>) -> Vec<Matcher> {
    let mut matchers = vec![
        match choices.below(6) {
            0..=2 => Matcher::new("app", MatchOp::Re, ".+"),
            3 => Matcher::new("app", MatchOp::Eq, choices.pick(&["a", "b"])),
            4 => Matcher::new("app", MatchOp::Re, choices.pick(&["a|b", "[bc]", "a"])),
            _ => Matcher::new("env", MatchOp::Eq, choices.pick(&["prod", "dev"])),
        }
        .unwrap(),
    ];
    if choices.once_in(5) {
        matchers.push(
            match choices.below(4) {
                0 => Matcher::new("env", MatchOp::Ne, "dev"),
                1 => Matcher::new("level", MatchOp::NotRe, "inf.*"),
                2 => Matcher::new("env", MatchOp::Re, "prod|"),
                _ => Matcher::new("app", MatchOp::Ne, "b"),
            }
            .unwrap(),
        );
    }
    for matcher in &matchers {
        choices.note(match matcher.op() {
            MatchOp::Eq => "matcher =",
            MatchOp::Ne => "matcher !=",
            MatchOp::Re => "matcher =~",
            MatchOp::NotRe => "matcher !~",
        });
    }
    matchers
}

fn stage(choices: &mut Choices<'_>) -> Stage {
    match choices.below(21) {
        0 | 1 => line_filter(choices),
        2..=5 => {
            choices.note("json");
            Stage::Json(Vec::new())
        }
        6 => json_expressions(choices),
        7 | 8 => logfmt(choices),
        9 => {
            choices.note("regexp");
            let patterns = [
                "(?P<n>[0-9]+)",
                "(?P<level>\\S+) (?P<msg>.[^b]*)",
                "(?P<level>info|error)(?P<msg> .*)?",
                "^(?P<addr>[0-9.]+) - .* (?P<n>\\d+) (?P<dur>\\w+)$",
            ];
            Stage::Regexp(choices.pick(&patterns).to_owned())
        }
        10 => {
            choices.note("pattern");
            let patterns =
                ["<addr> - \"<_> /<msg>\" <n> <dur>", "<level> <msg>", "<_>=<n>", "n=<n> ", "<a_b> <_> <none>"];
            Stage::Pattern(choices.pick(&patterns).to_owned())
        }
        11 => {
            choices.note("unpack");
            Stage::Unpack
        }
        12 => {
            choices.note("decolorize");
            Stage::Decolorize
        }
        13 | 14 => Stage::LabelFilter(label_filter(choices, 2)),
        15 | 16 => {
            choices.note("line_format");
            Stage::LineFormat(template(choices, "line_format error"))
        }
        17 => label_format(choices),
        18 => drop(choices),
        19 => {
            choices.note("fields");
            Stage::Fields
        }
        _ => keep(choices),
    }
}

/// Generates a parser that extracts all fields.
pub(super) fn parser(choices: &mut Choices<'_>) -> Stage {
    if choices.once_in(3) {
        choices.note("logfmt");
        return Stage::Logfmt { strict: false, keep_empty: false, extractions: Vec::new() };
    }
    choices.note("json");
    Stage::Json(Vec::new())
}

fn line_filter(choices: &mut Choices<'_>) -> Stage {
    let op = choices.pick(&[
        LineFilterOp::Contains,
        LineFilterOp::NotContains,
        LineFilterOp::Regex,
        LineFilterOp::NotRegex,
        LineFilterOp::Pattern,
        LineFilterOp::NotPattern,
    ]);
    choices.note(op.symbol());
    let text = |choices: &mut Choices<'_>| match op {
        LineFilterOp::Contains | LineFilterOp::NotContains if choices.once_in(4) => {
            choices.note("line filter ip()");
            let patterns = ["10.0.0.1", "192.168.0.0/16", "10.0.0.0-10.0.0.9"];
            LineFilterText::Ip(choices.pick(&patterns).to_owned())
        }
        LineFilterOp::Contains | LineFilterOp::NotContains => LineFilterText::Text(
            choices.pick(&["a", "info", "n", "", "error", "\"", "é", "=1", "ab", "\u{fffd}"]).to_owned(),
        ),
        LineFilterOp::Regex | LineFilterOp::NotRegex => {
            let patterns = [
                "a",
                "^a",
                "(?i)error",
                "fo+",
                "info|error",
                "[0-9]+ms",
                "r$",
                "level=.*n=",
                "",
                "a.*b",
                "inf.o",
                "^.{3}$",
                "(?i)INF[^ ]O|\u{fffd}a",
            ];
            LineFilterText::Text(choices.pick(&patterns).to_owned())
        }
        LineFilterOp::Pattern | LineFilterOp::NotPattern => {
            let patterns = ["<_>a<_>", "a<_>", "<_> <_>", "", "<_>", "a", "{<_>}", "<_>info<_>n<_>"];
            LineFilterText::Text(choices.pick(&patterns).to_owned())
        }
    };
    let mut alternatives = vec![text(choices)];
    while choices.once_in(4) {
        choices.note("line filter or");
        alternatives.push(text(choices));
    }
    Stage::LineFilter(LineFilter { op, alternatives })
}

fn json_expressions(choices: &mut Choices<'_>) -> Stage {
    choices.note("json expressions");
    let sources = ["n", "level", "o.n", "size[2].n", "[\"a.b\"]", "n[1]", "o", "msg", "size", "o.o.level"];
    let mut extractions = Vec::new();
    for label in choices.some(LABELS, 3) {
        let source = choices.pick(&sources);
        if source.contains(']') {
            choices.note("json path with index");
        }
        extractions.push(Extraction { label: label.to_owned(), source: source.to_owned() });
    }
    Stage::Json(extractions)
}

fn logfmt(choices: &mut Choices<'_>) -> Stage {
    let (strict, keep_empty) = (choices.once_in(4), choices.once_in(4));
    let mut extractions = Vec::new();
    choices.note("logfmt");
    if strict {
        choices.note("logfmt --strict");
    }
    if keep_empty {
        choices.note("logfmt --keep-empty");
    }
    if choices.once_in(4) {
        choices.note("logfmt expressions");
        for label in choices.some(LABELS, 3) {
            let source = choices.pick(&["n", "level", "msg", "_1st", "size", "missing"]).to_owned();
            extractions.push(Extraction { label: label.to_owned(), source });
        }
    }
    Stage::Logfmt { strict, keep_empty, extractions }
}

fn compare(choices: &mut Choices<'_>) -> CompareOp {
    choices.pick(&[CompareOp::Gt, CompareOp::Eq, CompareOp::Ne, CompareOp::Gte, CompareOp::Lt, CompareOp::Lte])
}

fn matcher(choices: &mut Choices<'_>) -> Matcher {
    let name = choices.pick(LABELS);
    if choices.once_in(3) {
        let op = choices.pick(&[MatchOp::Re, MatchOp::NotRe]);
        let patterns = ["info", "info|error", "[0-9]+", ".*", "err.*", "", ".+", "(?i)info", "[xz].", "x\u{fffd}"];
        return Matcher::new(name, op, choices.pick(&patterns)).unwrap();
    }
    let op = choices.pick(&[MatchOp::Eq, MatchOp::Ne]);
    Matcher::new(name, op, &raw_bytes::as_read(choices.pick(VALUES))).unwrap()
}

/// Generates a label filter nested up to `depth`.
pub(super) fn label_filter(choices: &mut Choices<'_>, depth: usize) -> LabelFilter {
    let several = |choices: &mut Choices<'_>, join: fn(LabelFilter, LabelFilter) -> LabelFilter| {
        let first = label_filter(choices, depth - 1);
        (0..=choices.below(2)).fold(first, |filter, _| join(filter, label_filter(choices, depth - 1)))
    };
    let name = choices.pick(QUANTITIES).to_owned();
    match choices.below(if depth > 0 { 10 } else { 8 }) {
        0 | 1 => {
            let matcher = matcher(choices);
            let text = matches!(matcher.op(), MatchOp::Eq | MatchOp::Ne);
            choices.note(if text { "label filter text" } else { "label filter regex" });
            LabelFilter::Matcher(matcher)
        }
        2 | 3 => {
            choices.note("label filter number");
            let (op, value) = (compare(choices), choices.pick(&[1.0, 10.0, 0.5, -3.0, 1e12, 0.0]));
            LabelFilter::Number(Comparison { name, op, value })
        }
        4 => {
            choices.note("label filter duration");
            let (op, value) = (compare(choices), choices.pick(&[SECOND, SECOND / 200, 86400 * SECOND, 3 * SECOND / 2]));
            LabelFilter::Duration(Comparison { name, op, value })
        }
        5 => {
            choices.note("label filter bytes");
            let (op, value) = (compare(choices), choices.pick(&[1000, 10, 2 << 20, 0]));
            LabelFilter::Bytes(Comparison { name, op, value })
        }
        6 => {
            choices.note("label filter ip()");
            let pattern = choices.pick(&["10.0.0.1", "10.0.0.0/8", "10.0.0.0-10.0.0.9"]).to_owned();
            LabelFilter::Ip { name: choices.pick(&["addr", "msg"]).to_owned(), negative: choices.once_in(2), pattern }
        }
        7 => {
            choices.note("label filter __error__");
            let op = choices.pick(&[MatchOp::Eq, MatchOp::Ne]);
            LabelFilter::Matcher(Matcher::new("__error__", op, choices.pick(&["", "JSONParserErr"])).unwrap())
        }
        8 => {
            choices.note("label filter and");
            several(choices, LabelFilter::and)
        }
        _ => {
            choices.note("label filter or");
            several(choices, LabelFilter::or)
        }
    }
}

/// Generates a template of fields, functions and text.
fn template(choices: &mut Choices<'_>, fails: &'static str) -> String {
    if choices.once_in(12) {
        choices.note(fails);
        return "x {{div 1 0}}".to_owned();
    }
    let mut out = String::new();
    for _ in 0..=choices.below(3) {
        let functions = [
            "",
            " | lower",
            " | upper",
            " | trimSuffix \"o\"",
            " | replace \"a\" \"o\"",
            " | default \"none\"",
            " | ToLower",
        ];
        match choices.below(5) {
            0 | 1 => out += &format!("{{{{.{}}}}}", choices.pick(LABELS)),
            2 => out += &format!("{{{{.{}{}}}}}", choices.pick(LABELS), choices.pick(&functions)),
            3 => out += choices.pick(&[" ", "n=", "text", "level="]),
            _ => out += "{{__line__}}",
        }
    }
    out
}

fn label_format(choices: &mut Choices<'_>) -> Stage {
    let mut formats = Vec::new();
    for label in choices.some(LABELS, 3) {
        let source = if choices.once_in(2) {
            choices.note("label_format template");
            LabelFormatSource::Template(template(choices, "label_format error"))
        } else {
            choices.note("label_format rename");
            LabelFormatSource::Label(choices.pick(LABELS).to_owned())
        };
        formats.push(LabelFormat { label: label.to_owned(), source });
    }
    Stage::LabelFormat(formats)
}

fn drop(choices: &mut Choices<'_>) -> Stage {
    choices.note("drop");
    let mut items = Vec::new();
    for _ in 0..=choices.below(3) {
        items.push(match choices.below(4) {
            0 | 1 => NameOrMatcher::Name(choices.pick(LABELS).to_owned()),
            2 => {
                choices.note("drop matcher");
                NameOrMatcher::Matcher(matcher(choices))
            }
            _ => {
                choices.note("drop __error__");
                NameOrMatcher::Name(choices.pick(&["__error__", "__error_details__"]).to_owned())
            }
        });
    }
    Stage::Drop(items)
}

fn keep(choices: &mut Choices<'_>) -> Stage {
    choices.note("keep");
    let mut items = Vec::new();
    for _ in 0..=choices.below(4) {
        items.push(if choices.once_in(3) {
            choices.note("keep matcher");
            NameOrMatcher::Matcher(matcher(choices))
        } else {
            NameOrMatcher::Name(choices.pick(LABELS).to_owned())
        });
    }
    Stage::Keep(items)
}
