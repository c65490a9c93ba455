//! Usage: bytes received, stored and read, by tenant and label.
//!
//! - [`Meter`]: what a distributor or a query frontend has counted since it last reported.
//! - [`Table`]: the counts of one day, with an `account` for each tenant. `format` is its encoding,
//!   `expiry` applies retention to it, and `erasure` delete requests.
//! - [`DayObjects`]: the stored tables that make up a day.
//! - [`Report`]: the sums of many days, grouped by labels.
//!
//! Not here: clocks, the transport of tables, the bucket.

mod account;
mod day;
mod erasure;
mod expiry;
mod format;
mod meter;
mod report;
mod summary;
mod table;
#[cfg(test)]
mod tests;

pub use day::{DayObjects, INCREMENT_ID_MIN};
pub use erasure::{Erasure, LabelValues};
pub use meter::Meter;
pub use report::{Grouping, Report, Selection};
pub use summary::{Bytes, CostlyPattern, Row, Summary};
pub use table::Table;

/// The resolution of usage.
pub const HOUR_NS: i64 = 3_600_000_000_000;

/// The hours of one [`Table`].
pub const DAY_HOURS: i64 = 24;
