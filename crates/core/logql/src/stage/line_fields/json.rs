//! The fields of JSON. Unlike `| json`, it enters arrays, and keeps all fields before an error.

use std::ops::ControlFlow;

use skald_go_compat::text::text;

use super::{Field, FieldParser, Member, Visit, VisitMember, Written};
use crate::{field_names, stage::json_text::Scanner};

/// Maximum nesting depth. The fields of a deeper line end there.
const DEPTH_MAX: usize = 128;

/// The key under which Docker wraps a line.
pub const WRAPPER_KEY: &str = "log";

/// Visits the fields of the value that begins `json`, which `parser` also reads. Returns the line that it wraps.
pub fn fields(json: &[u8], parser: Option<FieldParser>, visit: &mut Visit<'_>) -> Option<Vec<u8>> {
    let (name, buffer) = Default::default();
    let mut reader = Reader::new(json, Namer { name, buffer, parser, is_wrapper_key: false, wrapped: None, visit });
    _ = reader.value(&Place::default());
    reader.visitor.wrapped
}

/// Visits the members that follow the first byte of `json`, which is a brace or a comma. Unless `visit` stops the walk,
/// returns the offset at which the object ends or is malformed.
pub fn members<'a>(json: &'a [u8], visit: &mut VisitMember<'a, '_>) -> ControlFlow<(), usize> {
    let mut reader = Reader::new(json, Members { visit, flow: ControlFlow::Continue(()) });
    _ = reader.object(&Place::default());
    reader.visitor.flow?;
    ControlFlow::Continue(reader.scanner.at.min(json.len()))
}

trait Visitor<'a> {
    /// Precedes the value of `key`. [`Visitor::leave`] follows that value, and gets the result.
    fn enter(&mut self, _key: Written<'a>) -> usize {
        0
    }

    fn leave(&mut self, _outer: usize) {}

    /// Returns `None` to stop the walk.
    fn visit(&mut self, member: Member<'a>, is_string: bool) -> Option<()>;
}

/// Where a value lies. See [`Member`].
#[derive(Default)]
struct Place<'a> {
    key: &'a [u8],
    parent: &'a [u8],
    depth: usize,
    is_element: bool,
}

struct Reader<'a, V> {
    scanner: Scanner<'a>,
    visitor: V,
}

impl<'a, V: Visitor<'a>> Reader<'a, V> {
    fn new(json: &'a [u8], visitor: V) -> Self {
        Self { scanner: Scanner { bytes: json, at: 0 }, visitor }
    }

    #[inline(always)]
    fn value(&mut self, place: &Place<'a>) -> Option<()> {
        let (value, is_string) = match self.scanner.peek()? {
            _ if place.depth > DEPTH_MAX => return None,
            b'{' => return self.object(place),
            b'[' => return self.array(place),
            b'"' => (self.string()?, true),
            _ => match self.scanner.bare().ok()? {
                b"null" => return Some(()),
                text => (Written { text, has_escapes: false }, false),
            },
        };
        let Place { key, parent, depth, is_element } = *place;
        self.visitor.visit(Member { key, parent, value, depth, is_element }, is_string)
    }

    fn object(&mut self, place: &Place<'a>) -> Option<()> {
        self.items(b'}', |json| {
            let key = json.string()?;
            json.scanner.accept(b':').then_some(())?;
            let outer = json.visitor.enter(key);
            json.value(&Place { key: key.text, parent: place.key, depth: place.depth + 1, ..*place })?;
            json.visitor.leave(outer);
            Some(())
        })
    }

    fn array(&mut self, place: &Place<'a>) -> Option<()> {
        let element = Place { depth: place.depth + 1, is_element: true, ..*place };
        self.items(b']', |json| json.value(&element))
    }

    /// Reads the items of an object or array, from its opening bracket through `close`.
    #[inline(always)]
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

    #[inline(always)]
    fn string(&mut self) -> Option<Written<'a>> {
        let (text, has_escapes) = self.scanner.string_with_escapes().ok()?;
        Some(Written { text, has_escapes })
    }
}

/// Passes members on as they are written.
struct Members<'a, 'r, 'v> {
    visit: &'r mut VisitMember<'a, 'v>,
    flow: ControlFlow<()>,
}

impl<'a> Visitor<'a> for Members<'a, '_, '_> {
    #[inline]
    fn visit(&mut self, member: Member<'a>, _: bool) -> Option<()> {
        self.flow = (self.visit)(member);
        self.flow.continue_value()
    }
}

/// Makes fields of members.
struct Namer<'r, 'v> {
    /// The keys above the current value, joined by `_`.
    name: String,
    /// The last key or value that had escapes.
    buffer: Vec<u8>,
    /// The parser that sees the values outside arrays.
    parser: Option<FieldParser>,
    is_wrapper_key: bool,
    wrapped: Option<Vec<u8>>,
    visit: &'r mut Visit<'v>,
}

impl<'a> Visitor<'a> for Namer<'_, '_> {
    #[inline]
    fn enter(&mut self, key: Written<'a>) -> usize {
        let (key, outer) = (key.resolved(&mut self.buffer), self.name.len());
        self.is_wrapper_key = key == WRAPPER_KEY.as_bytes();
        add_key(&mut self.name, key);
        outer
    }

    #[inline]
    fn leave(&mut self, outer: usize) {
        self.name.truncate(outer);
    }

    #[inline]
    fn visit(&mut self, Member { value, depth, is_element, .. }: Member<'a>, is_string: bool) -> Option<()> {
        let value = value.resolved(&mut self.buffer);
        // A long key above many short values is more work than the length of the line.
        skald_job::spend(self.name.len());
        if !self.name.is_empty() {
            let parser = if is_element { None } else { self.parser };
            (self.visit)(Field { name: &self.name, value, parser, is_element, is_uncolored: false });
        }
        if self.is_wrapper_key && is_string && depth == 1 && !is_element && self.wrapped.is_none() {
            self.wrapped = Some(value.to_vec());
        }
        Some(())
    }
}

/// Appends `key` to `name`.
fn add_key(name: &mut String, key: &[u8]) {
    let in_name = |character: char| if field_names::is_kept(character) { character } else { '_' };
    // Nearly all keys need no decoding and no trimming.
    if key.iter().fold(true, |is_plain, byte| is_plain & byte.is_ascii_graphic()) {
        separate(name, key);
        name.extend(key.iter().map(|&byte| in_name(char::from(byte & 0x7f))));
    } else {
        let key = text(key);
        separate(name, key.trim().as_bytes());
        name.extend(key.trim().chars().map(in_name));
    }
}

fn separate(name: &mut String, key: &[u8]) {
    if key.first().is_some_and(|first| !name.is_empty() || first.is_ascii_digit()) {
        name.push('_');
    }
}
