//! `-config.expand-env`: expansion of environment variables in the configuration file.
//!
//! The text is expanded before parsing, so a variable may hold a number or a list. A variable without a value expands to
//! nothing, and [`missing`] reports it.

mod missing;

use std::{cell::RefCell, collections::BTreeSet, ops::Range};

use yaml_serde::Value;

use self::missing::{MARK, Missing, marked_settings};
use crate::{ConfigError, Problem, text::parse_yaml};

/// Each variable that is suspected of a syntax error costs another parse of the file.
const SUSPECTS_MAX: usize = 64;

/// One `${…}` in a text.
#[derive(Clone)]
struct Variable<'a> {
    span: Range<usize>,
    name: &'a str,
    /// `None` if it is unset or empty.
    value: Option<String>,
    fallback: Fallback<'a>,
}

/// What a variable without a value stands for.
#[derive(Clone, Copy)]
enum Fallback<'a> {
    /// `${NAME}`.
    Nothing,
    /// `${NAME:-default}` or `${NAME:default}`.
    Default(&'a str),
    /// `${NAME:=default}`, which also becomes the value in the rest of the text.
    Assign(&'a str),
    /// `${NAME:?message}`.
    Error(&'a str),
}

/// Expands and parses the `text` of `file`. Returns the expanded text too, and a problem for each variable without a
/// value.
///
/// # Errors
/// If the result is no YAML. The error names the variable that is to blame, and never its value.
pub(crate) fn expand_and_parse(
    file: &str,
    text: &str,
    lookup: impl Fn(&str) -> Option<String>,
) -> Result<(String, Value, Vec<Problem>), ConfigError> {
    let (expanded, missing) = expand_env(file, text, &lookup)?;
    let mut error = match parse_yaml(file, &expanded) {
        Ok(value) => return Ok((expanded, value, missing)),
        Err(error) => error,
    };
    if let Some(name) = breaking_variable(text, lookup) {
        let text = format!(
            "the value of ${{{name}}} is not valid YAML in its place: make it a whole string, as in '${{{name}}}'"
        );
        error.problems = vec![Problem::new(error.problems.swap_remove(0).location, text)];
    }
    // A value that is missing can break the syntax too.
    error.problems.extend(missing);
    Err(error)
}

/// Returns a variable whose value alone makes `text` invalid.
fn breaking_variable(text: &str, lookup: impl Fn(&str) -> Option<String>) -> Option<String> {
    let is_plain = |value: &str| value.chars().all(|c| c.is_alphanumeric() || "._/".contains(c));
    let suspects = RefCell::new(BTreeSet::new());
    let parses_with = |kept: Option<&str>| {
        let expanded = expand_env("", text, |name| match lookup(name)? {
            value if kept == Some(name) || is_plain(&value) => Some(value),
            _ => {
                suspects.borrow_mut().insert(name.to_owned());
                Some(name.to_owned())
            }
        });
        expanded.is_ok_and(|(text, _)| parse_yaml("", &text).is_ok())
    };
    if !parses_with(None) {
        return None;
    }
    suspects.take().into_iter().take(SUSPECTS_MAX).find(|name| !parses_with(Some(name)))
}

/// Expands the variables in the `text` of `file`. Returns a problem for each one that has neither a value nor a default.
///
/// # Errors
/// If a `${` is never closed.
pub fn expand_env(
    file: &str,
    text: &str,
    lookup: impl Fn(&str) -> Option<String>,
) -> Result<(String, Vec<Problem>), ConfigError> {
    let location = |at: usize| format!("{file} line {}", 1 + text[..at].matches('\n').count());
    let mut variables = variables(text, lookup).map_err(|at| ConfigError::one(location(at), "'${' is never closed"))?;
    let mut missing = Vec::new();
    for index in 0..variables.len() {
        let Variable { span, name, value, fallback } = variables[index].clone();
        if let Fallback::Default(default) | Fallback::Assign(default) = fallback
            && default.split("${").skip(1).any(|inner| inner.starts_with(|c: char| c.is_alphabetic() || c == '_'))
            && setting_of(text, &variables, index).is_some()
        {
            let text =
                format!("the default of ${{{name}}} has another variable, which is not expanded: use one of them");
            missing.push(Problem::new(location(span.start), text));
        }
        // YAML reads blanks as no value.
        let is_blank = matches!(fallback, Fallback::Nothing) && value.as_ref().is_some_and(|it| it.trim().is_empty());
        if value.is_some() && !is_blank || matches!(fallback, Fallback::Default(_) | Fallback::Assign("")) {
            continue;
        }
        // A variable in a comment belongs to no setting.
        let Some(setting) = setting_of(text, &variables, index) else { continue };
        if let Fallback::Assign(default) = fallback {
            let later = variables[index + 1..].iter_mut().filter(|later| later.name == name);
            later.for_each(|later| later.value = Some(default.to_owned()));
        } else {
            let message = if let Fallback::Error(message) = fallback { Some(message) } else { None };
            missing.push(Problem::new(location(span.start), Missing { name, message, setting }.to_string()));
        }
    }
    Ok((fill(text, &variables), missing))
}

/// Finds the variables in `text`. `$` without a brace is none, nor is `${1}`, which refers to a regex group in
/// relabelling steps.
///
/// `${name}` refers to a group too if a regex in the text has such a group, unless the variable is set and stands outside
/// a `replacement`.
///
/// # Errors
/// The offset of a `${` that is never closed.
fn variables(text: &str, lookup: impl Fn(&str) -> Option<String>) -> Result<Vec<Variable<'_>>, usize> {
    let mut found: Vec<Variable<'_>> = Vec::new();
    let mut end = 0;
    while let Some(start) = text[end..].find("${").map(|offset| end + offset) {
        let (before, rest) = (&text[..start], &text[start + "${".len()..]);
        let body = rest.split_once('}').map(|(body, _)| body);
        // A comment must not swallow the settings up to the next brace.
        let is_comment = before.rsplit('\n').next().is_some_and(|line| line.trim_start().starts_with('#'));
        if is_comment && body.is_none_or(|body| body.contains('\n')) {
            end = start + "${".len();
            continue;
        }
        let body = body.ok_or(start)?;
        end = start + "${}".len() + body.len();
        let (name, fallback) = match body.split_once(':') {
            None => (body, Fallback::Nothing),
            Some((name, rest)) => match rest.split_at_checked(1) {
                Some(("-", default)) => (name, Fallback::Default(default)),
                Some(("=", default)) => (name, Fallback::Assign(default)),
                Some(("?", message)) => (name, Fallback::Error(message)),
                _ => (name, Fallback::Default(rest)),
            },
        };
        let name = name.trim();
        if name.contains('\n') {
            return Err(start);
        }
        let value = lookup(name);
        let is_assigned = found.iter().any(|other| other.name == name && matches!(other.fallback, Fallback::Assign(_)));
        let is_unset = value.is_none() && !is_assigned;
        let is_group =
            matches!(fallback, Fallback::Nothing) && has_group(text, name) && (is_unset || is_in_replacement(before));
        if !is_group && name.parse::<u32>().is_err() {
            found.push(Variable { span: start..end, name, value: value.filter(|value| !value.is_empty()), fallback });
        }
    }
    Ok(found)
}

/// Returns the path of the first setting that the variable at `index` belongs to, as for [`Missing`].
fn setting_of(text: &str, variables: &[Variable<'_>], index: usize) -> Option<Vec<String>> {
    let with_value = |value: String| {
        let mut marked = variables.to_vec();
        marked[index].value = Some(value);
        marked_settings(&fill(text, &marked))
    };
    // On a line of its own, a variable may stand for keys.
    match with_value(MARK.to_owned()).or_else(|| with_value(format!("{MARK}:"))) {
        Some(settings) => settings.into_iter().next(),
        None => Some(Vec::new()),
    }
}

/// Replaces the `variables`. One that is a whole quoted string, as in `password: '${NAME}'`, may hold that quote.
fn fill(text: &str, variables: &[Variable<'_>]) -> String {
    // Only the parser can tell such quotes from those within a longer string, as in `'{app="${NAME}"}'`.
    let mark = |before: &str| format!("variable at {}", before.len());
    let marked = replace(text, variables, |value, before, after| escaped(value, before, after).map(|_| mark(before)));
    let (tree, mut strings) = (yaml_serde::from_str(&marked).unwrap_or(Value::Null), BTreeSet::new());
    collect_strings(&tree, &mut strings);
    replace(text, variables, |value, before, after| {
        escaped(value, before, after).filter(|_| strings.contains(&*mark(before)))
    })
}

/// Replaces the `variables`. `rewrite` gets each value with the text before and after its variable, and may return another.
fn replace(text: &str, variables: &[Variable<'_>], rewrite: impl Fn(&str, &str, &str) -> Option<String>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut end = 0;
    for Variable { span, value, fallback, .. } in variables {
        out.push_str(&text[end..span.start]);
        match (value, fallback) {
            (Some(value), _) => {
                out.push_str(rewrite(value, &text[..span.start], &text[span.end..]).as_ref().unwrap_or(value));
            }
            (None, Fallback::Default(default) | Fallback::Assign(default)) => out.push_str(default),
            (None, Fallback::Nothing | Fallback::Error(_)) => {}
        }
        end = span.end;
    }
    out + &text[end..]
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
    use super::{Value, expand_and_parse, expand_env};

    /// Parses `text` with `value` as `$V`. `$LIST` is a list.
    fn parsed(text: &str, value: &str) -> Result<Value, String> {
        let lookup = |name: &str| Some(if name == "V" { value } else { "[1, 2]" }.to_owned());
        expand_and_parse("c.yaml", text, lookup).map(|(_, value, _)| value).map_err(|error| error.to_string())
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
            ("a: ${NONE:-x}${NONE}", Ok("a: x")),
            ("a: ${HOST:?x} ${HOST:=x} ${HOST}", Ok("a: db db db")),
            ("a: ${NONE}1${NONE:=x}2${NONE}${NONE:-y}${NONE:=z}${NONE:?m}", Ok("a: 1x2xxxx")),
            ("a: ${EMPTY:=x}\nreplacement: ${EMPTY}", Ok("a: x\nreplacement: x")),
            ("a: ${NONE:=x}\nreplacement: ${NONE}", Ok("a: x\nreplacement: x")),
            ("a: 1 # ${NONE:=x}\nb: ${NONE:-y}", Ok("a: 1 # x\nb: y")),
            ("a: ${NONE:é}", Ok("a: é")),
            ("# ${\na: {b: ${HOST}}\n# ${", Ok("# ${\na: {b: db}\n# ${")),
            ("a: ${HOST\nb: {c: 1}", Err(1)),
            ("a: $HOST $1", Ok("a: $HOST $1")),
            ("a: ${HOST}-${1}_${12}", Ok("a: db-${1}_${12}")),
            (
                "a: ${HOST}\nregex: (?P<HOST>.)\nreplacement: ${HOST}",
                Ok("a: db\nregex: (?P<HOST>.)\nreplacement: ${HOST}"),
            ),
            ("regex: (?<n>.)\ntarget_label: ${n}", Ok("regex: (?<n>.)\ntarget_label: ${n}")),
            ("replacement: ${HOST} ${NONE} ${NONE:-x}", Ok("replacement: db  x")),
            (
                "regex: (?<HOST>.)\nreplacement: |-\n  ${HOST}\na: ${HOST}",
                Ok("regex: (?<HOST>.)\nreplacement: |-\n  ${HOST}\na: db"),
            ),
            ("a: 1\nb: ${HOST", Err(2)),
        ];
        for (text, expect) in cases {
            let found = expand_env("c.yaml", text, lookup).map(|(text, _)| text).map_err(|error| error.to_string());
            let unclosed = |line| format!("CONFIG ERROR: c.yaml line {line}: '${{' is never closed");
            assert_eq!(found, expect.map(str::to_owned).map_err(unclosed), "{text}");
        }
    }
}
