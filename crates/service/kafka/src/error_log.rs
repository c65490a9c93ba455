//! Logs each kind of error once, and then only its count at intervals.

use std::{
    collections::HashMap,
    fmt::Display,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Minimum interval between two log lines of one kind.
const INTERVAL: Duration = Duration::from_mins(5);

/// The kinds of errors that were logged.
#[derive(Default)]
pub(crate) struct ErrorLog(Mutex<HashMap<String, Logged>>);

struct Logged {
    at: Instant,
    /// Errors since then.
    suppressed: u64,
}

impl ErrorLog {
    /// Logs `text`, unless an error of the same `kind` was logged recently. Kinds must not depend on records' contents,
    /// because each one is kept in memory.
    pub(crate) fn warn(&self, kind: impl Display, text: impl Display) {
        if let Some(suppressed) = self.admit(kind.to_string(), Instant::now()) {
            tracing::warn!(suppressed, "kafka: {text}");
        }
    }

    #[cfg(test)]
    pub(crate) fn kinds(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }

    /// Returns the number of suppressed errors if this one is to be logged.
    fn admit(&self, kind: String, now: Instant) -> Option<u64> {
        let mut kinds = self.0.lock();
        if let Some(logged) = kinds.get_mut(&kind).filter(|logged| now < logged.at + INTERVAL) {
            logged.suppressed += 1;
            return None;
        }
        Some(kinds.insert(kind, Logged { at: now, suppressed: 0 }).map_or(0, |logged| logged.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_logged_once_per_interval() {
        let (log, start) = (ErrorLog::default(), Instant::now());
        for (kind, seconds, expect) in
            [("a", 0, Some(0)), ("a", 1, None), ("b", 1, Some(0)), ("a", 299, None), ("a", 300, Some(2))]
        {
            assert_eq!(log.admit(kind.to_owned(), start + Duration::from_secs(seconds)), expect, "{kind} {seconds}");
        }
    }
}
