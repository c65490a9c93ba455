//! Regular expressions of configuration files, which match whole texts.

use std::fmt;

use serde::{Deserialize, Serialize, de};
use skald_go_compat::regexp::TextRegex;

/// A regular expression that must match a whole text.
#[derive(Clone, Debug)]
pub struct WholeRegex {
    text: String,
    compiled: TextRegex,
}

impl WholeRegex {
    /// Compiles `text`.
    ///
    /// # Errors
    /// When `text` is not a valid regular expression.
    pub fn new(text: &str) -> Result<Self, String> {
        Ok(Self { text: text.to_owned(), compiled: TextRegex::of_either_dialect(text)?.anchored()? })
    }

    /// Whether it matches all of `text`.
    pub fn is_match(&self, text: &str) -> bool {
        self.compiled.is_match(text)
    }

    /// Expands `$1` and `${name}` in `templates` with the groups captured from `text`. Missing groups are empty.
    /// Returns `None` if `text` does not match.
    pub fn expand<const N: usize>(&self, text: &str, templates: [&str; N]) -> Option<[String; N]> {
        let groups = self.compiled.captures(text)?;
        Some(templates.map(|template| self.compiled.expand(&groups, text, template)))
    }
}

impl PartialEq for WholeRegex {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl fmt::Display for WholeRegex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Serialize for WholeRegex {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for WholeRegex {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::new(&text)
            .map_err(|error| de::Error::custom(format!("'{text}' is not a valid regular expression: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forms_of_go_are_accepted() {
        for (pattern, text, expect) in [
            (r"\Qa.b\E-(?P<n>\d)", "a.b-1", Some("1")),
            (r"\Qa.b\E-(?P<n>\d)", "a.b-12", None),
            (r"a(?P<n>\p{^L})|b(?P<n>.){", "b2{", Some("2")),
            (r"(?P<n>\w+)", "größe", Some("größe")),
        ] {
            let expanded = WholeRegex::new(pattern).unwrap().expand(text, ["${n}"]);
            assert_eq!(expanded.as_ref().map(|[text]| text.as_str()), expect, "{pattern}");
        }
        assert!(WholeRegex::new("a)|(b").is_err());
    }
}
