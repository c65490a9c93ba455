//! The comparison of two servers with Loki's API: which queries to send, and whether their responses agree.
//!
//! - `loki_log`, `dashboard` and `rules` read the queries that people really run. `documents` parses their files.
//! - `query` turns one of them into a request.
//! - `response` finds the first difference between two responses.
//!
//! The callers read the files and send the requests.

mod dashboard;
mod documents;
mod loki_log;
mod query;
mod response;
mod rules;

pub use dashboard::{Dashboard, Lookup, Skipped};
pub use loki_log::LokiLog;
pub use query::Query;
pub use response::{Difference, Response, numbers_agree};
pub use rules::rule_queries;
