//! Regular expressions from the configuration. Operators write them, so their searches need no limits.

use std::ops::Deref;

use regex::Captures;

use super::replacement::{Replacement, groups_called};
use crate::regex_dialect::translate;

/// A compiled pattern that may match anywhere in a text.
#[derive(Clone, Debug)]
pub struct TextRegex {
    regex: regex::Regex,
    /// The number and the name of each named group.
    names: Vec<(usize, String)>,
}

impl TextRegex {
    /// Compiles a pattern of Go's dialect.
    ///
    /// # Errors
    /// The pattern is invalid or too large.
    pub fn new(pattern: &str) -> Result<Self, String> {
        let translated = translate(pattern)?;
        Ok(Self { regex: translated.compile(pattern)?, names: translated.names })
    }

    /// Compiles a pattern of the `regex` crate's dialect or, if that rejects it, of Go's.
    ///
    /// # Errors
    /// Go's error, if both reject it.
    pub fn of_either_dialect(pattern: &str) -> Result<Self, String> {
        regex::Regex::new(pattern).map(Self::of_library).or_else(|_| Self::new(pattern))
    }

    fn of_library(regex: regex::Regex) -> Self {
        let names = regex.capture_names().enumerate().filter_map(|(group, name)| Some((group, name?.to_owned())));
        Self { names: names.collect(), regex }
    }

    /// Returns the same expression for whole texts, in which `.` also matches a line break.
    ///
    /// # Errors
    /// It becomes too large.
    pub fn anchored(self) -> Result<Self, String> {
        let regex = regex::Regex::new(&format!("^(?s:{})$", self.regex)).map_err(|error| error.to_string())?;
        Ok(Self { regex, ..self })
    }

    /// Returns whether a group has this name or number.
    pub fn has_group(&self, name: &str) -> bool {
        !groups_called(name, &self.names, self.regex.captures_len()).is_empty()
    }

    /// Expands `$1` and `${name}` in `template` with the `groups` of a match in `text`.
    pub fn expand(&self, groups: &Captures<'_>, text: &str, template: &str) -> String {
        let mut out = String::new();
        let is_known = |(group, name): &(usize, String)| self.regex.capture_names().nth(*group) == Some(Some(name));
        // The library is faster, because it parses the template while it expands it.
        if self.names.iter().all(is_known) {
            groups.expand(template, &mut out);
        } else {
            let replacement = Replacement::with_names(&self.names, groups.len(), template);
            replacement.expand_with(|group| Some(groups.get(group)?.range()), text, &mut out);
        }
        out
    }
}

impl Deref for TextRegex {
    type Target = regex::Regex;

    fn deref(&self) -> &regex::Regex {
        &self.regex
    }
}
