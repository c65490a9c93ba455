//! The time that a log record states. JSON documents, Kafka, syslog and `skaldctl push` all read it with this crate.
//!
//! - [`FIELDS`], [`in_fields`]: the fields in which common loggers put the time.
//! - [`of_value`], [`exact`]: the time in the value of a field.
//! - [`in_line`]: the time near the start of a line of text.
//! - [`formats`], [`zone`]: the parsers of dates, clocks and zones, built from those in [`scan`].
//! - [`Time`]: their result, which may lack the year and the zone.
//!
//! Not here: clocks, JSON, and the decision whether a time is too old or too new.

mod fields;
pub mod formats;
mod line;
pub mod scan;
#[cfg(test)]
mod tests;
mod time;
mod value;
pub mod zone;

pub use fields::{CERTAIN_FIELDS, FIELDS, in_fields};
pub use line::{in_line, word_starts};
pub use time::Time;
pub use value::{exact, of_value};
