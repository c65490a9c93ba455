//! The JSON of `logcli`, for scripts that search it as text.

use std::io::{self, Write};

use super::raw;
use crate::response::QueryResult;

/// Prints series as indented JSON without a final line break, which `logcli` does in every mode.
pub(super) fn metric(out: &mut impl Write, result: &QueryResult) -> io::Result<()> {
    raw::metric_json(&mut HtmlSafe(out), result)
}

/// A writer of JSON that escapes `<`, `>` and `&`, as Go programs do. In JSON they occur only within strings.
pub(super) struct HtmlSafe<W>(pub(super) W);

impl<W: Write> Write for HtmlSafe<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut rest = bytes;
        while let Some(at) = rest.iter().position(|byte| b"<>&".contains(byte)) {
            self.0.write_all(&rest[..at])?;
            write!(self.0, "\\u{:04x}", rest[at])?;
            rest = &rest[at + 1..];
        }
        self.0.write_all(rest)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
