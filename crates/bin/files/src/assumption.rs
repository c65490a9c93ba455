//! The decisions about a file that its content does not prove.

/// A decision that the user should be told about.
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
    /// The number of the first line that begins an entry, and has the time of a neighbour.
    BorrowedTime(u64),
    /// Some lines begin with a time that is taken for a part of a message.
    IgnoredTimes,
    /// The number of the first line that was joined to its predecessor, and may be a record of its own.
    JoinedLine(u64),
    /// The file has the name of a rotated file, but was written at the same time as another of that name.
    SideBySide,
    /// Only its name makes it a rotated file, since it comes through a pipe.
    Rotation,
}
