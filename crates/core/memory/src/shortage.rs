//! Out-of-memory errors.

use crate::Part;

/// No room for a share. The text names the limit and its setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Shortage {
    /// The query was evicted when memory ran out, as the largest of the owner that held the most.
    #[error(
        "the query was ended because the process ran out of memory, and among the queries of the tenant that used the \
         most it held the most, {}; ask for fewer or shorter lines, a shorter time range or fewer series, try again \
         later, or raise common.memory_limit ({})",
        megabytes(*reserved),
        megabytes(*limit)
    )]
    Largest {
        /// Bytes it had reserved.
        reserved: u64,
        /// Bytes that the process may use.
        limit: u64,
    },
    /// Other shares hold all available memory.
    #[error(
        "no memory for more {} at the moment, try again later or raise common.memory_limit ({})",
        part.name(),
        megabytes(*limit)
    )]
    Full {
        /// The kind of share that ran out of room.
        part: Part,
        /// Bytes that the process may use.
        limit: u64,
    },
    /// The share would not fit even if it were alone, so a retry cannot succeed.
    #[error(
        "the request needs more than {} of memory, make it smaller or raise common.memory_limit ({})",
        megabytes(*max),
        megabytes(*limit)
    )]
    TooLarge {
        /// Bytes that one share may hold.
        max: u64,
        /// Bytes that the process may use.
        limit: u64,
    },
}

fn megabytes(bytes: u64) -> String {
    format!("{}MB", bytes >> 20)
}
