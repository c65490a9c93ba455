//! The fields of a line of any format, with regular expressions.

use super::{json, record::sanitize, regex, text};
use crate::raw_bytes::as_read;

type Fields = Vec<(String, String)>;

/// Converts a key to the name of its field.
pub(crate) fn name_of(key: &str) -> String {
    const REPLACED: &str = r"[[[:ascii:]--[:alnum:]]\s\p{Cc}\x{ad}\x{61c}\x{200b}\x{200e}\x{200f}\x{202a}-\x{202e}\x{2060}-\x{206f}\x{feff}\x{fffd}]";
    if key.is_ascii() {
        return sanitize(key);
    }
    let name = regex(REPLACED).replace_all(as_read(key).trim(), "_").into_owned();
    if name.starts_with(|c: char| c.is_ascii_digit()) { format!("_{name}") } else { name }
}

/// Returns the name under which `wanted` sees the field `name` of a line.
pub(crate) fn seen_by(wanted: &str, name: &str) -> String {
    if wanted.is_ascii() { sanitize(name) } else { name.to_owned() }
}

/// Returns the names of the labels and metadata that are the field `name`.
pub(crate) fn label_names(name: &str) -> Vec<String> {
    let pushed = regex(r"[^\p{Alphabetic}\p{N}]").replace_all(name, "_").into_owned();
    [name.to_owned()].into_iter().chain(Some(pushed).filter(|pushed| !pushed.is_ascii())).collect()
}

/// Returns the fields of `line`, and then those of the line that it wraps.
pub(crate) fn of_line(line: &str) -> Fields {
    let (mut fields, wrapped) = without_wrapped(line);
    if let Some(wrapped) = wrapped {
        fields.extend(without_wrapped(&regex(r"\r?\n?\z").replace(&wrapped, "")).0);
    }
    fields
}

fn without_wrapped(line: &str) -> (Fields, Option<String>) {
    let mut reader = JsonReader { rest: line, fields: Vec::new(), wrapped: None };
    if !line.trim_ascii_start().starts_with('{') {
        let free_text = access_log(line, &mut reader.fields).unwrap_or(line);
        reader.fields.extend(pairs(free_text));
        reader.rest = regex(r#"(?s)\{ ?"[^\x00- ].*"#).find(free_text).map_or("", |object| object.as_str());
    }
    let _ = reader.value(&[], false);
    (reader.fields, reader.wrapped)
}

/// Adds the fields of an access log, and returns the part of it that may have more.
fn access_log<'a>(line: &'a str, fields: &mut Fields) -> Option<&'a str> {
    const PLAIN: &str = r#"^(?<client>[^ ]*) [^ ]* (?<user>[^ ]*) \[[^\]]*\] ""#;
    const PREFIXED: &str =
        r#"^(?:(?:[^"]* F )?(?<vhost>[^ "]*) |[^"]* )?(?<client>[^ "]*) - (?<user>[^ "]*) \[[^\["]*\] ""#;
    const WORDS: &str = r#"(?<method>[^ ]*) (?<path>[^ ]*) (?<protocol>[^"]*)"#;
    const REST: &str =
        r#"" (?<status>[1-5][0-9][0-9]) (?<size>[^ ]*)(?: "(?<referer>[^"]*)(?:" "(?<agent>[^"]*))?)?(?s:.)?"#;
    if regex(r#"^(?:[^"]*=)?""#).is_match(line) {
        return None;
    }
    let head = if regex(PLAIN).is_match(line) { PLAIN } else { PREFIXED };
    [WORDS, r#"[^"]*"#].into_iter().find_map(|request| {
        let format = regex(&[head, request, REST].concat());
        let found = format.captures(line)?;
        let values = format.capture_names().flatten().filter_map(|name| Some((name, found.name(name)?.as_str())));
        fields.extend(values.filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.into(), value.into())));
        Some(if (head, request) == (PLAIN, WORDS) { &line[found[0].len()..] } else { line })
    })
}

fn pairs(line: &str) -> Fields {
    let within_word = regex(r"([-A-Za-z0-9.:_\\[^[:ascii:]]])(\x1b\[[0-9;]*[a-zA-Z])+([-A-Za-z0-9.:_\\[^[:ascii:]]])");
    // A word of one character is the end of one match and the start of the next.
    let spaced = within_word.replace_all(line, "$1 $3");
    let spaced = within_word.replace_all(&spaced, "$1 $3");
    // Each backslash takes the next one with it, so only an unpaired one reaches the colour codes.
    let escape = regex(r#"\\\\|\\(?:\x1b\[[0-9;]*[a-zA-Z])+"( |$)"#);
    let kept_apart = |found: &regex::Captures<'_>| if found.get(1).is_some() { r#"\ " "# } else { r"\\" };
    let line = text::decolorize(&escape.replace_all(&spaced, kept_apart));
    let is_field = |(key, value): &(String, String)| {
        !value.is_empty() && !sanitize(key).is_empty() && !regex(r"(?s)^/|://|\?.").is_match(key)
    };
    let pairs = text::logfmt(&line).into_iter().flatten().filter(is_field);
    pairs.map(|(key, value)| (name_of(&key), value)).collect()
}

/// Reads JSON up to its first error.
struct JsonReader<'a> {
    rest: &'a str,
    fields: Fields,
    wrapped: Option<String>,
}

impl<'a> JsonReader<'a> {
    /// Reads `token` after any blanks, and returns its first group.
    fn take(&mut self, token: &str) -> Option<&'a str> {
        let found = regex(&format!(r"(?s)^[ \t\r\n]*{token}")).captures(self.rest)?;
        self.rest = &self.rest[found[0].len()..];
        Some(found.get(1).map_or("", |group| group.as_str()))
    }

    fn string(&mut self) -> Option<String> {
        Some(json::unescape(self.take(r#""((?:[^"\\]|\\.)*)""#)?).unwrap_or_default())
    }

    fn value(&mut self, keys: &[String], is_wrapper: bool) -> Option<()> {
        if let Some(open) = self.take(r"([{\[])") {
            let close = if open == "{" { r"\}" } else { r"\]" };
            while self.take(close).is_none() {
                if open == "{" {
                    let key = self.string()?;
                    self.take(":")?;
                    self.value(&[keys, std::slice::from_ref(&key)].concat(), keys.is_empty() && key == "log")?;
                } else {
                    self.value(keys, false)?;
                }
                if self.take(",").is_none() {
                    return self.take(close).map(drop);
                }
            }
            return Some(());
        }
        let is_string = self.rest.trim_ascii_start().starts_with('"');
        let value = if is_string { self.string()? } else { self.take(r"([^,}\] \t\r\n]+)")?.to_owned() };
        if !is_string && !json::is_complete(&value) {
            return None;
        }
        if is_string && is_wrapper {
            self.wrapped.get_or_insert(value.clone());
        }
        let keys: Vec<&str> = keys.iter().map(|key| key.trim()).filter(|key| !key.is_empty()).collect();
        if !keys.is_empty() && (is_string || value != "null") {
            self.fields.push((name_of(&keys.join("_")), value));
        }
        Some(())
    }
}
