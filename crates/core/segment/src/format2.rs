//! Code that only format 2 needs. `docs/format/segment-2.md` specifies the format.
