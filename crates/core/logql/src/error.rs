//! Query errors and their HTTP status classes.

use skald_go_compat::bytes;
use skald_model::{ErrorCode, Labels};

use crate::syntax::ParseError;

/// The reason a query failed. `Display` gives the message that Loki's clients expect.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum QueryError {
    /// The query does not parse.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A sample of a metric query carries an error label.
    #[error(
        "pipeline error: '{kind}' for series: '{series}'.\n\
         To skip lines with errors, add | __error__=\"\" after the stage that fails.\n\
         The label filter can also be specified after unwrap. (e.g | unwrap latency | __error__=\"\" )\n"
    )]
    Pipeline {
        /// The value of `__error__`.
        kind: String,
        /// Labels of the sample.
        series: Labels,
    },
    /// The result has more series than allowed.
    #[error(
        "maximum number of series ({limit}) reached for a single query; consider reducing query cardinality by adding more \
         specific stream selectors, reducing the time range, or aggregating results with functions like sum(), count() or topk(); \
         the limit is limits_config.max_query_series"
    )]
    SeriesLimit {
        /// Maximum number of series.
        limit: usize,
    },
    /// The query needs more memory than allowed.
    #[error(
        "the query needs more than {} of memory (max_query_memory); consider more specific stream selectors, grouping by \
         fewer labels, a larger step or a shorter time range",
        bytes::format(*limit)
    )]
    Memory {
        /// The limit in bytes.
        limit: u64,
    },
    /// Other work leaves the process too little memory for the query.
    #[error(transparent)]
    Shortage(#[from] skald_memory::Shortage),
    /// The query is invalid or exceeds a fixed limit.
    #[error("{0}")]
    BadRequest(String),
    /// The engine was misused or violated an invariant.
    #[error("{0}")]
    Internal(String),
}

/// The class of HTTP status for an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusClass {
    /// The query is at fault: 400.
    BadRequest,
    /// The query exceeds a tenant limit: 400, but counted separately.
    Limit,
    /// The server is overloaded: 429.
    Busy,
    /// The server is at fault: 500.
    Internal,
}

impl QueryError {
    /// Returns the code by which programs recognise this error.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::SeriesLimit { .. } => ErrorCode::SeriesLimit,
            Self::Memory { .. } => ErrorCode::MemoryLimit,
            _ => ErrorCode::Other,
        }
    }

    /// Returns the class of HTTP status for this error.
    pub fn status_class(&self) -> StatusClass {
        match self {
            Self::Parse(_) | Self::Pipeline { .. } | Self::BadRequest(_) => StatusClass::BadRequest,
            Self::SeriesLimit { .. } | Self::Memory { .. } => StatusClass::Limit,
            Self::Shortage(_) => StatusClass::Busy,
            Self::Internal(_) => StatusClass::Internal,
        }
    }
}
