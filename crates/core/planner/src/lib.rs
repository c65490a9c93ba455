//! Decides how each stored row is read. `docs/decisions/planner.md` has the reasons.
//!
//! [`plan()`] divides the selected rows of a [`StreamTable`] into [`Piece`]s, each with the cheapest [`Action`] that is
//! right for it. The caller executes them, and decides nothing more about retention, delete requests or copies.
//!
//! - `classes`: the streams that have the same rows hidden.
//! - [`DeleteMatches`]: the rows of a section that need no test of delete requests any more.
//! - `need`: the requirements of a query. `counter`: the rows that it can take from counts.
//! - [`plan_counts()`] and [`presence()`] apply the plan to summaries and to listings.
//! - [`StoreCost`] turns the bytes that pages lack into batches and requests.
//!
//! The crate is pure. It fetches nothing, and tells streams apart by their codes.

mod classes;
mod cost;
mod counter;
mod divide;
mod matches;
mod need;
mod piece;
mod presence;
mod table;
#[cfg(test)]
mod tests;

pub use cost::{BatchedPage, StoreCost, total_bytes};
pub use counter::{Counter, Sum};
pub use divide::{plan, plan_counts};
pub use matches::DeleteMatches;
pub use need::Need;
pub use piece::{Action, Piece, Reason};
pub use presence::{Presence, presence};
pub use table::{Size, Slice, StreamTable};
