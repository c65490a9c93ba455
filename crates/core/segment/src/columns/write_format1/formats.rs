//! Learns the formats of plain text from a sample of a page.
//!
//! A word without a digit is normally part of the shape. If such a word varies, as levels, users and upstreams do, the
//! lines have too many shapes for columns. A *format* is a layout whose varying tokens are known, so all its lines can
//! share one shape.

use xxhash_rust::xxh3::xxh3_64;

use super::{
    format_tree::{FormatTree, Varying},
    layout::{CutLine, Token, TokenKind},
};
use crate::columns::parse::{Found, Kind, parse};

/// Number of lines to learn from. A format that none of them has is rare enough to be kept as whole lines.
const SAMPLED_LINES: usize = 256;
/// Text with more formats is prose. A query has work to do for each shape in each page.
pub(super) const FORMATS_MAX: usize = 40;
/// So is text in which more than this part of the lines fits no format that the lines before it have.
const SURPRISES_DIVISOR: usize = 8;
/// Longer lines, such as stack traces, have no format.
const TOKENS_MAX: usize = 64;
/// Limit on the varying words without a digit in a format. A search for a phrase has to join their columns again.
const VARYING_WORDS_MAX: usize = 12;

/// The values that a token has had in the lines of a format.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Seen {
    /// Always this word without a digit, or this padding.
    Fixed(Box<[u8]>),
    Varying(Varying),
}

impl Seen {
    fn of(token: &Token, line: &[u8]) -> Self {
        match token.kind {
            TokenKind::Plain | TokenKind::Padding => Self::Fixed(line[token.bytes.clone()].into()),
            kind => Self::Varying(Varying::Any(kind)),
        }
    }

    fn includes(&self, token: &Token, line: &[u8]) -> bool {
        match self {
            Self::Fixed(text) => **text == line[token.bytes.clone()],
            Self::Varying(Varying::Any(kind)) => *kind == token.kind,
            Self::Varying(Varying::Mixed) => true,
        }
    }

    /// Returns the narrowest set that also includes `token`.
    fn with(&self, token: &Token, line: &[u8]) -> Self {
        match self {
            _ if self.includes(token, line) => self.clone(),
            Self::Fixed(_) if token.kind != TokenKind::Digits => Self::Varying(Varying::Any(token.kind)),
            _ => Self::Varying(Varying::Mixed),
        }
    }
}

#[derive(Debug)]
struct Format<'l> {
    /// Its first line, and the tokens of that.
    example: (&'l [u8], Vec<Token>),
    layout: Vec<u8>,
    tokens: Vec<Seen>,
    /// The number of sampled lines that have it.
    lines: usize,
}

impl Format<'_> {
    fn includes(&self, cut: &CutLine, line: &[u8]) -> bool {
        self.layout == cut.layout && self.tokens.iter().zip(&cut.tokens).all(|(seen, token)| seen.includes(token, line))
    }

    /// Lets the tokens vary in which `line` differs. Returns false if the format would then be too loose.
    fn widen(&mut self, cut: &CutLine, line: &[u8]) -> bool {
        if self.layout != cut.layout {
            return false;
        }
        let wider: Vec<Seen> =
            self.tokens.iter().zip(&cut.tokens).map(|(seen, token)| seen.with(token, line)).collect();
        // Lines that swap words and numbers in several places are different messages.
        let count = |varying| wider.iter().filter(|&seen| *seen == Seen::Varying(varying)).count();
        let mixed = count(Varying::Mixed);
        let words = count(Varying::Any(TokenKind::Plain));
        let is_tight = mixed <= 1 && words <= VARYING_WORDS_MAX.min(wider.len() / 2);
        if is_tight {
            self.tokens = wider;
        }
        is_tight
    }

    fn add_to(&self, tree: &mut FormatTree, number: usize) {
        let (line, tokens) = &self.example;
        let mut slots = Vec::new();
        let mut done = 0;
        for (seen, token) in self.tokens.iter().zip(tokens) {
            if let Seen::Varying(varying) = *seen {
                slots.push((&line[done..token.bytes.start], varying));
                done = token.bytes.end;
            }
        }
        tree.add(number, &slots, &line[done..]);
    }
}

/// The formats of the lines sampled so far.
#[derive(Default)]
struct Learner<'l> {
    formats: Vec<Format<'l>>,
    cut: CutLine,
}

impl<'l> Learner<'l> {
    /// Adds a line to its format, or to a wider or a new one. Returns whether it had one.
    fn add(&mut self, line: &'l [u8]) -> bool {
        let Self { formats, cut } = self;
        if !cut.cut(line, TOKENS_MAX) {
            return false;
        }
        let known = formats.iter().position(|format| format.includes(cut, line));
        match known.or_else(|| formats.iter_mut().position(|format| format.widen(cut, line))) {
            Some(number) => formats[number].lines += 1,
            None => {
                let tokens = cut.tokens.iter().map(|token| Seen::of(token, line)).collect();
                let example = (line, cut.tokens.clone());
                formats.push(Format { example, layout: cut.layout.clone(), tokens, lines: 1 });
            }
        }
        known.is_some()
    }
}

/// The formats of a page's plain text, numbered by frequency.
#[derive(Debug)]
pub(super) struct Formats {
    tree: FormatTree,
    /// A hash that other pages of the same program are likely to have too.
    pub(super) hash: u64,
}

impl Formats {
    /// Learns the formats of a page of `rows` lines. Returns `None` if its plain text is prose.
    pub(super) fn learn<'l>(rows: usize, line: impl Fn(usize) -> &'l [u8]) -> Option<Self> {
        let lines = rows.min(SAMPLED_LINES);
        let mut learner = Learner::default();
        let mut found = Vec::new();
        let mut surprises = 0;
        // Each half of the sample is spread over the whole page, and so over all its streams.
        for at in (0..lines).step_by(2).chain((1..lines).step_by(2)) {
            let line = line(at * rows / lines);
            let is_expected = parse(line, &mut found) != Kind::Text || learner.add(line);
            // The second half of the sample predicts how well the formats fit the other lines.
            surprises += usize::from(!is_expected && at % 2 == 1);
            if learner.formats.len() > FORMATS_MAX || surprises * SURPRISES_DIVISOR > lines / 2 {
                return None;
            }
        }
        let mut formats = learner.formats;
        formats.sort_by_key(|format| std::cmp::Reverse(format.lines));
        let mut tree = FormatTree::default();
        formats.iter().enumerate().for_each(|(number, format)| format.add_to(&mut tree, number));
        Some(Self { tree, hash: xxh3_64(&formats.first()?.layout) })
    }

    /// Returns the number of the format that `line` has, and writes its values to `found`.
    pub(super) fn find(&self, line: &[u8], found: &mut Vec<Found>) -> Option<usize> {
        found.clear();
        self.tree.find(line, 0, found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::parse::write_shape;

    /// Returns the shapes of the lines with `_` for each slot, or `None` for prose.
    fn shapes(line: impl Fn(usize) -> String) -> Option<Vec<String>> {
        let lines: Vec<String> = (0..1009).map(line).collect();
        let formats = Formats::learn(lines.len(), |row| lines[row].as_bytes())?;
        let (mut found, mut written) = (Vec::new(), Vec::new());
        let mut shapes = Vec::new();
        for line in &lines {
            if formats.find(line.as_bytes(), &mut found).is_some() {
                write_shape(Kind::Text, line.as_bytes(), &found, &mut written);
                let shape = String::from_utf8_lossy(&written).replace('\u{fffd}', "_");
                shapes.push(shape.replace(|c: char| c.is_control(), ""));
            }
        }
        shapes.sort();
        shapes.dedup();
        Some(shapes)
    }

    fn pick(row: usize, salt: usize, from: &[&'static str]) -> &'static str {
        from[xxh3_64(&(row * 100 + salt).to_le_bytes()) as usize % from.len()]
    }

    const WORDS: [&str; 7] = ["cart", "search", "mail", "fares", "db", "accounts", "web"];

    #[test]
    fn words_and_padding_that_vary_become_slots() {
        let word = |row: usize, salt: usize| pick(row, salt, &WORDS);
        let cases: [(&dyn Fn(usize) -> String, &[&str]); 5] = [
            (&|row| format!("{row} sent to [{}] in time", word(row, 0)), &["_ sent to [_] in time"]),
            (&|row| format!("{row} {:12} : done", word(row, 0)), &["_ _ _: done"]),
            (&|row| format!("bad user {}{} at {row}", word(row, 0), pick(row, 1, &["", "7"])), &["bad user _ at _"]),
            (&|row| format!("{row} is {}=1", pick(row, 0, &["a", "b"])), &["_ is a=_", "_ is b=_"]),
            (
                &|row| match pick(row, 0, &["in", "for"]) {
                    "in" => format!("{} done in {row} ms", word(row, 1)),
                    _ => format!("{} done for user {row}", word(row, 1)),
                },
                &["_ done for user _", "_ done in _ ms"],
            ),
        ];
        for (line, expect) in cases {
            assert_eq!(shapes(line).unwrap(), expect);
        }
    }

    #[test]
    fn prose_has_no_formats() {
        let words = |row: usize, count: usize| (0..count).map(|at| pick(row, at, &WORDS)).collect::<Vec<_>>().join(" ");
        assert_eq!(shapes(|row| format!("{row} {}", words(row, 9))), None, "most words vary");
        assert_eq!(shapes(|row| format!("{row} done{}", ", again".repeat(row % 59))), None, "many layouts");
        assert_eq!(shapes(|row| format!("{row}{}", " x".repeat(TOKENS_MAX))), None, "too long");
        assert_eq!(shapes(|row| format!("a={row} b=2")), None, "no plain text");
    }
}
