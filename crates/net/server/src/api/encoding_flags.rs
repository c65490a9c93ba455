//! The response encoding flags that Grafana sends with queries and live tails.

use http::HeaderMap;

const ENCODING_FLAGS: &str = "x-loki-response-encoding-flags";

/// Whether the client wants structured metadata and parsed labels beside each line, rather than merged into the
/// stream's labels.
pub fn wants_categorized_labels(headers: &HeaderMap) -> bool {
    has_encoding_flag(headers, "categorize-labels")
}

/// Whether the client has sent the flag `wanted`.
pub fn has_encoding_flag(headers: &HeaderMap, wanted: &str) -> bool {
    let flags = headers.get(ENCODING_FLAGS).and_then(|value| value.to_str().ok()).unwrap_or("");
    flags.split(',').any(|flag| flag.trim() == wanted)
}
