//! `| logfmt`: extracts `key=value key="quoted value" bare` as labels.

use std::ops::Range;

use skald_go_compat::text::text;
use skald_model::{escapes, json};
use smallvec::SmallVec;

use super::{
    Needed, RowContext,
    json_text::unescape,
    keys::{KeyId, Keys},
    path,
    sink::Sink,
    words,
};
use crate::{
    label_names,
    row::{NameId, Names},
    syntax::ast::Extraction,
};

const ERROR_VALUE: &str = crate::label_names::error_kinds::LOGFMT;

#[derive(Clone, Debug)]
pub(crate) struct Logfmt {
    strict: bool,
    keep_empty: bool,
    /// Keys to extract, each with its label. Empty means all keys.
    extractions: Vec<(Box<[u8]>, NameId)>,
    needed: Needed,
    keys: Keys,
}

impl Logfmt {
    pub(super) fn compile(
        strict: bool,
        keep_empty: bool,
        extractions: &[Extraction],
        names: &mut Names,
        mut needed: Needed,
    ) -> Result<Self, String> {
        // Only a strict parser reports errors, so the others need not read on to look for one.
        if let Needed::Some { errors, .. } = &mut needed {
            *errors &= strict;
        }
        let mut compiled = Vec::with_capacity(extractions.len());
        for extraction in extractions {
            let key = path::parse_key(&extraction.source)
                .map_err(|error| format!("cannot parse expression [{}]: {error}", extraction.source))?;
            compiled.push((key.into_bytes().into(), names.id(&extraction.label)));
        }
        Ok(Self { strict, keep_empty, extractions: compiled, needed, keys: Keys::of_text() })
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        if self.extractions.is_empty() { self.run_all(row) } else { self.run_extractions(row) }
    }

    fn run_all(&mut self, row: &mut RowContext<'_>) {
        let line = row.line.get(row.original);
        // Queries over several formats also pass JSON and prose, in which each word would be tried as a key.
        if !self.strict && !self.keep_empty && memchr::memchr(b'=', line).is_none() {
            return;
        }
        let mut sink = Sink::new(line, row.labels, row.names, row.base, &self.needed, &mut self.keys, row.scratch);
        let mut pairs = Pairs { line, at: 0 };
        while !sink.done() {
            pairs.skip_blanks();
            let rest = &line[pairs.at..];
            let (label, value) = match sink.expected(rest, KeyId::LINE) {
                Some((len, key)) => {
                    pairs.at += len;
                    (key.label, pairs.value())
                }
                None => match pairs.next() {
                    Some(Ok(Pair { value, .. })) if value.text.is_empty() && !self.keep_empty => continue,
                    Some(Ok(Pair { key, value })) => {
                        let token = if rest.get(key.len()) == Some(&b'=') { &rest[..key.len() + 1] } else { b"" };
                        (sink.key(key, token, KeyId::LINE).label, Ok(value))
                    }
                    Some(Err(syntax_error)) => (None, Err(syntax_error)),
                    None => return,
                },
            };
            match value {
                Ok(value) if value.text.is_empty() && !self.keep_empty => {}
                Ok(value) => {
                    if let Some(name) = sink.accept(label) {
                        sink.add(name, value.text, value.escaped);
                    }
                }
                Err(syntax_error) if self.strict => {
                    row.labels.replace_error(ERROR_VALUE, syntax_error.details());
                    return;
                }
                Err(_) => {}
            }
        }
    }

    fn run_extractions(&mut self, row: &mut RowContext<'_>) {
        let line = row.line.get(row.original);
        let mut found: SmallVec<bool, 16> = std::iter::repeat_n(false, self.extractions.len()).collect();
        let mut error = None;
        for pair in (Pairs { line, at: 0 }) {
            match pair {
                Ok(Pair { value, .. }) if value.text.is_empty() && !self.keep_empty => {}
                Ok(Pair { key: written, value }) => {
                    // An extraction matches a key as written or in its sanitized form.
                    let name = sanitized_key(written);
                    skald_job::spend(self.extractions.len());
                    for ((_, name), found) in self
                        .extractions
                        .iter()
                        .zip(&mut found)
                        .filter(|((key, _), _)| **key == *written || name.as_deref() == Some(&**key))
                    {
                        row.scratch.clear();
                        value.write(row.scratch);
                        let name = row.labels.parsed_name(row.base, row.names, *name);
                        row.labels.set_parsed(name, row.scratch);
                        *found = true;
                    }
                }
                Err(syntax_error) if self.strict => {
                    error = Some(syntax_error);
                    break;
                }
                Err(_) => {}
            }
        }
        // A requested label that was not found is created empty.
        for (_, name) in
            self.extractions.iter().zip(found).filter(|(_, found)| !found).map(|(extraction, _)| extraction)
        {
            let taken = row.labels.parsed_name(row.base, row.names, *name) != *name;
            if !taken && !row.labels.has_parsed(*name) {
                row.labels.set_parsed(*name, b"");
            }
        }
        if let Some(syntax_error) = error {
            row.labels.replace_error(ERROR_VALUE, syntax_error.details());
        }
    }
}

/// Returns each well-formed pair that has a value: its place, its key, its value, and whether that has escapes.
#[inline]
pub(super) fn filled_pairs(line: &[u8]) -> impl Iterator<Item = (Range<usize>, &[u8], &[u8], bool)> {
    let mut pairs = Pairs { line, at: 0 };
    std::iter::from_fn(move || {
        loop {
            pairs.skip_blanks();
            let start = pairs.at;
            if let Ok(Pair { key, value }) = pairs.next()?
                && !value.text.is_empty()
            {
                return Some((start..pairs.at, key, value.text, value.escaped));
            }
        }
    })
}

/// Returns the sanitized form of a key, or `None` if it needs no sanitizing.
fn sanitized_key(key: &[u8]) -> Option<Vec<u8>> {
    (!label_names::is_sanitized(key)).then(|| label_names::sanitize(&text(key)).into_bytes())
}

/// A pair, a bare key or a malformed word of a line.
pub struct Token {
    pub whole: Range<usize>,
    /// The key and the value without its quotes, unless the word is malformed.
    pub pair: Option<(Range<usize>, Range<usize>)>,
}

/// Returns the places of the tokens of a line.
pub fn tokens(line: &[u8]) -> impl Iterator<Item = Token> {
    let mut pairs = Pairs { line, at: 0 };
    std::iter::from_fn(move || {
        pairs.skip_blanks();
        let start = pairs.at;
        let pair = pairs.next()?.ok().map(|Pair { key, value }| {
            let end = pairs.at - usize::from(line[pairs.at - 1] == b'"');
            (start..start + key.len(), end - value.text.len()..end)
        });
        Some(Token { whole: start..pairs.at, pair })
    })
}

/// A key and its value.
struct Pair<'a> {
    key: &'a [u8],
    value: Value<'a>,
}

struct Value<'a> {
    text: &'a [u8],
    /// Whether the text was quoted and has escapes, all of which [`unescape`] accepts.
    escaped: bool,
}

impl Value<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        if !self.escaped {
            out.extend_from_slice(self.text);
            return;
        }
        let _ = unescape(self.text, out);
    }
}

/// A syntax error in a pair.
struct SyntaxError {
    /// Offset at which the error was detected.
    at: usize,
    message: &'static str,
}

impl SyntaxError {
    fn details(&self) -> String {
        format!("logfmt syntax error at pos {} : {}", self.at + 1, self.message)
    }
}

/// Iterator over the pairs of a line. An error covers one malformed pair, and iteration resumes after it.
struct Pairs<'a> {
    line: &'a [u8],
    at: usize,
}

impl<'a> Pairs<'a> {
    #[cold]
    fn syntax_error(&mut self, message: &'static str) -> SyntaxError {
        let at = self.at;
        self.at = words::next_blank(self.line, at);
        SyntaxError { at, message }
    }
}

impl<'a> Iterator for Pairs<'a> {
    type Item = Result<Pair<'a>, SyntaxError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let line = self.line;
        self.skip_blanks();
        let start = self.at;
        let rest = line.get(start..).filter(|rest| !rest.is_empty())?;
        self.at = words::end_of_logfmt_word(line, start);
        let key = &rest[..self.at - start];
        match line.get(self.at) {
            Some(b'"') => return Some(Err(self.syntax_error("unexpected '\"'"))),
            Some(b'=') if key.is_empty() => return Some(Err(self.syntax_error("unexpected '='"))),
            Some(b'=') => self.at += 1,
            _ => return Some(Ok(Pair { key, value: Value { text: b"", escaped: false } })),
        }
        Some(self.value().map(|value| Pair { key, value }))
    }
}

impl<'a> Pairs<'a> {
    #[inline]
    fn skip_blanks(&mut self) {
        while self.line.get(self.at).is_some_and(|b| *b <= b' ') {
            self.at += 1;
        }
    }

    /// Reads a value after its `=` was consumed.
    #[inline]
    fn value(&mut self) -> Result<Value<'a>, SyntaxError> {
        let line = self.line;
        if line.get(self.at) == Some(&b'"') {
            return self.quoted();
        }
        let start = self.at;
        self.at = words::end_of_logfmt_word(line, start);
        match line.get(self.at) {
            Some(b'=') => Err(self.syntax_error("unexpected '='")),
            Some(b'"') => Err(self.syntax_error("unexpected '\"'")),
            _ => Ok(Value { text: &line[start..self.at], escaped: false }),
        }
    }

    fn quoted(&mut self) -> Result<Value<'a>, SyntaxError> {
        let start = self.at + 1;
        let Some(end) = json::string_end(self.line, start) else {
            self.at = self.line.len();
            return Err(SyntaxError { at: self.at, message: "unterminated quoted value" });
        };
        self.at = end.quote + 1;
        let text = &self.line[start..end.quote];
        if end.has_escapes && !escapes::are_valid(text) {
            return Err(SyntaxError { at: self.at, message: "invalid quoted value" });
        }
        Ok(Value { text, escaped: end.has_escapes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs() {
        type Expected = &'static [Option<(&'static str, &'static str)>];
        let cases: &[(&str, Expected)] = &[
            ("a=1 b=\"x y\" c", &[Some(("a", "1")), Some(("b", "x y")), Some(("c", ""))]),
            ("a= b=2", &[Some(("a", "")), Some(("b", "2"))]),
            ("=x a=1", &[None, Some(("a", "1"))]),
            ("a=b=c d=1", &[None, Some(("d", "1"))]),
            ("a=\"q\\\"r\\n\"", &[Some(("a", "q\"r\n"))]),
            ("a=\"open", &[None]),
            (r#"a="C:\dir" b="it\'s" c="\u00e9" d="\u00g""#, &[None, Some(("b", "it's")), Some(("c", "é")), None]),
            ("  ", &[]),
        ];
        for (line, expect) in cases {
            let got: Vec<_> = Pairs { line: line.as_bytes(), at: 0 }
                .map(|pair| {
                    pair.ok().map(|p| {
                        let mut value = Vec::new();
                        p.value.write(&mut value);
                        (String::from_utf8(p.key.to_vec()).unwrap(), String::from_utf8(value).unwrap())
                    })
                })
                .collect();
            let expect: Vec<_> = expect.iter().map(|p| p.map(|(k, v)| (k.to_owned(), v.to_owned()))).collect();
            assert_eq!(got, expect, "{line}");
        }
    }
}
