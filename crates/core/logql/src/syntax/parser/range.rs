//! Log ranges: a selector with `[range]`, `offset` and `unwrap`.

use super::{
    Kind, Parsed, Parser, Value,
    pipeline::{Distinct, Stages},
};
use crate::syntax::ast::{Conversion, LogExpr, LogRange, Unwrap};

impl Parser {
    /// Parses a selector with a range in any of the allowed positions. Also returns the value of `__distinct__`.
    pub(super) fn log_range(&mut self) -> Parsed<(LogRange, Option<Distinct>)> {
        let selector = LogExpr { matchers: Vec::new(), stages: Vec::new() };
        let mut parts = RangeParts { selector, range: None, unwrap: None, distinct: None };
        self.range_parts(&mut parts)?;
        match parts {
            RangeParts { selector, range: Some((range_ns, offset_ns)), unwrap, distinct } => {
                Ok((LogRange { selector, range_ns, offset_ns, unwrap }, distinct))
            }
            RangeParts { unwrap: Some(_), .. } => self.unexpected(&[Kind::Range, Kind::Pipe]),
            RangeParts { .. } => self.unexpected(&[]),
        }
    }

    /// Parses into `parts`. The range of a parenthesised selector may follow the parentheses.
    fn range_parts(&mut self, parts: &mut RangeParts) -> Parsed<()> {
        if self.accept(Kind::OpenParen) {
            self.nested(|p| p.range_parts(parts))?;
            self.expect(Kind::CloseParen)?;
            if parts.range.is_none() {
                self.range(parts)?;
                if parts.selector.stages.is_empty() && parts.unwrap.is_none() {
                    parts.unwrap = self.unwrap()?;
                }
            }
            return Ok(());
        }
        if self.kind() != Kind::OpenBrace {
            return self.unexpected(&[Kind::OpenBrace, Kind::OpenParen]);
        }
        parts.selector.matchers = self.selector()?;
        // `{…}[5m] | json | unwrap x` and `{…} | json | unwrap x [5m]` are equivalent.
        if self.kind() == Kind::Range {
            self.range(parts)?;
        }
        // Grafana draws the volume of a log query by wrapping it in `count_over_time`, which counts all matches.
        let Stages { list, result: _, distinct } = self.stages()?;
        parts.selector.stages = list;
        parts.distinct = distinct;
        parts.unwrap = self.unwrap()?;
        if parts.range.is_none() && self.kind() == Kind::Range {
            self.range(parts)?;
        }
        Ok(())
    }

    /// Parses `[range] offset duration`.
    fn range(&mut self, parts: &mut RangeParts) -> Parsed<()> {
        let range_ns = self.nanos(Kind::Range)?;
        let offset_ns = if self.accept(Kind::Offset) { self.nanos(Kind::Duration)? } else { 0 };
        parts.range = Some((range_ns, offset_ns));
        Ok(())
    }

    fn nanos(&mut self, kind: Kind) -> Parsed<i64> {
        match self.token().value {
            Value::Nanos(nanos) if self.kind() == kind => {
                self.advance();
                Ok(nanos)
            }
            _ => self.unexpected(&[kind]),
        }
    }

    fn unwrap(&mut self) -> Parsed<Option<Unwrap>> {
        if self.kind() != Kind::Pipe || self.kind_after() != Kind::Unwrap {
            return Ok(None);
        }
        self.advance();
        self.advance();
        let conversion = match self.kind() {
            Kind::Identifier => Conversion::Number,
            Kind::BytesConversion => Conversion::Bytes,
            Kind::DurationConversion => Conversion::Duration,
            Kind::DurationSecondsConversion => Conversion::DurationSeconds,
            _ => {
                use Kind::{BytesConversion, DurationConversion, DurationSecondsConversion, Identifier};
                return self.unexpected(&[Identifier, BytesConversion, DurationConversion, DurationSecondsConversion]);
            }
        };
        let label = if conversion == Conversion::Number {
            self.expect_text(Kind::Identifier)?
        } else {
            self.advance();
            self.expect(Kind::OpenParen)?;
            let label = self.expect_text(Kind::Identifier)?;
            self.expect(Kind::CloseParen)?;
            label
        };
        let mut filters = Vec::new();
        while self.accept(Kind::Pipe) {
            filters.push(self.label_filter()?);
        }
        Ok(Some(Unwrap { label, conversion, filters }))
    }
}

/// The parts of a log range parsed so far.
struct RangeParts {
    selector: LogExpr,
    /// Range and offset in nanoseconds.
    range: Option<(i64, i64)>,
    unwrap: Option<Unwrap>,
    distinct: Option<Distinct>,
}
