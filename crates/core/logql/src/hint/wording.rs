//! The parser's messages in plain words, for the errors that have no known fix.

use crate::ParseError;

/// Longest text that is quoted from the query, in characters.
const QUOTED_MAX: usize = 40;

/// Returns the meaning of a message that has the terms of Loki's grammar. Other messages are plain already.
pub(super) fn plainly(error: &ParseError, query: &str) -> Option<String> {
    let tokens = match &*error.message {
        "literal not terminated" => return Some("a quote is opened here, but not closed".to_owned()),
        "invalid char literal" => return Some("text needs double quotes or backticks".to_owned()),
        "invalid char escape" => return Some("within double quotes, write each backslash twice".to_owned()),
        message => message.strip_prefix("syntax error: unexpected ")?,
    };
    let (found, expected) = tokens.split_once(", expecting ").unwrap_or((tokens, ""));
    let problem = match found {
        "$end" => "the query ends too early".to_owned(),
        "IDENTIFIER" if let Some(word) = word_at(error, query) => format!("`{word}` cannot stand here"),
        _ => format!("{} cannot stand here", noun(found)),
    };
    if expected.is_empty() {
        return Some(problem);
    }
    Some(format!("{problem}: write {}", expected.split(" or ").map(noun).collect::<Vec<_>>().join(" or ")))
}

fn noun(token: &str) -> String {
    let noun = match token {
        "IDENTIFIER" => "a name",
        "STRING" => "text in double quotes",
        "NUMBER" => "a number",
        "DURATION" => "a duration such as 5s",
        "BYTES" => "a size such as 10KB",
        "RANGE" => "a range such as [5m]",
        "FUNCTION" => "a function",
        "FUNCTION_FLAG" => "a flag",
        "$end" => "nothing more",
        other => return format!("`{}`", other.trim_end_matches("_CONV").to_ascii_lowercase()),
    };
    noun.to_owned()
}

/// Returns the name, or the one other character, at the place of `error`.
fn word_at(error: &ParseError, query: &str) -> Option<String> {
    let line = query.trim_start_matches('\u{feff}').split('\n').nth((error.line as usize).checked_sub(1)?)?;
    let mut characters = line.chars().skip((error.col as usize).checked_sub(1)?);
    let (first, in_name) = (characters.next()?, |c: &char| c.is_alphanumeric() || *c == '_');
    let others = if in_name(&first) { QUOTED_MAX } else { 0 };
    Some([first].into_iter().chain(characters.take_while(in_name).take(others)).collect())
}
