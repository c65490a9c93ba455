//! The decisions about a file that its content does not prove.

/// A decision that may be wrong, and that the user can correct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Assumption {
    /// The encoding that the detector has chosen.
    Encoding(&'static str),
    /// The zone of the options applies to times without one.
    Zone,
    /// The year of the first time.
    Year(i16),
    /// The date of the first time, which is only a time of day.
    Date(jiff::civil::Date),
    /// The order of day, month and year.
    Order(&'static str),
    /// The time comes from a field or a position that may hold another time than the record's.
    Position(String),
    /// The format or the field of the options does not occur.
    UnusedOption,
    /// The lines state times, but are sent as they are and with the current time.
    UnusedTimes,
    /// No time is recognised.
    NoTimes,
    /// Most entries have the time of a neighbour.
    FewTimes,
    /// The first line or record, such as `line 7`, that seems to state a time, but has the time of a neighbour.
    IgnoredTime(String),
    /// The number of the first line that looks like a record, but was joined to its predecessor.
    JoinedLine(u64),
    /// Only its name makes it a rotated file, since it comes through a pipe.
    Rotation,
}
