//! Finds the keys that `logfmt` may see within lines of JSON, such as `user` in `{"msg":"denied user=ann again"}`.
//!
//! Logs Drilldown runs both parsers on every line. Its queries can ignore the strings of a page that lacks their keys.

use std::collections::BTreeSet;

use memchr::memchr_iter;
use skald_model::{ColumnBuilder, varint};

use crate::write::columns::{line, text};

/// Size limit of the list.
const LIST_BYTES_MAX: usize = 512;

/// Returns the last run of letters and digits of each such key in the rows that are JSON, after its length. Returns `None` if
/// there are too many.
pub(super) fn words(lines: &ColumnBuilder, is_json: impl Fn(usize) -> bool) -> Option<Vec<u8>> {
    let mut words = BTreeSet::new();
    let mut list = Vec::new();
    for row in (0..lines.ends.len()).filter(|&row| is_json(row)) {
        for key in keys(text(&lines.bytes, line(lines, row))) {
            let word =
                key.rsplit(|byte| !byte.is_ascii_alphanumeric()).find(|word| !word.is_empty()).unwrap_or_default();
            if words.insert(word) {
                varint::put_bytes(&mut list, word);
                (list.len() <= LIST_BYTES_MAX).then_some(())?;
            }
        }
    }
    Some(list)
}

/// Returns at least the keys of the pairs with a value, for the members of `line` in any order.
fn keys(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    // Each key with the bytes before it and after its sign.
    let all = memchr_iter(b'=', line).filter_map(|sign| {
        let before = line[..sign].iter().rposition(|&byte| byte <= b' ' || byte == b'"' || byte == b'=')?;
        let after = *line.get(sign + 1).filter(|&&byte| byte > b' ' && byte != b'=')?;
        (before + 1 < sign).then(|| (line[before], &line[before + 1..sign], after))
    });
    // A key follows a blank, or else the end of a quoted value.
    let has_quoted = all.clone().any(|(before, _, after)| before <= b' ' && after == b'"');
    all.filter(move |&(before, ..)| before <= b' ' || before == b'"' && has_quoted).map(|(_, key, _)| key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_follow_a_blank_or_a_quoted_value() {
        let cases: [(&str, &[&str]); 5] = [
            (r#"{"msg":"denied user=ann a.b=1 x= y==2 =3"}"#, &["user", "a.b"]),
            (r#"{"url":"/a?b=1&c=2","token":"YQ=="}"#, &[]),
            (r#"{"a":"x k=","b=1 c":2}"#, &["k", "b"]),
            (r#"{"b=1 c":2,"a":"x k="}"#, &["b", "k"]),
            ("{}", &[]),
        ];
        for (line, expect) in cases {
            let found: Vec<_> = keys(line.as_bytes()).map(String::from_utf8_lossy).collect();
            assert_eq!(found, expect, "{line}");
        }
    }
}
