//! Shows a syntax error: its hint first, then its place under the query, and then the message of the parser.

use anyhow::anyhow;
use skald_logql::HINT_SEPARATOR;
use unicode_width::UnicodeWidthStr;

/// Characters that are shown on each side of the place.
const SIDE_CHARACTERS: usize = 60;

/// Lays out an error that has a hint, or that names a place in `query`.
pub(crate) fn mark(error: anyhow::Error, query: Option<&str>) -> anyhow::Error {
    let text = format!("{error:#}");
    let place = query.and_then(|query| marked(&text, query)).map(|lines| format!("\n{lines}"));
    match (text.split_once(HINT_SEPARATOR).filter(|(message, _)| message.contains("parse error")), place) {
        (Some((message, hint)), place) => anyhow!("{}{}\n{message}", hint.trim_end(), place.unwrap_or_default()),
        (None, Some(place)) => anyhow!("{text}{place}"),
        (None, None) => error,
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
    use super::*;

    #[test]
    fn the_hint_comes_first() {
        let message = "400: parse error at line 1, col 4: unexpected";
        let shown = |query| mark(anyhow!("{message}; hint: add quotes"), query).to_string();
        assert_eq!(shown(Some("{a=b}")), format!("add quotes\n  {{a=b}}\n     ^\n{message}"));
        assert_eq!(shown(None), format!("add quotes\n{message}"));
    }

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
