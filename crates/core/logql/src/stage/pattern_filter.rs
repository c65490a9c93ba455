//! `|> "text <_> text"`: finds literals in their order, with at least one byte for each `<_>`. The pattern must
//! match the whole line, so `paid <_>` does not find `not paid yet`.

use memchr::memmem;

use crate::syntax::pattern::{PatternToken, tokens};

/// A compiled `|>` filter.
#[derive(Clone, Debug)]
pub struct PatternFilter {
    /// A searcher for each literal, in order.
    literals: Vec<memmem::Finder<'static>>,
    start: Lead,
    ends_with_gap: bool,
}

/// The text that may precede a literal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lead {
    Nothing,
    /// At least one byte.
    Gap,
}

impl PatternFilter {
    /// Compiles an unquoted pattern.
    ///
    /// # Errors
    /// The pattern has a named capture or two consecutive captures.
    pub fn compile(pattern: &str) -> Result<Self, String> {
        let tokens = tokens(pattern)?;
        let named = tokens
            .iter()
            .find_map(|token| if let PatternToken::Capture(name) = token { name.as_deref() } else { None });
        if let Some(name) = named {
            return Err(format!("named captures are not allowed: found '<{name}>'"));
        }
        let literals = tokens.iter().filter_map(|token| match token {
            PatternToken::Literal(literal) => Some(memmem::Finder::new(literal).into_owned()),
            PatternToken::Capture(_) => None,
        });
        Ok(Self {
            literals: literals.collect(),
            start: if matches!(tokens.first(), Some(PatternToken::Capture(_))) { Lead::Gap } else { Lead::Nothing },
            ends_with_gap: matches!(tokens.last(), Some(PatternToken::Capture(_))),
        })
    }

    /// Returns whether the pattern matches the line.
    pub fn matches(&self, line: &[u8]) -> bool {
        let Some((last, inner)) = self.literals.split_last() else {
            return if self.start == Lead::Gap { !line.is_empty() } else { line.is_empty() };
        };
        // This needs no search, and rules out most lines.
        if !self.ends_with_gap && !line.ends_with(last.needle()) {
            return false;
        }
        let (mut rest, mut lead) = (line, self.start);
        for finder in inner {
            let Some(after) = after(finder, rest, lead) else { return false };
            (rest, lead) = (after, Lead::Gap);
        }
        if self.ends_with_gap {
            return after(last, rest, lead).is_some_and(|after| !after.is_empty());
        }
        // The last literal must end the line, so only that position matters.
        rest.strip_suffix(last.needle()).is_some_and(|before| match lead {
            Lead::Nothing => before.is_empty(),
            Lead::Gap => !before.is_empty(),
        })
    }
}

/// Returns the text after the first occurrence of a literal that follows `lead`.
fn after<'t>(finder: &memmem::Finder<'_>, text: &'t [u8], lead: Lead) -> Option<&'t [u8]> {
    let text = match lead {
        Lead::Nothing => return text.strip_prefix(finder.needle()),
        Lead::Gap => text.get(1..)?,
    };
    Some(&text[finder.find(text)? + finder.needle().len()..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semantics() {
        let cases = [
            ("<_> bar <_>", "x bar y", true),
            ("<_> bar <_>", " bar ", false),
            ("foo <_>", "foo ", false),
            ("foo <_>", "foo x", true),
            ("foo <_>", "a foo x", false),
            ("<_>foo <_>", "a foo x", true),
            ("door[<_>]: badge <_>", "09:00 gate door[7]: badge refused", false),
            ("a<_>c", "xabc", false),
            ("lit", "a lit", false),
            ("lit", "litlit", false),
            ("<_>foo", "foofoo", true),
            ("<_>foo", "foo", false),
            ("", "", true),
            ("", "x", false),
            ("<_>", "x", true),
            ("<_>", "", false),
            ("a<_>b<_>c", "a-b-b-c", true),
            ("a<_>b", "ab", false),
            ("lit", "lit", true),
            ("lit", "literal", false),
            ("a<_>a", "a-a-a", true),
        ];
        for (pattern, line, expect) in cases {
            assert_eq!(
                PatternFilter::compile(pattern).unwrap().matches(line.as_bytes()),
                expect,
                "{pattern} on {line:?}"
            );
        }
        assert!(PatternFilter::compile("<a> x").is_err());
        assert!(PatternFilter::compile("<_><_>").is_err());
    }
}
