//! The contents of a selection of logs, for people who explore: labels worth a look, and the fields of lines.
//!
//! Labels come from the index, fields from a survey of the whole range.

mod fields;
mod labels;

pub(crate) use fields::Detected;
pub(crate) use labels::labels;
