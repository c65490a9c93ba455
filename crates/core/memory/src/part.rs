//! The kinds of memory that a process holds.

/// The kinds of shares, each with a bound for all of its kind together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Rows that are not flushed yet.
    Rows,
    /// Pushes on their way: bodies, and what is made of them.
    Pushes,
    /// Queries and their answers.
    Queries,
    /// Lines on their way to live tails.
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

    /// Whether queries end to make room for it.
    pub(crate) const fn evicts_queries(self) -> bool {
        matches!(self, Self::Rows | Self::Pushes)
    }

    /// How many eighths of the budget all shares of this kind may take together, so that none of them shuts out the
    /// others.
    pub(crate) const fn eighths(self) -> u64 {
        match self {
            Self::Tails => 1,
            Self::Rows | Self::Pushes | Self::Folds => 3,
            Self::Queries => 8,
        }
    }
}
