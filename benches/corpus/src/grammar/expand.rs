//! Expands the rules of a grammar to one line.

use std::fmt::{self, Write};

use super::{Alternative, Grammar, RuleId, Token};
use crate::Random;

const SECOND: u64 = 1_000_000_000;
/// Midnight of 1 January 2026, the date in all lines, so that every run generates the same text.
const MIDNIGHT: u64 = 1_767_225_600;

/// The place of a line in the corpus.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) stream: u64,
    pub(crate) line: u64,
    /// Time since the start of the corpus.
    pub(crate) nanos: u64,
}

/// The state of one line.
pub(crate) struct Expansion<'a> {
    grammar: &'a Grammar,
    position: Position,
    /// The values of `<same rule>` so far.
    drawn: Vec<(RuleId, String)>,
}

impl<'a> Expansion<'a> {
    pub(crate) fn new(grammar: &'a Grammar, position: Position) -> Self {
        Self { grammar, position, drawn: Vec::new() }
    }

    pub(crate) fn text(&mut self, rule: RuleId, random: &mut Random) -> String {
        let mut out = String::new();
        self.rule(rule, random, &mut out).expect("a string takes any text");
        out
    }

    fn rule(&mut self, rule: RuleId, random: &mut Random, out: &mut String) -> fmt::Result {
        let alternatives = &self.grammar.rules[rule].alternatives;
        let mut draw = random.below(alternatives.iter().map(|alternative| alternative.weight).sum());
        let mut chosen = 0;
        while draw >= alternatives[chosen].weight {
            draw -= alternatives[chosen].weight;
            chosen += 1;
        }
        self.alternative(&alternatives[chosen], random, out)
    }

    fn alternative(&mut self, alternative: &Alternative, random: &mut Random, out: &mut String) -> fmt::Result {
        alternative.tokens.iter().try_for_each(|token| self.token(token, random, out))
    }

    fn token(&mut self, token: &Token, random: &mut Random, out: &mut String) -> fmt::Result {
        let seconds = self.position.nanos / SECOND;
        match *token {
            Token::Text(text) => out.write_str(text),
            Token::Rule(rule) => self.rule(rule, random, out),
            Token::Same(rule) => out.write_str(self.same(rule, random)),
            Token::Per { key, rule } => {
                let mut fixed = seeded(rule, self.same(key, random).as_bytes());
                self.rule(rule, &mut fixed, out)
            }
            Token::Pool { size, rule } => self.rule(rule, &mut seeded(rule, &random.skewed(size).to_le_bytes()), out),
            Token::Shuffle { key, rule } => self.shuffle(key, rule, random, out),
            Token::Escape(rule) => out.write_str(&self.text(rule, random).replace('\\', r"\\").replace('"', "\\\"")),
            Token::Any(ref words) => out.write_str(random.pick::<&str>(words)),
            Token::Hex(digits) => {
                (0..digits).try_for_each(|_| out.write_char(char::from(*random.pick(b"0123456789abcdef"))))
            }
            Token::Int { min, max } => write!(out, "{}", min + random.below(max - min + 1)),
            Token::Around { median, decimals } => write!(out, "{:.decimals$}", random.around(median)),
            Token::Counter { lines, spread } => write!(out, "{}", self.position.line / lines + random.below(spread)),
            Token::Stream => write!(out, "{}", self.position.stream),
            Token::Clock => write!(out, "{:02}:{:02}:{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60),
            Token::Unix => write!(out, "{}", MIDNIGHT + seconds),
            Token::Fraction(digits) => {
                let fraction = self.position.nanos % SECOND / 10u64.pow(9 - digits);
                write!(out, "{fraction:0width$}", width = digits as usize)
            }
        }
    }

    fn same(&mut self, rule: RuleId, random: &mut Random) -> &str {
        let index = self.drawn.iter().position(|(drawn, _)| *drawn == rule).unwrap_or_else(|| {
            let value = self.text(rule, random);
            self.drawn.push((rule, value));
            self.drawn.len() - 1
        });
        &self.drawn[index].1
    }

    fn shuffle(&mut self, key: RuleId, rule: RuleId, random: &mut Random, out: &mut String) -> fmt::Result {
        let mut order = seeded(rule, self.same(key, random).as_bytes());
        let mut left: Vec<&Alternative> = self.grammar.rules[rule].alternatives.iter().collect();
        while !left.is_empty() {
            let next = left.swap_remove(order.below(left.len() as u64) as usize);
            self.alternative(next, random, out)?;
            if !left.is_empty() {
                out.push(',');
            }
        }
        Ok(())
    }
}

/// Returns a generator that depends only on `rule` and `key`.
fn seeded(rule: RuleId, key: &[u8]) -> Random {
    key.iter().fold(Random::new(rule as u64), |mut random, byte| Random::new(random.next() ^ u64::from(*byte)))
}
