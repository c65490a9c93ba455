//! `| top`, `| bottom`, `| first`, `| last` and `| context`. None of their words is reserved, so `| top > 5` and
//! `| last="x"` remain label filters.

use std::ops::RangeInclusive;

use skald_model::{RankOrder, Ranking};

use super::{Kind, ParseError, Parsed, Parser, Value};
use crate::syntax::ast::ResultStage;

/// Number of lines of context on one side of a match.
const CONTEXT_LINES: RangeInclusive<u32> = 0..=1000;

/// Number of lines of each group of a ranking.
const RANKED_LINES: RangeInclusive<u32> = 1..=1_000_000;

impl Parser {
    /// Parses the stage after a `|`, if it is one of these.
    pub(super) fn result_stage(&mut self) -> Parsed<Option<ResultStage>> {
        if !matches!(self.kind_after(), Kind::Number | Kind::Identifier | Kind::By) || self.is_at_membership() {
            return Ok(None);
        }
        if self.accept_word("context") {
            return self.context().map(Some);
        }
        let Some(word) = ["first", "last", "top", "bottom"].into_iter().find(|word| self.accept_word(word)) else {
            return Ok(None);
        };
        let is_counted = !matches!(self.kind(), Kind::Identifier | Kind::By);
        let count = if is_counted { self.line_count(word, RANKED_LINES)? } else { 1 };
        let order = match word {
            "first" => RankOrder::First,
            "last" => RankOrder::Last,
            "top" => RankOrder::Top(self.ranked_label()?),
            _ => RankOrder::Bottom(self.ranked_label()?),
        };
        if self.kind() == Kind::By {
            return Err(ParseError::general(format!("{word} names its groups after per, as in: per user")));
        }
        let per = if self.accept_word("per") { self.group_labels()? } else { Vec::new() };
        Ok(Some(ResultStage::Ranked(Ranking { order, count, per })))
    }

    /// Parses `by label` or `by (label)`.
    fn ranked_label(&mut self) -> Parsed<String> {
        self.expect(Kind::By)?;
        let has_parens = self.accept(Kind::OpenParen);
        let label = self.expect_text(Kind::Identifier)?;
        if has_parens {
            self.expect(Kind::CloseParen)?;
        }
        Ok(label)
    }

    /// Parses `a, b` or `(a, b)`.
    fn group_labels(&mut self) -> Parsed<Vec<String>> {
        if self.kind() == Kind::OpenParen {
            return self.names_in_parens();
        }
        let mut labels = vec![self.expect_text(Kind::Identifier)?];
        while self.accept(Kind::Comma) {
            labels.push(self.expect_text(Kind::Identifier)?);
        }
        Ok(labels)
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
