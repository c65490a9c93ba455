//! Marks the place of a syntax error under the query.

use anyhow::anyhow;
use unicode_width::UnicodeWidthStr;

/// Characters that are shown on each side of the place.
const SIDE_CHARACTERS: usize = 60;

/// Adds the query's line and a mark to an error that names a place in `query`.
pub(crate) fn mark(error: anyhow::Error, query: &str) -> anyhow::Error {
    let text = format!("{error:#}");
    match marked(&text, query) {
        Some(lines) => anyhow!("{text}\n{lines}"),
        None => error,
    }
}

fn marked(message: &str, query: &str) -> Option<String> {
    let (line, rest) = message.split_once("parse error at line ")?.1.split_once(", col ")?;
    let (line, column): (usize, usize) = (line.parse().ok()?, rest.split_once(':')?.0.parse().ok()?);
    // Line 0 means the first line.
    let line = query.lines().nth(line.saturating_sub(1))?;
    let characters: Vec<char> = line.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let at = column.saturating_sub(1).min(characters.len());
    let before = String::from_iter(&characters[at.saturating_sub(SIDE_CHARACTERS)..at]);
    let after: String = characters[at..].iter().take(SIDE_CHARACTERS).collect();
    Some(format!("  {before}{after}\n  {}^", " ".repeat(before.width())))
}

#[cfg(test)]
mod tests {
    use super::marked;

    #[test]
    fn the_mark_counts_cells() {
        for (place, query, expect) in [
            ("1, col 10", "{a=\"결제\"} x", "  {a=\"결제\"} x\n             ^"),
            ("2, col 2", "{a=\"b\"}\n\t|", "   |\n   ^"),
            ("0, col 9", "{a=", "  {a=\n     ^"),
        ] {
            assert_eq!(marked(&format!("400: parse error at line {place}: syntax error"), query).unwrap(), expect);
        }
        assert_eq!(marked("parse error : no matcher", "{}"), None);
    }
}
