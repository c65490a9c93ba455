//! The full-text index of a section: an inverted index from words to *masked lines*.
//!
//! A masked line is the words of a line, without its numbers, identifiers and punctuation. A section has far fewer of
//! them than rows, so they are numbered, and the posting lists have these numbers. The *codes* of a page give each row's.
//! `docs/format/full-text-index.md` specifies the bytes.
//!
//! - `mask`: the words of a line. `grams`: the Bloom filter of the words within random tokens, which masked lines leave out.
//! - `vocabulary`, `codes`: the stored parts. `header`: the block of the section's index that locates them.
//! - `write` builds the index, `query` names the words to look up, `lookup` finds their rows, and `check` verifies all.

mod check;
mod codes;
mod grams;
mod header;
mod lookup;
mod mask;
mod query;
mod row_set;
mod vocabulary;
mod write;

pub use check::FullTextCheck;
pub use header::FullTextIndex;
pub use lookup::{PageHits, PostingLookup, VocabularyLookup};
pub(crate) use query::ProfileLists;
pub use query::WordQuery;
pub(crate) use row_set::RowSet;
pub(crate) use write::FullTextWriter;
