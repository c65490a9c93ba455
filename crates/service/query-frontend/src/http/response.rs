//! Response bodies, byte for byte as Loki's clients expect them.
//!
//! Bodies are written by hand instead of with a serialiser. Key order, escaping and number format are part of the
//! contract, and there are only a few shapes.

mod contrast;
mod detected;
mod legacy;
mod limits;
mod metadata;
mod metric;
mod patterns;
mod stats;
mod streams;

use skald_http_formats::json;

use crate::merge::Stats;

pub(crate) use contrast::contrast_body;
pub(crate) use detected::{detected_fields_body, detected_labels_body, detected_values_body};
pub(crate) use legacy::{legacy_labels_body, legacy_streams_body};
pub(crate) use limits::{drilldown_limits_body, tenant_limits_body};
pub(crate) use metadata::{format_query_body, index_stats_body, labels_body, series_body};
pub(crate) use metric::{matrix_body, scalar_body, vector_body, volume_body};
pub(crate) use patterns::patterns_body;

pub(crate) use streams::StreamsBody;

/// Writes the start of a query's body, with Loki's `result_type`.
fn open_data(out: &mut Vec<u8>, result_type: &str, flags: &str) {
    out.extend_from_slice(b"{\"status\":\"success\",\"data\":{\"resultType\":\"");
    out.extend_from_slice(result_type.as_bytes());
    out.extend_from_slice(b"\",");
    out.extend_from_slice(flags.as_bytes());
    out.extend_from_slice(b"\"result\":");
}

/// Writes the warnings after `data`. They explain why a result is incomplete.
fn write_warnings(out: &mut Vec<u8>, warnings: &[String]) {
    if !warnings.is_empty() {
        out.extend_from_slice(b",\"warnings\":");
        json::array(out, warnings, |out, warning| json::string(out, warning.as_bytes()));
    }
}

/// Adds `warnings` to a `body` that is an object without any.
pub(crate) fn with_warnings(mut body: Vec<u8>, warnings: &[String]) -> Vec<u8> {
    let Some(last) = body.iter().rposition(|&byte| byte == b'}') else { return body };
    let mut member = Vec::new();
    write_warnings(&mut member, warnings);
    // The only member of an object has no comma before it.
    let skipped = usize::from(last == 1);
    body.splice(last..last, member.into_iter().skip(skipped));
    body
}

/// Writes the end of a query's body: statistics and warnings.
fn close_data(out: &mut Vec<u8>, stats: &Stats) {
    out.extend_from_slice(b",\"stats\":");
    stats.write(out);
    out.push(b'}');
    write_warnings(out, &stats.warnings);
    out.push(b'}');
}
