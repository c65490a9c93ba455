//! Why a query fails, by who can do something about it.

use skald_model::Labels;
use skald_template::go::bytes;

use crate::syntax::ParseError;

/// Why a query has no answer. `Display` is the text clients of Loki know.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum QueryError {
    /// The text is no query.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A sample of a metric query carries an error label.
    #[error(
        "pipeline error: '{kind}' for series: '{series}'.\n\
         Use a label filter to intentionally skip this error. (e.g | __error__!=\"{kind}\").\n\
         To skip all potential errors you can match empty errors.(e.g __error__=\"\")\n\
         The label filter can also be specified after unwrap. (e.g | unwrap latency | __error__=\"\" )\n"
    )]
    Pipeline {
        /// The value of `__error__`.
        kind: String,
        /// Labels of the sample.
        series: Labels,
    },
    /// The answer has more series than allowed.
    #[error(
        "maximum number of series ({limit}) reached for a single query; consider reducing query cardinality by adding more \
         specific stream selectors, reducing the time range, or aggregating results with functions like sum(), count() or topk(); \
         the limit is limits_config.max_query_series"
    )]
    SeriesLimit {
        /// How many are allowed.
        limit: usize,
    },
    /// The query needs more memory than allowed.
    #[error(
        "the query needs more than {} of memory (max_query_memory); consider more specific stream selectors, grouping by \
         fewer labels, a larger step or a shorter time range",
        bytes::format(*limit)
    )]
    Memory {
        /// How many bytes are allowed.
        limit: u64,
    },
    /// The process has no memory for the query beside others.
    #[error(transparent)]
    Shortage(#[from] skald_memory::Shortage),
    /// Something the query asks for makes no sense or is beyond a limit.
    #[error("{0}")]
    BadRequest(String),
    /// The engine was used wrongly or broke a promise of its own.
    #[error("{0}")]
    Internal(String),
}

/// Which kind of status an error becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusClass {
    /// The query is at fault: 400.
    BadRequest,
    /// The query is beyond a limit of its tenant: 400, and counted apart.
    Limit,
    /// There is too much to do at once: 429.
    Busy,
    /// We are at fault: 500.
    Internal,
}

impl QueryError {
    /// Who is at fault.
    pub fn status_class(&self) -> StatusClass {
        match self {
            Self::Parse(_) | Self::Pipeline { .. } | Self::BadRequest(_) => StatusClass::BadRequest,
            Self::SeriesLimit { .. } | Self::Memory { .. } => StatusClass::Limit,
            Self::Shortage(_) => StatusClass::Busy,
            Self::Internal(_) => StatusClass::Internal,
        }
    }
}
