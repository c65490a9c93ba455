//! Metrics, logs and traces.
//!
//! - `metrics` has the registry, and `process` reads the figures of the whole process for it.
//! - `logging` writes log lines and exports traces. `request_id` ties both to a request, also across processes.

pub mod logging;
mod metrics;
pub(crate) mod request_id;

pub use self::metrics::{
    Expiring, ExpiringFamily, METRICS_CONTENT_TYPE, MetricRegistry, Metrics, Scrape, SubjectLabels, Subjects,
    duration_histogram,
};
pub(crate) use self::metrics::{RequestLabels, RouteLabels, open_files_max};
