//! Finds the columns of a query by their paths, so that its cost does not depend on the shapes of a page.
//!
//! A *path* is the keys that lead to a value of JSON, or the key of a `logfmt` pair. The *directory* of a page gives each
//! path its columns, and the codes whose rows have them. From the entries of the wanted paths comes a *view*: a small page
//! with the same rows, whose lines have only these paths. The parsers of the query find the same labels in both.
//!
//! ```text
//! code  shape                                   directory of `a.ns`       view
//! 1     {"t":_,"a":{"ns":"_","ms":_}}           codes 1, 3: column 1      {"a":{"ns":"_"}}
//! 2     {"t":_,"msg":"_"}                                                 {}
//! 3     {"t":_,"a":{"op":"_","ns":"_"}}                                   {"a":{"ns":"_"}}
//! ```
//!
//! - `matching`: compares the keys of a path with the names that a query wants.
//! - `stored`: reads the directory that a page stores, as `docs/format/paths.md` specifies.
//! - `derived`: makes a directory from the shapes, for the other pages and for the paths that the stored one leaves out.
//! - `view`: builds a view from the entries of either. `open` reads it as a page.
//! - `check`: compares a stored directory with the lines.

mod check;
mod derived;
mod matching;
mod open;
mod stored;
mod view;

use bytes::Bytes;
use skald_model::WantedPaths;

pub(crate) use check::DirectoryCheck;
pub(in crate::columns) use derived::{Entry, PageOutline, ROOT};
pub(crate) use stored::StoredDirectory;
pub(in crate::columns) use stored::format;

pub(in crate::columns) use crate::columns::path_tree::{Syntax, ValueType};
use crate::page::Column;

/// The lines that a view has for the rows of one code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// An object with the wanted members.
    Json,
    /// The wanted pairs, if any, after a word that is no JSON.
    Pairs,
    /// Their own, because the paths do not tell what the parsers find.
    Unchanged,
}

impl Syntax {
    fn form(self, wanted: &WantedPaths) -> Form {
        match self {
            Self::Json => Form::Json,
            Self::Text if wanted.has_pairs() || wanted.has_fields() => Form::Unchanged,
            // In a line of `logfmt`, the reader of fields finds nothing but its pairs. Access logs and JSON need a quote
            // that neither follows `=` nor ends a pair, and a colour code changes only the quoted value that has it.
            Self::Logfmt | Self::Text => Form::Pairs,
            Self::Unknown => Form::Unchanged,
        }
    }
}

/// The head of a column, and the place of its stored parts.
#[derive(Clone, Debug)]
pub(in crate::columns) struct Located {
    pub(in crate::columns) chunk: Option<Column>,
    pub(in crate::columns) offset: u32,
    pub(in crate::columns) head: Bytes,
    /// For a pooled column, the position of its first value in the pool. For the pool, the number of its values.
    pub(in crate::columns) in_pool: usize,
}

/// The column of a slot in a view.
enum Source {
    /// The one with this number in the description.
    Described(usize),
    /// One with a cell in exactly the rows of its member.
    Listed(Located),
}

/// A member or a pair that a view shows.
struct Member {
    /// Its part of a shape, with all keys of its path.
    text: Vec<u8>,
    sources: Vec<Source>,
    /// The codes whose rows have it.
    codes: Vec<u16>,
    /// The bits that tell which of these rows do, unless all do.
    presence: Option<Located>,
}

/// The columns that every view of a page may need.
#[derive(Clone, Debug)]
pub(in crate::columns) struct CommonColumns {
    pub(in crate::columns) codes: Located,
    pub(in crate::columns) whole_lines: Option<Located>,
    pub(in crate::columns) pool: Option<Located>,
}

/// The part of a directory that a query reads.
pub(crate) struct Lookup {
    /// By code.
    forms: Vec<Form>,
    members: Vec<Member>,
    /// `None` if they are taken from the description.
    common: Option<CommonColumns>,
    /// True if `logfmt` may find a wanted pair within a line of JSON.
    may_have_pairs: bool,
    /// True if a member is an object or an array in one slot.
    has_containers: bool,
}

impl Lookup {
    /// Returns whether some lines of its view have the shapes of the description.
    pub(crate) fn needs_description(&self) -> bool {
        self.common.is_none() || self.forms[1..].contains(&Form::Unchanged)
    }
}

/// Returns the text of a member or of a pair: its `keys`, the outermost first, and its `value`.
fn member_text(is_pair: bool, keys: &[&[u8]], value: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(value.len() + keys.iter().map(|key| key.len() + 5).sum::<usize>());
    for (depth, key) in keys.iter().enumerate() {
        let (before, after): (&[u8], &[u8]) = match (is_pair, depth) {
            (true, _) => (b"", b"="),
            (false, 0) => (b"\"", b"\":"),
            (false, _) => (b"{\"", b"\":"),
        };
        [before, key, after].iter().for_each(|part| text.extend_from_slice(part));
    }
    text.extend_from_slice(value);
    text.resize(text.len() + keys.len().saturating_sub(1), b'}');
    text
}
