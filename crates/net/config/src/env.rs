//! `-config.expand-env`: expansion of environment variables in the configuration file.
//!
//! The text is expanded before parsing, so a variable may hold a number or a list. An unset variable expands to
//! nothing, as in Loki.

use std::{cell::RefCell, collections::BTreeSet};

use yaml_serde::Value;

use crate::{ConfigError, Problem, text::parse_yaml};

/// Each variable that is suspected of a syntax error costs another parse of the file.
const SUSPECTS_MAX: usize = 64;

/// Expands and parses the `text` of `file`. Returns the expanded text too.
///
/// # Errors
/// If the result is no YAML. The error names the variable that is to blame, and never its value.
pub(crate) fn expand_and_parse(
    file: &str,
    text: &str,
    lookup: impl Fn(&str) -> Option<String>,
) -> Result<(String, Value), ConfigError> {
    let expanded = expand(text, &lookup)
        .map_err(|line| ConfigError::one(format!("{file} line {line}"), "'${' is never closed"))?;
    let mut error = match parse_yaml(file, &expanded) {
        Ok(value) => return Ok((expanded, value)),
        Err(error) => error,
    };
    if let Some(name) = breaking_variable(text, lookup) {
        let text = format!(
            "the value of ${{{name}}} is not valid YAML in its place: make it a whole string, as in '${{{name}}}'"
        );
        error.problems = vec![Problem::new(error.problems.swap_remove(0).location, text)];
    }
    Err(error)
}

/// Returns a variable whose value alone makes `text` invalid.
fn breaking_variable(text: &str, lookup: impl Fn(&str) -> Option<String>) -> Option<String> {
    let is_plain = |value: &str| value.chars().all(|c| c.is_alphanumeric() || "._/".contains(c));
    let suspects = RefCell::new(BTreeSet::new());
    let parses_with = |kept: Option<&str>| {
        let expanded = expand(text, |name| match lookup(name)? {
            value if kept == Some(name) || is_plain(&value) => Some(value),
            _ => {
                suspects.borrow_mut().insert(name.to_owned());
                Some(name.to_owned())
            }
        });
        expanded.is_ok_and(|text| parse_yaml("", &text).is_ok())
    };
    if !parses_with(None) {
        return None;
    }
    suspects.take().into_iter().take(SUSPECTS_MAX).find(|name| !parses_with(Some(name)))
}

/// Replaces `${NAME}` and `${NAME:-default}` (also `${NAME:default}`) in `text`. An empty variable also takes the
/// default. `$` without a brace is kept, and so is `${1}`, which refers to a regex group in relabelling steps.
///
/// `${name}` may refer to a group too. It is kept if two of these hold: a regex in the text has such a group, it stands
/// in a `replacement`, and the variable is unset. A misspelt group thus reaches the check of its rule.
///
/// A variable that is a whole quoted string, as in `password: '${NAME}'`, may hold that quote.
///
/// # Errors
/// The line number of a `${` that is never closed.
pub fn expand(text: &str, lookup: impl Fn(&str) -> Option<String>) -> Result<String, usize> {
    // Only the parser can tell such quotes from those within a longer string, as in `'{app="${NAME}"}'`.
    let mark = |before: &str| format!("variable at {}", before.len());
    let marked = replace(text, &lookup, |value, before, after| escaped(value, before, after).map(|_| mark(before)))?;
    let (tree, mut strings) = (yaml_serde::from_str(&marked).unwrap_or(Value::Null), BTreeSet::new());
    collect_strings(&tree, &mut strings);
    replace(text, &lookup, |value, before, after| {
        escaped(value, before, after).filter(|_| strings.contains(&*mark(before)))
    })
}

/// Replaces the variables. `rewrite` gets each value with the text before and after its variable, and may return another.
fn replace(
    text: &str,
    lookup: impl Fn(&str) -> Option<String>,
    rewrite: impl Fn(&str, &str, &str) -> Option<String>,
) -> Result<String, usize> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find("${") {
        out.push_str(&rest[..start]);
        let body = &rest[start + 2..];
        let Some(end) = body.find('}') else {
            return Err(1 + text[..text.len() - body.len()].matches('\n').count());
        };
        let (name, default) = match body[..end].split_once(':') {
            Some((name, default)) => (name, default.strip_prefix('-').unwrap_or(default)),
            None => (&body[..end], ""),
        };
        let value = lookup(name.trim());
        let before = &text[..text.len() - body.len()];
        let signs = [has_group(text, name), is_in_replacement(before), value.is_none()];
        let is_group = name.len() == end && signs.into_iter().filter(|&holds| holds).count() >= 2;
        match value.filter(|value| !value.is_empty()) {
            _ if is_group || name.parse::<u32>().is_ok() => out.push_str(&rest[start..start + "${}".len() + end]),
            Some(value) => {
                let rewritten = rewrite(&value, &before[..before.len() - "${".len()], &body[end + 1..]);
                out.push_str(&rewritten.unwrap_or(value));
            }
            None => out.push_str(default),
        }
        rest = &body[end + 1..];
    }
    out.push_str(rest);
    Ok(out)
}

/// Returns `value` with escapes, if its variable stands between quotes and the value would break such a string. Any other
/// value may be escaped already, like the `\n` of a certificate.
fn escaped(value: &str, before: &str, after: &str) -> Option<String> {
    let quote = ['\'', '"'].into_iter().find(|&quote| before.ends_with(quote) && after.starts_with(quote))?;
    // In `["${NAME}"]`, a value may hold several items.
    let is_item = before[..before.len() - 1].trim_end().ends_with(['[', ',']);
    match yaml_serde::from_str::<Vec<String>>(&format!("[{quote}{value}{quote}]")) {
        Ok(items) if is_item || items.len() == 1 => None,
        _ if quote == '"' => Some(value.replace('\\', r"\\").replace('"', r#"\""#)),
        _ => Some(value.replace('\'', "''")),
    }
}

fn collect_strings<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
    match value {
        Value::String(text) => _ = found.insert(text),
        Value::Sequence(items) => items.iter().for_each(|item| collect_strings(item, found)),
        Value::Mapping(entries) => entries.values().for_each(|entry| collect_strings(entry, found)),
        _ => {}
    }
}

fn has_group(text: &str, name: &str) -> bool {
    text.contains(&format!("(?P<{name}>")) || text.contains(&format!("(?<{name}>"))
}

/// Returns whether `before` ends in the line of a key `replacement`, or in the first line of its block.
fn is_in_replacement(before: &str) -> bool {
    let mut values = before.rsplit('\n').map(|line| line.split_once("replacement:").map(|(_, value)| value.trim()));
    let in_line = values.next().flatten();
    let above = values.next().flatten();
    in_line.is_some() || above.is_some_and(|value| value.starts_with(['|', '>']))
}

#[cfg(test)]
mod tests {
    use super::{Value, expand, expand_and_parse};

    /// Parses `text` with `value` as `$V`. `$LIST` is a list.
    fn parsed(text: &str, value: &str) -> Result<Value, String> {
        let lookup = |name: &str| Some(if name == "V" { value } else { "[1, 2]" }.to_owned());
        expand_and_parse("c.yaml", text, lookup).map(|(_, value)| value).map_err(|error| error.to_string())
    }

    #[test]
    fn a_quoted_variable_may_hold_any_sign() {
        for value in
            ["k7'Qp2", "k7'#2", "'", "a' #b", "'''", "a\"b", "\"", "a\" #b", r"a\", r"C:\skald", "a'\"\\: [", "0123"]
        {
            for (text, path) in [
                ("a: '${V}'", None),
                ("a: \"${V}\" # comment", None),
                ("{b: 1, a: '${V:-x}'}", None),
                ("a:\n  - \"${V}\"", Some(0)),
                ("a: ['${V}', b]", Some(0)),
                ("a: [b, '${V}']", Some(1)),
            ] {
                let found = &parsed(text, value).unwrap()["a"];
                assert_eq!(path.map_or(found, |index| &found[index]), value, "{text}");
            }
        }
    }

    #[test]
    fn a_password_that_looks_like_two_items_is_one_string() {
        assert_eq!(parsed("a: '${V}'", "x','y").unwrap()["a"], "x','y");
    }

    #[test]
    fn values_that_are_valid_in_their_place_are_not_escaped() {
        for (text, value, expect) in [
            ("a: ${V}", "7", "a: 7"),
            ("a: ${LIST}", "", "a: [1, 2]"),
            (r#"a: '{"path": "${V}"}'"#, r"C:\skald", r#"a: '{"path": "C:\skald"}'"#),
            ("a: |-\n  b: '${V}'", "it's", r#"a: "b: 'it's'""#),
            ("a: '${V}'", "it''s", "a: it's"),
            ("a: \"${V}\"", r"b\nc", r#"a: "b\nc""#),
            ("a: ['${V}']", "b', 'c", "a: [b, c]"),
            ("a: '{app=~\"${V}\"}'", r"\d+", r#"a: '{app=~"\d+"}'"#),
        ] {
            assert_eq!(parsed(text, value), Ok(yaml_serde::from_str(expect).unwrap()), "{text}");
        }
    }

    #[test]
    fn a_syntax_error_names_the_variable_and_not_its_value() {
        for (text, value) in [("b: ${LIST}\na: ${V}", "*hunter2"), ("b: 1\na: 'x${V}'", "hunter2'x")] {
            let error = parsed(text, value).unwrap_err();
            assert!(error.contains("c.yaml line 2: the value of ${V} is") && !error.contains("hunter2"), "{error}");
        }
        let error = parsed("a: ${V}\nb: [", "a-b").unwrap_err();
        assert!(!error.contains("${V}"), "{error}");
    }

    #[test]
    fn variables() {
        let lookup = |name: &str| match name {
            "HOST" => Some("db".to_owned()),
            "EMPTY" => Some(String::new()),
            _ => None,
        };
        let cases: &[(&str, Result<&str, usize>)] = &[
            ("a: b", Ok("a: b")),
            ("a: ${HOST}:9000", Ok("a: db:9000")),
            ("a: ${NONE}", Ok("a: ")),
            ("a: ${NONE:-x}", Ok("a: x")),
            ("a: ${NONE:x}", Ok("a: x")),
            ("a: ${NONE:-http://x:1}", Ok("a: http://x:1")),
            ("a: ${EMPTY:-x}", Ok("a: x")),
            ("a: ${HOST:-x}${HOST}", Ok("a: dbdb")),
            ("a: $HOST $1", Ok("a: $HOST $1")),
            ("a: ${HOST}-${1}_${12}", Ok("a: db-${1}_${12}")),
            (
                "a: ${HOST}\nregex: (?P<HOST>.)\nreplacement: ${HOST}",
                Ok("a: db\nregex: (?P<HOST>.)\nreplacement: ${HOST}"),
            ),
            ("regex: (?<n>.)\ntarget_label: ${n}", Ok("regex: (?<n>.)\ntarget_label: ${n}")),
            ("replacement: ${HOST} ${typo} ${NONE:-x}", Ok("replacement: db ${typo} x")),
            ("replacement: |-\n  ${typo}\na: ${NONE}", Ok("replacement: |-\n  ${typo}\na: ")),
            ("a: 1\nb: ${HOST", Err(2)),
        ];
        for (text, expect) in cases {
            assert_eq!(expand(text, lookup), expect.map(str::to_owned), "{text}");
        }
    }
}
