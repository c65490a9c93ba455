//! Replacement of secrets in lines and values.

use regex::Regex;
use skald_go_compat::{regex_dialect, text::text};

/// The compiled settings of a `replace` rule.
#[derive(Debug)]
pub struct Replacer {
    regex: Regex,
    replacement: String,
    fields: Vec<String>,
}

/// The replacements would make a text longer than allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrowthError;

impl Replacer {
    pub(crate) fn compile(pattern: &str, replacement: &str, fields: &[String]) -> Result<Self, String> {
        let regex = regex_dialect::compile_text(pattern)?;
        if regex_dialect::tree(pattern).is_some_and(|tree| tree.properties().minimum_len() == Some(0)) {
            return Err("it matches the empty text, so it would change every line".to_owned());
        }
        Ok(Self { regex, replacement: replacement.to_owned(), fields: fields.to_vec() })
    }

    /// Returns whether the rule applies to lines.
    pub fn covers_lines(&self) -> bool {
        self.fields.is_empty()
    }

    /// Returns whether the rule applies to the value of the label or structured metadata `name`.
    pub fn covers_field(&self, name: &str) -> bool {
        self.fields.is_empty() || self.fields.iter().any(|field| field == name)
    }

    /// Replaces every match in `bytes`. Returns `None` if there is none. Invalid UTF-8 is read as U+FFFD, so that a
    /// stray byte in a secret does not end the match.
    ///
    /// # Errors
    /// If the text would grow by more than `growth_max` bytes.
    pub fn replace(&self, bytes: &[u8], growth_max: usize) -> Result<Option<String>, GrowthError> {
        let text = text(bytes);
        if !self.regex.is_match(&text) {
            return Ok(None);
        }
        let (mut out, mut copied) = (String::with_capacity(text.len()), 0);
        for groups in self.regex.captures_iter(&text) {
            let found = groups.get_match();
            out.push_str(&text[copied..found.start()]);
            groups.expand(&self.replacement, &mut out);
            copied = found.end();
            if out.len().saturating_sub(copied) > growth_max {
                return Err(GrowthError);
            }
        }
        Ok(Some(out + &text[copied..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacements() {
        let cases: &[(&str, &str, &[u8], Result<Option<&str>, GrowthError>)] = &[
            (r"\d{4}", "*", b"no digits", Ok(None)),
            (r"\d{4}", "*", b"a 1234 b 5678 c", Ok(Some("a * b * c"))),
            (r"(token|key)=\S+", "$1=*", b"key=abc token=def", Ok(Some("key=* token=*"))),
            (r"(?P<user>\w+):\w+@", "${user}:$$@", b"ann:secret@db", Ok(Some("ann:$@db"))),
            (r"pw=\S+", "*", b"pw=stra\xdfe ok", Ok(Some("* ok"))),
            ("a", "123456", b"aa", Ok(Some("123456123456"))),
            ("a", "123456", b"aaa", Err(GrowthError)),
        ];
        for (pattern, replacement, text, expect) in cases {
            let got = Replacer::compile(pattern, replacement, &[]).unwrap().replace(text, 10);
            assert_eq!(got, expect.map(|text| text.map(str::to_owned)), "{pattern}");
        }
    }
}
