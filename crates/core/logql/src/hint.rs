//! The likely fix for a syntax error: a misspelt name, a missing range, an unquoted value, or a dot in a label's name.
//!
//! The parser's own message stays Loki's, and often names a token far behind the mistake. So the text is searched for these
//! mistakes, and a fix is offered only if the query parses with it.

use std::{ops::Range, sync::LazyLock};

use regex::{Captures, Regex};

use crate::{ParseError, parse_allow_empty, syntax::FUNCTIONS};

/// Longer queries get no hint, and at most this many fixes are tried one by one.
const QUERY_BYTES_MAX: usize = 4 << 10;
const ATTEMPTS_MAX: usize = 8;

/// Most fixes that a message names.
const NAMED_MAX: usize = 3;

const STAGES: [&str; 19] = [
    "json",
    "logfmt",
    "pattern",
    "regexp",
    "unpack",
    "line_format",
    "label_format",
    "decolorize",
    "drop",
    "keep",
    "unwrap",
    "search",
    "fields",
    "top",
    "bottom",
    "first",
    "last",
    "context",
    "distinct",
];

struct Fix {
    /// The bytes of the query that `text` replaces.
    place: Range<usize>,
    text: String,
    advice: String,
}

impl ParseError {
    /// Appends the likely fix of `query` to the message. It parses several times, so it is only for errors that a user sees.
    #[must_use]
    pub fn with_hint(mut self, query: &str) -> Self {
        if query.len() > QUERY_BYTES_MAX || parse_allow_empty(query).is_ok() {
            return self;
        }
        let fixes = fixes(query);
        let mut attempts = fixes.chunks(1).take(ATTEMPTS_MAX).chain([&fixes[..]]);
        if let Some(fixes) = attempts.find(|fixes| parse_allow_empty(&applied(query, fixes)).is_ok()) {
            let advice: Vec<_> = fixes.iter().take(NAMED_MAX).map(|fix| fix.advice.as_str()).collect();
            self.message += &format!("; hint: {}", advice.join("; "));
        }
        self
    }
}

fn applied(query: &str, fixes: &[Fix]) -> String {
    let mut fixed = query.to_owned();
    for fix in fixes.iter().rev() {
        fixed.replace_range(fix.place.clone(), &fix.text);
    }
    fixed
}

/// Returns the possible fixes, in order and without overlaps.
fn fixes(query: &str) -> Vec<Fix> {
    static TEXTS: LazyLock<Regex> = LazyLock::new(|| regex(r#""(?:[^"\\]|\\.)*"|`[^`]*`|#.*"#));
    // Strings and comments become quotes of the same length, so that nothing in them is taken for a mistake.
    let code = TEXTS.replace_all(query, |found: &Captures<'_>| "\"".repeat(found[0].len()));
    let mut fixes = unquoted_values(query, &code);
    for fix in misspellings(&code).into_iter().chain(missing_ranges(&code)).chain(dotted_names(&code)) {
        if fixes.iter().all(|other| fix.place.end <= other.place.start || other.place.end <= fix.place.start) {
            fixes.push(fix);
        }
    }
    fixes.sort_by_key(|fix| (fix.place.start, fix.place.end));
    fixes
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

fn misspellings(code: &str) -> Vec<Fix> {
    static NAMES: LazyLock<Regex> = LazyLock::new(|| regex(r"(\|\s*)?([A-Za-z_]+)\s*([(=!<>]?)"));
    let fix = |found: Captures<'_>| {
        let (name, is_stage) = (found.get(2)?, found.get(1).is_some());
        let known: Vec<&str> = match &found[3] {
            "(" if !is_stage => FUNCTIONS.iter().map(|(name, _)| *name).collect(),
            "" if is_stage => STAGES.to_vec(),
            _ => return None,
        };
        let typed = name.as_str().to_ascii_lowercase();
        let (edits, meant) = known.into_iter().map(|it| (strsim::damerau_levenshtein(&typed, it), it)).min()?;
        let advice = format!("write {meant} in place of {}", name.as_str());
        (1..=(typed.len() / 3).clamp(1, 3)).contains(&edits).then(|| Fix {
            place: name.range(),
            text: meant.to_owned(),
            advice,
        })
    };
    NAMES.captures_iter(code).take(QUERY_BYTES_MAX / 16).filter_map(fix).collect()
}

fn missing_ranges(code: &str) -> Vec<Fix> {
    static CALLS: LazyLock<Regex> = LazyLock::new(|| regex(r"([a-z]+_over_time|(?:bytes_)?rate(?:_counter)?)\s*\("));
    let fix = |found: Captures<'_>| {
        let (start, mut depth) = (found.get(0)?.end(), 1);
        let len = code[start..].find(|c| {
            depth += i32::from(c == '(') - i32::from(c == ')');
            depth == 0
        })?;
        let advice = format!("{} needs a range, such as [5m], before its closing parenthesis", &found[1]);
        (!code[start..start + len].contains('[')).then(|| Fix {
            place: start + len..start + len,
            text: " [5m]".into(),
            advice,
        })
    };
    CALLS.captures_iter(code).take(ATTEMPTS_MAX).filter_map(fix).collect()
}

fn unquoted_values(query: &str, code: &str) -> Vec<Fix> {
    static VALUES: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"(==|<=|>=|=~|!~|!=|\|=|\|~|=)\s*('[^'"]*'|[^\s"=~,{}()|\[]+)(\(?)"#));
    let fix = |found: Captures<'_>| {
        let (operator, value) = (&found[1], found.get(2)?);
        let before = &code[..value.start()];
        let is_in_selector = before.rfind('{') > before.rfind('}');
        let is_number = !is_in_selector && parse_allow_empty(&format!("{{}} | a={}", value.as_str())).is_ok();
        let renames = before.rsplit('|').next()?.trim_start().starts_with("label_format");
        let is_valid = matches!(operator, "==" | "<=" | ">=") || (is_number && matches!(operator, "=" | "!="));
        if is_valid || renames || !found[3].is_empty() {
            return None;
        }
        let text = format!("{:?}", query[value.range()].trim_matches(['\'', '“', '”', '‘', '’']));
        Some(Fix { place: value.range(), advice: format!("put the value in double quotes, as in {text}"), text })
    };
    VALUES.captures_iter(code).take(ATTEMPTS_MAX).filter_map(fix).collect()
}

fn dotted_names(code: &str) -> Vec<Fix> {
    static NAMES: LazyLock<Regex> = LazyLock::new(|| regex(r"[0-9A-Za-z_]+(?:[./-][0-9A-Za-z_]+)+"));
    let names = NAMES.find_iter(code).filter(|name| !name.as_str().starts_with(|c: char| c.is_ascii_digit()));
    let fix = |name: regex::Match<'_>| {
        let text = name.as_str().replace(['.', '/', '-'], "_");
        Fix {
            place: name.range(),
            advice: format!("write {text}, because a label's name has only letters, digits and underscores"),
            text,
        }
    };
    names.take(ATTEMPTS_MAX).map(fix).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use crate::parse;

    #[test]
    fn everyday_mistakes_get_their_fix() {
        for (query, expect) in [
            (r#"{a="b"} | jsn | c="é | jsn""#, "write json in place of jsn"),
            (r#"{a="b"} | lofgmt"#, "write logfmt in place of lofgmt"),
            (r#"{a="b"} | line_fromat "x""#, "write line_format in place of line_fromat"),
            (r#"sum(count_overtime({a="b"}[1m]))"#, "write count_over_time in place of count_overtime"),
            (r#"sum(rate({a="b"} |= "[x)"))"#, "rate needs a range, such as [5m], before its closing parenthesis"),
            (
                r#"{a="b"} | json | n=5 | label_format c=d | region=eu-1.x"#,
                r#"put the value in double quotes, as in "eu-1.x""#,
            ),
            ("{a=“b”}", r#"put the value in double quotes, as in "b""#),
            (r#"{a="b"} | host=10.0.0.1"#, r#"put the value in double quotes, as in "10.0.0.1""#),
            ("{a='b c'}", r#"put the value in double quotes, as in "b c""#),
            (
                "{a=5} |= timeout",
                r#"put the value in double quotes, as in "5"; put the value in double quotes, as in "timeout""#,
            ),
            (
                r#"{service.name="a.b"} | n > 1.5"#,
                "write service_name, because a label's name has only letters, digits and underscores",
            ),
            (r#"{a="b"} | frobnicate"#, ""),
            (r#"{a="b" | jsn"#, ""),
            (r#"{a=""} | top 5 by n"#, ""),
        ] {
            let error = parse(query).unwrap_err();
            let hinted = error.clone().with_hint(query).to_string();
            let hint = hinted.strip_prefix(&error.to_string()).unwrap();
            assert_eq!(hint.trim_start_matches("; hint: "), expect, "{query}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_text_panics(query in r#"([{}()|="'`#é.a \\\n]|jsn|rate|a\.b){0,16}"#) {
            if let Err(error) = parse(&query) {
                prop_assert!(error.clone().with_hint(&query).to_string().starts_with(&error.to_string()));
            }
        }
    }
}
