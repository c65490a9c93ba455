//! Replacement of secrets in lines and values.
//!
//! `search` finds them by a `pattern`, and `fields` by their `names`. This module applies either to a row, and hides the
//! copies that shippers and parsers make of a value.

mod fields;
mod mistakes;
mod names;
mod pairs;
mod pattern;
mod search;
mod splice;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use base64::{Engine, prelude::BASE64_STANDARD};
use skald_go_compat::{regex_dialect, regexp::TextRegex, text::text};
use skald_limits::IngestionRule;
use skald_model::Labels;

use self::{
    fields::Fields,
    names::Names,
    pattern::{Needle, Pattern, REDACTED},
    splice::{Bounds, Replaced},
};
pub use self::{mistakes::rule_warnings, splice::GrowthError};

/// Default of `regex` in a rule with `fields`.
const WHOLE_VALUE: &str = "(?s).+";

/// The metadata in which syslog listeners keep the bytes of a line that are not UTF-8.
const REPLACED_BYTES: &str = "replaced_bytes";

/// Shorter values are equal by chance too often to be taken for copies.
const COPY_BYTES_MIN: usize = 4;

/// Shorter words are valid base64 by chance too often.
const BASE64_BYTES_MIN: usize = 12;

/// Limits on the search for copies in a row, in which each changed text is compared with each value.
const ORIGINALS_MAX: usize = 16;
const COPIES_MAX: usize = 256;
const LABEL_BYTES_MAX: usize = 512;

/// The compiled settings of a `replace` rule.
#[derive(Debug)]
pub struct Replacer {
    regex: TextRegex,
    is_anchored: bool,
    is_whole: bool,
    replacement: String,
    names: Option<Names>,
}

/// The line or one value of a row.
#[derive(Debug)]
pub struct RowText<'a> {
    /// The name as it was sent. `None` for the line.
    name: Option<&'a str>,
    old: Cow<'a, str>,
    /// The text after [`Replacer::replace_row`], if that has changed it.
    pub new: Option<String>,
}

impl<'a> RowText<'a> {
    /// A line. Invalid UTF-8 is read as U+FFFD, so that a stray byte in a secret does not end the match.
    pub fn line(line: &'a [u8]) -> Self {
        Self { name: None, old: text(line), new: None }
    }

    /// A value of a label or of structured metadata.
    pub fn value(name: &'a str, value: Cow<'a, str>) -> Self {
        Self { name: Some(name), old: value, new: None }
    }

    fn current(&self) -> &str {
        self.new.as_deref().unwrap_or(&self.old)
    }

    fn is_distinctive_value(&self) -> bool {
        self.name.is_some() && self.old.len() >= COPY_BYTES_MIN && !matches!(&*self.old, "true" | "false" | "null")
    }

    /// Takes `new`, if any, and charges the added bytes to `growth_left`.
    fn update(&mut self, new: Option<String>, growth_left: &mut usize) -> Result<(), GrowthError> {
        if let Some(new) = new {
            *growth_left =
                growth_left.checked_sub(new.len().saturating_sub(self.current().len())).ok_or(GrowthError)?;
            self.new = Some(new);
        }
        Ok(())
    }
}

impl Replacer {
    /// The error starts with the key.
    pub(crate) fn compile(rule: &IngestionRule) -> Result<Self, String> {
        let has_fields = !rule.fields.is_empty();
        let pattern =
            rule.regex.as_deref().or(has_fields.then_some(WHOLE_VALUE)).ok_or("regex must be set, unless fields is")?;
        if let Some(mistake) = mistakes::in_pattern(pattern) {
            return Err(format!("regex {pattern:?}: {mistake} (rule '{}')", rule.name));
        }
        let regex = TextRegex::new(pattern).map_err(|error| format!("regex '{pattern}': {error}"))?;
        let tree = regex_dialect::tree(pattern);
        let Some(tree) = tree.filter(|tree| tree.properties().minimum_len().is_some_and(|len| len > 0)) else {
            return Err(format!("regex '{pattern}': it matches the empty text, so it would change every line"));
        };
        let replacement = rule.replacement.as_deref().unwrap_or(REDACTED).to_owned();
        if let Some(group) = mistakes::missing_group(&regex, &replacement) {
            return Err(format!(
                "replacement '{replacement}': the regex has no group '{group}'; write ${{1}} before letters, digits and '_', and $$ for a dollar sign (rule '{}')",
                rule.name
            ));
        }
        let names =
            has_fields.then(|| Names::compile(&rule.fields)).transpose().map_err(|error| format!("fields: {error}"))?;
        let is_anchored = tree.properties().look_set().contains_anchor();
        Ok(Self { regex, is_anchored, is_whole: rule.regex.is_none(), replacement, names })
    }

    /// Replaces the secrets in the value of the label or structured metadata `name`. Returns `None` if there are none.
    ///
    /// # Errors
    /// If the value would grow by more than `growth_max` bytes.
    pub fn replace_value(&self, name: &str, value: &str, growth_max: usize) -> Result<Option<String>, GrowthError> {
        self.replace(Some(name), value, Bounds::new(growth_max))
    }

    /// Returns the labels that `fields` names. Add them to each row, so that their copies are found.
    pub fn named_labels<'l>(&self, labels: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let Some(names) = &self.names else { return Vec::new() };
        let short = labels.iter().filter(|(name, value)| name.len() + value.len() <= LABEL_BYTES_MAX);
        short.filter(|(name, _)| names.matches(name)).take(ORIGINALS_MAX).collect()
    }

    /// Replaces the secrets in the line and the values of a row, and their copies in that row.
    ///
    /// # Errors
    /// If the row would grow by more than `growth_left` bytes.
    pub fn replace_row(&self, row: &mut [RowText<'_>], mut growth_left: usize) -> Result<(), GrowthError> {
        let mut originals = Vec::new();
        for (index, text) in row.iter_mut().enumerate() {
            let new = self.replace(text.name, &text.old, Bounds::new(growth_left))?;
            if new.is_some() && originals.len() < ORIGINALS_MAX {
                originals.push(index);
            }
            text.update(new, &mut growth_left)?;
        }
        for original in originals {
            match (&self.names, row[original].name) {
                (Some(names), Some(name)) if names.matches(name) => {
                    Self::hide_mentions(row, original, &mut growth_left)?
                }
                _ => self.hide_extracts(row, original, &mut growth_left)?,
            }
        }
        if row.iter().any(|text| text.name.is_none() && text.new.is_some()) {
            // An empty value is not stored.
            row.iter_mut()
                .filter(|text| text.name == Some(REPLACED_BYTES))
                .for_each(|text| text.new = Some(String::new()));
        }
        Ok(())
    }

    fn pattern(&self) -> Pattern<'_> {
        Pattern {
            needle: Needle::Regex { regex: &self.regex, is_anchored: self.is_anchored },
            replacement: &self.replacement,
        }
    }

    fn replace(&self, name: Option<&str>, text: &str, bounds: Bounds) -> Replaced {
        if let Some(new) = self.replace_plain(name, text, bounds)? {
            return Ok(Some(new));
        }
        // OTLP's byte values are stored as base64.
        let Some(decoded) = from_base64(text) else { return Ok(None) };
        Ok(self.replace_plain(name, &decoded, bounds)?.map(|new| BASE64_STANDARD.encode(new)))
    }

    fn replace_plain(&self, name: Option<&str>, text: &str, bounds: Bounds) -> Replaced {
        let Some(names) = &self.names else { return search::replace(self.pattern(), text, bounds) };
        let fields = Fields { names, pattern: self.pattern(), is_whole: self.is_whole };
        match name {
            Some(name) if names.matches(name) => fields.replace_value(text, bounds),
            _ => fields.replace_inside(name.unwrap_or_default(), text, bounds),
        }
    }

    /// Replaces the value of the named field at `original` wherever the row repeats it, as the line that it was parsed
    /// from does.
    fn hide_mentions(row: &mut [RowText<'_>], original: usize, growth_left: &mut usize) -> Result<(), GrowthError> {
        let secret = row[original].old.clone();
        let replacement = row[original].current().to_owned();
        if !row[original].is_distinctive_value() || replacement.contains(&*secret) {
            return Ok(());
        }
        let pattern = Pattern { needle: Needle::Word(&secret), replacement: &replacement };
        for text in row {
            let new = search::replace(pattern, text.current(), Bounds::new(*growth_left))?;
            text.update(new, growth_left)?;
        }
        Ok(())
    }

    /// Masks the values that the rule has removed from the text at `original`, such as a field that was parsed from it.
    fn hide_extracts(
        &self,
        row: &mut [RowText<'_>],
        original: usize,
        growth_left: &mut usize,
    ) -> Result<(), GrowthError> {
        for index in 0..row.len().min(COPIES_MAX) {
            let value = &row[index];
            let is_extract = value.new.is_none()
                && value.is_distinctive_value()
                && mentions(&row[original].old, &value.old)
                && !mentions(row[original].current(), &value.old);
            row[index].update(is_extract.then(|| self.pattern().mask().to_owned()), growth_left)?;
        }
        Ok(())
    }
}

/// Decodes `text` if all of it is the base64 of a text.
fn from_base64(text: &str) -> Option<String> {
    if text.len() < BASE64_BYTES_MIN || !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte))
    {
        return None;
    }
    String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()
}

/// Returns whether `text` has `word`, perhaps behind escapes.
fn mentions(text: &str, word: &str) -> bool {
    let pattern = Pattern { needle: Needle::Word(word), replacement: "" };
    // Encoders do not escape ASCII letters and digits, so most values are ruled out without decoding the text.
    let start = word.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();
    text.contains(start)
        && (pattern.find(text, 0).is_some() || search::replace(pattern, text, Bounds::new(0)) != Ok(None))
}
