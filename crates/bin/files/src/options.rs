//! The user's choices about times and joining.

use jiff::tz::TimeZone;
use regex::Regex;

/// The user's choices about times and joining.
#[derive(Clone, Debug, Default)]
pub struct EntryOptions {
    /// Reads times also in verbatim text.
    pub parse_time: bool,
    /// A strptime format, for the files that have it.
    pub time_format: Option<String>,
    /// The field with the time, for the files that have it.
    pub time_field: Option<String>,
    /// The zone of times without one, if it is not UTC.
    pub zone: Option<TimeZone>,
    /// The year of a file's first time, if it states none.
    pub year: Option<i16>,
    /// Joins stack traces also in verbatim text.
    pub multiline: bool,
    /// Joins the lines that do not match, in place of stack traces.
    pub firstline: Option<Regex>,
}

impl EntryOptions {
    pub(crate) fn names_time(&self) -> bool {
        self.time_format.is_some() || self.time_field.is_some()
    }

    pub(crate) fn asks_for_times(&self) -> bool {
        self.parse_time || self.names_time() || self.year.is_some()
    }
}
