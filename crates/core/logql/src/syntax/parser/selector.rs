//! Stream selectors: `{name="value", …}`.

use super::{Kind, ParseError, Parsed, Parser, pipeline::Stages};
use crate::{
    matcher::{MatchOp, Matcher},
    syntax::ast::{LabelFilter, LogExpr, Stage},
};

impl Parser {
    /// Parses a selector and all its stages.
    pub(super) fn log_pipeline(&mut self) -> Parsed<LogExpr> {
        let matchers = self.selector()?;
        let Stages { list: mut stages, result, distinct } = self.stages()?;
        // Grafana sends the pipeline of a metric query alone, for samples of the lines that it counts.
        if let Some(distinct) = distinct {
            let has_value =
                LabelFilter::one_of(&distinct.label, true, &[String::new()]).map_err(ParseError::general)?;
            stages.push(Stage::LabelFilter(has_value));
        }
        stages.extend(result.map(Stage::Result));
        // Stages stop at a pipe only before `unwrap`, so the error points at that word instead of the pipe.
        if self.accept(Kind::Pipe) {
            return self.unexpected(&[]);
        }
        Ok(LogExpr { matchers, stages })
    }

    pub(super) fn selector(&mut self) -> Parsed<Vec<Matcher>> {
        self.expect(Kind::OpenBrace)?;
        let mut matchers = Vec::new();
        if self.accept(Kind::CloseBrace) {
            return Ok(matchers);
        }
        loop {
            if self.kind() != Kind::Identifier {
                let first: &[Kind] =
                    if matchers.is_empty() { &[Kind::Identifier, Kind::CloseBrace] } else { &[Kind::Identifier] };
                return self.unexpected(first);
            }
            matchers.push(self.matcher()?);
            if self.accept(Kind::CloseBrace) {
                return Ok(matchers);
            }
            if !self.accept(Kind::Comma) {
                return self.unexpected(&[Kind::CloseBrace, Kind::Comma]);
            }
        }
    }

    /// Parses `name op "value"`.
    pub(super) fn matcher(&mut self) -> Parsed<Matcher> {
        let name = self.expect_text(Kind::Identifier)?;
        let Some(op) = match_op(self.kind()) else {
            return self.unexpected(&[Kind::Eq, Kind::Re, Kind::NotRe, Kind::NotEq]);
        };
        self.advance();
        let value = self.expect_text(Kind::String)?;
        if matches!(op, MatchOp::Re | MatchOp::NotRe) {
            self.count_regex(&value)?;
        }
        Matcher::new(&name, op, &value).map_err(ParseError::general)
    }
}

/// Returns the matcher operator for a token kind.
pub(super) fn match_op(kind: Kind) -> Option<MatchOp> {
    Some(match kind {
        Kind::Eq => MatchOp::Eq,
        Kind::NotEq => MatchOp::Ne,
        Kind::Re => MatchOp::Re,
        Kind::NotRe => MatchOp::NotRe,
        _ => return None,
    })
}
