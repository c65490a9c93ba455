//! Syntax of the patterns of `| pattern`, `|>` and `!>`: literals and captures.

/// A token of a pattern.
#[derive(Clone, Debug, PartialEq)]
pub enum PatternToken {
    /// Text that must stand in the line.
    Literal(Vec<u8>),
    /// `<name>`; `None` for `<_>`.
    Capture(Option<String>),
}

/// Splits a pattern into tokens. Text in angle brackets that is not a valid name is a literal.
pub fn tokens(pattern: &str) -> Result<Vec<PatternToken>, String> {
    let mut out: Vec<PatternToken> = Vec::new();
    let mut rest = pattern;
    while !rest.is_empty() {
        if let Some((name, after)) = capture(rest) {
            if let Some(PatternToken::Capture(before)) = out.last() {
                let text = |name: &Option<String>| format!("<{}>", name.as_deref().unwrap_or("_"));
                let here = (name != "_").then(|| name.to_owned());
                return Err(format!("found consecutive capture '{}{}': invalid expression", text(before), text(&here)));
            }
            out.push(PatternToken::Capture((name != "_").then(|| name.to_owned())));
            rest = after;
            continue;
        }
        let first = rest.chars().next().map_or(1, char::len_utf8);
        match out.last_mut() {
            Some(PatternToken::Literal(literal)) => literal.extend_from_slice(&rest.as_bytes()[..first]),
            _ => out.push(PatternToken::Literal(rest.as_bytes()[..first].to_vec())),
        }
        rest = &rest[first..];
    }
    Ok(out)
}

/// Returns the texts in angle brackets. They include the names of all captures of a pattern or a regular expression.
pub fn bracketed(text: &str) -> impl Iterator<Item = &str> {
    text.split('<').filter_map(|rest| rest.split_once('>')).map(|(name, _)| name)
}

/// Returns the literals of a pattern in order, or none if it does not parse.
pub(crate) fn literals(pattern: &str) -> Vec<Vec<u8>> {
    let mut literals = Vec::new();
    for token in tokens(pattern).into_iter().flatten() {
        if let PatternToken::Literal(literal) = token {
            literals.push(literal);
        }
    }
    literals
}

/// Returns the name of the capture at the start of `text`, and the text after it.
fn capture(text: &str) -> Option<(&str, &str)> {
    let (name, after) = text.strip_prefix('<')?.split_once('>')?;
    let valid = name.starts_with(|c: char| c == '_' || c.is_ascii_alphabetic())
        && name.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
    valid.then_some((name, after))
}
