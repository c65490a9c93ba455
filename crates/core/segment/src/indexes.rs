//! The structures that answer a question about a section, or rule out its pages, without reading its rows.
//!
//! - `streams`: the labels, rows and times of each stream.
//! - `histogram`: rows and bytes by stream, minute and level. `minutes`: the minute of each row of a page.
//! - `filter`: text filters, which rule out the pages that lack a text.
//! - `full_text`: an inverted index from words to rows.
//! - `sketch`: the types and the numbers of distinct values of fields.

pub(crate) mod filter;
pub(crate) mod full_text;
pub(crate) mod histogram;
pub(crate) mod minutes;
pub(crate) mod sketch;
pub(crate) mod streams;
