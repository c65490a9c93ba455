//! Usage: bytes received, stored and read, by tenant and label. The record of refusals is a second [`Kind`] of table.
//!
//! - [`Meter`]: what a distributor or a query frontend has counted since it last reported.
//! - [`Table`]: the counts of one day, with an `account` for each tenant. `format` is its encoding,
//!   `expiry` applies retention to it, and `erasure` delete requests.
//! - [`DayObjects`]: the stored tables that make up a day.
//! - [`Report`]: the sums of many days, grouped by labels.
//! - [`Refusal`]: what a row of the record counts, with its [`Reason`]. [`RefusalReport`] adds such rows up.
//! - [`MissingLines`]: the rows of the record that queries warn of.
//!
//! Not here: clocks, the transport of tables, the bucket.

mod account;
mod day;
mod erasure;
mod expiry;
mod format;
mod meter;
mod missing;
mod reason;
mod refusal;
mod refusal_report;
mod report;
mod summary;
mod table;
#[cfg(test)]
mod tests;

pub use day::{DayObjects, INCREMENT_ID_MIN};
pub use erasure::{Erasure, LabelValues};
pub use meter::Meter;
pub use missing::{MissingLines, MissingTotal, SelectedHours};
pub use reason::Reason;
pub use refusal::{Amount, Refusal, first_day_of_refusals};
pub use refusal_report::{ExpiredLines, ReasonTotal, RefusalReport, RefusalRow, Refusals};
pub use report::{Grouping, Report, Selection};
pub use summary::{Bytes, CostlyPattern, Row, Summary};
pub use table::{Kind, Table};

/// The resolution of usage.
pub const HOUR_NS: i64 = 3_600_000_000_000;

/// The hours of one [`Table`].
pub const DAY_HOURS: i64 = 24;
