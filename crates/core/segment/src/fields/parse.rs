//! Finds the values of a line whose shape is not known yet.

pub(super) use skald_model::LineKind as Kind;

use super::ending::{Ending, is_between, is_control};

/// A value in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Found {
    pub(super) start: usize,
    pub(super) end: usize,
    pub(super) ending: Ending,
}

/// Writes the values of `line` to `found`, in order, and returns the kind of the line.
pub(super) fn parse(line: &[u8], found: &mut Vec<Found>) -> Kind {
    found.clear();
    if line.first() == Some(&b'{') && json(line, found).is_some() {
        return Kind::Json;
    }
    found.clear();
    if logfmt(line, found).is_some() {
        return Kind::Logfmt;
    }
    found.clear();
    text(line, found);
    Kind::Text
}

/// Maximum nesting of objects and arrays. Deeper lines are treated as text.
const DEPTH_MAX: u32 = 60;

fn json(line: &[u8], found: &mut Vec<Found>) -> Option<()> {
    let mut add = |ending: Ending, start: usize| {
        let end = ending.find(line, start)?;
        found.push(Found { start, end, ending });
        Some(end)
    };
    // A stack of open containers, one bit each, with the innermost in the lowest bit: 1 for objects.
    let (mut open, mut depth, mut at) = (0u64, 0, 0);
    loop {
        at = skip_blanks(line, at);
        match *line.get(at)? {
            b'{' | b'[' => {
                let is_object = line[at] == b'{';
                at = skip_blanks(line, at + 1);
                if *line.get(at)? == closing(is_object) {
                    at += 1;
                } else {
                    depth += 1;
                    open = open << 1 | u64::from(is_object);
                    if depth > DEPTH_MAX {
                        return None;
                    }
                    if is_object {
                        at = skip_key(line, at)?;
                    }
                    continue;
                }
            }
            b'"' => at = add(Ending::Quoted, at + 1)? + 1,
            b'n' if line[at..].starts_with(b"null") => at += 4,
            _ => at = add(Ending::Bare, at)?,
        }
        // After a value: close any containers that end here, then move to the next value.
        loop {
            at = skip_blanks(line, at);
            if depth == 0 {
                return (at == line.len()).then_some(());
            }
            let in_object = open & 1 == 1;
            match *line.get(at)? {
                b',' => {
                    at += 1;
                    if in_object {
                        at = skip_key(line, skip_blanks(line, at))?;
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

fn closing(is_object: bool) -> u8 {
    if is_object { b'}' } else { b']' }
}

fn skip_blanks(line: &[u8], at: usize) -> usize {
    at + line[at..].iter().take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n')).count()
}

/// Returns the offset after the colon of the key that begins at `at`.
fn skip_key(line: &[u8], at: usize) -> Option<usize> {
    if *line.get(at)? != b'"' {
        return None;
    }
    let end = Ending::Quoted.find(line, at + 1)?;
    (*line.get(end + 1)? == b':').then_some(end + 2)
}

/// Parses `logfmt`: at least two pairs, possibly mixed with words without digits. Pairs must outnumber words.
fn logfmt(line: &[u8], found: &mut Vec<Found>) -> Option<()> {
    let (mut pairs, mut words, mut at) = (0, 0, 0);
    while at < line.len() {
        if line[at] == b' ' {
            at += 1;
            continue;
        }
        let key = line[at..].iter().take_while(|&&byte| !is_control(byte) && byte != b'=' && byte != b'"');
        let (mut len, mut digits) = (0, false);
        for byte in key {
            len += 1;
            digits |= byte.is_ascii_digit();
        }
        at += len;
        match line.get(at) {
            Some(b'=') if len > 0 => {
                pairs += 1;
                at = pair_value(line, at + 1, found)?;
            }
            None | Some(b' ') if !digits => words += 1,
            _ => return None,
        }
    }
    (pairs >= 2 && pairs > words).then_some(())
}

/// Adds the value after an equals sign and returns the offset after it.
fn pair_value(line: &[u8], start: usize, found: &mut Vec<Found>) -> Option<usize> {
    match line.get(start) {
        None | Some(b' ') => Some(start),
        Some(b'"') => {
            let end = Ending::Quoted.find(line, start + 1)?;
            if end > start + 1 {
                found.push(Found { start: start + 1, end, ending: Ending::Filled });
            }
            matches!(line.get(end + 1), None | Some(b' ')).then_some(end + 1)
        }
        Some(_) => {
            let end = Ending::Word.find(line, start)?;
            found.push(Found { start, end, ending: Ending::Word });
            Some(end)
        }
    }
}

/// Finds the values of plain text: quoted strings and words with a digit.
fn text(line: &[u8], found: &mut Vec<Found>) {
    let mut at = 0;
    while at < line.len() {
        if line[at] == b'"'
            && let Some(end) = Ending::Quoted.find(line, at + 1)
        {
            if end > at + 1 {
                found.push(Found { start: at + 1, end, ending: Ending::Filled });
            }
            at = end + 1;
        } else if is_between(line[at]) {
            at += 1;
        } else if let Some(end) = Ending::Digits.find(line, at) {
            found.push(Found { start: at, end, ending: Ending::Digits });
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
        let cases: [(&str, Kind, &[&str]); 17] = [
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
