//! The paths of a page as its shapes give them. A cached description keeps them, once `paths` has derived them.

use std::ops::Range;

/// The paths of a page, and their values in its shapes.
#[derive(Debug, Default)]
pub(crate) struct DerivedPathIndex {
    /// By code.
    pub(crate) syntaxes: Vec<Syntax>,
    /// Each comes after its parent.
    pub(crate) paths: Vec<Path>,
    pub(crate) values: Vec<Value>,
}

#[derive(Debug)]
pub(crate) struct Path {
    pub(crate) parent: u32,
    pub(crate) key: Box<[u8]>,
    pub(crate) last_value: u32,
}

/// The value of one path in one shape.
#[derive(Debug)]
pub(crate) struct Value {
    /// The previous value of its path.
    pub(crate) previous: u32,
    /// Its place in the text of all shapes.
    pub(crate) text: Range<u32>,
    pub(crate) code: u16,
    pub(crate) value_type: ValueType,
}

impl DerivedPathIndex {
    /// Memory for each slot, if each is the value of one path.
    pub(crate) const SLOT_BYTES: usize = size_of::<Value>();
}

/// The syntax of the lines of one code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Syntax {
    /// A valid object, whose members have paths.
    Json = 0,
    /// `logfmt`, whose pairs have paths. Parsers of JSON reject it at the first byte.
    Logfmt = 1,
    /// Other text that they reject there.
    Text = 2,
    /// Anything else, such as whole lines.
    Unknown = 3,
}

/// The type of the value of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ValueType {
    /// A string, a number, `true` or `false`.
    Scalar = 0,
    Null = 1,
    Array = 2,
    /// An object in one slot, whose members the shape does not show.
    ObjectSlot = 3,
    /// An object whose members have paths of their own.
    Object = 4,
}
