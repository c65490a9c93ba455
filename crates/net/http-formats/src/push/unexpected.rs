//! Error messages for JSON objects with unexpected members.

use std::fmt::Write;

/// Limits on the number of names in a message, and on the length of each.
const SHOWN_MAX: usize = 5;
const SHOWN_CHARS_MAX: usize = 40;

/// Hints for member names that belong to other known formats.
const HINTS: [(&str, &str); 9] = [
    ("resourceLogs", "logs of OpenTelemetry go to /otlp/v1/logs"),
    ("resource_logs", "logs of OpenTelemetry go to /otlp/v1/logs"),
    ("resourceSpans", "these are traces, and only logs are taken"),
    ("resource_spans", "these are traces, and only logs are taken"),
    ("resourceMetrics", "these are metrics, and only logs are taken"),
    ("resource_metrics", "these are metrics, and only logs are taken"),
    ("streams", "streams go to /loki/api/v1/push"),
    ("labels", "this is the form of /api/prom/push"),
    ("instrumentationLibraryLogs", "this is the form of OTLP before 0.15"),
];

/// The names of an object's unexpected members.
#[derive(Default)]
pub(super) struct UnexpectedMembers {
    names: Vec<String>,
    more: bool,
}

impl UnexpectedMembers {
    pub(super) fn add(&mut self, name: &str) {
        match self.names.len() < SHOWN_MAX {
            true => self.names.push(name.chars().take(SHOWN_CHARS_MAX).collect()),
            false => self.more = true,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Formats a message that contrasts `expected` with the members found.
    pub(super) fn message(&self, expected: &str) -> String {
        let mut out = format!("expected {expected}, found ");
        out.push_str(if self.names.is_empty() { "an object without it" } else { "an object with " });
        for (i, name) in self.names.iter().enumerate() {
            let _ = write!(out, "{}{name:?}", if i == 0 { "" } else { ", " });
        }
        if self.more {
            out.push_str(" and more");
        }
        let hint = self.names.iter().find_map(|name| HINTS.iter().find(|(known, _)| known == name));
        if let Some((_, hint)) = hint {
            let _ = write!(out, ": {hint}");
        }
        out
    }
}

/// Truncates `value` for use in a message.
pub(super) fn truncated(value: &str) -> String {
    let mut out: String = value.chars().take(SHOWN_CHARS_MAX).collect();
    if out.len() < value.len() {
        out.push('…');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_the_members_found() {
        for (names, expect) in [
            (&[][..], "expected \"a\", found an object without it"),
            (&["b", "c\n"], r#"expected "a", found an object with "b", "c\n""#),
            (&["1", "2", "3", "4", "5", "6"], r#"expected "a", found an object with "1", "2", "3", "4", "5" and more"#),
            (
                &["x", "resourceSpans"],
                r#"expected "a", found an object with "x", "resourceSpans": these are traces, and only logs are taken"#,
            ),
        ] {
            let mut unexpected = UnexpectedMembers::default();
            names.iter().for_each(|name| unexpected.add(name));
            assert_eq!(unexpected.message("\"a\""), expect);
        }
        assert_eq!(truncated(&"é".repeat(41)), "é".repeat(40) + "…");
    }
}
