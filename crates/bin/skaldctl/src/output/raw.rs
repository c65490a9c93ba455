//! The `raw` mode: bare lines, and metrics as the server's JSON, indented.

use std::io::{self, Write};

use super::{point_json, series_json};
use crate::{paging::Line, response::QueryResult};

/// Prints a log line.
pub(super) fn line(out: &mut impl Write, line: &Line) -> io::Result<()> {
    writeln!(out, "{}", line.line.strip_suffix('\n').unwrap_or(&line.line))
}

/// Prints the `result` member of the response.
pub(super) fn metric(out: &mut impl Write, result: &QueryResult) -> io::Result<()> {
    metric_json(out, result)?;
    writeln!(out)
}

/// Like [`metric`], without a final line break.
pub(super) fn metric_json(out: &mut impl Write, result: &QueryResult) -> io::Result<()> {
    let json: serde_json::Value = match result {
        QueryResult::Streams(_) => {
            return Err(io::Error::other("expected a metric result, but the server returned log lines"));
        }
        QueryResult::Matrix(all) => all.iter().map(|s| series_json(&s.metric, &s.values, false)).collect(),
        QueryResult::Vector(all) => {
            all.iter().map(|s| series_json(&s.metric, std::slice::from_ref(&s.value), true)).collect()
        }
        QueryResult::Scalar(point) => point_json(point),
    };
    Ok(serde_json::to_writer_pretty(out, &json)?)
}
