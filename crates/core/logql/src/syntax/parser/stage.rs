//! The stages of a pipeline.

use super::{Kind, ParseError, Parsed, Parser, pipeline::Stages};
use crate::syntax::{
    alias::Aliases,
    ast::{Extraction, LabelFormat, LabelFormatSource, LineFilter, LineFilterOp, LineFilterText, NameOrMatcher, Stage},
    error_check::with_repeated_checks,
    separator::without_separators,
};

impl Parser {
    /// Parses stages up to the end of the pipeline or an `unwrap`. A result stage may stand anywhere among them,
    /// because Grafana appends stages to what its user has typed.
    pub(super) fn stages(&mut self) -> Parsed<Stages> {
        let mut stages = Stages::default();
        loop {
            if let Some(op) = line_filter_op(self.kind()) {
                self.advance();
                stages.list.extend(self.line_filter(op)?);
            } else if self.kind() == Kind::Pipe && self.kind_after() != Kind::Unwrap {
                self.advance();
                if self.stage_alias(&mut stages)? {
                    continue;
                }
                match self.result_stage()? {
                    Some(result) => stages.set_result(result)?,
                    None => stages.list.push(self.stage()?),
                }
            } else {
                stages.list = without_separators(stages.list);
                if self.aliases == Aliases::Expanded {
                    stages.list = with_repeated_checks(stages.list);
                }
                return Ok(stages);
            }
        }
    }

    /// Parses a line filter. A negative filter with alternatives becomes several: `!= a or b` is `!= a != b`.
    fn line_filter(&mut self, op: LineFilterOp) -> Parsed<Vec<Stage>> {
        let mut alternatives = vec![self.line_filter_text()?];
        while self.accept(Kind::Or) {
            alternatives.push(self.line_filter_text()?);
        }
        for text in &alternatives {
            if let (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) = (op, text) {
                self.count_regex(pattern)?;
            }
        }
        let filter = |alternatives| Stage::LineFilter(LineFilter { op, alternatives });
        Ok(match op.is_negative() {
            true => alternatives.into_iter().map(|text| filter(vec![text])).collect(),
            false => vec![filter(alternatives)],
        })
    }

    fn line_filter_text(&mut self) -> Parsed<LineFilterText> {
        match self.kind() {
            Kind::Ip => Ok(LineFilterText::Ip(self.ip()?)),
            Kind::String => Ok(LineFilterText::Text(self.expect_text(Kind::String)?)),
            _ => self.unexpected(&[Kind::String, Kind::Ip]),
        }
    }

    /// Parses `ip("…")`.
    pub(super) fn ip(&mut self) -> Parsed<String> {
        self.expect(Kind::Ip)?;
        self.expect(Kind::OpenParen)?;
        let pattern = self.expect_text(Kind::String)?;
        self.expect(Kind::CloseParen)?;
        Ok(pattern)
    }

    /// Parses the stage after a `|`.
    fn stage(&mut self) -> Parsed<Stage> {
        // The word is not reserved, so `| search="x"` remains a label filter.
        if self.kind_after() == Kind::String && self.accept_word("search") {
            let text = self.expect_text(Kind::String)?;
            return self.search(&text);
        }
        if !self.is_at_label_filter() && self.accept_word("fields") {
            return Ok(Stage::Fields(self.extractions()?));
        }
        let kind = self.kind();
        match kind {
            Kind::Identifier | Kind::OpenParen => return Ok(Stage::LabelFilter(self.label_filter()?)),
            Kind::Json
            | Kind::Logfmt
            | Kind::Regexp
            | Kind::Pattern
            | Kind::Unpack
            | Kind::Decolorize
            | Kind::LineFormat
            | Kind::LabelFormat
            | Kind::Drop
            | Kind::Keep => self.advance(),
            _ => return self.unexpected(&[]),
        }
        let stage = match kind {
            Kind::Json => Stage::Json(self.extractions()?),
            Kind::Logfmt => self.logfmt()?,
            Kind::Regexp => {
                let pattern = self.expect_text(Kind::String)?;
                self.count_regex(&pattern)?;
                Stage::Regexp(pattern)
            }
            Kind::Pattern => Stage::Pattern(self.expect_text(Kind::String)?),
            Kind::Unpack => Stage::Unpack,
            Kind::Decolorize => Stage::Decolorize,
            Kind::LineFormat => Stage::LineFormat(self.expect_text(Kind::String)?),
            Kind::LabelFormat => Stage::LabelFormat(self.label_formats()?),
            Kind::Drop => Stage::Drop(self.names_or_matchers()?),
            _ => Stage::Keep(self.names_or_matchers()?),
        };
        if matches!(stage, Stage::Regexp(_) | Stage::Pattern(_)) {
            (self.check_stage)(&stage).map_err(ParseError::general)?;
        }
        Ok(stage)
    }

    /// Returns whether a comparison follows the current word.
    fn is_at_label_filter(&self) -> bool {
        use Kind::{CmpEq, Eq, Gt, Gte, Lt, Lte, NotEq, NotRe, Re};
        // `fields in="a"` binds the label `in`.
        let is_binding = self.tokens.get(self.at + 2).is_some_and(|token| token.kind == Eq);
        matches!(self.kind_after(), CmpEq | Eq | Gt | Gte | Lt | Lte | NotEq | NotRe | Re)
            || self.is_at_membership() && !is_binding
    }

    fn logfmt(&mut self) -> Parsed<Stage> {
        let (mut strict, mut keep_empty) = (false, false);
        while self.kind() == Kind::Flag {
            match self.expect_text(Kind::Flag)?.as_str() {
                "--strict" => strict = true,
                _ => keep_empty = true,
            }
        }
        Ok(Stage::Logfmt { strict, keep_empty, extractions: self.extractions()? })
    }

    /// Parses `label="source", label`. The list may be empty.
    pub(super) fn extractions(&mut self) -> Parsed<Vec<Extraction>> {
        let mut extractions = Vec::new();
        if self.kind() != Kind::Identifier {
            return Ok(extractions);
        }
        loop {
            let label = self.expect_text(Kind::Identifier)?;
            let source = if self.accept(Kind::Eq) { self.expect_text(Kind::String)? } else { label.clone() };
            extractions.push(Extraction { label, source });
            if !self.accept(Kind::Comma) {
                return Ok(extractions);
            }
        }
    }

    fn label_formats(&mut self) -> Parsed<Vec<LabelFormat>> {
        let mut formats = Vec::new();
        loop {
            let label = self.expect_text(Kind::Identifier)?;
            self.expect(Kind::Eq)?;
            let source = match self.kind() {
                Kind::Identifier => LabelFormatSource::Label(self.expect_text(Kind::Identifier)?),
                Kind::String => LabelFormatSource::Template(self.expect_text(Kind::String)?),
                _ => return self.unexpected(&[Kind::Identifier, Kind::String]),
            };
            formats.push(LabelFormat { label, source });
            if !self.accept(Kind::Comma) {
                return Ok(formats);
            }
        }
    }

    fn names_or_matchers(&mut self) -> Parsed<Vec<NameOrMatcher>> {
        let mut items = Vec::new();
        loop {
            if self.kind() != Kind::Identifier {
                return self.unexpected(&[Kind::Identifier]);
            }
            items.push(if super::selector::match_op(self.kind_after()).is_some() {
                NameOrMatcher::Matcher(self.matcher()?)
            } else {
                NameOrMatcher::Name(self.expect_text(Kind::Identifier)?)
            });
            if !self.accept(Kind::Comma) {
                return Ok(items);
            }
        }
    }
}

fn line_filter_op(kind: Kind) -> Option<LineFilterOp> {
    Some(match kind {
        Kind::PipeExact => LineFilterOp::Contains,
        Kind::NotEq => LineFilterOp::NotContains,
        Kind::PipeMatch => LineFilterOp::Regex,
        Kind::NotRe => LineFilterOp::NotRegex,
        Kind::PipePattern => LineFilterOp::Pattern,
        Kind::NotPattern => LineFilterOp::NotPattern,
        _ => return None,
    })
}
