//! The paths of stored lines that a query reads. Storage hides all others from its parsers.

use super::ShapeUse;
use crate::ByteSet;

/// The values that some rows of a page have at one path, as storage shows them to a query.
#[derive(Clone, Copy, Debug)]
pub struct PathValue<'a> {
    /// A line with only this path and the value 1, such as `{"a":{"ns":"1"}}` or `_ took=1`. A parser tells its label.
    pub line: &'a [u8],
    /// True for a pair of `logfmt`.
    pub is_pair: bool,
    /// False for `null` and for an array.
    pub is_scalar: bool,
    /// True if one slot has the whole scalar. Otherwise the value is fixed text with any number of `slots`.
    pub is_slot: bool,
    /// True if the value is in quotes, and so may contain escapes.
    pub is_quoted: bool,
    /// The number of its slots.
    pub slots: usize,
    /// The bytes that the value of a pair may have.
    pub bytes: ByteSet,
}

impl PathValue<'_> {
    /// The value in [`PathValue::line`].
    pub const STAND_IN: &'static str = "1";
}

/// The use that a query makes of a [`PathValue`].
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "it is only returned, and nearly always `Read`")]
pub enum PathUse {
    /// It gives no label that the query reads.
    Ignored,
    /// The query must analyse the shapes of its rows.
    Doubtful,
    /// The examples of its rows must have it.
    Read {
        /// The use of its slots.
        slots: ShapeUse,
        /// True if it gives a label that a later `logfmt` then leaves as it is.
        hides_pair: bool,
    },
}

impl PathUse {
    /// Returns the use that suits every `value`: the rows of a group agree in all its slots.
    pub fn compared(value: &PathValue<'_>) -> Self {
        Self::Read {
            slots: ShapeUse { compared: (0..value.slots).collect(), ..ShapeUse::default() },
            hides_pair: false,
        }
    }
}

/// The way in which a parser or a search names a value.
///
/// Parsers replace punctuation and join keys, each by rules of its own. So a name is compared with the keys of a path only by
/// [`letters`](Wanted::letters), which they all keep. A name in ASCII is compared with the ASCII letters and digits of the keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// The scalars of JSON with these letters, outside arrays.
    Label(String),
    /// The same, also within arrays. It may come from a line of any format.
    Field(String),
    /// The pairs of `logfmt` with these letters. They may be in a line of any format.
    Pair(String),
    /// Any value of JSON to which exactly these keys lead.
    Path(Vec<String>),
    /// The scalar under this key of the outermost object.
    Wrapper(String),
}

impl Wanted {
    /// Returns the letters and digits of `name`, in any script.
    pub fn letters(name: &str) -> String {
        name.chars().filter(|character| character.is_alphanumeric()).collect()
    }
}

/// All that one query or one term of a search reads.
#[derive(Clone, Debug, Default)]
pub struct WantedPaths {
    /// Each with the bit of its label.
    all: Vec<(Wanted, u64)>,
    labels: Vec<String>,
}

impl WantedPaths {
    /// Adds a source of `label`. The order of two values matters only if they are sources of one label.
    pub fn add(&mut self, label: &str, wanted: Wanted) {
        let number = self.labels.iter().position(|known| known == label).unwrap_or(self.labels.len());
        if number == self.labels.len() {
            self.labels.push(label.to_owned());
        }
        // Labels that share a bit only make more shapes doubtful.
        self.all.push((wanted, 1 << (number % u64::BITS as usize)));
    }

    /// Returns each source with the bit of its label.
    pub fn all(&self) -> &[(Wanted, u64)] {
        &self.all
    }

    /// Returns whether any is a [`Wanted::Field`].
    pub fn has_fields(&self) -> bool {
        self.all.iter().any(|(wanted, _)| matches!(wanted, Wanted::Field(_)))
    }

    /// Returns the letters of each [`Wanted::Pair`].
    pub fn pairs(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter_map(|(wanted, _)| if let Wanted::Pair(name) = wanted { Some(&name[..]) } else { None })
    }

    /// Returns whether any is a [`Wanted::Pair`].
    pub fn has_pairs(&self) -> bool {
        self.pairs().next().is_some()
    }
}
