//! `name in (…)` and `name not in (…)`, with an inner query or a list of strings. Neither word is reserved.

use super::{Kind, ParseError, Parsed, Parser, Value};
use crate::syntax::ast::{InnerQuery, LabelFilter, ResultStage, Stage};

/// Maximum number of inner queries in a query, at any depth. Each is a scan of its own.
const INNER_QUERIES_MAX: usize = 8;

impl Parser {
    /// Returns whether the current token is a name that `in` or `not in` follows.
    pub(super) fn is_at_membership(&self) -> bool {
        self.is_word(1, "in") || self.is_word(1, "not") && self.is_word(2, "in")
    }

    fn is_word(&self, ahead: usize, word: &str) -> bool {
        self.tokens.get(self.at + ahead).is_some_and(|token| {
            token.kind == Kind::Identifier
                && matches!(&token.value, Value::Text(text) if text.eq_ignore_ascii_case(word))
        })
    }

    pub(super) fn membership(&mut self) -> Parsed<LabelFilter> {
        let name = self.expect_text(Kind::Identifier)?;
        let negative = self.is_word(0, "not");
        if negative {
            self.advance();
        }
        self.advance();
        self.expect(Kind::OpenParen)?;
        let filter = match self.kind() {
            Kind::OpenBrace => self.nested(|parser| parser.inner_query(name, negative))?,
            Kind::String => LabelFilter::one_of(&name, negative, &self.strings()?).map_err(ParseError::general)?,
            _ => return self.unexpected(&[Kind::OpenBrace, Kind::String]),
        };
        self.expect(Kind::CloseParen)?;
        Ok(filter)
    }

    fn inner_query(&mut self, name: String, negative: bool) -> Parsed<LabelFilter> {
        self.inner_queries += 1;
        if self.inner_queries > INNER_QUERIES_MAX {
            return Err(ParseError::general(format!("a query can have at most {INNER_QUERIES_MAX} inner queries")));
        }
        let outside = std::mem::replace(&mut self.filter_depth, self.depth);
        let log = self.log_pipeline()?;
        self.filter_depth = outside;
        if matches!(log.stages.last(), Some(Stage::Result(ResultStage::Context { .. }))) {
            return Err(ParseError::general("an inner query cannot have a context stage"));
        }
        Ok(LabelFilter::In(Box::new(InnerQuery { name, negative, log })))
    }

    fn strings(&mut self) -> Parsed<Vec<String>> {
        let mut strings = vec![self.expect_text(Kind::String)?];
        while self.accept(Kind::Comma) {
            strings.push(self.expect_text(Kind::String)?);
        }
        Ok(strings)
    }
}
