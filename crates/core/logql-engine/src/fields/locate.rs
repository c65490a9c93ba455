//! The slots of a shape in which [`line_fields`](skald_logql::line_fields()) finds its fields.
//!
//! - `json`: the reader itself runs on a line with a mark in each slot. The result holds in every page.
//! - `text`: its grammars run on an example line, and give up where a value of this page could change their course.

mod json;
mod text;

use std::borrow::Cow;

use hashbrown::HashMap;
use skald_job::Reservation;
use skald_logql::{
    field_names,
    stage::{
        FieldParser,
        decolorize::ESCAPE,
        line_fields::{self, access, json::WRAPPER_KEY},
    },
};
use skald_model::{ByteSet, Excerpt, Hidden, LineKind, LineShape, Members, PathValue};

use super::{inner_shape::InnerShape, pairs::SPECIAL, slot_bytes::SlotBytes, within_values::kept_bytes};
use json::JsonShape;

/// Size limit of the cache of shapes.
const CACHE_BYTES_MAX: usize = 2 << 20;

/// The bytes that a value can have only if it is the content of a string.
const STRING_SYNTAX: ByteSet = ByteSet::of(b"\"\\");

/// One value of a field in each line of a shape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedField {
    /// See [`Field::name`](skald_logql::Field::name).
    pub name: String,
    /// See [`Field::parser`](skald_logql::Field::parser).
    pub parser: Option<FieldParser>,
    /// The value, as the content of a JSON string.
    pub value: Excerpt,
    /// True if the value is instead an object or an array in one slot, whose fields begin with `name`.
    pub is_container: bool,
    /// True if the reader resolves the escapes of its slots exactly once, as it does in a JSON string.
    is_string: bool,
}

impl LocatedField {
    /// Returns the slot that is the whole value.
    pub fn slot(&self) -> Option<usize> {
        match (&self.value.slots[..], &self.value.before[..]) {
            ([slot], [before]) if before.is_empty() && self.value.after.is_empty() && !self.is_container => Some(*slot),
            _ => None,
        }
    }
}

/// The fields of one shape in one page.
#[derive(Debug, Default)]
pub struct LocatedFields<'a> {
    /// The values that the shape shows, in the order of the reader.
    pub fields: Cow<'a, [LocatedField]>,
    /// The place of further ones, which may also come before these.
    pub hidden: Option<Hidden>,
}

/// The field that the reader finds at one path.
pub(super) enum PathField {
    Unwanted,
    /// The value wraps a line, whose fields only the shapes show.
    Wrapper,
    /// Its name, and whether the reader takes the value as it is stored, apart from its escapes.
    Named(String, bool),
}

/// The names that [select](field_names::selects) the fields to locate; `None`: all.
#[derive(Debug)]
struct Wanted(Option<Vec<String>>);

impl Wanted {
    fn has(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.iter().any(|wanted| field_names::selects(wanted, name)))
    }

    fn has_any_within(&self, container: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.iter().any(|wanted| field_names::after(wanted, container).is_some()))
    }
}

/// Locates some fields, with a cache of the shapes of JSON.
#[derive(Debug)]
pub struct FieldLocator {
    wanted: Wanted,
    /// The place of the wanted fields in a line of which nothing is known.
    unknown: Hidden,
    reads_wrapped_text: bool,
    numbers: HashMap<Box<[u8]>, usize, rapidhash::fast::RandomState>,
    shapes: Vec<JsonShape>,
    cached_bytes: usize,
    reservation: Reservation,
}

impl FieldLocator {
    /// Creates a locator of the fields with these `names`, or of all.
    pub fn new(names: Option<Vec<String>>) -> Self {
        let wanted = Wanted(names);
        let unknown =
            if access::NAMES.iter().any(|name| wanted.has(name)) { Hidden::Anywhere } else { Hidden::AfterKey };
        let (numbers, shapes, cached_bytes, reservation) = Default::default();
        Self { wanted, unknown, reads_wrapped_text: true, numbers, shapes, cached_bytes, reservation }
    }

    /// Leaves out the fields of text within a wrapper, which neither `json` nor `logfmt` finds.
    pub fn ignore_wrapped_text(&mut self) {
        self.reads_wrapped_text = false;
    }

    /// Returns the field of a scalar at one path.
    pub(super) fn locate_path(&self, value: &PathValue<'_>) -> PathField {
        let mut name = None;
        let visit = &mut |field: skald_logql::stage::Field<'_>| {
            name = Some(field.name).filter(|name| self.wanted.has(name)).map(str::to_owned);
        };
        if value.is_pair {
            line_fields::line_fields(value.line, visit);
        } else if line_fields::json::fields(value.line, None, visit).is_some() {
            return PathField::Wrapper;
        }
        // The reader removes colour codes from text, and a value without quotes could end its pair or begin another.
        let may_change =
            value.is_pair && (value.bytes.contains(ESCAPE) || !value.is_quoted && value.bytes.meets(SPECIAL));
        name.map_or(PathField::Unwanted, |name| PathField::Named(name, !may_change))
    }

    /// Returns the wanted fields of `shape`. `None` stands for the lines that have no shape.
    pub fn locate(&mut self, shape: Option<&dyn LineShape>) -> LocatedFields<'_> {
        let unknown = LocatedFields { fields: Cow::Borrowed(&[]), hidden: Some(self.unknown) };
        let Some(shape) = shape else { return unknown };
        let mut located = match shape.kind() {
            LineKind::Json => self.in_json(shape),
            LineKind::Logfmt | LineKind::Text => text::locate(shape, &self.wanted, Some(FieldParser::Logfmt)),
        };
        // A value that is not a string must read as one.
        let slots = SlotBytes::new(shape);
        let fits = |field: &LocatedField| {
            field.is_string || field.value.slots.iter().all(|&slot| !slots.alphabet(slot).meets(STRING_SYNTAX))
        };
        located.take_if(|located| located.fields.iter().all(fits)).unwrap_or(unknown)
    }

    fn in_json(&mut self, shape: &dyn LineShape) -> Option<LocatedFields<'_>> {
        let number = self.number_of(shape);
        let JsonShape { fields, wrapped_text } = &self.shapes[number];
        let fields = fields.as_deref()?;
        let Some(marked) = wrapped_text.as_ref().filter(|_| self.reads_wrapped_text) else {
            return Some(LocatedFields { fields: fields.into(), hidden: None });
        };
        let inner = InnerShape::new(marked, &SlotBytes::new(shape));
        Some(match inner.and_then(|inner| text::locate(&inner, &self.wanted, None)) {
            Some(inner) => LocatedFields { fields: [fields, &inner.fields].concat().into(), hidden: inner.hidden },
            None => LocatedFields { fields: fields.into(), hidden: Some(self.unknown) },
        })
    }

    /// Returns the position of a shape of JSON in the cache.
    fn number_of(&mut self, shape: &dyn LineShape) -> usize {
        if let Some(&number) = self.numbers.get(shape.id()) {
            return number;
        }
        if self.cached_bytes > CACHE_BYTES_MAX {
            self.numbers.clear();
            self.shapes.clear();
            self.cached_bytes = 0;
        }
        let json = JsonShape::of(shape, &self.wanted);
        self.cached_bytes += shape.id().len() + json.heap_bytes();
        self.reservation.grow_to(self.cached_bytes);
        self.numbers.insert(shape.id().into(), self.shapes.len());
        self.shapes.push(json);
        self.shapes.len() - 1
    }
}

/// Returns a line of JSON in which the reader finds exactly `fields`, whatever the syntax of their own lines.
pub(super) fn excerpt_of<'f>(fields: impl IntoIterator<Item = &'f LocatedField>) -> Excerpt {
    let mut excerpt = Excerpt { after: b"{".to_vec(), ..Excerpt::default() };
    for (number, LocatedField { name, value, is_container, .. }) in fields.into_iter().enumerate() {
        let comma = if number > 0 { "," } else { "" };
        // Keys are trimmed, so this gives the name without making the value a wrapped line.
        let space = if name == WRAPPER_KEY { " " } else { "" };
        let quote = if *is_container { "" } else { "\"" };
        excerpt.after.extend([comma, "\"", name, space, "\":", quote].iter().flat_map(|text| text.bytes()));
        for (before, &slot) in value.before.iter().zip(&value.slots) {
            excerpt.after.extend_from_slice(before);
            excerpt.before.push(std::mem::take(&mut excerpt.after));
            excerpt.slots.push(slot);
        }
        excerpt.after.extend(value.after.iter().chain(quote.as_bytes()));
    }
    excerpt.after.push(b'}');
    excerpt
}

/// Returns the members of the containers among `fields` that may give one of the `names`.
pub(super) fn members_of(fields: &[LocatedField], names: &[String]) -> Vec<Members> {
    let of_container = |container: &LocatedField| {
        let rests = names.iter().filter_map(|name| field_names::after(name, &container.name));
        let keys = rests.map(|rest| kept_bytes(rest.as_bytes()).map(char::from).collect()).collect();
        Some(Members { slot: *container.value.slots.first()?, keys })
    };
    fields.iter().filter(|field| field.is_container).filter_map(of_container).collect()
}

/// Returns the ascending slots of `fields`.
pub(super) fn slots_of<'f>(fields: impl IntoIterator<Item = &'f LocatedField>) -> Vec<usize> {
    let mut slots: Vec<usize> = fields.into_iter().flat_map(|field| &field.value.slots).copied().collect();
    slots.sort_unstable();
    slots.dedup();
    slots
}
