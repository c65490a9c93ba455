//! The kinds of memory that a process holds.

/// The kind of a share. Each kind has a limit on its total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Rows that are not flushed yet.
    Rows,
    /// Decompressed and decoded data of pushes in flight.
    Pushes,
    /// Queries and their results.
    Queries,
    /// Lines buffered for live tails.
    Tails,
    /// Rewriting of stored objects.
    Folds,
    /// Buffers of open connections, and the preambles of their requests.
    Connections,
    /// Bodies of requests as they were received.
    Requests,
}

impl Part {
    /// All kinds of shares.
    pub const ALL: [Self; 7] =
        [Self::Rows, Self::Pushes, Self::Queries, Self::Tails, Self::Folds, Self::Connections, Self::Requests];

    /// The name in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rows => "rows",
            Self::Pushes => "pushes",
            Self::Queries => "queries",
            Self::Tails => "tails",
            Self::Folds => "folds",
            Self::Connections => "connections",
            Self::Requests => "requests",
        }
    }

    /// Whether queries are evicted to make room for this kind.
    pub(crate) const fn evicts_queries(self) -> bool {
        matches!(self, Self::Rows | Self::Pushes | Self::Requests)
    }

    /// Granularity of share sizes. Large steps make growing row by row almost free, and small ones suit the kinds that
    /// have thousands of small shares.
    pub(crate) const fn step_bytes(self) -> u64 {
        match self {
            Self::Tails | Self::Requests => 8 << 10,
            Self::Rows | Self::Pushes | Self::Queries | Self::Folds | Self::Connections => 64 << 10,
        }
    }

    /// Like [`Part::eighths`], for shares with an owner. Tails take their optional buffers without one, so that these
    /// leave room for the memory that a tail cannot do without.
    pub(crate) const fn owned_eighths(self) -> u64 {
        match self {
            Self::Tails => 3,
            _ => self.eighths(),
        }
    }

    /// Eighths of the budget that all shares of this kind may use together, so that no kind starves the others.
    pub(crate) const fn eighths(self) -> u64 {
        match self {
            Self::Tails => 1,
            Self::Connections | Self::Requests => 2,
            Self::Rows | Self::Pushes | Self::Folds => 3,
            Self::Queries => 8,
        }
    }
}
