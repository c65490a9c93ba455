//! Compares what a command has printed with what its page shows.
//!
//! Times, sizes, random ids and the widths of columns may differ, but no count. In a page, `…` stands for any text within a line,
//! and alone in a line for any lines.

use std::sync::LazyLock;

use regex::Regex;

const VARYING: &str = r"(?x)
    \d{4}-\d\d-\d\d[T\ ]\d\d:\d\d(:\d\d([.,]\d+)?)? | \d{8}T\d{6}(\.\d+)? | \b\d{10,}(\.\d+)?\b
  | \b\d+(\.\d+)?\ ?[kKMG]?i?B\b | \b\d+(\.\d+)?\ (s|ms|µs)\b
  | \b[0-9a-f]{16,}\b";

pub(super) fn agrees(shown: &str, printed: &str) -> bool {
    let pattern = |line: &str| match line {
        "…" => "(?:.*\n)*".to_owned(),
        line => regex::escape(line).replace('…', ".*") + "\n",
    };
    let pattern: String = masked(shown).lines().map(pattern).collect();
    Regex::new(&format!("^{pattern}$")).expect("all text is escaped").is_match(&masked(printed))
}

fn masked(text: &str) -> String {
    static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new(VARYING).expect("a constant pattern"));
    let text = REGEX.replace_all(text, "#");
    let lines = text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
    lines.filter(|line| !line.is_empty()).map(|line| line + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_times_and_sizes_may_differ() {
        for (shown, printed, expected) in [
            ("2026-01-31T10:00:00.1Z  3 lines (9 B)", "2027-02-01T11:00:00.25Z 3 lines (1.2 kB)\n", true),
            ("3 lines", "4 lines", false),
            ("a", "a\nb", false),
            ("a…\n…\nd", "ab\nb\nc\nd", true),
            ("a…d", "a\nd", false),
        ] {
            assert_eq!(agrees(shown, printed), expected, "{shown}");
        }
    }
}
