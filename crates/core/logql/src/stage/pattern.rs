//! `| pattern "<ip> - <user> <_>"`: matches literals and captures from left to right.

use memchr::memmem;
use skald_go_compat::text::text;
use skald_model::swar::{self, equal};

use super::{Needed, RowContext, line_text::LineText};
use crate::{
    row::{NameId, Names},
    syntax::pattern::{PatternToken, tokens},
};

#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    steps: Vec<Step>,
    needed: Needed,
}

#[derive(Clone, Debug)]
enum Step {
    /// The line must begin with this.
    Prefix(Vec<u8>),
    /// A value up to the literal, or to the end of the line without one.
    Capture { name: Option<NameId>, until: Option<Box<memmem::Finder<'static>>> },
}

impl Pattern {
    pub(super) fn compile(pattern: &str, names: &mut Names, needed: &Needed) -> Result<Self, String> {
        if pattern.is_empty() {
            return Err("parse error at line 1, col 1: syntax error: unexpected $end, expecting IDENTIFIER or LITERAL"
                .to_owned());
        }
        let tokens = tokens(pattern)?;
        let mut seen: Vec<&String> = Vec::new();
        for token in &tokens {
            if let PatternToken::Capture(Some(name)) = token {
                if seen.contains(&name) {
                    return Err(format!("duplicate capture name ({name}): invalid expression"));
                }
                seen.push(name);
            }
        }
        if seen.is_empty() {
            return Err("at least one capture is required".to_owned());
        }
        let mut steps = Vec::new();
        for (i, token) in tokens.iter().enumerate() {
            match token {
                PatternToken::Literal(literal) if i == 0 => steps.push(Step::Prefix(literal.clone())),
                // Other literals belong to the capture before them.
                PatternToken::Literal(_) => {}
                PatternToken::Capture(name) => {
                    let until = match tokens.get(i + 1) {
                        Some(PatternToken::Literal(literal)) => {
                            Some(Box::new(memmem::Finder::new(literal).into_owned()))
                        }
                        _ => None,
                    };
                    let name = name.as_deref().map(|name| names.id(name));
                    steps.push(Step::Capture { name: name.filter(|name| needed.may_come_from(*name, names)), until });
                }
            }
        }
        // A capture keeps its value even if the rest of the pattern does not match.
        let last = steps.iter().rposition(|step| matches!(step, Step::Capture { name: Some(_), .. }));
        steps.truncate(last.map_or(0, |last| last + 1));
        Ok(Self { steps, needed: needed.clone() })
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        let mut rest = row.line.get(row.original);
        if rest.is_empty() {
            return;
        }
        let line = LineText::new(rest, &self.needed);
        for step in &self.steps {
            match step {
                Step::Prefix(literal) => match rest.strip_prefix(literal.as_slice()) {
                    Some(after) => rest = after,
                    None => return,
                },
                Step::Capture { name, until } => {
                    let found = until.as_ref().map(|finder| (find(finder, rest), finder.needle().len()));
                    let (value, after) = match found {
                        Some((Some(at), len)) => (&rest[..at], Some(&rest[at + len..])),
                        _ => (rest, None),
                    };
                    if let Some(name) = name {
                        let name = row.labels.parsed_name(row.base, row.names, *name);
                        if self.needed.contains(name) && !row.labels.has_parsed(name) {
                            match line.get(value) {
                                Some(value) => row.labels.add_text(name, value),
                                None => row.labels.add_text(name, &text(value)),
                            }
                        }
                    }
                    match after {
                        Some(after) => rest = after,
                        None => return,
                    }
                }
            }
        }
    }
}

/// Finds a literal. It is usually at the next occurrence of its first byte, too near for a vectorised search to pay
/// off.
#[inline]
fn find(literal: &memmem::Finder<'_>, text: &[u8]) -> Option<usize> {
    let needle = literal.needle();
    let first = *needle.first()?;
    let at = swar::find(text, 0, |word| equal(word, first));
    let candidate = text.get(at..at + needle.len())?;
    if candidate.iter().zip(needle).all(|(a, b)| a == b) {
        return Some(at);
    }
    literal.find(&text[at..]).map(|further| at + further)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_patterns() {
        let cases = [
            ("<a><b>", "found consecutive capture '<a><b>': invalid expression"),
            ("<a> <a>", "duplicate capture name (a): invalid expression"),
            ("x <_>", "at least one capture is required"),
        ];
        for (pattern, expect) in cases {
            let error = Pattern::compile(pattern, &mut Names::new(), &Needed::All).expect_err(pattern);
            assert_eq!(error, expect);
        }
        assert_eq!(tokens("<1> <"), Ok(vec![PatternToken::Literal(b"<1> <".to_vec())]));
    }
}
