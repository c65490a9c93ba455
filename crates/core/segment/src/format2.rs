//! Code that only format 2 needs. `docs/format/segment-2.md` specifies the format.

pub(crate) mod group;
mod lanes;
pub(crate) mod lines;
pub(crate) mod minutes;
pub(crate) mod streams;
pub(crate) mod tables;
