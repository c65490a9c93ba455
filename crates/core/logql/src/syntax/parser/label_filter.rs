//! Label filters. `and` binds tighter than `or`. A comma or plain juxtaposition takes everything after it as its right
//! operand: `a, b or c` is `a and (b or c)`, and `a or b, c` is `a or (b and c)`.

use super::{Kind, Parsed, Parser, Value};
use crate::syntax::ast::{CompareOp, Comparison, LabelFilter};

/// Precedences of the operators between label filters.
const OR: u8 = 1;
const AND: u8 = 2;

impl Parser {
    /// Parses a whole filter. Its nesting limit is independent of its position in the query.
    pub(super) fn label_filter(&mut self) -> Parsed<LabelFilter> {
        let outside = std::mem::replace(&mut self.depth, self.filter_depth);
        let filter = self.label_filter_from(OR);
        self.depth = outside;
        filter
    }

    /// Parses the rest of a filter, one level deeper.
    fn nested_label_filter(&mut self) -> Parsed<LabelFilter> {
        self.nested(|p| p.label_filter_from(OR))
    }

    /// Parses operators that bind at least as tightly as `min`.
    fn label_filter_from(&mut self, min: u8) -> Parsed<LabelFilter> {
        let mut left = self.label_filter_atom()?;
        loop {
            left = match self.kind() {
                Kind::Or if min <= OR => {
                    self.advance();
                    left.or(self.label_filter_from(AND)?)
                }
                Kind::And if min <= AND => {
                    self.advance();
                    left.and(self.label_filter_from(AND + 1)?)
                }
                Kind::Comma => {
                    self.advance();
                    left.and(self.nested_label_filter()?)
                }
                Kind::Identifier | Kind::OpenParen => left.and(self.nested_label_filter()?),
                _ => return Ok(left),
            };
        }
    }

    fn label_filter_atom(&mut self) -> Parsed<LabelFilter> {
        if self.accept(Kind::OpenParen) {
            let inner = self.nested_label_filter()?;
            // Too many tokens could follow to list them.
            if !self.accept(Kind::CloseParen) {
                return self.unexpected(&[]);
            }
            return Ok(inner);
        }
        if self.kind() != Kind::Identifier {
            return self.unexpected(&[Kind::Identifier, Kind::OpenParen]);
        }
        if let Some(alias) = self.alias() {
            return self.filter_alias(alias);
        }
        if self.is_at_membership() {
            return self.membership();
        }
        let name_at = self.at;
        let name = self.expect_text(Kind::Identifier)?;
        let op_kind = self.kind();
        let value_kind = self.kind_after();
        if super::selector::match_op(op_kind).is_some() && value_kind == Kind::String {
            self.at = name_at;
            return Ok(LabelFilter::Matcher(self.matcher()?));
        }
        if matches!(op_kind, Kind::Re | Kind::NotRe) {
            self.advance();
            return self.unexpected(&[Kind::String]);
        }
        let Some(op) = compare_op(op_kind) else { return self.unexpected(&[]) };
        self.advance();
        if self.kind() == Kind::Ip && matches!(op_kind, Kind::Eq | Kind::NotEq) {
            return Ok(LabelFilter::Ip { name, negative: op_kind == Kind::NotEq, pattern: self.ip()? });
        }
        self.quantity(name, op)
    }

    fn quantity(&mut self, name: String, op: CompareOp) -> Parsed<LabelFilter> {
        let filter = match self.token().value {
            Value::Nanos(value) if self.kind() == Kind::Duration => {
                LabelFilter::Duration(Comparison { name, op, value })
            }
            Value::Bytes(value) => LabelFilter::Bytes(Comparison { name, op, value }),
            _ if matches!(self.kind(), Kind::Number | Kind::Add | Kind::Sub) => {
                return Ok(LabelFilter::Number(Comparison { name, op, value: self.signed_number()? }));
            }
            _ => return self.unexpected(&[]),
        };
        self.advance();
        Ok(filter)
    }
}

impl LabelFilter {
    /// Returns the conjunction of both filters.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match self {
            Self::And(mut filters) => {
                filters.push(other);
                Self::And(filters)
            }
            first => Self::And(vec![first, other]),
        }
    }

    /// Returns the disjunction of both filters.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        match self {
            Self::Or(mut filters) => {
                filters.push(other);
                Self::Or(filters)
            }
            first => Self::Or(vec![first, other]),
        }
    }
}

fn compare_op(kind: Kind) -> Option<CompareOp> {
    Some(match kind {
        Kind::Eq | Kind::CmpEq => CompareOp::Eq,
        Kind::NotEq => CompareOp::Ne,
        Kind::Gt => CompareOp::Gt,
        Kind::Gte => CompareOp::Gte,
        Kind::Lt => CompareOp::Lt,
        Kind::Lte => CompareOp::Lte,
        _ => return None,
    })
}
