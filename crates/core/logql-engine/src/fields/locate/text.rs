//! The fields of a shape of text in one page, where the bytes that each slot may have are known.

use std::ops::Range;

use memchr::{memchr, memchr_iter, memrchr};
use skald_logql::stage::{
    FieldParser,
    decolorize::ESCAPE,
    line_fields::{
        access::{self, Text, Undecided},
        name_of_key,
    },
    logfmt::{Token, tokens},
};
use skald_model::{ByteSet, ExampleValue, Excerpt, Hidden, LineShape};

use super::{LocatedField, LocatedFields, STRING_SYNTAX, Wanted};
use crate::fields::{marks::push_escaped, pairs::SPECIAL};

/// Locates the wanted fields, whose pairs `parser` also finds. Returns `None` if the lines may differ in their format.
pub(super) fn locate(
    shape: &dyn LineShape,
    wanted: &Wanted,
    parser: Option<FieldParser>,
) -> Option<LocatedFields<'static>> {
    let line = Example::of(shape)?;
    skald_job::spend(line.text.len());
    if line.may_be_json() {
        return None;
    }
    let request = access::read(&line).ok()?;
    let mut fields = Vec::new();
    for (name, place) in request.iter().flat_map(|request| request.fields()).filter(|(name, _)| wanted.has(name)) {
        let value = line.excerpt(place, push_escaped)?;
        fields.push(LocatedField { name: name.to_owned(), parser: None, value, is_container: false, is_string: false });
    }
    let start = request.map_or(0, |request| request.free_text);
    let pairs = line.pairs(start, wanted, parser).filter(|_| !line.may_have_json(start));
    let hidden = pairs.is_none().then_some(Hidden::AfterKey);
    fields.extend(pairs.into_iter().flatten());
    Some(LocatedFields { fields: fields.into(), hidden })
}

/// An example line that stands for all lines of its shape.
struct Example<'a> {
    shape: &'a dyn LineShape,
    text: &'a [u8],
    /// Each value, with the bytes that its varying part may have.
    values: Vec<(&'a ExampleValue, ByteSet)>,
}

impl<'a> Example<'a> {
    /// Returns `None` if a value may be empty, so that the texts around it may touch.
    fn of(shape: &'a dyn LineShape) -> Option<Self> {
        let line = shape.example();
        let with_bytes = |value: &'a ExampleValue| {
            (!value.varying.is_empty() && !shape.may_be_empty(value.slot)).then(|| (value, shape.alphabet(value.slot)))
        };
        Some(Self { shape, text: &line.text, values: line.values.iter().map(with_bytes).collect::<Option<_>>()? })
    }

    /// Returns the values that vary within `place`.
    fn within(&self, place: Range<usize>) -> &[(&'a ExampleValue, ByteSet)] {
        let first = self.values.partition_point(|(value, _)| value.varying.end <= place.start);
        let count = self.values[first..].iter().take_while(|(value, _)| value.varying.start < place.end).count();
        &self.values[first..first + count]
    }

    fn may_vary_to(&self, byte: u8, place: Range<usize>) -> bool {
        self.within(place).iter().any(|(_, bytes)| bytes.contains(byte))
    }

    fn may_have(&self, byte: u8, start: usize) -> bool {
        !matches!(self.find(byte, start), Ok(None))
    }

    /// Returns the bytes that a line may have at position `at`, which may be anywhere in a value.
    fn bytes_at(&self, at: usize) -> ByteSet {
        let fixed = || ByteSet::of(self.text.get(at..=at).unwrap_or_default());
        self.within(at..at + 1).first().map_or_else(fixed, |(_, bytes)| *bytes)
    }

    fn may_be_json(&self) -> bool {
        let first = self.text.iter().position(|byte| !byte.is_ascii_whitespace()).unwrap_or(self.text.len());
        self.may_vary_to(b'{', 0..first + 1)
            || self.bytes_at(first).contains(b'{')
            || self.within(0..first + 1).iter().any(|(_, bytes)| bytes.meets(ByteSet::CONTROLS))
                && self.may_have(b'{', 0)
    }

    /// Returns whether a line may have `{"` or `{ "` from `start` on, with no blank after it.
    fn may_have_json(&self, start: usize) -> bool {
        if !self.may_have(b'{', start) {
            return false;
        }
        let end = self.text.len();
        // The quotes in a quoted value follow backslashes.
        let has_own_quotes =
            |(value, bytes): &(&ExampleValue, ByteSet)| bytes.contains(b'"') && !self.shape.is_quoted(value.slot);
        let may_begin_key = |quote: usize| {
            let before = |distance: usize| quote.checked_sub(distance).map_or(ByteSet::of(b""), |at| self.bytes_at(at));
            let is_spaced = before(1).contains(b' ') && self.bytes_before(quote - 1).contains(b'{');
            (before(1).contains(b'{') || is_spaced) && !ByteSet::CONTROLS.includes(self.bytes_at(quote + 1))
        };
        self.within(start..end).iter().any(has_own_quotes)
            || memchr_iter(b'"', &self.text[start..]).any(|distance| may_begin_key(start + distance))
    }

    /// Returns the bytes that may come before the one at `at`, which may be the only one of its value.
    fn bytes_before(&self, at: usize) -> ByteSet {
        let start = self.within(at..at + 1).first().map_or(at, |(value, _)| value.varying.start);
        start.checked_sub(1).map_or(ByteSet::of(b""), |before| self.bytes_at(before)).or(self.bytes_at(at))
    }

    /// Returns the wanted pairs from `start` on, or `None` if lines may differ in their keys or in the ends of values.
    fn pairs(&self, start: usize, wanted: &Wanted, parser: Option<FieldParser>) -> Option<Vec<LocatedField>> {
        let mut fields = Vec::new();
        if !self.may_have(b'=', start) {
            return Some(fields);
        }
        if self.may_have(ESCAPE, start) {
            return None;
        }
        let moved = |place: Range<usize>| start + place.start..start + place.end;
        let mut done = start;
        for Token { whole, pair } in tokens(&self.text[start..]) {
            let whole = moved(whole);
            if memchr(b'=', &self.text[whole.clone()]).is_none() {
                continue;
            }
            // The words up to here are prose, unless a value makes a pair of one.
            if self.may_vary_to(b'=', done..whole.start) {
                return None;
            }
            done = whole.end;
            let pair = pair.map(|(key, value)| (moved(key), moved(value)));
            let quoted = pair.clone().and_then(|(key, value)| (value.start > key.end + 1).then_some(value));
            if !self.keeps_form(whole, quoted.clone()) {
                return None;
            }
            let Some((key, value)) = pair.filter(|(_, value)| !value.is_empty()) else { continue };
            if !self.within(key.clone()).is_empty() {
                return None;
            }
            if let Some(name) = name_of_key(&self.text[key]).filter(|name| wanted.has(name)) {
                let is_string = quoted.is_some();
                let push = if is_string { |text: &[u8], out: &mut Vec<u8>| out.extend(text) } else { push_escaped };
                let value = self.excerpt(value, push)?;
                fields.push(LocatedField { name: name.into_owned(), parser, value, is_container: false, is_string });
            }
        }
        (!self.may_vary_to(b'=', done..self.text.len())).then_some(fields)
    }

    /// Returns whether no value changes the form of a `token` that has a `=`, and may have a `quoted` value.
    fn keeps_form(&self, token: Range<usize>, quoted: Option<Range<usize>>) -> bool {
        // A value could complete an escape.
        let has_escapes = self.text[token.clone()].contains(&b'\\');
        self.within(token.start.saturating_sub(1)..token.end + 1).iter().all(|(value, bytes)| match &quoted {
            Some(quoted) if *quoted == value.whole && self.shape.is_quoted(value.slot) => true,
            Some(quoted) if quoted.contains(&value.varying.start) && value.varying.end <= quoted.end => {
                !has_escapes && !bytes.meets(STRING_SYNTAX)
            }
            // Spaces may pad it.
            _ if value.varying.end <= token.start || value.varying.start >= token.end => {
                ByteSet::CONTROLS.includes(*bytes)
            }
            _ => !has_escapes && !bytes.meets(SPECIAL),
        })
    }

    /// Returns the slots and texts of `place`, or `None` if it has only a part of a slot. `push` appends a text.
    fn excerpt(&self, place: Range<usize>, push: fn(&[u8], &mut Vec<u8>)) -> Option<Excerpt> {
        let mut excerpt = Excerpt::default();
        let mut done = place.start;
        for (value, _) in self.within(place.clone()) {
            push(self.text.get(done..value.whole.start)?, &mut excerpt.after);
            excerpt.before.push(std::mem::take(&mut excerpt.after));
            excerpt.slots.push(value.slot);
            done = value.whole.end;
        }
        push(self.text.get(done..place.end)?, &mut excerpt.after);
        Some(excerpt)
    }
}

impl Text for Example<'_> {
    fn end(&self) -> usize {
        self.text.len()
    }

    fn find(&self, byte: u8, start: usize) -> Result<Option<usize>, Undecided> {
        let found = memchr(byte, &self.text[start..]).map(|distance| start + distance);
        if self.may_vary_to(byte, start..found.map_or(self.end(), |at| at + 1)) { Err(Undecided) } else { Ok(found) }
    }

    fn find_back(&self, byte: u8, end: usize) -> Result<Option<usize>, Undecided> {
        let found = memrchr(byte, &self.text[..end]);
        if self.may_vary_to(byte, found.unwrap_or(0)..end) { Err(Undecided) } else { Ok(found) }
    }

    fn has(&self, byte: u8, at: usize) -> Result<bool, Undecided> {
        if self.may_vary_to(byte, at..at + 1) { Err(Undecided) } else { Ok(self.text.get(at) == Some(&byte)) }
    }

    fn is_status(&self, place: Range<usize>) -> Result<bool, Undecided> {
        let slot = match self.within(place.clone()) {
            [] => return Ok(access::is_status(&self.text[place])),
            [(value, _)] if value.whole == place => value.slot,
            _ => return Err(Undecided),
        };
        let are_statuses = match self.shape.listed(slot) {
            Some(values) => values.into_iter().all(access::is_status),
            None => {
                let is_within =
                    self.shape.number_range(slot).is_some_and(|it| *it.start() >= 100.0 && *it.end() < 600.0);
                is_within && !self.shape.alphabet(slot).contains(b'.')
            }
        };
        if are_statuses { Ok(true) } else { Err(Undecided) }
    }
}
