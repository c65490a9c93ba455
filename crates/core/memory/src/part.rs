//! The kinds of memory that a process holds.

/// The kind of a share. Each kind has a limit on its total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Rows that are not flushed yet.
    Rows,
    /// Pushes in flight: their bodies and decoded data.
    Pushes,
    /// Queries and their results.
    Queries,
    /// Lines buffered for live tails.
    Tails,
    /// Rewriting of stored objects.
    Folds,
}

impl Part {
    /// All kinds of shares.
    pub const ALL: [Self; 5] = [Self::Rows, Self::Pushes, Self::Queries, Self::Tails, Self::Folds];

    /// The name in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rows => "rows",
            Self::Pushes => "pushes",
            Self::Queries => "queries",
            Self::Tails => "tails",
            Self::Folds => "folds",
        }
    }

    /// Whether queries are evicted to make room for this kind.
    pub(crate) const fn evicts_queries(self) -> bool {
        matches!(self, Self::Rows | Self::Pushes)
    }

    /// Eighths of the budget that all shares of this kind may use together, so that no kind starves the others.
    pub(crate) const fn eighths(self) -> u64 {
        match self {
            Self::Tails => 1,
            Self::Rows | Self::Pushes | Self::Folds => 3,
            Self::Queries => 8,
        }
    }
}
