//! Regular expressions of configuration files, which match whole texts.

use std::fmt;

use regex::Regex;
use serde::{Deserialize, Serialize, de};

/// A regular expression that must match a whole text.
#[derive(Clone, Debug)]
pub struct WholeRegex {
    text: String,
    compiled: Regex,
}

impl WholeRegex {
    /// Compiles `text`.
    ///
    /// # Errors
    /// When `text` is not a valid regular expression.
    pub fn new(text: &str) -> Result<Self, regex::Error> {
        // Compile it alone first: `a)|(b` would be valid inside the parentheses.
        Regex::new(text)?;
        Ok(Self { text: text.to_owned(), compiled: Regex::new(&format!("^(?s:{text})$"))? })
    }

    /// Whether it matches all of `text`.
    pub fn is_match(&self, text: &str) -> bool {
        self.compiled.is_match(text)
    }

    /// Expands `$1` and `${name}` in `templates` with the groups captured from `text`. Missing groups are empty.
    /// Returns `None` if `text` does not match.
    pub fn expand<const N: usize>(&self, text: &str, templates: [&str; N]) -> Option<[String; N]> {
        let groups = self.compiled.captures(text)?;
        Some(templates.map(|template| {
            let mut expanded = String::new();
            groups.expand(template, &mut expanded);
            expanded
        }))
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
        Self::new(&text).map_err(|error| de::Error::custom(format!("'{text}' is no regular expression: {error}")))
    }
}
