//! OpenTelemetry log exports: OTLP in protobuf or JSON.
//!
//! [`protobuf`] and [`json`] read resources, scopes and records, and [`mapping`] turns them into streams, lines and
//! metadata. Protobuf is read in place, without building a message tree.
//!
//! Format: <https://opentelemetry.io/docs/specs/otlp/>; mapping:
//! <https://grafana.com/docs/loki/latest/send-data/otel/>.

mod growth;
mod grpc;
mod identifier;
mod json;
mod mapping;
mod numbers;
mod protobuf;
mod response;
#[cfg(test)]
mod tests;
mod value;

use std::borrow::Cow;

pub(super) use grpc::message as grpc_message;
pub use grpc::{GRPC_ENCODINGS, grpc_frame};
pub(super) use json::parse as parse_json;
pub(super) use protobuf::parse as parse_protobuf;
pub use response::OtlpEncoding;

use value::Value;

/// The attributes of a resource, a scope or a record.
type Attributes<'a> = Vec<(Cow<'a, str>, Value<'a>)>;

/// The producer of records within a resource, such as a library.
#[derive(Default)]
struct Scope<'a> {
    name: Cow<'a, str>,
    version: Cow<'a, str>,
    attributes: Attributes<'a>,
    dropped_attributes: u32,
}

/// Formats the path of a resource, scope or record from its indexes, outermost first.
fn path(indexes: &[usize]) -> String {
    let levels = ["resourceLogs", "scopeLogs", "logRecords"].iter().zip(indexes);
    levels.map(|(name, index)| format!("{name}[{index}]")).collect::<Vec<_>>().join(".")
}

/// One log record. As in OTLP, zero and empty values mean "not set".
#[derive(Default)]
struct Record<'a> {
    time_ns: u64,
    observed_ns: u64,
    severity_number: i32,
    severity_text: Cow<'a, str>,
    body: Value<'a>,
    attributes: Attributes<'a>,
    dropped_attributes: u32,
    flags: u32,
    /// In hexadecimal digits.
    trace_id: Cow<'a, str>,
    /// In hexadecimal digits.
    span_id: Cow<'a, str>,
    event_name: Cow<'a, str>,
}
