//! `-config.expand-env`: expansion of environment variables in the configuration file.
//!
//! The text is expanded before parsing, so a variable may hold a number or a list. An unset variable expands to
//! nothing, as in Loki.

use std::{borrow::Cow, cell::RefCell, collections::BTreeSet};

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
        let text = format!("the value of ${{{name}}} is not valid YAML in its place: put the whole setting in quotes");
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
/// # Errors
/// The line number of a `${` that is never closed.
pub fn expand(text: &str, lookup: impl Fn(&str) -> Option<String>) -> Result<String, usize> {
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
            Some(value) => out.push_str(&escaped(&value, &before[..before.len() - "${".len()], &body[end + 1..])),
            None => out.push_str(default),
        }
        rest = &body[end + 1..];
    }
    out.push_str(rest);
    Ok(out)
}

/// Escapes `value` if its variable is a whole quoted string, as in `password: '${NAME}'`, and the value would break that
/// string. Any other value stays as it is, because it may be escaped already, like the `\n` of a certificate.
fn escaped<'a>(value: &'a str, before: &str, after: &str) -> Cow<'a, str> {
    let Some(quote) = ['\'', '"'].into_iter().find(|&quote| before.ends_with(quote) && after.starts_with(quote)) else {
        return value.into();
    };
    // Other quotes are part of a longer string, as in `'{app="${NAME}"}'`.
    let begins_string = before[..before.len() - 1].trim_end().ends_with([':', '-', '[', ',']);
    if !begins_string || yaml_serde::from_str::<Vec<String>>(&format!("[{quote}{value}{quote}]")).is_ok() {
        return value.into();
    }
    match quote {
        '"' => value.replace('\\', r"\\").replace('"', r#"\""#).into(),
        _ => value.replace('\'', "''").into(),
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
        for value in ["k7'Qp2", "'", "a' #b", "'''", "a\"b", "\"", "a\" #b", r"a\", r"C:\skald", "a'\"\\: [", "0123"] {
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
    fn values_that_are_valid_in_their_place_are_not_escaped() {
        for (text, value, expect) in [
            ("a: ${V}", "7", "a: 7"),
            ("a: ${LIST}", "", "a: [1, 2]"),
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
