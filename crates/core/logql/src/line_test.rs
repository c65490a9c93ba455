//! A line filter on its own, for lines that are not in columns.

use crate::{stage::LineFilterExec, syntax::ast::LineFilter};

/// A compiled line filter that tests one line at a time. Threads can share it.
#[derive(Clone, Debug)]
pub struct LineTest(LineFilterExec);

impl LineTest {
    /// Compiles `filter`.
    ///
    /// # Errors
    /// A regular expression, pattern or address is invalid.
    pub fn compile(filter: &LineFilter) -> Result<Self, String> {
        LineFilterExec::compile(filter).map(Self)
    }

    /// Returns whether `line` passes.
    pub fn matches(&self, line: &[u8]) -> bool {
        self.0.matches(line)
    }
}
