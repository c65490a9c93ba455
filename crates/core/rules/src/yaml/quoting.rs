//! Writes YAML that means the same in versions 1.1 and 1.2.
//!
//! The library writes 1.2, in which `no` and `1:30` are texts. PyYAML, and so Ansible, read them as `false` and 90.

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;
use yaml_serde::Value;

const ALWAYS_VALID: &str = "rule groups are always serializable as YAML";

/// Booleans, and the keys for merging and for default values.
const WORDS: [&str; 8] = ["y", "yes", "n", "no", "on", "off", "<<", "="];

/// Serializes `value`, with quotes around each text that YAML 1.1 takes for something else.
pub(crate) fn to_string(value: &impl Serialize) -> String {
    let plain = yaml_serde::to_string(value).expect(ALWAYS_VALID);
    // The library offers no choice of quotes, but it quotes a text that begins with `@`. The hash makes a mark that the
    // document does not have.
    let mark = format!("@{:016x}", xxh3_64(plain.as_bytes()));
    let mut tree = yaml_serde::to_value(value).expect(ALWAYS_VALID);
    mark_ambiguous(&mut tree, &mark);
    yaml_serde::to_string(&tree).expect(ALWAYS_VALID).replace(&mark, "")
}

fn mark_ambiguous(value: &mut Value, mark: &str) {
    match value {
        Value::String(text) if is_ambiguous(text) => text.insert_str(0, mark),
        Value::Sequence(items) => items.iter_mut().for_each(|item| mark_ambiguous(item, mark)),
        Value::Mapping(mapping) => {
            for (mut key, mut value) in std::mem::take(mapping) {
                mark_ambiguous(&mut key, mark);
                mark_ambiguous(&mut value, mark);
                mapping.insert(key, value);
            }
        }
        _ => {}
    }
}

/// Returns whether `text` may be a boolean, a number or a date in YAML 1.1.
fn is_ambiguous(text: &str) -> bool {
    let has_only = |text: &[u8], signs: &[u8]| text.iter().all(|byte| byte.is_ascii_digit() || signs.contains(byte));
    let is_number_or_date = match text.strip_prefix(['+', '-']).unwrap_or(text).as_bytes() {
        [b'0', b'x' | b'X' | b'o' | b'O' | b'b' | b'B', digits @ ..] => has_only(digits, b"_abcdefABCDEF"),
        [_, _, _, _, b'-', ..] if has_only(text.as_bytes(), b"-+:. \tTtZ") => true,
        number @ [b'0'..=b'9' | b'.', ..] => has_only(number, b"_:.eE+-"),
        _ => false,
    };
    is_number_or_date || WORDS.iter().any(|word| word.eq_ignore_ascii_case(text))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn texts_that_look_like_other_types_have_quotes() {
        let words = ["no", "No", "YES", "on", "Off", "y", "N", "true", "null", "~", "=", "<<", "1", "017", "1e3"];
        let numbers = ["1:30", "-1:30:00.5", "1_000", "+1_0.5", "0x_f", "0b1_0", ".5_0"];
        let dates = ["2026-03-01", "2026-3-1 10:00:00", "2026-03-01T10:00:00.5Z", "2026-03-01 10:00:00 -5"];
        for text in [&words[..], &numbers, &dates].concat() {
            assert_eq!(to_string(&BTreeMap::from([(text, [text])])), format!("'{text}':\n- '{text}'\n"));
        }
        for text in ["none", "5m", "1d", "a:1", "2xx", "no way"] {
            assert_eq!(to_string(&BTreeMap::from([(text, text)])), format!("{text}: {text}\n"));
        }
        assert_eq!(to_string(&BTreeMap::from([("a", "x\nb: no\n")])), "a: |\n  x\n  b: no\n");
    }
}
