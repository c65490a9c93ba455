//! Matches a regular expression against all lines of a shape at once.
//!
//! A value that differs between the lines is one symbol, of which only the possible bytes are known. `\S+` passes over
//! an address, and `"` cannot match in it. Where the bytes do not decide, the match stops and names the value.

use regex_syntax::hir::{Hir, HirKind};
use skald_model::ByteSet;

use super::regex_program::{ClassRun, Instruction, compile, prefix};

/// One character of a line, or a value of at least one.
#[derive(Clone, Copy)]
pub(super) struct Symbol {
    pub(super) chars: ByteSet,
    /// The slot, if the symbol is a value.
    pub(super) slot: Option<usize>,
    /// The position in the shape's example line.
    pub(super) offset: usize,
    /// False for a value in which no match begins.
    pub(super) may_begin_match: bool,
}

/// The reason why a match is not the same for all lines.
pub(super) enum Undecided {
    /// It depends on the value in this slot.
    Value(usize),
    TooManySteps,
}

/// An expression whose unbounded repetitions are of single characters.
#[derive(Debug)]
pub(super) struct ShapeRegex {
    program: Vec<Instruction>,
    /// For each instruction, the set of a run or the characters of a literal.
    chars: Vec<Vec<ByteSet>>,
    /// See [`first_chars`].
    first: Option<ByteSet>,
    /// The number and the name of each named group, ascending.
    pub(super) groups: Vec<(usize, String)>,
}

impl ShapeRegex {
    /// Returns `None` if the expression is too complex.
    pub(super) fn new(tree: &Hir) -> Option<Self> {
        let mut program = Vec::new();
        compile(tree, &mut program)?;
        let chars: Vec<_> = program.iter().map(chars_of).collect::<Option<_>>()?;
        let mut groups = Vec::new();
        add_groups(tree, &mut groups);
        Some(Self { first: first_chars(&program, &chars), program, chars, groups })
    }

    /// Returns the start and end of each group as indexes of symbols, or `None` if there is no match. Spends `steps`.
    pub(super) fn find(&self, symbols: &[Symbol], steps: &mut usize) -> Result<Option<Vec<usize>>, Undecided> {
        let bounds = vec![0; self.groups.last().map_or(0, |(number, _)| 2 * number + 2)];
        let mut search = Search { regex: self, symbols, steps, bounds };
        // The earliest match wins. A failure at the start of a value is a failure anywhere in it.
        let may_begin =
            |symbol: &Symbol| symbol.may_begin_match && self.first.is_none_or(|first| first.meets(symbol.chars));
        for at in (0..=symbols.len()).filter(|&at| symbols.get(at).is_none_or(may_begin)) {
            if search.run(0, at)? {
                return Ok(Some(search.bounds));
            }
        }
        Ok(None)
    }

    /// Returns the literal with which every match begins.
    pub(super) fn prefix(&self) -> Option<&[u8]> {
        prefix(&self.program)
    }
}

/// Returns the set of one ASCII character.
pub(super) fn character(byte: u8) -> Option<ByteSet> {
    byte.is_ascii().then(|| ByteSet::of(&[byte]))
}

/// Returns the characters with which a match of `program` can begin, or `None` if it may be empty.
fn first_chars(program: &[Instruction], chars: &[Vec<ByteSet>]) -> Option<ByteSet> {
    // No instruction jumps backwards, so each follows from later ones.
    let mut firsts: Vec<Option<ByteSet>> = vec![None; program.len() + 1];
    for (at, instruction) in program.iter().enumerate().rev() {
        let own = chars[at].first().copied();
        let or_next = |other: Option<ByteSet>| Some(other?.or(firsts[at + 1]?));
        firsts[at] = match instruction {
            Instruction::ClassRun(run) if run.min == 0 => or_next(own),
            Instruction::Literal(_) | Instruction::ClassRun(_) => own,
            Instruction::Split(other) => or_next(firsts[*other]),
            Instruction::Jump(target) => firsts[*target],
            Instruction::Save(_) | Instruction::LineStart | Instruction::LineEnd => firsts[at + 1],
        };
    }
    firsts[0]
}

fn chars_of(instruction: &Instruction) -> Option<Vec<ByteSet>> {
    match instruction {
        Instruction::Literal(text) => text.iter().copied().map(character).collect(),
        Instruction::ClassRun(run) => {
            let ascii = run.members.iter().rev().fold(0, |bits, &has| bits << 1 | u128::from(has));
            Some(vec![ByteSet { ascii, has_others: run.has_others? }])
        }
        _ => Some(Vec::new()),
    }
}

fn add_groups(tree: &Hir, groups: &mut Vec<(usize, String)>) {
    if let HirKind::Capture(group) = tree.kind() {
        groups.extend(group.name.as_ref().map(|name| (group.index as usize, name.to_string())));
    }
    tree.kind().subs().iter().for_each(|part| add_groups(part, groups));
}

/// A backtracking search, which tries the ways to match in the order of their priority.
struct Search<'a> {
    regex: &'a ShapeRegex,
    symbols: &'a [Symbol],
    steps: &'a mut usize,
    bounds: Vec<usize>,
}

impl Search<'_> {
    /// Returns whether the program from instruction `next` on matches at symbol `at`.
    fn run(&mut self, next: usize, at: usize) -> Result<bool, Undecided> {
        self.spend(1)?;
        let ShapeRegex { program, chars, .. } = self.regex;
        let Some((instruction, chars)) = program.get(next).zip(chars.get(next)) else { return Ok(true) };
        match instruction {
            Instruction::Literal(_) => {
                Ok(self.count(chars.iter().copied(), at)? == chars.len() && self.run(next + 1, at + chars.len())?)
            }
            Instruction::ClassRun(run) if run.max == usize::MAX && run.min <= 1 => {
                self.repeat(chars[0], run.min, run.is_greedy, next + 1, at)
            }
            Instruction::ClassRun(run) => self.repeat_counted(chars[0], run, next + 1, at),
            Instruction::Split(other) => Ok(self.run(next + 1, at)? || self.run(*other, at)?),
            Instruction::Jump(target) => self.run(*target, at),
            Instruction::LineStart => Ok(at == 0 && self.run(next + 1, at)?),
            Instruction::LineEnd => Ok(at == self.symbols.len() && self.run(next + 1, at)?),
            Instruction::Save(bound) => {
                let before = std::mem::replace(&mut self.bounds[*bound], at);
                let is_match = self.run(next + 1, at)?;
                if !is_match {
                    self.bounds[*bound] = before;
                }
                Ok(is_match)
            }
        }
    }

    /// Matches a repetition such as `\d{3}`. It cannot pass over a value, whose length is unknown.
    fn repeat_counted(&mut self, chars: ByteSet, run: &ClassRun, next: usize, at: usize) -> Result<bool, Undecided> {
        let mut counts = run.min..=self.count(std::iter::repeat_n(chars, run.max), at)?;
        while let Some(count) = if run.is_greedy { counts.next_back() } else { counts.next() } {
            if self.run(next, at + count)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns how many of the `expected` characters follow each other from symbol `at` on.
    fn count(&mut self, mut expected: impl Iterator<Item = ByteSet>, at: usize) -> Result<usize, Undecided> {
        let mut count = 0;
        while let Some(chars) = expected.next()
            && self.is_char(chars, at + count)?
        {
            count += 1;
        }
        self.spend(count)?;
        Ok(count)
    }

    /// Matches at least `min` of `chars`, which is 0 or 1, and then the program from `next` on.
    fn repeat(
        &mut self,
        chars: ByteSet,
        min: usize,
        is_greedy: bool,
        next: usize,
        at: usize,
    ) -> Result<bool, Undecided> {
        let len = self.symbols[at..].iter().take_while(|symbol| chars.includes(symbol.chars)).count();
        self.spend(len)?;
        // The repetition may go on into a value that has some of its characters.
        let beyond = self.is_char(chars, at + len);
        if is_greedy && beyond.is_err() {
            return beyond;
        }
        for turn in 0..=len {
            let count = if is_greedy { len - turn } else { turn };
            // A failure at the start of a value is a failure anywhere in it, because only its possible bytes count.
            let value = self.symbols[..at + len].get(at + count).and_then(|symbol| symbol.slot);
            if (count >= min || value.is_some()) && self.run(next, at + count)? {
                return match value {
                    Some(slot) if is_greedy || count < min => Err(Undecided::Value(slot)),
                    _ => Ok(true),
                };
            }
        }
        beyond
    }

    /// Returns whether symbol `at` is one of `chars`.
    fn is_char(&self, chars: ByteSet, at: usize) -> Result<bool, Undecided> {
        match self.symbols.get(at).filter(|symbol| chars.meets(symbol.chars)) {
            Some(Symbol { slot: Some(slot), .. }) => Err(Undecided::Value(*slot)),
            symbol => Ok(symbol.is_some()),
        }
    }

    fn spend(&mut self, steps: usize) -> Result<(), Undecided> {
        *self.steps = self.steps.checked_sub(steps).ok_or(Undecided::TooManySteps)?;
        Ok(())
    }
}
