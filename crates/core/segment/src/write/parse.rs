//! Finds the values of a line whose shape is not known yet.

pub(crate) use skald_model::LineKind as Kind;
use skald_model::json::{string_end, whitespace_end};

use crate::columns::{
    ending::{Ending, begins_nested, is_between, is_control, phrase},
    shapes::MARK,
};

/// A value in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FoundValue {
    pub(crate) start: usize,
    pub(crate) end: usize,
    pub(crate) ending: Ending,
}

/// The parts of a JSON line that become values.
pub(crate) trait Detail {
    /// Returns the object or array at `start` if it is one value. It lies within `depth` others.
    fn container(&self, line: &[u8], start: usize, depth: u32) -> Option<FoundValue>;

    /// Returns whether JSON that is the content of a string is taken apart too.
    fn opens_strings(&self) -> bool;
}

/// The detail in which every scalar is a value.
struct Full;

impl Detail for Full {
    fn container(&self, _: &[u8], _: usize, _: u32) -> Option<FoundValue> {
        None
    }

    fn opens_strings(&self) -> bool {
        true
    }
}

/// Writes the values of `line` to `found`, in order, and returns the kind of the line.
pub(crate) fn parse(line: &[u8], found: &mut Vec<FoundValue>) -> Kind {
    parse_in(&Full, line, found)
}

/// Like [`parse`], in the given `detail`.
pub(crate) fn parse_in(detail: &impl Detail, line: &[u8], found: &mut Vec<FoundValue>) -> Kind {
    parse_keyed(detail, line, found).unwrap_or_else(|| {
        found.clear();
        text(line, found);
        Kind::Text
    })
}

/// Like [`parse_in`], for JSON and `logfmt`. Returns `None` for other lines.
pub(crate) fn parse_keyed(detail: &impl Detail, line: &[u8], found: &mut Vec<FoundValue>) -> Option<Kind> {
    found.clear();
    if line.first() == Some(&b'{') && json::<false>(line, 0, detail, found).is_some() {
        return Some(Kind::Json);
    }
    found.clear();
    logfmt(line, found).map(|()| Kind::Logfmt)
}

/// Encodes the shape of `line`, given the values `found` in it.
pub(crate) fn write_shape(kind: Kind, line: &[u8], found: &[FoundValue], out: &mut Vec<u8>) {
    out.clear();
    let has_objects = found.iter().any(|value| value.ending == Ending::Object);
    out.push(if has_objects { Kind::Text } else { kind } as u8);
    let mut done = 0;
    for value in found {
        out.extend_from_slice(&line[done..value.start]);
        out.extend([MARK, value.ending.to_byte()]);
        done = value.end;
    }
    out.extend_from_slice(&line[done..]);
}

/// Returns the encoded shape of `line`.
#[cfg(test)]
pub(crate) fn shape_of(line: &str) -> Vec<u8> {
    let mut found = Vec::new();
    let kind = parse(line.as_bytes(), &mut found);
    let mut written = Vec::new();
    write_shape(kind, line.as_bytes(), &found, &mut written);
    written
}

/// Maximum nesting of objects and arrays. Deeper lines are treated as text.
const DEPTH_MAX: u32 = 60;

/// Parses a line that is exactly one JSON value from `start` on. Keys and `null` belong to the shape, so they are not
/// values. If `NESTED`, the JSON is the content of a string, and so its quotes are escaped.
fn json<const NESTED: bool>(
    line: &[u8],
    start: usize,
    detail: &impl Detail,
    found: &mut Vec<FoundValue>,
) -> Option<()> {
    // A stack of open containers, one bit each, with the innermost in the lowest bit: 1 for objects.
    let mut open = 0u64;
    let mut depth = 0;
    let mut at = start;
    'values: loop {
        at = whitespace_end(line, at);
        match *line.get(at)? {
            b'{' | b'[' => 'container: {
                if let Some(whole) = detail.container(line, at, depth) {
                    found.push(whole);
                    at = whole.end;
                    break 'container;
                }
                let is_object = line[at] == b'{';
                at = whitespace_end(line, at + 1);
                if *line.get(at)? == closing(is_object) {
                    at += 1;
                } else {
                    depth += 1;
                    open = open << 1 | u64::from(is_object);
                    if depth > DEPTH_MAX {
                        return None;
                    }
                    if is_object {
                        at = skip_key::<NESTED>(line, at)?;
                    }
                    continue 'values;
                }
            }
            b'\\' if NESTED && line.get(at + 1) == Some(&b'"') => {
                at = add_value(line, at + 2, Ending::Nested, found)? + 2
            }
            b'"' if NESTED => return None,
            b'"' if begins_nested(line, at + 1) && detail.opens_strings() => at = nested(line, at + 1, found)? + 1,
            b'"' => at = add_value(line, at + 1, Ending::Quoted, found)? + 1,
            b'n' if line[at..].starts_with(b"null") => at += 4,
            _ => at = add_value(line, at, Ending::Bare, found)?,
        }
        // After a value: close any containers that end here, then move to the next value.
        loop {
            at = whitespace_end(line, at);
            if depth == 0 {
                return (at == line.len()).then_some(());
            }
            let in_object = open & 1 == 1;
            match *line.get(at)? {
                b',' => {
                    at += 1;
                    if in_object {
                        at = skip_key::<NESTED>(line, whitespace_end(line, at))?;
                    }
                    break;
                }
                byte if byte == closing(in_object) => {
                    at += 1;
                    depth -= 1;
                    open >>= 1;
                }
                _ => return None,
            }
        }
    }
}

/// Adds the values of the JSON in the string whose content begins at `start`, or else the string. Returns its end.
fn nested(line: &[u8], start: usize, found: &mut Vec<FoundValue>) -> Option<usize> {
    let end = Ending::Quoted.find(line, start)?;
    // Container runtimes keep the line break.
    let content = line[..end].strip_suffix(b"\\n").unwrap_or(&line[..end]);
    let before = found.len();
    if json::<true>(content, start, &Full, found).is_none() {
        found.truncate(before);
        found.push(FoundValue { start, end, ending: Ending::Quoted });
    }
    Some(end)
}

/// Adds the value that begins at `start` and returns its end, or `None` if there is no value of this kind.
#[inline(always)]
fn add_value(line: &[u8], start: usize, ending: Ending, found: &mut Vec<FoundValue>) -> Option<usize> {
    let end = ending.find(line, start)?;
    found.push(FoundValue { start, end, ending });
    Some(end)
}

fn closing(is_object: bool) -> u8 {
    if is_object { b'}' } else { b']' }
}

/// Returns the offset after the colon of the key that begins at `at`.
fn skip_key<const NESTED: bool>(line: &[u8], at: usize) -> Option<usize> {
    if NESTED {
        line.get(at..)?.strip_prefix(b"\\\"")?;
        let end = Ending::Nested.find(line, at + 2)?;
        return (*line.get(end + 2)? == b':').then_some(end + 3);
    }
    if *line.get(at)? != b'"' {
        return None;
    }
    let end = string_end(line, at + 1)?.quote;
    (*line.get(end + 1)? == b':').then_some(end + 2)
}

/// Parses `logfmt`: at least two pairs, possibly mixed with words without digits. Pairs must outnumber words.
fn logfmt(line: &[u8], found: &mut Vec<FoundValue>) -> Option<()> {
    let mut pairs = 0;
    let mut words = 0;
    let mut at = 0;
    while at < line.len() {
        if line[at] == b' ' {
            at += 1;
            continue;
        }
        let key = line[at..].iter().take_while(|&&byte| !is_control(byte) && byte != b'=' && byte != b'"');
        let mut len = 0;
        let mut has_digit = false;
        for byte in key {
            len += 1;
            has_digit |= byte.is_ascii_digit();
        }
        at += len;
        match line.get(at) {
            Some(b'=') if len > 0 => {
                pairs += 1;
                at = pair_value(line, at + 1, found)?;
            }
            None | Some(b' ') if !has_digit => words += 1,
            _ => return None,
        }
    }
    (pairs >= 2 && pairs > words).then_some(())
}

/// Adds the value after an equals sign and returns the offset after it.
fn pair_value(line: &[u8], start: usize, found: &mut Vec<FoundValue>) -> Option<usize> {
    match line.get(start) {
        None | Some(b' ') => Some(start),
        Some(b'"') => {
            let end = Ending::Quoted.find(line, start + 1)?;
            if end > start + 1 {
                found.push(FoundValue { start: start + 1, end, ending: Ending::Filled });
            }
            matches!(line.get(end + 1), None | Some(b' ')).then_some(end + 1)
        }
        Some(_) => add_value(line, start, Ending::Word, found),
    }
}

/// Adds the quoted text that begins at `start`. The method, target and protocol of a request are separate values.
pub(crate) fn add_phrase(line: &[u8], mut start: usize, found: &mut Vec<FoundValue>) {
    match phrase(line, start) {
        Some((Ending::Token, end)) => {
            for token in line[start..end].split(|&byte| byte == b' ') {
                found.push(FoundValue { start, end: start + token.len(), ending: Ending::Token });
                start += token.len() + 1;
            }
        }
        Some((ending, end)) => found.push(FoundValue { start, end, ending }),
        None => {}
    }
}

/// Finds the values of plain text: quoted strings and words with a digit.
fn text(line: &[u8], found: &mut Vec<FoundValue>) {
    let mut at = 0;
    while at < line.len() {
        if line[at] == b'"'
            && let Some(end) = Ending::Quoted.find(line, at + 1)
        {
            add_phrase(line, at + 1, found);
            at = end + 1;
        } else if is_between(line[at]) {
            at += 1;
        } else if let Some(end) = add_value(line, at, Ending::Digits, found) {
            at = end;
        } else {
            at += line[at..].iter().take_while(|&&byte| !is_between(byte)).count();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_found() {
        let cases: [(&str, Kind, &[&str]); 20] = [
            (r#"{"log":"{\"a\":[1,\"x\"],\"b\":null}\n","c":2}"#, Kind::Json, &["1", "x", "2"]),
            (r#"{"log":"{\"a\":1} x"}"#, Kind::Json, &[r#"{\"a\":1} x"#]),
            (r#""GET /a HTTP/1.1" 200 "a b""#, Kind::Text, &["GET", "/a", "HTTP/1.1", "200", "a b"]),
            (r#"{"a":1,"b":{"c":["x",true,null]}, "d" : 2}"#, Kind::Text, &["a", ":1", "b", "c", "x", "d", "2"]),
            (r#"{"a":1,"b":{"c":["x",true,null]}, "d":"" }"#, Kind::Json, &["1", "x", "true", ""]),
            (r#"{"a":{},"b":[]}"#, Kind::Json, &[]),
            (r#"{"a":"cut"#, Kind::Text, &["a"]),
            (r#"{"a":1}}"#, Kind::Text, &["a", ":1"]),
            (r#"{"a":1,}"#, Kind::Text, &["a", ":1"]),
            (r#"{"a":1]"#, Kind::Text, &["a", ":1"]),
            (r#"{}"#, Kind::Json, &[]),
            (r#"level=info msg="a \"b\" c" took=5ms"#, Kind::Logfmt, &["info", r#"a \"b\" c"#, "5ms"]),
            (r#"a= b="" c=d done"#, Kind::Logfmt, &["d"]),
            (r#"a=b"#, Kind::Text, &[]),
            (r#"a=b 12 c=d"#, Kind::Text, &["12"]),
            (r#"a=b "c"=d e=f"#, Kind::Text, &["c"]),
            (r#"a=b c="d"e f=g"#, Kind::Text, &["d"]),
            ("GET /a?b=5 took 12ms [x1]", Kind::Text, &["5", "12ms", "x1"]),
            ("no values here", Kind::Text, &[]),
            ("", Kind::Text, &[]),
        ];
        for (line, kind, values) in cases {
            let mut found = Vec::new();
            assert_eq!(parse(line.as_bytes(), &mut found), kind, "{line}");
            assert_eq!(found.iter().map(|value| &line[value.start..value.end]).collect::<Vec<_>>(), values, "{line}");
        }
        let deep = "{\"a\":".repeat(100) + "1" + &"}".repeat(100);
        assert_eq!(parse(deep.as_bytes(), &mut Vec::new()), Kind::Text);
    }
}
