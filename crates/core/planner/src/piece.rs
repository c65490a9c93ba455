//! The output of a plan.

use crate::{counter::Counter, table::Slice};

/// Rows that are all read in the same way.
#[derive(Clone, Debug)]
pub struct Piece {
    /// The rows.
    pub slice: Slice,
    /// The way to read them.
    pub action: Action,
}

/// The ways to read rows, from the cheapest to the dearest.
#[derive(Clone, Debug)]
pub enum Action {
    /// All rows are hidden.
    Skip(Reason),
    /// No row is hidden, and the table has all that the query asks of them.
    Count(Counter),
    /// No row is hidden. Only the columns that the query uses are read.
    Columns(Reason),
    /// The rows are restored.
    Rows(Reason),
    /// The rows may have copies, and some may be hidden. They are merged with those of other sources.
    Merge,
}

/// The cause of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The query looks at the rows.
    Query,
    /// Steps, the range or other pieces divide the rows that one count stands for.
    Cut,
    /// The query depends on a demoted label.
    DemotedLabel,
    /// A retention period.
    Retention,
    /// A delete request.
    DeleteRequest,
    /// The table's streams have too many different times hidden.
    ManyRules,
}

impl Action {
    /// True if the rows are read from pages, and need no merge.
    pub fn reads_pages(&self) -> bool {
        matches!(self, Self::Columns(_) | Self::Rows(_))
    }

    /// True if only the rows can tell whether they are hidden. They need the columns that retention and delete requests test.
    pub fn asks_rows(&self) -> bool {
        matches!(self, Self::Rows(Reason::Retention | Reason::DeleteRequest | Reason::ManyRules) | Self::Merge)
    }

    /// Returns the name of the action and its reason, for people.
    pub fn describe(&self) -> (&'static str, &'static str) {
        match self {
            Self::Skip(Reason::Retention) => ("skip", "expired"),
            Self::Skip(_) => ("skip", "deleted"),
            Self::Count(_) => ("count", "an index or a summary has the numbers"),
            Self::Columns(Reason::Cut) => {
                ("columns", "the stored counts do not fit the steps, the range or the streams")
            }
            Self::Columns(Reason::DemotedLabel) => ("columns", "the query depends on a demoted label"),
            Self::Columns(_) => ("columns", "the query looks at values"),
            Self::Rows(Reason::Retention) => ("rows", "a retention rule tests each row"),
            Self::Rows(Reason::DeleteRequest) => ("rows", "a delete request tests each row"),
            Self::Rows(Reason::ManyRules) => ("rows", "many rules and delete requests end within one section"),
            Self::Rows(_) => ("rows", "the query needs whole lines"),
            Self::Merge => ("merge", "the rows may have copies"),
        }
    }
}
