//! Sample rows that seeds and targets share.

use skald_model::{Labels, Rows, RowsBuilder, Timestamp};

/// A few rows of two streams, in order.
pub(crate) fn rows() -> Rows {
    const LINES: [&str; 5] = [
        "level=info msg=\"request done\" took=12ms bytes=5KB",
        r#"{"level":"error","took":1.5,"nested":{"a":[1,"x"]},"addr":"10.1.2.3"}"#,
        "",
        "\u{1b}[31m10.0.0.1 - - GET /api 500\u{1b}[0m",
        "a=b c=\"d e\" f=1h30m",
    ];
    let mut builder = RowsBuilder::new();
    for app in ["api", "web"] {
        let labels = Labels::from_pairs([("service_name", app), ("pod", "p-1")]);
        for (i, line) in LINES.iter().enumerate() {
            let at = Timestamp(i as i64 * 5_000_000_000);
            let metadata = [("detected_level", &b"info"[..]), ("trace_id", app.as_bytes())];
            builder.push(&labels, at, i as u64, line.as_bytes(), metadata);
        }
    }
    builder.finish()
}
