//! A shape as storage shows it to a query: the text that lines share, and what the page knows about their values.

use std::ops::{Range, RangeInclusive};

use crate::ByteSet;

/// The syntax of a line. The numbers are stored in segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum LineKind {
    /// One JSON object.
    Json = 1,
    /// Pairs of `key=value`.
    Logfmt = 2,
    /// Anything else.
    Text = 3,
}

impl LineKind {
    /// The kind with this number.
    pub fn from_code(code: u8) -> Option<Self> {
        [Self::Json, Self::Logfmt, Self::Text].into_iter().find(|kind| *kind as u8 == code)
    }
}

/// The text that some lines of a page share, with slots for their values. These lines are valid UTF-8.
pub trait LineShape {
    /// The syntax of its lines.
    fn kind(&self) -> LineKind;

    /// Bytes that identify the shape, in every page.
    fn id(&self) -> &[u8];

    /// The number of slots.
    fn slots(&self) -> usize;

    /// True if the value of a slot is quoted, and so may contain escapes.
    fn is_quoted(&self, slot: usize) -> bool;

    /// True if the value of a slot is a whole JSON object or array.
    fn is_object(&self, slot: usize) -> bool;

    /// True if it is an array.
    fn is_array(&self, slot: usize) -> bool;

    /// A line in which `write` fills each slot. Digits are valid in every slot.
    fn line(&self, write: &mut dyn FnMut(usize, &mut Vec<u8>)) -> Vec<u8>;

    /// A line that this page could hold.
    fn example(&self) -> &ExampleLine;

    /// The slots whose values may affect, in this page, where a line contains `literal`.
    fn slots_touching(&self, literal: &[u8], case_insensitive: bool) -> Vec<usize>;

    /// All values that a slot may have in this page, if they are few.
    fn listed(&self, slot: usize) -> Option<Vec<&[u8]>>;

    /// The bytes that the [varying](ExampleValue::varying) part of a slot may contain in this page.
    fn alphabet(&self, slot: usize) -> ByteSet;

    /// Bounds on the values of a slot in this page, if they are plain decimal numbers.
    fn number_range(&self, slot: usize) -> Option<RangeInclusive<f64>>;

    /// True if a slot has numbers, instants, addresses or identifiers in this page, and they are not listed.
    fn is_typed(&self, slot: usize) -> bool;

    /// True when a slot may be empty in some rows of this page and filled in others.
    fn may_be_empty(&self, slot: usize) -> bool;

    /// True if a slot is a word or the end of a JSON string that is cut like text. Its escapes are
    /// [valid](crate::escapes::are_valid).
    fn is_part_of_string(&self, slot: usize) -> bool;
}

/// A line of a shape, and the positions of its values.
#[derive(Clone, Debug, Default)]
pub struct ExampleLine {
    /// The line.
    pub text: Vec<u8>,
    /// The slots whose values differ from row to row, in their order.
    pub values: Vec<ExampleValue>,
}

/// The position of a value in an [`ExampleLine`].
#[derive(Clone, Debug)]
pub struct ExampleValue {
    /// Its slot.
    pub slot: usize,
    /// The whole value.
    pub whole: Range<usize>,
    /// The value without the prefix and suffix that all rows share, such as a unit.
    pub varying: Range<usize>,
}
