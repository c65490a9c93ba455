//! The part of OTLP's log messages that a sender needs.

use prost::Message;

/// Path of the gRPC method.
pub(super) const EXPORT: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

#[derive(Message)]
pub(super) struct ExportRequest {
    #[prost(message, required, tag = "1")]
    resource_logs: ResourceLogs,
}

#[derive(Message)]
pub(super) struct ExportResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) partial_success: Option<PartialSuccess>,
}

#[derive(Message)]
pub(super) struct PartialSuccess {
    #[prost(int64, tag = "1")]
    pub(super) rejected_log_records: i64,
    #[prost(string, tag = "2")]
    pub(super) error_message: String,
}

#[derive(Message)]
struct ResourceLogs {
    #[prost(message, required, tag = "1")]
    resource: Resource,
    #[prost(message, required, tag = "2")]
    scope_logs: ScopeLogs,
}

#[derive(Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct ScopeLogs {
    #[prost(message, repeated, tag = "2")]
    log_records: Vec<LogRecord>,
}

#[derive(Message)]
struct LogRecord {
    #[prost(fixed64, tag = "1")]
    time_unix_nano: u64,
    #[prost(message, required, tag = "5")]
    body: AnyValue,
}

#[derive(Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, required, tag = "2")]
    value: AnyValue,
}

#[derive(Message)]
struct AnyValue {
    #[prost(string, tag = "1")]
    string_value: String,
}

impl ExportRequest {
    /// Creates an export of `lines` for one resource with `attributes`.
    pub(super) fn new(attributes: &[(&str, &str)], lines: Vec<(jiff::Timestamp, String)>) -> Self {
        let attribute = |&(key, value): &(&str, &str)| KeyValue {
            key: key.to_owned(),
            value: AnyValue { string_value: value.to_owned() },
        };
        let record = |(time, string_value): (jiff::Timestamp, String)| LogRecord {
            time_unix_nano: time.as_nanosecond() as u64,
            body: AnyValue { string_value },
        };
        let resource = Resource { attributes: attributes.iter().map(attribute).collect() };
        let scope_logs = ScopeLogs { log_records: lines.into_iter().map(record).collect() };
        Self { resource_logs: ResourceLogs { resource, scope_logs } }
    }
}
