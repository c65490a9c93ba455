//! Metric queries: aggregations, binary operators, functions.

use super::{Kind, ParseError, Parsed, Parser, Value};
use crate::syntax::{
    alias::DISTINCT,
    ast::{
        Binary, BinaryOp, Conversion, Expr, Group, Grouping, LabelReplace, LogRange, MetricExpr, RangeAggregation,
        RangeOp, Unwrap, VectorAggregation, VectorMatching, VectorOp,
    },
    validate,
};

impl Parser {
    /// Parses a log or metric expression.
    pub(super) fn expr(&mut self) -> Parsed<Expr> {
        self.nested(|p| p.binary(0))
    }

    /// Parses the operand of a function over series.
    fn operand(&mut self) -> Parsed<MetricExpr> {
        let operand = self.expr()?;
        self.grow(self.height + 1)?;
        match operand {
            Expr::Metric(metric) => Ok(metric),
            // A log query lacks its range here, so the error points at the token after it.
            Expr::Log(_) => self.unexpected(&[]),
        }
    }

    /// Consumes the token that ends an expression. The error lists no expected tokens, because too many could follow.
    fn expect_after_expr(&mut self, kind: Kind) -> Parsed<()> {
        if self.accept(kind) { Ok(()) } else { self.unexpected(&[]) }
    }

    /// Parses operators that bind at least as tightly as `min`, by precedence climbing.
    fn binary(&mut self, min: u8) -> Parsed<Expr> {
        let mut left = self.primary()?;
        while let Some(op) = BinaryOp::from_name(self.kind().name()).filter(|op| op.precedence() >= min) {
            let height = self.height;
            self.advance();
            let return_bool = self.accept(Kind::Bool);
            let matching = self.matching()?;
            // `^` is the only right-associative operator.
            let right_min = op.precedence() + u8::from(op != BinaryOp::Pow);
            let right = self.nested(|p| p.binary(right_min))?;
            self.grow(height.max(self.height) + 1)?;
            left = Expr::Metric(combine(op, left, right, return_bool, matching)?);
        }
        Ok(left)
    }

    fn matching(&mut self) -> Parsed<Option<VectorMatching>> {
        let on = match self.kind() {
            Kind::On => true,
            Kind::Ignoring => false,
            _ => return Ok(None),
        };
        self.advance();
        let labels = self.names_in_parens()?;
        let left = match self.kind() {
            Kind::GroupLeft => true,
            Kind::GroupRight => false,
            // `ignoring ()` is equivalent to no matching clause.
            _ if !on && labels.is_empty() => return Ok(None),
            _ => return Ok(Some(VectorMatching { on, labels, group: None })),
        };
        self.advance();
        // After `group_left (`, an identifier or `)` starts a label list instead of an operand.
        let lists = self.kind() == Kind::OpenParen && matches!(self.kind_after(), Kind::Identifier | Kind::CloseParen);
        let include = if lists { self.names_in_parens()? } else { Vec::new() };
        Ok(Some(VectorMatching { on, labels, group: Some(Group { left, include }) }))
    }

    fn primary(&mut self) -> Parsed<Expr> {
        self.height = 0;
        match self.kind() {
            Kind::OpenBrace => Ok(Expr::Log(self.log_pipeline()?)),
            Kind::OpenParen => {
                self.advance();
                let inner = self.expr()?;
                self.expect_after_expr(Kind::CloseParen)?;
                Ok(inner)
            }
            Kind::Number | Kind::Add | Kind::Sub => Ok(Expr::Metric(MetricExpr::Literal(self.signed_number()?))),
            Kind::Function => self.function(),
            _ => self.unexpected(&[]),
        }
    }

    pub(super) fn signed_number(&mut self) -> Parsed<f64> {
        let negative = self.kind() == Kind::Sub;
        if negative || self.kind() == Kind::Add {
            self.advance();
        }
        let number = self.number()?;
        Ok(if negative { -number } else { number })
    }

    fn number(&mut self) -> Parsed<f64> {
        match self.token().value {
            Value::Number(number) => {
                self.advance();
                Ok(number)
            }
            _ => self.unexpected(&[Kind::Number]),
        }
    }

    fn function(&mut self) -> Parsed<Expr> {
        let Value::Text(name) = self.token().value.clone() else { return self.unexpected(&[]) };
        if let Some(op) = RangeOp::from_name(&name) {
            self.advance();
            return Ok(Expr::Metric(self.range_aggregation(op)?));
        }
        if let Some(op) = VectorOp::from_name(&name) {
            self.advance();
            return Ok(Expr::Metric(self.vector_aggregation(op)?));
        }
        match name.as_str() {
            "vector" => {
                self.advance();
                self.expect(Kind::OpenParen)?;
                let number = self.number()?;
                self.expect(Kind::CloseParen)?;
                Ok(Expr::Metric(MetricExpr::VectorLiteral(number)))
            }
            "label_replace" => {
                self.advance();
                Ok(Expr::Metric(self.label_replace()?))
            }
            _ => self.unexpected(&[]),
        }
    }

    fn label_replace(&mut self) -> Parsed<MetricExpr> {
        self.expect(Kind::OpenParen)?;
        let inner = self.operand()?;
        self.expect_after_expr(Kind::Comma)?;
        let mut texts = [self.expect_text(Kind::String)?, String::new(), String::new(), String::new()];
        for text in &mut texts[1..] {
            self.expect(Kind::Comma)?;
            *text = self.expect_text(Kind::String)?;
        }
        self.expect(Kind::CloseParen)?;
        let [dst, replacement, src, regex] = texts;
        self.count_regex(&regex)?;
        let replace = LabelReplace { inner, dst, replacement, src, regex };
        validate::label_replace(&replace).map_err(ParseError::general)?;
        Ok(MetricExpr::LabelReplace(Box::new(replace)))
    }

    fn range_aggregation(&mut self, op: RangeOp) -> Parsed<MetricExpr> {
        self.expect(Kind::OpenParen)?;
        if op == RangeOp::ApproxCountDistinct {
            return self.count_distinct();
        }
        let param = if self.kind() == Kind::Number { Some(self.number()?) } else { None };
        if param.is_some() {
            self.expect(Kind::Comma)?;
        }
        if param.is_none() && !matches!(self.kind(), Kind::OpenBrace | Kind::OpenParen) {
            return self.unexpected(&[Kind::Number, Kind::OpenBrace, Kind::OpenParen]);
        }
        let (range, distinct) = self.log_range()?;
        self.expect(Kind::CloseParen)?;
        let grouping = self.grouping()?;
        if let Some(distinct) = distinct {
            let is_count = op == RangeOp::CountOverTime && param.is_none() && grouping.is_none();
            return if is_count {
                distinct_count(distinct.label, range, distinct.grouping)
            } else {
                Err(misplaced_distinct())
            };
        }
        let aggregation = RangeAggregation { op, param, range, grouping };
        validate::range_aggregation(&aggregation)?;
        Ok(MetricExpr::Range(Box::new(aggregation)))
    }

    /// Parses the rest of `approx_count_distinct(label, range) by (…)` after the opening parenthesis.
    fn count_distinct(&mut self) -> Parsed<MetricExpr> {
        let label = self.expect_text(Kind::Identifier)?;
        self.expect(Kind::Comma)?;
        let (range, distinct) = self.log_range()?;
        self.expect(Kind::CloseParen)?;
        let grouping = self.grouping()?;
        if distinct.is_some() {
            return Err(misplaced_distinct());
        }
        distinct_count(label, range, grouping)
    }

    fn vector_aggregation(&mut self, op: VectorOp) -> Parsed<MetricExpr> {
        let mut grouping = self.grouping()?;
        self.expect(Kind::OpenParen)?;
        let mut param = None;
        if self.kind() == Kind::Number && self.kind_after() == Kind::Comma {
            param = Some(self.number()?);
            self.advance();
        }
        let inner = self.operand()?;
        self.expect_after_expr(Kind::CloseParen)?;
        if grouping.is_none() {
            grouping = self.grouping()?;
        }
        let k = validate::vector_param(op, param, grouping.as_ref())?;
        // `by ()` is equivalent to no grouping.
        let grouping = grouping.filter(|grouping| grouping.without || !grouping.labels.is_empty());
        Ok(MetricExpr::Vector(Box::new(VectorAggregation { op, k, inner, grouping })))
    }

    pub(super) fn grouping(&mut self) -> Parsed<Option<Grouping>> {
        let without = match self.kind() {
            Kind::By => false,
            Kind::Without => true,
            _ => return Ok(None),
        };
        self.advance();
        Ok(Some(Grouping { without, labels: self.names_in_parens()? }))
    }
}

fn distinct_count(label: String, mut range: LogRange, grouping: Option<Grouping>) -> Parsed<MetricExpr> {
    if range.unwrap.replace(Unwrap { label, conversion: Conversion::Hash, filters: Vec::new() }).is_some() {
        return Err(ParseError::general("invalid aggregation approx_count_distinct with unwrap"));
    }
    let op = RangeOp::ApproxCountDistinct;
    Ok(MetricExpr::Range(Box::new(RangeAggregation { op, param: None, range, grouping })))
}

fn misplaced_distinct() -> ParseError {
    ParseError::general(format!(
        "{DISTINCT} works only in count_over_time, and holds the grouping, as in: `user by (country)`"
    ))
}

fn combine(
    op: BinaryOp,
    left: Expr,
    right: Expr,
    return_bool: bool,
    matching: Option<VectorMatching>,
) -> Parsed<MetricExpr> {
    let (left, right) = (metric_operand(op, "left", left)?, metric_operand(op, "right", right)?);
    if op.is_set() {
        for (side, expr) in [("left", &left), ("right", &right)] {
            if let MetricExpr::Literal(value) = expr {
                return Err(ParseError::general(format!(
                    "unexpected literal for {side} leg of logical/set binary operation ({}): {value:.6}",
                    op.name()
                )));
            }
        }
    }
    if let (MetricExpr::Literal(l), MetricExpr::Literal(r)) = (&left, &right) {
        return Ok(MetricExpr::Literal(op.apply(*l, *r)));
    }
    Ok(MetricExpr::Binary(Box::new(Binary { op, left, right, return_bool, matching })))
}

/// Rejects a log query as the operand on `side` of `op`.
fn metric_operand(op: BinaryOp, side: &str, expr: Expr) -> Parsed<MetricExpr> {
    match expr {
        Expr::Metric(metric) => Ok(metric),
        Expr::Log(log) => Err(ParseError::general(format!(
            "unexpected type for {side} leg of binary operation ({}): {}",
            op.name(),
            if log.stages.is_empty() { "*syntax.MatchersExpr" } else { "*syntax.PipelineExpr" }
        ))),
    }
}
