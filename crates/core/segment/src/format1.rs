//! Code that only format 1 needs. `docs/format/segment.md` specifies the format.

pub(crate) mod columns;
pub(crate) mod page_table;
pub(crate) mod streams;
