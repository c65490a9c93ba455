//! `| top` and `| context`. Neither word is reserved, so `| top > 5` and `| context="x"` remain label filters.

use std::ops::RangeInclusive;

use super::{Kind, ParseError, Parsed, Parser, Value};
use crate::syntax::ast::ResultStage;

/// Number of lines of context on one side of a match.
const CONTEXT_LINES: RangeInclusive<u32> = 0..=1000;

/// Number of lines of `top`.
const TOP_LINES: RangeInclusive<u32> = 1..=1_000_000;

impl Parser {
    /// Parses the stage after a `|`, if it is one of the two.
    pub(super) fn result_stage(&mut self) -> Parsed<Option<ResultStage>> {
        if !matches!(self.kind_after(), Kind::Number | Kind::Identifier | Kind::By) {
            return Ok(None);
        }
        if self.accept_word("top") {
            let count = self.line_count("top", TOP_LINES)?;
            self.expect(Kind::By)?;
            let has_parens = self.accept(Kind::OpenParen);
            let label = self.expect_text(Kind::Identifier)?;
            if has_parens {
                self.expect(Kind::CloseParen)?;
            }
            return Ok(Some(ResultStage::Top { count, label }));
        }
        if self.accept_word("context") { self.context().map(Some) } else { Ok(None) }
    }

    fn context(&mut self) -> Parsed<ResultStage> {
        let mut before = if self.kind() == Kind::Number { self.line_count("context", CONTEXT_LINES)? } else { 0 };
        let mut after = before;
        while self.kind() == Kind::Identifier {
            let side = match self.expect_text(Kind::Identifier)?.as_str() {
                "before" => &mut before,
                "after" => &mut after,
                other => return Err(ParseError::general(format!("context takes before and after, not {other}"))),
            };
            self.expect(Kind::Eq)?;
            *side = self.line_count("context", CONTEXT_LINES)?;
        }
        Ok(ResultStage::Context { before, after })
    }

    pub(super) fn accept_word(&mut self, word: &str) -> bool {
        matches!(&self.token().value, Value::Text(text) if text == word) && self.accept(Kind::Identifier)
    }

    fn line_count(&mut self, stage: &str, allowed: RangeInclusive<u32>) -> Parsed<u32> {
        let number = self.signed_number()?;
        let count = number as u32;
        if f64::from(count) == number && allowed.contains(&count) {
            return Ok(count);
        }
        let (min, max) = allowed.into_inner();
        Err(ParseError::general(format!("{stage} takes a whole number of lines from {min} to {max}")))
    }
}
