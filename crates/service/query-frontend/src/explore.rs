//! Requests that describe logs instead of returning them, with one module for each feature.
//!
//! [`detected`], [`patterns`] and [`contrast`] send [`survey`] tasks. [`matching`] tells them when to read only a sample.

mod baseline;
mod changed_field;
mod contrast;
mod detected;
mod matching;
mod metadata_hint;
mod metadata_values;
mod missing_lines;
mod patterns;
mod reasons;
mod refusals;
mod streams;
mod survey;
mod usage;
mod volume;

pub(crate) use baseline::given_baseline;
pub(crate) use changed_field::ChangedField;
pub(crate) use contrast::{Contrast, ContrastRequest, Finding, run_contrast};
pub(crate) use detected::{Detected, detect_fields, detected_labels};
pub(crate) use metadata_hint::MetadataHint;
pub(crate) use metadata_values::list_values_in_lines;
pub(crate) use missing_lines::warn_of_missing_lines;
pub(crate) use patterns::{PatternSeries, Patterns, compare_patterns, costly_patterns, find_patterns};
pub(crate) use reasons::{Inquiry, Suggestion};
pub(crate) use refusals::{RefusalsRequest, report_refusals};
pub(crate) use streams::{
    StreamSizes, count_index_stats, list_all_values, list_labels, list_labels_or_metadata, list_streams,
};
pub(crate) use usage::{UsageRequest, report_usage, report_usage_of_tenants, usage_body};
pub(crate) use volume::{VOLUME_SERIES_MAX, VolumeRequest, run_volume_query};
