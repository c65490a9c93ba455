//! The fields of a line whose format is not known: JSON, an access log, or other text with `key=value` pairs or JSON.

use std::borrow::Cow;

use memchr::{memchr, memmem};
use skald_go_compat::text::text;
use skald_model::escapes::is_plain;

use super::{
    decolorize,
    json_text::{Scanner, unescape},
    logfmt,
};
use crate::label_names::sanitize;

/// Maximum nesting depth of JSON. The fields of a deeper line end there.
const DEPTH_MAX: usize = 128;

/// The fields of the common and the combined format of access logs, each with the text that follows it. Those without a
/// name are skipped.
const ACCESS_LOG: [(&str, &[u8]); 11] = [
    ("client", b" "),
    ("", b" "),
    ("user", b" ["),
    ("", b"] \""),
    ("method", b" "),
    ("path", b" "),
    ("protocol", b"\" "),
    ("status", b" "),
    ("size", b" \""),
    ("referer", b"\" \""),
    ("agent", b"\""),
];
/// Position of the status in [`ACCESS_LOG`]. The fields after it may be missing.
const STATUS: usize = 7;

type Visit<'a> = dyn FnMut(&str, &[u8]) + 'a;

/// Calls `visit` with the name and the value of each field of `line`. Names are those that `json` and `logfmt` give.
/// Each element of an array is a value of the array's name.
pub fn line_fields(line: &[u8], visit: &mut Visit<'_>) {
    skald_job::spend(line.len());
    if line.trim_ascii_start().starts_with(b"{") {
        json_fields(line, visit);
    } else if let Some(values) = access_log(line) {
        let named = ACCESS_LOG.iter().zip(values).filter(|((name, _), value)| !name.is_empty() && !value.is_empty());
        named.for_each(|((name, _), value)| visit(name, value));
    } else {
        if memchr(b'=', line).is_some() {
            logfmt::for_each_pair(&without_colors(line), &mut |key, value| visit(&sanitize(&text(key)), value));
        }
        // Many loggers put a time and a level before their JSON.
        if let Some(start) = memmem::find(line, b"{\"") {
            json_fields(&line[start..], visit);
        }
    }
}

fn json_fields(json: &[u8], visit: &mut Visit<'_>) {
    // The fields before an error count.
    _ = JsonFields { scanner: Scanner { bytes: json, at: 0 }, name: String::new(), visit }.value(0);
}

struct JsonFields<'a, 'v> {
    scanner: Scanner<'a>,
    /// The keys above the current value, joined by `_`.
    name: String,
    visit: &'a mut Visit<'v>,
}

impl JsonFields<'_, '_> {
    fn value(&mut self, depth: usize) -> Option<()> {
        match self.scanner.peek()? {
            _ if depth > DEPTH_MAX => return None,
            b'{' => self.items(b'}', |json| json.member(depth))?,
            b'[' => self.items(b']', |json| json.value(depth + 1))?,
            b'"' => {
                let value = self.string()?;
                self.found(&value);
            }
            _ => match self.scanner.bare().ok()? {
                b"null" => {}
                value => self.found(value),
            },
        }
        Some(())
    }

    /// Reads the items of an object or array, from its opening bracket through `close`.
    fn items(&mut self, close: u8, mut item: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.scanner.at += 1;
        while !self.scanner.accept(close) {
            item(self)?;
            if !self.scanner.accept(b',') {
                return self.scanner.accept(close).then_some(());
            }
        }
        Some(())
    }

    fn member(&mut self, depth: usize) -> Option<()> {
        let key = self.string()?;
        self.scanner.accept(b':').then_some(())?;
        let (key, outer) = (text(&key), self.name.len());
        let key = key.trim();
        if !key.is_empty() && (outer > 0 || key.starts_with(|c: char| c.is_ascii_digit())) {
            self.name.push('_');
        }
        self.name.extend(key.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }));
        self.value(depth + 1)?;
        self.name.truncate(outer);
        Some(())
    }

    fn found(&mut self, value: &[u8]) {
        // A long key above many short values is more work than the length of the line.
        skald_job::spend(self.name.len());
        (self.visit)(&self.name, value);
    }
}

impl<'a> JsonFields<'a, '_> {
    fn string(&mut self) -> Option<Cow<'a, [u8]>> {
        let (text, has_escapes) = self.scanner.string_with_escapes().ok()?;
        if !has_escapes {
            return Some(Cow::Borrowed(text));
        }
        let mut unescaped = Vec::with_capacity(text.len());
        unescape(text, &mut unescaped).ok()?;
        Some(Cow::Owned(unescaped))
    }
}

/// Returns the values of [`ACCESS_LOG`], if `line` has that format. Missing ones are empty.
fn access_log(line: &[u8]) -> Option<[&[u8]; ACCESS_LOG.len()]> {
    let mut values = [&line[..0]; ACCESS_LOG.len()];
    let mut rest = line;
    for (at, (_, after)) in ACCESS_LOG.iter().enumerate() {
        let len = memchr(after[0], rest).unwrap_or(rest.len());
        values[at] = &rest[..len];
        match rest[len..].strip_prefix(*after) {
            Some(next) => rest = next,
            None if at > STATUS => break,
            None => return None,
        }
    }
    matches!(values[STATUS], [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9']).then_some(values)
}

/// Removes the colour codes of `line`. A space replaces those within a word, because text filters know only the words
/// of the stored line.
fn without_colors(line: &[u8]) -> Cow<'_, [u8]> {
    if memchr(decolorize::ESCAPE, line).is_none() {
        return Cow::Borrowed(line);
    }
    let plain = |byte: Option<&u8>| byte.is_some_and(|byte| is_plain(char::from(*byte)));
    let mut out = Vec::with_capacity(line.len());
    for piece in decolorize::pieces(line) {
        if plain(out.last()) && plain(piece.first()) {
            out.push(b' ');
        }
        out.extend_from_slice(piece);
    }
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_each_format() {
        let request = r#"10.0.0.1 - ann [10/Oct/2026:13:55:36 +0000] "GET /a?b=1 HTTP/1.1" 502 17"#;
        let fields = "client=10.0.0.1 user=ann method=GET path=/a?b=1 protocol=HTTP/1.1 status=502 size=17";
        for (line, expect) in [
            (r#" {"a.b":{"1":"x\u00e9","":2},"1":null,"2":true}"#, "a_b_1=xé a_b=2 _2=true"),
            (r#"{"tags":["a",[1],{"k":"v"}],"cut":"x"#, "tags=a tags=1 tags_k=v"),
            (r#"12:00 INFO paid user.id=7 msg="a \"b\"" empty= x"#, r#"user_id=7 msg=a "b""#),
            ("\x1b[32mINFO\x1b[0m \x1b[3mqueue\x1b[0m\x1b[2m=\x1b[0mmail\x1b[0mx", "queue=mail"),
            (r#"12:00 INFO id=7 {"status":502} done"#, "id=7 status=502"),
            (request, fields),
            (&format!(r#"{request} "-" "curl 8" 0.2"#), &format!("{fields} referer=- agent=curl 8")),
            // Without a status it is other text, in which `logfmt` finds this pair too.
            (&request.replace("502", "x"), "_a_b=1"),
            (&"{\"a\":".repeat(100_000), ""),
            ("", ""),
        ] {
            let mut found = Vec::new();
            line_fields(line.as_bytes(), &mut |name, value| found.push(format!("{name}={}", text(value))));
            assert_eq!(found.join(" "), expect, "{line:.100}");
        }
    }
}
