//! The lines that a query shows and its delete request spares, because a stage fails on them.

use skald_logql::LogExpr;

use super::count::Count;
use crate::{error, shell, table::counted};

/// The failed lines of a request.
pub(super) struct Spared {
    /// Their number, or the reason why it is unknown.
    lines: Result<u64, String>,
    /// The query of a request that deletes them, if there is one.
    query: Option<String>,
}

impl Spared {
    /// Returns `None` if the request for `shown` spares no line of any stream.
    pub(super) fn of(shown: &LogExpr) -> Option<Self> {
        if shown.sparing_failed_lines().as_ref() == Ok(shown) {
            return None;
        }
        let asking = shown.asking_for_failed_lines()?;
        let query = asking.sparing_failed_lines().is_ok().then(|| asking.to_string());
        Some(Self { lines: Err("the first count has failed".to_owned()), query })
    }

    /// Takes the counts of the query and of its request.
    pub(super) fn set_lines(&mut self, shown: anyhow::Result<Count>, covered: &Count) {
        self.lines = shown.map_err(|failure| error::text(&failure)).and_then(|shown| {
            let lines = shown.lines.saturating_sub(covered.lines);
            // With a gap in a count, 0 would pass for a complete erasure.
            match shown.gap.or_else(|| covered.gap.clone()) {
                Some(gap) if lines == 0 => Err(gap),
                _ => Ok(lines),
            }
        });
    }

    pub(super) fn lines(&self) -> Option<u64> {
        self.lines.as_ref().ok().copied()
    }

    pub(super) fn query(&self) -> Option<&str> {
        if self.lines == Ok(0) { None } else { self.query.as_deref() }
    }

    /// Returns the lines of the report, which are none if nothing is spared.
    pub(super) fn describe(&self) -> String {
        let found = match &self.lines {
            Ok(0) => return String::new(),
            Ok(lines) => format!("it spares {} that the query shows, because a stage fails", counted(*lines, "line")),
            Err(problem) => format!("it spares any line on which a stage fails, and could not count those: {problem}"),
        };
        match &self.query {
            Some(query) => {
                format!("{found}\nto delete those too, repeat the command with the query\n  {}\n", shell::quoted(query))
            }
            None => format!("{found}\nto delete those too, select them by their text, as with |= ip(\"…\")\n"),
        }
    }
}
