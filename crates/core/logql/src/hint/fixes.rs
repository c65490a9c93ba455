//! The everyday mistakes in LogQL, each with its fix.
//!
//! The parser often names a token far behind the mistake, so the whole text is searched. The caller keeps only the fixes with
//! which the query parses.

use std::{ops::Range, sync::LazyLock};

use regex::{Captures, Regex};

use crate::{
    parse_allow_empty,
    syntax::{FUNCTIONS, quote, with_short_unit},
};

/// Limit on the places that are examined for each kind of mistake.
const MATCHES_MAX: usize = 64;

const OTHER_QUOTES: [char; 6] = ['\'', '“', '”', '„', '‘', '’'];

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

pub(super) struct Fix {
    /// The bytes of the query that `text` replaces.
    place: Range<usize>,
    text: String,
    pub(super) advice: String,
}

pub(super) fn applied(query: &str, fixes: &[Fix]) -> String {
    let mut fixed = query.to_owned();
    for fix in fixes.iter().rev() {
        fixed.replace_range(fix.place.clone(), &fix.text);
    }
    fixed
}

/// Returns the possible fixes, in order and without overlaps.
pub(super) fn fixes(query: &str) -> Vec<Fix> {
    static TEXTS: LazyLock<Regex> =
        LazyLock::new(|| regex(r#""(?:[^"\\]|\\.)*"|`[^`]*`|#.*|'[^']*'|[“”„"][^“”"]*[“”"]|[‘’][^‘’]*[‘’]"#));
    // Strings and comments become quotes of the same length, so that nothing in them is taken for a mistake.
    let code = TEXTS.replace_all(query, |found: &Captures<'_>| "\"".repeat(found[0].len()));
    let strings = TEXTS.find_iter(query).take(MATCHES_MAX).filter_map(|text| string(query, text.range()));
    // Of two fixes for one place, the earlier kind wins.
    let kinds = [
        greps(query, &code),
        strings.collect(),
        operators(&code),
        units(&code),
        unquoted_values(query, &code),
        misspellings(&code),
        missing_ranges(&code),
        dotted_names(&code),
    ];
    let mut fixes: Vec<Fix> = Vec::new();
    for fix in kinds.into_iter().flatten() {
        if fixes.iter().all(|other| fix.place.end <= other.place.start || other.place.end <= fix.place.start) {
            fixes.push(fix);
        }
    }
    fixes.sort_by_key(|fix| (fix.place.start, fix.place.end));
    fixes
}

fn is_in_selector(before: &str) -> bool {
    before.rfind('{') > before.rfind('}')
}

fn in_double_quotes(place: Range<usize>, value: &str) -> Fix {
    let text = quote(value);
    Fix { place, advice: format!("put the value in double quotes, as in {text}"), text }
}

fn replacing(typed: regex::Match<'_>, meant: &str) -> Fix {
    Fix {
        place: typed.range(),
        text: meant.to_owned(),
        advice: format!("write {meant} in place of {}", typed.as_str()),
    }
}

/// Fixes `'a'`, `“a”`, `"\d"` and `> "5"`.
fn string(query: &str, place: Range<usize>) -> Option<Fix> {
    let (before, typed) = (query[..place.start].trim_end(), &query[place.clone()]);
    let mut characters = typed.chars();
    let (open, close, value) = (characters.next()?, characters.next_back()?, characters.as_str());
    let compares = ["<", ">", "<=", ">="].iter().any(|sign| before.ends_with(sign))
        && !["|>", "!>", "<>"].iter().any(|sign| before.ends_with(sign));
    if open == '#' {
        None
    } else if compares && !value.is_empty() {
        Some(Fix { place, text: value.to_owned(), advice: format!("write the limit {value} without quotes") })
    } else if OTHER_QUOTES.contains(&open) || OTHER_QUOTES.contains(&close) {
        Some(in_double_quotes(place, value))
    } else if value.contains('\\') && parse_allow_empty(&format!("{{}} |= {typed}")).is_err() {
        let text = format!("`{value}`");
        Some(Fix { place, advice: format!("put text with backslashes in backticks, as in {text}"), text })
    } else {
        None
    }
}

/// Fixes the operators of other languages.
fn operators(code: &str) -> Vec<Fix> {
    static OPERATORS: LazyLock<Regex> = LazyLock::new(|| regex(r#"(=>|=<|<>|~=|!==|===?|&&|\|\|?|:)\s*("?)"#));
    let fix = |found: Captures<'_>| {
        let (operator, before_text) = (found.get(1)?, !found[2].is_empty());
        let meant = match operator.as_str() {
            "=>" => ">=",
            "=<" => "<=",
            "<>" | "!==" => "!=",
            "~=" => "=~",
            "&&" => "and",
            "||" => "or",
            "|" if before_text => "|=",
            "==" | "===" | ":" if before_text => "=",
            "===" => "==",
            _ => return None,
        };
        Some(replacing(operator, meant))
    };
    OPERATORS.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
}

/// Fixes `took > 1sec` and `[5 minutes]`.
fn units(code: &str) -> Vec<Fix> {
    static QUANTITIES: LazyLock<Regex> = LazyLock::new(|| regex(r"(?-u:\b)([0-9][0-9.]*) ?([A-Za-z]+)(?-u:\b)"));
    let fix = |found: Captures<'_>| {
        let (typed, meant) = (found.get(0)?, with_short_unit(&found[1], &found[2])?);
        (typed.as_str() != meant && !is_in_selector(&code[..typed.start()])).then(|| replacing(typed, &meant))
    };
    QUANTITIES.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
}

/// Fixes `| grep -v text`.
fn greps(query: &str, code: &str) -> Vec<Fix> {
    static GREPS: LazyLock<Regex> = LazyLock::new(|| regex(r#"\|\s*(e?)grep((?:\s+-[viEF]+)*)\s+("+|[^\s|"]+)"#));
    let fix = |found: Captures<'_>| {
        let (flags, argument) = (&found[2], &query[found.get(3)?.range()]);
        let unquoted = ['"', '\''].into_iter().find_map(|mark| argument.strip_circumfix(mark, mark));
        let (is_regex, in_any_case) = (!found[1].is_empty() || flags.contains('E'), flags.contains('i'));
        let mut value = unquoted.unwrap_or(argument).to_owned();
        if in_any_case {
            value = format!("(?i){}", if is_regex { value } else { regex::escape(&value) });
        }
        let keeps = if flags.contains('v') { '!' } else { '|' };
        let text = format!("{keeps}{} {}", if is_regex || in_any_case { '~' } else { '=' }, quote(&value));
        Some(Fix {
            place: found.get(0)?.range(),
            advice: format!("write the line filter {text} in place of grep"),
            text,
        })
    };
    GREPS.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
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
        (1..=(typed.len() / 3).clamp(1, 3)).contains(&edits).then(|| replacing(name, meant))
    };
    NAMES.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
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
    CALLS.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
}

fn unquoted_values(query: &str, code: &str) -> Vec<Fix> {
    static VALUES: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"(==|<=|>=|=~|!~|!=|\|=|\|~|=)\s*([^\s"=~,{}()|\[]+)(\(?)"#));
    let fix = |found: Captures<'_>| {
        let (operator, value) = (&found[1], found.get(2)?);
        let before = &code[..value.start()];
        let is_number = !is_in_selector(before) && parse_allow_empty(&format!("{{}} | a={}", value.as_str())).is_ok();
        let renames = before.rsplit('|').next()?.trim_start().starts_with("label_format");
        let is_valid = matches!(operator, "==" | "<=" | ">=") || (is_number && matches!(operator, "=" | "!="));
        if is_valid || renames || !found[3].is_empty() {
            return None;
        }
        Some(in_double_quotes(value.range(), query[value.range()].trim_matches(OTHER_QUOTES)))
    };
    VALUES.captures_iter(code).take(MATCHES_MAX).filter_map(fix).collect()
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
    names.take(MATCHES_MAX).map(fix).collect()
}
