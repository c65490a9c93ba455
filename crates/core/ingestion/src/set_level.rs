//! The level that a `set_level` rule gives a line: a constant, or one that follows from a field.

use std::borrow::Cow;

use skald_limits::{IngestionRule, LevelMapping};
use skald_logql::{field_names, line_fields};
use skald_model::{DETECTED_LEVEL, Labels, level};

/// The level of a line that has none. A rule may set it to undo a wrong guess.
const UNKNOWN: &str = "unknown";

const LEVELS: &str = "trace, debug, info, warn, error, critical, fatal or unknown";

/// The compiled keys of a `set_level` rule.
#[derive(Debug)]
pub struct LevelSetter(Source);

#[derive(Debug)]
enum Source {
    Constant(&'static str),
    /// Without `entries`, the field's value must spell a level. The most exact entry comes first.
    Field {
        name: String,
        entries: Vec<Entry>,
    },
}

/// An entry of a mapping. It matches `start` in any case, followed by a number of `digits`.
#[derive(Debug)]
struct Entry {
    start: String,
    digits: usize,
    level: &'static str,
}

impl LevelSetter {
    pub(crate) fn compile(rule: &IngestionRule) -> Result<Self, String> {
        let source = match (&rule.level, &rule.field) {
            (Some(_), Some(_)) => Err("level and field cannot both be set: for a default, set it in an earlier rule"),
            (_, None) if !rule.mapping.is_empty() => Err("field must be set, to name the field that mapping reads"),
            (None, None) => Err("level or field must be set"),
            // Retention and later rules may remove lines by their level.
            (Some(_), None) if rule.selector.is_none() => {
                Err("selector must be set; to give all lines this level, write '{}'")
            }
            (Some(word), None) => Ok(Source::Constant(
                named(word.as_bytes()).ok_or_else(|| format!("level '{word}' is not one of {LEVELS}"))?,
            )),
            (None, Some(name)) => Ok(Source::Field { name: name.clone(), entries: entries(&rule.mapping)? }),
        };
        Ok(Self(source?))
    }

    /// Returns false for a stream with the label `detected_level`. Queries, retention and later rules would see that
    /// label, and not the level of a line.
    pub fn applies_to(stream: &Labels) -> bool {
        stream.get(DETECTED_LEVEL).is_none()
    }

    /// Returns the level of `line`, or `None` if it keeps its own. `pair` returns the line's value of a label or of
    /// structured metadata, which is empty if there is none.
    pub fn level<'v>(&self, line: &[u8], pair: impl Fn(&str) -> Cow<'v, str>) -> Option<&'static str> {
        let (name, entries) = match &self.0 {
            Source::Constant(level) => return Some(level),
            Source::Field { name, entries } => (name, entries),
        };
        let of_value = |value: &[u8]| match entries.is_empty() {
            true => named(value),
            false => entries.iter().find(|entry| entry.matches(value)).map(|entry| entry.level),
        };
        // As in `| fields`, the first value that is not empty counts, and labels and metadata come before the line.
        let value = pair(name);
        if !value.is_empty() {
            return of_value(value.as_bytes());
        }
        let mut first = None;
        line_fields(line, &mut |field| {
            // Many short values may share one long key, which must not be compared for each of them.
            let is_candidate = !field.value.is_empty() && field.name.len() <= char::MAX_LEN_UTF8 * name.len();
            if first.is_none() && is_candidate && field_names::selects(name, field.name) {
                first = Some(of_value(field.value));
            }
        });
        first.flatten()
    }
}

impl Entry {
    fn new(value: &str, level: &'static str) -> Self {
        let value = value.to_ascii_lowercase();
        let start = Some(value.trim_end_matches('x')).filter(|start| is_number(start)).unwrap_or(&value);
        Self { start: start.to_owned(), digits: value.len() - start.len(), level }
    }

    fn matches(&self, value: &[u8]) -> bool {
        value.split_at_checked(self.start.len()).is_some_and(|(start, rest)| {
            rest.len() == self.digits
                && start.eq_ignore_ascii_case(self.start.as_bytes())
                && rest.iter().all(u8::is_ascii_digit)
        })
    }
}

/// The order of `mapping` has no effect, because tools such as Helm sort the keys of a map.
fn entries(mapping: &LevelMapping) -> Result<Vec<Entry>, String> {
    let mut entries: Vec<Entry> = Vec::new();
    for (value, word) in mapping.iter() {
        let Some(level) = named(word.as_bytes()) else {
            return Err(match named(value.as_bytes()) {
                Some(_) => {
                    format!("mapping: '{word}' is not a level; write the value first, as in {{{word}: {value}}}")
                }
                None => format!("mapping: the level '{word}' of '{value}' is not one of {LEVELS}"),
            });
        };
        if value.is_empty() {
            return Err("mapping: an empty value counts as a missing field; set a default in an earlier rule".into());
        }
        let entry = Entry::new(value, level);
        if entries.iter().any(|other| other.start == entry.start && other.digits == entry.digits) {
            return Err(format!("mapping has the value '{value}' twice; case and quotes make no difference"));
        }
        entries.push(entry);
    }
    entries.sort_by_key(|entry| entry.digits);
    Ok(entries)
}

/// Describes a value of `mapping` that seems to be meant as a regular expression or a range.
pub(crate) fn mapping_mistake(mapping: &LevelMapping) -> Option<&'static str> {
    let is_pattern = |value: &str| {
        let is_range = value.split_once('-').is_some_and(|(from, to)| is_number(from) && is_number(to));
        let has_sign = value.contains(['*', '?', '|', ',', '\\', '<', '>']) || value.contains("..");
        let has_class = value.starts_with(|c: char| c.is_ascii_digit()) && value.contains('[');
        is_range || has_class || has_sign && value.contains(char::is_alphanumeric)
    };
    let text = "its values are literal, and not patterns or ranges; only a form such as 5xx stands for several";
    mapping.iter().any(|(value, _)| is_pattern(value)).then_some(text)
}

fn named(word: &[u8]) -> Option<&'static str> {
    level::named(word).or_else(|| word.eq_ignore_ascii_case(UNKNOWN.as_bytes()).then_some(UNKNOWN))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests;
