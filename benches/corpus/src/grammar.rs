//! A small grammar of log lines, so that a log format is data instead of code.
//!
//! `name = text` defines a rule. Further lines with the same name add alternatives, and `name 5 = text` gives one the
//! weight 5. The text holds placeholders in angle brackets, which [`Token`] lists. A rule can use only the rules above
//! it, so every expansion ends.

mod expand;

pub(crate) use expand::{Expansion, Position};

/// Index of a rule.
pub(crate) type RuleId = usize;

pub(crate) struct Grammar {
    rules: Vec<Rule>,
}

struct Rule {
    name: &'static str,
    alternatives: Vec<Alternative>,
}

struct Alternative {
    weight: u64,
    tokens: Vec<Token>,
}

enum Token {
    /// Literal text, or `<newline>`.
    Text(&'static str),
    /// `<rule>`: a new value of the rule.
    Rule(RuleId),
    /// `<same rule>`: a value that is drawn once for each line.
    Same(RuleId),
    /// `<per key rule>`: a value that depends only on `<same key>`, such as a visitor's browser.
    Per { key: RuleId, rule: RuleId },
    /// `<pool 500 rule>`: one of 500 values, of which a few are popular.
    Pool { size: u64, rule: RuleId },
    /// `<shuffle key rule>`: all alternatives, joined by commas, in an order that depends only on `<same key>`.
    Shuffle { key: RuleId, rule: RuleId },
    /// `<escape rule>`: a value as the content of a JSON string.
    Escape(RuleId),
    /// `<any a b c>`: one of the words.
    Any(Vec<&'static str>),
    /// `<hex 32>`: random hexadecimal digits.
    Hex(usize),
    /// `<int 1 6>`: a number in the range, including both ends.
    Int { min: u64, max: u64 },
    /// `<around 0.05 3>`: a number with this median and this many decimals.
    Around { median: f64, decimals: usize },
    /// `<counter 7 12>`: a number that grows every 7 lines, plus a random number below 12.
    Counter { lines: u64, spread: u64 },
    /// `<stream-number>`.
    Stream,
    /// `<clock>`: the time of day.
    Clock,
    /// `<unix>`: seconds since the epoch.
    Unix,
    /// `<fraction 3>`: the first decimals of the second.
    Fraction(u32),
}

impl Grammar {
    /// Parses rules. The error is the first invalid line.
    pub(crate) fn parse(text: &'static str) -> Result<Self, &'static str> {
        let mut grammar = Self { rules: Vec::new() };
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            grammar.add(line).ok_or(line)?;
        }
        Ok(grammar)
    }

    pub(crate) fn find(&self, name: &str) -> Option<RuleId> {
        self.rules.iter().position(|rule| rule.name == name)
    }

    fn add(&mut self, line: &'static str) -> Option<()> {
        let (head, text) = line.split_once(" =")?;
        let (name, weight) = head.split_once(' ').unwrap_or((head, "1"));
        // The rule is out of the list while its text is parsed, so that it cannot refer to itself.
        let mut rule = self.rules.pop_if(|rule| rule.name == name).unwrap_or(Rule { name, alternatives: Vec::new() });
        if self.find(name).is_some() {
            return None;
        }
        let tokens = self.tokens(text.strip_prefix(' ').unwrap_or(text))?;
        rule.alternatives.push(Alternative { weight: weight.parse().ok()?, tokens });
        self.rules.push(rule);
        Some(())
    }

    fn tokens(&self, text: &'static str) -> Option<Vec<Token>> {
        let mut parts = text.split('<');
        let mut tokens = vec![Token::Text(parts.next()?)];
        for part in parts {
            let (placeholder, literal) = part.split_once('>')?;
            tokens.extend([self.placeholder(placeholder)?, Token::Text(literal)]);
        }
        Some(tokens)
    }

    fn placeholder(&self, text: &'static str) -> Option<Token> {
        let words: Vec<&str> = text.split(' ').collect();
        Some(match words[..] {
            ["newline"] => Token::Text("\n"),
            ["same", rule] => Token::Same(self.find(rule)?),
            ["per", key, rule] => Token::Per { key: self.find(key)?, rule: self.find(rule)? },
            ["pool", size, rule] => Token::Pool { size: size.parse().ok()?, rule: self.find(rule)? },
            ["shuffle", key, rule] => Token::Shuffle { key: self.find(key)?, rule: self.find(rule)? },
            ["escape", rule] => Token::Escape(self.find(rule)?),
            ["any", _, ..] => Token::Any(words[1..].to_vec()),
            ["hex", digits] => Token::Hex(digits.parse().ok()?),
            ["int", min, max] => Token::Int { min: min.parse().ok()?, max: max.parse().ok()? },
            ["around", median, decimals] => {
                Token::Around { median: median.parse().ok()?, decimals: decimals.parse().ok()? }
            }
            ["counter", lines, spread] => Token::Counter { lines: lines.parse().ok()?, spread: spread.parse().ok()? },
            ["stream-number"] => Token::Stream,
            ["clock"] => Token::Clock,
            ["unix"] => Token::Unix,
            ["fraction", digits] => Token::Fraction(digits.parse().ok()?),
            [rule] => Token::Rule(self.find(rule)?),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Random;

    /// Returns the distinct values of the rule `x` in many lines.
    fn values(text: &'static str) -> Vec<String> {
        let grammar = Grammar::parse(text).unwrap();
        let rule = grammar.find("x").unwrap();
        let position = Position { stream: 4, line: 21, nanos: 3_723_045_000_000 };
        let lines = (0..200).map(|seed| Expansion::new(&grammar, position).text(rule, &mut Random::new(seed)));
        lines.collect::<BTreeSet<_>>().into_iter().collect()
    }

    #[test]
    fn expands_placeholders() {
        let cases: [(&str, &[&str]); 8] = [
            ("x 3 = a\nx 0 = b\nx =", &["", "a"]),
            ("a = <int 1 2>\nx = <a><a>", &["11", "12", "21", "22"]),
            ("a = <any p q>\nx = <same a><same a>", &["pp", "qq"]),
            ("k = <hex 8>\na = 1\na = 2\nx = <shuffle k a>", &["1,2", "2,1"]),
            ("a = \"\\\nx = <escape a>", &[r#"\"\\"#]),
            ("x = <counter 7 2>", &["3", "4"]),
            ("x = <clock>.<fraction 3>", &["01:02:03.045"]),
            ("x = <stream-number><newline>", &["4\n"]),
        ];
        for (text, expected) in cases {
            assert_eq!(values(text), expected, "{text}");
        }
    }

    #[test]
    fn keys_and_pools_bound_the_number_of_values() {
        assert_eq!(values("k = <int 1 3>\na = <hex 16>\nx = <same k><per k a>").len(), 3);
        assert_eq!(values("a = <hex 16>\nx = <pool 5 a>").len(), 5);
    }

    #[test]
    fn names_the_invalid_line() {
        for text in ["x", "x = <y>", "x = <hex", "x many = a", "x = a\nx = <x>", "x = a\ny = b\nx = c"] {
            assert_eq!(Grammar::parse(text).err(), text.lines().last());
        }
    }
}
