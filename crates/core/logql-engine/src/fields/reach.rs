//! The slots of a shape that a match of a line filter or a `regexp` can reach.
//!
//! Every match of `" 5\d\d ` has the literal `" 5`, with only digits and spaces after it. So it lies between an
//! occurrence of that literal and the next other byte in the text of the shape. In an access log, that leaves out the
//! URL, the referrer and the user agent, whose columns are the costly ones.

use std::{borrow::Cow, cmp::Reverse};

use memchr::memmem::{self, Finder};
use regex_syntax::hir::{Class, Hir, HirKind};
use skald_go_compat::regex_dialect::tree;
use skald_logql::{
    ip::IpMatcher,
    required::regex_condition,
    syntax::{
        ast::{LineFilter, LineFilterOp, LineFilterText},
        pattern::{PatternToken, tokens},
    },
};
use skald_model::{ExampleLine, LineCondition, LineShape};

/// Limits on the work per shape and page.
const MATCHES_MAX: usize = 16;
const ANCHORS_MAX: usize = 3;
const LITERALS_MAX: usize = 16;
/// Shorter literals occur in most lines.
const WORD_BYTES_MIN: usize = 4;

/// For each byte, whether it may occur.
type Alphabet = [bool; 256];

/// The line filters of a query, or one regular expression.
#[derive(Debug)]
pub(super) struct Reach(Vec<Matches>);

/// The parts of a line that decide one test, or one of its alternatives.
#[derive(Debug)]
enum Matches {
    /// The slots that a match can reach from every one of its anchors.
    Around(Vec<Anchor>),
    /// The occurrences of the literals of a `|>` pattern, and whether the gaps between them are empty.
    Literals(Vec<Vec<u8>>),
}

/// A literal that every match has, and the bytes on either side of it.
#[derive(Debug)]
struct Anchor {
    /// Lowercase if the anchor ignores case.
    finder: Finder<'static>,
    ignores_case: bool,
    /// `None` if the expression begins with the literal.
    before: Option<Alphabet>,
    /// `None` if it ends with it.
    after: Option<Alphabet>,
}

impl Reach {
    /// Returns `None` if a filter has no anchor.
    pub(super) fn of<'f>(filters: impl IntoIterator<Item = &'f LineFilter>) -> Option<Self> {
        let mut all = Vec::new();
        for filter in filters {
            for text in &filter.alternatives {
                all.extend(Matches::of_alternative(filter.op, text)?);
                if all.len() > MATCHES_MAX {
                    return None;
                }
            }
        }
        Some(Self(all))
    }

    /// Returns `None` if the expression has no anchor.
    pub(super) fn of_expression(tree: &Hir) -> Option<Self> {
        Some(Self(vec![Matches::of_expression(tree)?]))
    }

    /// Returns whether every match has a literal that is long enough to be rare.
    pub(super) fn has_words(&self) -> bool {
        self.0.iter().any(|matches| match matches {
            Matches::Around(anchors) => anchors.iter().any(|anchor| anchor.literal().len() >= WORD_BYTES_MIN),
            Matches::Literals(_) => false,
        })
    }

    /// Returns the ascending slots that can affect a match in a line of `shape`.
    pub(super) fn slots(&self, shape: &dyn LineShape) -> Vec<usize> {
        let line = shape.example();
        let mut slots = Vec::new();
        for matches in &self.0 {
            match matches {
                Matches::Around(anchors) => {
                    let mut reached: Vec<usize> = (0..line.values.len()).collect();
                    for anchor in anchors {
                        if !reached.is_empty() {
                            let is_reached = anchor.reached(shape, line);
                            reached.retain(|&at| is_reached[at]);
                        }
                    }
                    slots.extend(reached.into_iter().map(|at| line.values[at].slot));
                }
                Matches::Literals(literals) => {
                    skald_job::spend(literals.len() * line.text.len());
                    slots.extend(literals.iter().flat_map(|literal| shape.slots_touching(literal, false)));
                    slots.extend(line.values.iter().map(|value| value.slot).filter(|&slot| shape.may_be_empty(slot)));
                }
            }
        }
        slots.sort_unstable();
        slots.dedup();
        slots
    }
}

impl Anchor {
    /// Creates an anchor that may be anywhere in a match of bytes from `alphabet`. Without one, it is the whole match.
    fn within(literal: &[u8], ignores_case: bool, mut alphabet: Option<Alphabet>) -> Self {
        let mut literal = literal.to_vec();
        if ignores_case {
            literal.make_ascii_lowercase();
        }
        if ignores_case && let Some(alphabet) = alphabet.as_mut() {
            for letter in b'a'..=b'z' {
                alphabet[usize::from(letter)] |= alphabet[usize::from(letter.to_ascii_uppercase())];
            }
        }
        Self { finder: Finder::new(&literal).into_owned(), ignores_case, before: alphabet, after: alphabet }
    }

    fn literal(&self) -> &[u8] {
        self.finder.needle()
    }

    /// Returns for each value of `line` whether a match can reach it.
    fn reached(&self, shape: &dyn LineShape, line: &ExampleLine) -> Vec<bool> {
        skald_job::spend(line.text.len());
        let touching = shape.slots_touching(self.literal(), self.ignores_case);
        let is_touched: Vec<bool> =
            line.values.iter().map(|value| touching.binary_search(&value.slot).is_ok()).collect();
        // All values of a shape are touched if its text has other letters that fold to ASCII.
        let mut line = Cow::Borrowed(line);
        if self.ignores_case && (self.before.is_some() || self.after.is_some()) {
            line.to_mut().text.make_ascii_lowercase();
        }
        let line = &*line;
        let forward = self.after.as_ref().map(|after| self.forward(after, line, &is_touched));
        let backward = self.before.as_ref().map(|before| self.backward(before, line, &is_touched));
        let mut is_reached = is_touched;
        for side in forward.into_iter().chain(backward) {
            is_reached.iter_mut().zip(side).for_each(|(is_reached, from_side)| *is_reached |= from_side);
        }
        is_reached
    }

    fn forward(&self, alphabet: &Alphabet, line: &ExampleLine, is_touched: &[bool]) -> Vec<bool> {
        let mut is_reached = is_touched.to_vec();
        for at in 0..is_reached.len() {
            let text = text_before(line, at);
            // A literal that touches a value may go on into the text next to it.
            let skipped = if at > 0 && is_touched[at - 1] { self.literal().len() - 1 } else { 0 };
            let is_crossed = at > 0 && is_reached[at - 1] && includes(alphabet, text.iter().skip(skipped));
            let last = self.finder.find(text).and_then(|_| memmem::rfind(text, self.literal()));
            let is_near = last.is_some_and(|start| includes(alphabet, text[start + self.literal().len()..].iter()));
            is_reached[at] |= is_crossed || is_near;
        }
        is_reached
    }

    fn backward(&self, alphabet: &Alphabet, line: &ExampleLine, is_touched: &[bool]) -> Vec<bool> {
        let mut is_reached = is_touched.to_vec();
        for at in (0..is_reached.len()).rev() {
            let text = text_before(line, at + 1);
            let skipped = if is_touched.get(at + 1) == Some(&true) { self.literal().len() - 1 } else { 0 };
            let is_crossed =
                is_reached.get(at + 1) == Some(&true) && includes(alphabet, text.iter().rev().skip(skipped));
            let is_near = self.finder.find(text).is_some_and(|start| includes(alphabet, text[..start].iter().rev()));
            is_reached[at] |= is_crossed || is_near;
        }
        is_reached
    }
}

/// Returns the text before value `at`, or after the last value.
fn text_before(line: &ExampleLine, at: usize) -> &[u8] {
    let start = at.checked_sub(1).map_or(0, |previous| line.values[previous].varying.end);
    &line.text[start..line.values.get(at).map_or(line.text.len(), |value| value.varying.start)]
}

fn includes<'t>(alphabet: &Alphabet, mut text: impl Iterator<Item = &'t u8>) -> bool {
    text.all(|&byte| alphabet[usize::from(byte)])
}

impl Matches {
    fn of_alternative(op: LineFilterOp, text: &LineFilterText) -> Option<Vec<Self>> {
        let only = match (text, op) {
            (LineFilterText::Text(text), LineFilterOp::Contains | LineFilterOp::NotContains) => {
                Self::of_expression(&Hir::literal(text.as_bytes()))?
            }
            (LineFilterText::Text(text), LineFilterOp::Regex | LineFilterOp::NotRegex) => return Self::of_regex(text),
            (LineFilterText::Text(text), LineFilterOp::Pattern | LineFilterOp::NotPattern) => Self::of_pattern(text)?,
            (LineFilterText::Ip(pattern), _) => {
                let ip = IpMatcher::compile(pattern).ok()?;
                let alphabet = std::array::from_fn(|byte| ip.is_in_word(byte as u8));
                Self::Around(vec![Anchor::within(ip.literal().as_bytes(), false, Some(alphabet))])
            }
        };
        Some(vec![only])
    }

    fn of_pattern(text: &str) -> Option<Self> {
        let literals = tokens(text).ok()?.into_iter().filter_map(|token| match token {
            PatternToken::Literal(literal) => Some(literal),
            PatternToken::Capture(_) => None,
        });
        let literals: Vec<Vec<u8>> = literals.collect();
        (literals.len() <= LITERALS_MAX).then_some(Self::Literals(literals))
    }

    /// An expression such as `(?i)\b(error|fatal)\b` has no literal of its own, but each match has one of a few.
    fn of_regex(text: &str) -> Option<Vec<Self>> {
        let tree = tree(text)?;
        if let Some(matches) = Self::of_expression(&tree) {
            return Some(vec![matches]);
        }
        let alphabet = alphabet(&[&tree]);
        let condition = regex_condition(text);
        let around = |(literal, ignores_case)| Self::Around(vec![Anchor::within(literal, ignores_case, alphabet)]);
        Some(alternatives(&condition)?.into_iter().map(around).collect())
    }

    fn of_expression(tree: &Hir) -> Option<Self> {
        let mut parts = Vec::new();
        add_in_sequence(tree, &mut parts);
        let literals = parts.iter().enumerate().filter_map(|(at, part)| match part.kind() {
            HirKind::Literal(literal) => Some((at, &literal.0)),
            _ => None,
        });
        // Long literals touch the fewest values, and letters fewer than punctuation.
        let mut literals: Vec<_> = literals.collect();
        literals.sort_by_key(|(_, literal)| Reverse((literal.len(), literal.iter().any(u8::is_ascii_alphabetic))));
        let anchors = literals.into_iter().take(ANCHORS_MAX).map(|(at, literal)| Anchor {
            finder: Finder::new(literal).into_owned(),
            ignores_case: false,
            before: alphabet(&parts[..at]),
            after: alphabet(&parts[at + 1..]),
        });
        let anchors: Vec<Anchor> = anchors.collect();
        (!anchors.is_empty()).then_some(Self::Around(anchors))
    }
}

/// Returns literals of which every text that meets `condition` has one, each with whether it ignores case.
fn alternatives(condition: &LineCondition) -> Option<Vec<(&[u8], bool)>> {
    match condition {
        LineCondition::Always => None,
        LineCondition::Literal { bytes, case_insensitive } => Some(vec![(&bytes[..], *case_insensitive)]),
        LineCondition::Any(parts) => Some(parts.iter().map(alternatives).collect::<Option<Vec<_>>>()?.concat()),
        LineCondition::All(parts) => {
            parts.iter().filter_map(alternatives).max_by_key(|part| part.iter().map(|(literal, _)| literal.len()).min())
        }
    }
}

/// Adds the parts of `tree` that every match passes through, in their order.
fn add_in_sequence<'t>(tree: &'t Hir, parts: &mut Vec<&'t Hir>) {
    match tree.kind() {
        HirKind::Concat(subs) => subs.iter().for_each(|sub| add_in_sequence(sub, parts)),
        HirKind::Capture(group) => add_in_sequence(&group.sub, parts),
        _ => parts.push(tree),
    }
}

/// Returns the bytes that `parts` may match, or `None` without parts. All bytes beyond ASCII are included.
fn alphabet(parts: &[&Hir]) -> Option<Alphabet> {
    let mut alphabet: Alphabet = std::array::from_fn(|byte| byte > 0x7f);
    let mut pending: Vec<&Hir> = parts.to_vec();
    while let Some(part) = pending.pop() {
        match part.kind() {
            HirKind::Literal(literal) => literal.0.iter().for_each(|&byte| alphabet[usize::from(byte)] = true),
            HirKind::Class(Class::Unicode(class)) => {
                for range in class.iter().take_while(|range| range.start().is_ascii()) {
                    alphabet[range.start() as usize..=(range.end() as usize).min(0x7f)].fill(true);
                }
            }
            HirKind::Class(Class::Bytes(_)) => alphabet.fill(true),
            other => pending.extend(other.subs()),
        }
    }
    (!parts.is_empty()).then_some(alphabet)
}
