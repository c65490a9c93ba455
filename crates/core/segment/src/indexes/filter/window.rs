//! Window filters: the text filters of many sections, transposed so that one request looks up a key in all their pages.
//!
//! A *unit* has the tables of some sections of a day. It names them and is derived from nothing else, so it is true of
//! each for as long as that one is in the catalog. `docs/format/window-filters.md` specifies the bytes.
//!
//! A unit is stored in *parts*, and a lookup fetches one *stripe* for each key. Its *verdict* on a section is the pages that
//! it lets pass for a query.
//!
//! - `list`: the units of a day, and the places of their bytes. `header`: the sections and pages of a unit.
//! - `stripe`: the slots of a table that a stripe holds.
//! - `write`: transposes the tables in bounded memory. `lookup`: finds the pages that can match.

mod header;
mod list;
mod lookup;
mod stripe;
mod write;

pub(crate) use header::SectionFilters;
pub use list::{Unit, UnitExtent, UnitList};
pub use lookup::{PageFacts, Requirement, UnitLookup, Verdict};
pub use write::{Transposer, UnitRun, UnitWriter};
