//! String functions. The old names take the string first. The newer ones take it last, for use in pipelines.

use std::collections::BTreeSet;

use super::{
    Definition,
    Param::{Int, Text},
    check_size, plain,
};
use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    plain("ToLower", &[Text], |args| Ok(Value::text(args[0].as_text().to_lowercase()))),
    plain("ToUpper", &[Text], |args| Ok(Value::text(upper(args[0].as_text())))),
    plain("Replace", &[Text, Text, Text, Int], |args| {
        replace(args[0].as_text(), args[1].as_text(), args[2].as_text(), args[3].as_int())
    }),
    plain("Trim", &[Text, Text], |args| owned(args[0].as_text().trim_matches(set(&args[1])))),
    plain("TrimLeft", &[Text, Text], |args| owned(args[0].as_text().trim_start_matches(set(&args[1])))),
    plain("TrimRight", &[Text, Text], |args| owned(args[0].as_text().trim_end_matches(set(&args[1])))),
    plain("TrimPrefix", &[Text, Text], |args| owned(without_prefix(args[0].as_text(), args[1].as_text()))),
    plain("TrimSuffix", &[Text, Text], |args| owned(without_suffix(args[0].as_text(), args[1].as_text()))),
    plain("TrimSpace", &[Text], |args| owned(args[0].as_text().trim())),
    plain("lower", &[Text], |args| Ok(Value::text(args[0].as_text().to_lowercase()))),
    plain("upper", &[Text], |args| Ok(Value::text(upper(args[0].as_text())))),
    plain("title", &[Text], |args| Ok(Value::text(title(args[0].as_text())))),
    plain("trim", &[Text], |args| owned(args[0].as_text().trim())),
    plain("trimAll", &[Text, Text], |args| owned(args[1].as_text().trim_matches(set(&args[0])))),
    plain("trimPrefix", &[Text, Text], |args| owned(without_prefix(args[1].as_text(), args[0].as_text()))),
    plain("trimSuffix", &[Text, Text], |args| owned(without_suffix(args[1].as_text(), args[0].as_text()))),
    plain("replace", &[Text, Text, Text], |args| replace(args[2].as_text(), args[0].as_text(), args[1].as_text(), -1)),
    plain("contains", &[Text, Text], |args| Ok(Value::Bool(args[1].as_text().contains(args[0].as_text())))),
    plain("hasPrefix", &[Text, Text], |args| Ok(Value::Bool(args[1].as_text().starts_with(args[0].as_text())))),
    plain("hasSuffix", &[Text, Text], |args| Ok(Value::Bool(args[1].as_text().ends_with(args[0].as_text())))),
    plain("trunc", &[Int, Text], |args| owned(trunc(args[0].as_int(), args[1].as_text()))),
    plain("substr", &[Int, Int, Text], |args| owned(substr(args[0].as_int(), args[1].as_int(), args[2].as_text())?)),
    plain("repeat", &[Int, Text], |args| repeat(args[0].as_int(), args[1].as_text()).map(Value::text)),
    plain("indent", &[Int, Text], |args| indent(args[0].as_int(), args[1].as_text()).map(Value::text)),
    plain("nindent", &[Int, Text], |args| {
        Ok(Value::text(format!("\n{}", indent(args[0].as_int(), args[1].as_text())?)))
    }),
    plain("alignLeft", &[Int, Text], |args| align(args[0].as_int(), args[1].as_text(), true).map(Value::text)),
    plain("alignRight", &[Int, Text], |args| align(args[0].as_int(), args[1].as_text(), false).map(Value::text)),
];

fn owned<'r>(text: &str) -> Result<Value<'r>, String> {
    Ok(Value::text(text.to_owned()))
}

/// Returns a predicate that matches any character of the string `value`.
fn set(value: &Value<'_>) -> impl Fn(char) -> bool + use<> {
    let mut ascii = 0u128;
    let mut others = BTreeSet::new();
    for c in value.as_text().chars() {
        if c.is_ascii() {
            ascii |= 1 << u32::from(c);
        } else {
            others.insert(c);
        }
    }
    move |c: char| if c.is_ascii() { ascii & (1 << u32::from(c)) != 0 } else { others.contains(&c) }
}

fn replace<'r>(source: &str, from: &str, to: &str, count: i64) -> Result<Value<'r>, String> {
    let limit = if count < 0 { usize::MAX } else { count as usize };
    let found = if from.is_empty() { source.chars().count() + 1 } else { source.len() / from.len() };
    if to.len() > from.len() {
        // Count the matches exactly only if the estimate exceeds the limit.
        if check_size(source.len() + found.min(limit).saturating_mul(to.len())).is_err() {
            check_size(source.len() + source.matches(from).count().min(limit).saturating_mul(to.len()))?;
        }
    }
    Ok(Value::text(if count < 0 { source.replace(from, to) } else { source.replacen(from, to, limit) }))
}

fn without_prefix<'a>(source: &'a str, prefix: &str) -> &'a str {
    source.strip_prefix(prefix).unwrap_or(source)
}

fn without_suffix<'a>(source: &'a str, suffix: &str) -> &'a str {
    source.strip_suffix(suffix).unwrap_or(source)
}

/// Uppercases a character. As in Go, it is unchanged if its upper case has several characters.
fn upper_char(c: char) -> char {
    let mut upper = c.to_uppercase();
    if upper.len() == 1 { upper.next().unwrap_or(c) } else { c }
}

/// Uppercases a string.
pub(super) fn upper(source: &str) -> String {
    source.chars().map(upper_char).collect()
}

/// Uppercases the first letter of every word. Words consist of letters, digits and underscores.
pub(super) fn title(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    let mut word_start = true;
    for c in source.chars() {
        if word_start {
            out.push(upper_char(c));
        } else {
            out.push(c);
        }
        // Outside ASCII, only whitespace separates words.
        word_start = if c.is_ascii() { !c.is_ascii_alphanumeric() && c != '_' } else { c.is_whitespace() };
    }
    out
}

/// Returns the first `len` bytes, or the last ones if `len` is negative. Never splits a character.
fn trunc(len: i64, source: &str) -> &str {
    let keep = usize::try_from(len.unsigned_abs()).unwrap_or(usize::MAX);
    if keep >= source.len() {
        return source;
    }
    if len < 0 {
        &source[source.ceil_char_boundary(source.len() - keep)..]
    } else {
        &source[..source.floor_char_boundary(keep)]
    }
}

/// Returns the bytes from `start` to `end`. A negative bound is open. Never splits a character.
fn substr(start: i64, end: i64, source: &str) -> Result<&str, String> {
    let panic = |what: String| Err(format!("runtime error: slice bounds out of range {what}"));
    let len = source.len() as i64;
    let (from, to) = if start < 0 {
        if end < 0 {
            return panic(format!("[:{end}]"));
        }
        if end > len {
            return panic(format!("[:{end}] with length {len}"));
        }
        (0, end)
    } else if end < 0 || end > len {
        if start > len {
            return panic(format!("[{start}:{len}]"));
        }
        (start, len)
    } else {
        if start > end {
            return panic(format!("[{start}:{end}]"));
        }
        (start, end)
    };
    Ok(&source[source.floor_char_boundary(from as usize)..source.floor_char_boundary(to as usize)])
}

fn repeat(count: i64, source: &str) -> Result<String, String> {
    let Ok(count) = usize::try_from(count) else { return Err("strings: negative Repeat count".to_owned()) };
    check_size(count.saturating_mul(source.len()))?;
    Ok(source.repeat(count))
}

fn indent(spaces: i64, source: &str) -> Result<String, String> {
    let lines = source.matches('\n').count() + 1;
    let pad = repeat(spaces, " ")?;
    check_size(source.len() + lines.saturating_mul(pad.len()))?;
    Ok(format!("{pad}{}", source.replace('\n', &format!("\n{pad}"))))
}

/// Pads or truncates to `width` characters. A negative width leaves the string unchanged.
fn align(width: i64, source: &str, left: bool) -> Result<String, String> {
    let Ok(width) = usize::try_from(width) else { return Ok(source.to_owned()) };
    let have = source.chars().count();
    if have >= width {
        let skip = if left { 0 } else { have - width };
        return Ok(source.chars().skip(skip).take(width).collect());
    }
    let pad = repeat((width - have) as i64, " ")?;
    Ok(if left { format!("{source}{pad}") } else { format!("{pad}{source}") })
}
