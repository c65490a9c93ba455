//! The canonical text of label filters.
//!
//! Loki puts parentheses around every pair of operands. If that would nest too deeply to be parsed again, only the
//! necessary parentheses are printed.

use std::fmt::{self, Display, Formatter};

use skald_go_compat::{bytes, duration, literal::quote};

use super::{join, write_log};
use crate::{
    matcher::MatchOp,
    syntax::{
        ast::{Comparison, InnerQuery, LabelFilter, Stage},
        parser::DEPTH_MAX,
    },
};

impl Display for LabelFilter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write(f, self, depth_in_pairs(self) <= DEPTH_MAX)
    }
}

/// Returns an upper bound for the nesting depth of a filter printed in pairs. A comma adds a level, like a parenthesis.
fn depth_in_pairs(filter: &LabelFilter) -> usize {
    match filter {
        LabelFilter::And(operands) | LabelFilter::Or(operands) => {
            operands.len() + operands.iter().map(depth_in_pairs).max().unwrap_or(0)
        }
        LabelFilter::In(inner) => {
            let depths = inner.log.stages.iter().map(|stage| match stage {
                Stage::LabelFilter(filter) => depth_in_pairs(filter),
                _ => 0,
            });
            1 + depths.max().unwrap_or(0)
        }
        _ => 0,
    }
}

fn write(f: &mut Formatter<'_>, filter: &LabelFilter, in_pairs: bool) -> fmt::Result {
    match filter {
        LabelFilter::Matcher(matcher) if matcher.op() == MatchOp::Re => {
            write!(f, "{}=~{}", matcher.name(), quote_regex(matcher.value()))
        }
        LabelFilter::Matcher(matcher) => matcher.fmt(f),
        // Never uses an exponent, however long the number is.
        LabelFilter::Number(c) => compare(f, c, &c.value.to_string()),
        LabelFilter::Duration(c) => compare(f, c, &duration::format_go(c.value)),
        LabelFilter::Bytes(c) => compare(f, c, &bytes::format(c.value)),
        LabelFilter::Ip { name, negative, pattern } => {
            write!(f, "{name}{}ip({})", if *negative { "!=" } else { "=" }, quote(pattern))
        }
        LabelFilter::In(inner) => write_inner(f, inner, in_pairs),
        LabelFilter::And(operands) if in_pairs => write_pairs(f, operands, " , "),
        LabelFilter::Or(operands) if in_pairs => write_pairs(f, operands, " or "),
        // `and` binds tighter than `or`, and both are left-associative.
        LabelFilter::And(operands) => {
            write_chain(f, operands, " and ", |operand| matches!(operand, LabelFilter::And(_) | LabelFilter::Or(_)))
        }
        LabelFilter::Or(operands) => write_chain(f, operands, " or ", |operand| matches!(operand, LabelFilter::Or(_))),
    }
}

/// Writes an inner query. Its filters share the nesting limit of the filter around it.
fn write_inner(f: &mut Formatter<'_>, inner: &InnerQuery, in_pairs: bool) -> fmt::Result {
    write!(f, "{} {} (", inner.name, if inner.negative { "not in" } else { "in" })?;
    write_log(f, &inner.log, |f, stage| match stage {
        Stage::LabelFilter(filter) => {
            f.write_str("| ")?;
            write(f, filter, in_pairs)
        }
        other => other.fmt(f),
    })?;
    f.write_str(")")
}

fn compare<T>(f: &mut Formatter<'_>, c: &Comparison<T>, value: &str) -> fmt::Result {
    write!(f, "{}{}{value}", c.name, c.op.symbol())
}

/// Writes `( ( a , b ) , c )`.
fn write_pairs(f: &mut Formatter<'_>, operands: &[LabelFilter], operator: &str) -> fmt::Result {
    operands.iter().skip(1).try_for_each(|_| f.write_str("( "))?;
    for (i, operand) in operands.iter().enumerate() {
        if i > 0 {
            f.write_str(operator)?;
        }
        write(f, operand, true)?;
        if i > 0 {
            f.write_str(" )")?;
        }
    }
    Ok(())
}

/// Writes `a and b and c` with only the necessary parentheses, so no spelling of the filter nests less deeply.
fn write_chain(
    f: &mut Formatter<'_>,
    operands: &[LabelFilter],
    operator: &str,
    needs_brackets: impl Fn(&LabelFilter) -> bool,
) -> fmt::Result {
    join(f, operands, operator, |f, operand| {
        let (open, close) = if needs_brackets(operand) { ("( ", " )") } else { ("", "") };
        f.write_str(open)?;
        write(f, operand, false)?;
        f.write_str(close)
    })
}

/// Quotes the regular expression of a label filter as Loki does. It uses backquotes unless the expression consists of
/// literals with an optional leading or trailing `.*`.
fn quote_regex(pattern: &str) -> String {
    let plain = pattern.strip_prefix("(?i)").unwrap_or(pattern);
    let plain = plain.strip_circumfix('(', ')').unwrap_or(plain);
    // An alternation of single characters counts as a character class.
    let is_class = plain.contains('|') && plain.split('|').all(|part| part.chars().count() == 1);
    let texts = plain == ".+" || (plain.split('|').all(is_literal) && !is_class);
    if texts || pattern.contains(['`', '\r']) { quote(pattern) } else { format!("`{pattern}`") }
}

/// Returns whether `part` is a literal with an optional leading or trailing `.*`.
fn is_literal(part: &str) -> bool {
    let part = part.strip_prefix(".*").unwrap_or(part);
    let part = part.strip_suffix(".*").unwrap_or(part).replace("\\.", "");
    !part.contains(regex_syntax::is_meta_character)
}
