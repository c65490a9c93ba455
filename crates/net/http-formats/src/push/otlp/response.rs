//! Responses to OTLP exporters, in the encoding of their request.

use prost::Message;
use serde_json::{Value, json};

/// The two encodings of OTLP over HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtlpEncoding {
    /// Protobuf. Also used for requests in an unknown encoding.
    Protobuf,
    /// JSON.
    Json,
}

/// `ExportLogsServiceResponse`. An empty one means that all records were accepted.
#[derive(Message)]
struct ExportLogsResponse {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

/// `ExportLogsPartialSuccess`.
#[derive(Message)]
struct PartialSuccess {
    #[prost(int64, tag = "1")]
    rejected_log_records: i64,
    #[prost(string, tag = "2")]
    error_message: String,
}

/// `google.rpc.Status`, of which only the message is used.
#[derive(Message)]
struct Status {
    #[prost(string, tag = "2")]
    message: String,
}

impl OtlpEncoding {
    /// The encoding of a request with this `Content-Type`.
    pub fn of(content_type: &str) -> Self {
        if content_type.starts_with("application/json") { Self::Json } else { Self::Protobuf }
    }

    /// The `Content-Type` of the response.
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Protobuf => "application/x-protobuf",
            Self::Json => "application/json",
        }
    }

    /// The body when all records were accepted.
    pub fn success(self) -> Vec<u8> {
        self.encode(&ExportLogsResponse { partial_success: None }, json!({}))
    }

    /// The body when `rejected` records were permanently rejected and the rest accepted. Exporters log `message` and
    /// continue.
    pub fn partial_success(self, rejected: u64, message: &str) -> Vec<u8> {
        let partial = PartialSuccess { rejected_log_records: rejected as i64, error_message: message.to_owned() };
        // In JSON, 64-bit numbers are strings.
        let json = json!({ "rejectedLogRecords": rejected.to_string(), "errorMessage": message });
        self.encode(&ExportLogsResponse { partial_success: Some(partial) }, json!({ "partialSuccess": json }))
    }

    /// The body of a 4xx or 5xx response.
    pub fn failure(self, message: &str) -> Vec<u8> {
        self.encode(&Status { message: message.to_owned() }, json!({ "message": message }))
    }

    fn encode(self, message: &impl Message, json: Value) -> Vec<u8> {
        match self {
            Self::Protobuf => message.encode_to_vec(),
            Self::Json => json.to_string().into_bytes(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::OtlpEncoding::{self, Json, Protobuf};

    #[test]
    fn responses() {
        let partial = br#"{"partialSuccess":{"errorMessage":"no","rejectedLogRecords":"2"}}"#;
        for (response, expect) in [
            (Protobuf.success(), &b""[..]),
            (Json.success(), b"{}"),
            (Protobuf.partial_success(2, "no"), b"\x0a\x06\x08\x02\x12\x02no"),
            (Json.partial_success(2, "no"), partial),
            (Protobuf.failure("no"), b"\x12\x02no"),
            (Json.failure("no"), br#"{"message":"no"}"#),
        ] {
            assert_eq!(response, expect);
        }
        for (content_type, encoding) in [("application/json; charset=utf-8", Json), ("text/plain", Protobuf)] {
            assert_eq!(OtlpEncoding::of(content_type), encoding);
        }
    }
}
