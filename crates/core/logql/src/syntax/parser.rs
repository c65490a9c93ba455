//! A recursive descent parser. This file has the token cursor and its errors, and the submodules have the grammar.

mod alias;
mod label_filter;
mod membership;
mod metric;
mod pipeline;
mod range;
mod result_stage;
mod selector;
mod stage;

use super::{
    Aliases, ParseError,
    ast::{Expr, Stage},
    lexer::{RangeUnit, Token, Value, tokens},
    token::{Kind, function},
};
use crate::regex_size::{self, SIZE_MAX};

/// Maximum height of a metric expression tree, which is always traversed recursively.
const HEIGHT_MAX: usize = 250;

/// Maximum nesting depth of parentheses and operators. Each label filter starts again at 0.
///
/// It must admit the canonical text of the highest tree. That text parenthesises every operation, nests a right operand
/// deeper than its operator, and prints NaN and infinities as operations.
pub(super) const DEPTH_MAX: usize = 2 * HEIGHT_MAX + 3;

/// The result of a grammar rule.
pub(super) type Parsed<T> = Result<T, ParseError>;

/// Checks that a stage compiles, and returns the error message if it does not.
type StageCheck = fn(&Stage) -> Result<(), String>;

/// Parses a whole query. Calls `check_stage` on each `regexp` and `pattern` stage as soon as it is parsed, because Loki
/// reports their errors before any later syntax error.
pub(crate) fn parse(query: &str, range_unit: RangeUnit, aliases: Aliases, check_stage: StageCheck) -> Parsed<Expr> {
    let mut parser = Parser {
        tokens: tokens(query, range_unit),
        at: 0,
        depth: 0,
        height: 0,
        regex_size: 0,
        aliases,
        check_stage,
        inner_queries: 0,
        filter_depth: 0,
    };
    let expr = parser.expr()?;
    parser.end()?;
    Ok(expr)
}

pub(super) struct Parser {
    tokens: Vec<Token>,
    at: usize,
    /// Current nesting depth.
    depth: usize,
    /// Height of the most recently parsed expression.
    height: usize,
    /// Total size of the regular expressions so far.
    regex_size: usize,
    aliases: Aliases,
    check_stage: StageCheck,
    /// Number of inner queries so far.
    inner_queries: usize,
    /// Nesting depth at which a label filter starts: 0, or the depth of the inner query that it belongs to.
    filter_depth: usize,
}

impl Parser {
    fn token(&self) -> &Token {
        &self.tokens[self.at]
    }

    fn kind(&self) -> Kind {
        self.token().kind
    }

    fn kind_after(&self) -> Kind {
        self.tokens.get(self.at + 1).map_or(Kind::End, |t| t.kind)
    }

    /// Moves to the next token, but never past the last, so there is always a current token.
    fn advance(&mut self) {
        if self.at + 1 < self.tokens.len() {
            self.at += 1;
        }
    }

    fn accept(&mut self, kind: Kind) -> bool {
        let found = self.kind() == kind;
        if found {
            self.advance();
        }
        found
    }

    fn expect(&mut self, kind: Kind) -> Parsed<()> {
        if self.accept(kind) { Ok(()) } else { self.unexpected(&[kind]) }
    }

    /// Consumes the current token, which must be of `kind`, and returns its text.
    fn expect_text(&mut self, kind: Kind) -> Parsed<String> {
        match &self.token().value {
            Value::Text(text) if self.kind() == kind => {
                let text = text.clone();
                self.advance();
                Ok(text)
            }
            _ => self.unexpected(&[kind]),
        }
    }

    fn end(&mut self) -> Parsed<()> {
        if self.kind() == Kind::End { Ok(()) } else { self.unexpected(&[]) }
    }

    /// Returns the error for an unexpected token. Expected kinds are listed only if there are at most four.
    fn unexpected<T>(&self, expected: &[Kind]) -> Parsed<T> {
        let token = self.token();
        let message = match (&token.value, token.kind) {
            (Value::Text(message), Kind::Error) => message.clone(),
            (Value::Text(name), Kind::Function) => {
                format!("syntax error: unexpected {}{}", function(name).unwrap_or(name), expectations(expected))
            }
            (_, kind) => format!("syntax error: unexpected {}{}", kind.name(), expectations(expected)),
        };
        Err(ParseError::at(token.line, token.col, message))
    }

    /// Runs `parse` one level deeper.
    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.depth >= DEPTH_MAX {
            return self.too_deep();
        }
        self.depth += 1;
        let result = parse(self);
        self.depth -= 1;
        result
    }

    /// Records that the most recent expression is now part of a tree of `height`, and checks the limit.
    fn grow(&mut self, height: usize) -> Parsed<()> {
        self.height = height;
        if height > HEIGHT_MAX { self.too_deep() } else { Ok(()) }
    }

    fn too_deep<T>(&self) -> Parsed<T> {
        let Token { line, col, .. } = *self.token();
        Err(ParseError::at(line, col, "query nests too deep"))
    }

    /// Adds a regular expression to the total size, before it is compiled.
    fn count_regex(&mut self, pattern: &str) -> Parsed<()> {
        let others = self.regex_size;
        self.regex_size = others.saturating_add(regex_size::size(pattern));
        // A single oversized expression is rejected when it is compiled, with an error that names it.
        if others == 0 || self.regex_size <= SIZE_MAX {
            return Ok(());
        }
        Err(ParseError::general(format!(
            "the regular expressions of the query are too large together, with their repetitions and classes \
             ({} > {SIZE_MAX})",
            self.regex_size
        )))
    }

    /// Parses `( name, name )`. The list may be empty.
    fn names_in_parens(&mut self) -> Parsed<Vec<String>> {
        self.expect(Kind::OpenParen)?;
        let mut names = Vec::new();
        if self.accept(Kind::CloseParen) {
            return Ok(names);
        }
        loop {
            names.push(match self.kind() {
                Kind::Identifier => self.expect_text(Kind::Identifier)?,
                _ if names.is_empty() => return self.unexpected(&[Kind::Identifier, Kind::CloseParen]),
                _ => return self.unexpected(&[Kind::Identifier]),
            });
            if self.accept(Kind::CloseParen) {
                return Ok(names);
            }
            if !self.accept(Kind::Comma) {
                return self.unexpected(&[Kind::Comma, Kind::CloseParen]);
            }
        }
    }
}

fn expectations(expected: &[Kind]) -> String {
    const LISTED_MAX: usize = 4;
    if expected.is_empty() || expected.len() > LISTED_MAX {
        return String::new();
    }
    let mut kinds = expected.to_vec();
    kinds.sort_unstable();
    let names: Vec<_> = kinds.iter().map(|kind| kind.name()).collect();
    format!(", expecting {}", names.join(" or "))
}
