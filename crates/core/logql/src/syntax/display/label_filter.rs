//! Label filters. Loki has brackets around every two of them; what would nest too deep that way to be read back has
//! only those that are needed.

use std::fmt::{self, Display, Formatter};

use skald_template::go::{bytes, duration, literal::quote};

use super::join;
use crate::{
    matcher::MatchOp,
    syntax::{
        ast::{Comparison, LabelFilter},
        parser::DEPTH_MAX,
    },
};

impl Display for LabelFilter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write(f, self, depth_in_pairs(self) <= DEPTH_MAX)
    }
}

/// How deep a filter written in pairs nests, at most: a comma is a level like a bracket.
fn depth_in_pairs(filter: &LabelFilter) -> usize {
    match filter {
        LabelFilter::And(operands) | LabelFilter::Or(operands) => {
            operands.len() + operands.iter().map(depth_in_pairs).max().unwrap_or(0)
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
        // Without an exponent, however long.
        LabelFilter::Number(c) => compare(f, c, &c.value.to_string()),
        LabelFilter::Duration(c) => compare(f, c, &duration::format_go(c.value)),
        LabelFilter::Bytes(c) => compare(f, c, &bytes::format(c.value)),
        LabelFilter::Ip { name, negative, pattern } => {
            write!(f, "{name}{}ip({})", if *negative { "!=" } else { "=" }, quote(pattern))
        }
        LabelFilter::And(operands) if in_pairs => write_pairs(f, operands, " , "),
        LabelFilter::Or(operands) if in_pairs => write_pairs(f, operands, " or "),
        // `and` binds tighter than `or`, and both group to the left.
        LabelFilter::And(operands) => {
            write_chain(f, operands, " and ", |operand| matches!(operand, LabelFilter::And(_) | LabelFilter::Or(_)))
        }
        LabelFilter::Or(operands) => write_chain(f, operands, " or ", |operand| matches!(operand, LabelFilter::Or(_))),
    }
}

fn compare<T>(f: &mut Formatter<'_>, c: &Comparison<T>, value: &str) -> fmt::Result {
    write!(f, "{}{}{value}", c.name, c.op.symbol())
}

/// `( ( a , b ) , c )`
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

/// `a and b and c`, with brackets around what would be read otherwise without them: so no text of the filter nests less.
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

/// Quotes the regular expression of a label filter as Loki does: between backquotes where it is more than
/// texts with something before or behind them.
fn quote_regex(pattern: &str) -> String {
    let plain = pattern.strip_prefix("(?i)").unwrap_or(pattern);
    let plain = plain.strip_prefix('(').and_then(|inner| inner.strip_suffix(')')).unwrap_or(plain);
    let is_text = |part: &str| {
        let part = part.strip_prefix(".*").unwrap_or(part);
        let part = part.strip_suffix(".*").unwrap_or(part).replace("\\.", "");
        !part.contains(regex_syntax::is_meta_character)
    };
    // Single characters make a class.
    let is_class = plain.contains('|') && plain.split('|').all(|part| part.chars().count() == 1);
    let texts = plain == ".+" || (plain.split('|').all(is_text) && !is_class);
    if texts || pattern.contains(['`', '\r']) { quote(pattern) } else { format!("`{pattern}`") }
}
