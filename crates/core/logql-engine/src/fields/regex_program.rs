//! Compiles a regular expression without loops, other than runs of one class of characters, for ASCII lines.

use regex_syntax::hir::{Class, Hir, HirKind, Look, Repetition};

/// Maximum length of a program. No instruction jumps backwards, so this also bounds the depth of a search.
const INSTRUCTIONS_MAX: usize = 128;
const ASCII: usize = 128;

#[derive(Clone, Debug)]
pub(super) enum Instruction {
    Literal(Box<[u8]>),
    ClassRun(Box<ClassRun>),
    /// Records the position in a slot. Group `n` has the slots `2n` and `2n + 1`.
    Save(usize),
    /// Tries the next instruction, and then this one.
    Split(usize),
    Jump(usize),
    LineStart,
    LineEnd,
}

/// A repetition of one class of characters.
#[derive(Clone, Debug)]
pub(super) struct ClassRun {
    pub(super) members: [bool; ASCII],
    /// Whether the characters beyond ASCII are members, or `None` if only some are.
    pub(super) has_others: Option<bool>,
    pub(super) min: usize,
    pub(super) max: usize,
    pub(super) is_greedy: bool,
}

impl ClassRun {
    /// Returns a run of exactly one character, if `tree` matches single characters.
    fn of(tree: &Hir) -> Option<Self> {
        let members: [bool; ASCII] = match tree.kind() {
            HirKind::Class(Class::Unicode(class)) => std::array::from_fn(|byte| {
                class.iter().take(ASCII).any(|range| (range.start()..=range.end()).contains(&char::from(byte as u8)))
            }),
            HirKind::Literal(literal) if literal.0.len() == 1 => std::array::from_fn(|byte| byte as u8 == literal.0[0]),
            _ => return None,
        };
        Some(Self { members, has_others: has_others(tree), min: 1, max: 1, is_greedy: true })
    }
}

fn has_others(tree: &Hir) -> Option<bool> {
    let HirKind::Class(Class::Unicode(class)) = tree.kind() else { return Some(false) };
    let Some(last) = class.ranges().last().filter(|last| !last.end().is_ascii()) else { return Some(false) };
    (last.start() <= '\u{80}' && last.end() == char::MAX).then_some(true)
}

/// Appends the instructions for `tree`. Returns `None` if it has other constructs, or is too large.
pub(super) fn compile(tree: &Hir, program: &mut Vec<Instruction>) -> Option<()> {
    match tree.kind() {
        HirKind::Empty => {}
        HirKind::Literal(literal) => program.push(Instruction::Literal(literal.0.clone())),
        HirKind::Class(_) => program.push(Instruction::ClassRun(Box::new(ClassRun::of(tree)?))),
        HirKind::Look(Look::Start) => program.push(Instruction::LineStart),
        HirKind::Look(Look::End) => program.push(Instruction::LineEnd),
        HirKind::Look(_) => return None,
        HirKind::Repetition(repetition) => repeat(repetition, program)?,
        HirKind::Capture(capture) if capture.name.is_none() => compile(&capture.sub, program)?,
        HirKind::Capture(capture) => {
            program.push(Instruction::Save(2 * capture.index as usize));
            compile(&capture.sub, program)?;
            program.push(Instruction::Save(2 * capture.index as usize + 1));
        }
        HirKind::Concat(parts) => parts.iter().try_for_each(|part| compile(part, program))?,
        HirKind::Alternation(parts) => alternate(parts, program)?,
    }
    (program.len() <= INSTRUCTIONS_MAX).then_some(())
}

/// Returns the first instruction that does more than record a position.
fn first_test(program: &[Instruction]) -> Option<&Instruction> {
    program.iter().find(|instruction| !matches!(instruction, Instruction::Save(_)))
}

/// Returns the literal with which every match of `program` begins.
pub(super) fn prefix(program: &[Instruction]) -> Option<&[u8]> {
    match first_test(program)? {
        Instruction::Literal(literal) => Some(literal),
        _ => None,
    }
}

fn repeat(repetition: &Repetition, program: &mut Vec<Instruction>) -> Option<()> {
    let Repetition { min, max, greedy, sub } = repetition;
    if let Some(run) = ClassRun::of(sub) {
        let max = max.map_or(usize::MAX, |max| max as usize);
        program.push(Instruction::ClassRun(Box::new(ClassRun { min: *min as usize, max, is_greedy: *greedy, ..run })));
        return Some(());
    }
    // A bounded repetition of anything else is unrolled.
    let max = (*max)?;
    if !*greedy || sub.properties().minimum_len() == Some(0) {
        return None;
    }
    let mut splits = Vec::new();
    for count in 0..max {
        if count >= *min {
            splits.push(placeholder(program));
        }
        compile(sub, program)?;
    }
    let end = program.len();
    splits.into_iter().for_each(|split| program[split] = Instruction::Split(end));
    Some(())
}

fn alternate(parts: &[Hir], program: &mut Vec<Instruction>) -> Option<()> {
    let (last, others) = parts.split_last()?;
    let mut jumps = Vec::new();
    for part in others {
        let split = placeholder(program);
        compile(part, program)?;
        jumps.push(placeholder(program));
        program[split] = Instruction::Split(program.len());
    }
    compile(last, program)?;
    let end = program.len();
    jumps.into_iter().for_each(|jump| program[jump] = Instruction::Jump(end));
    Some(())
}

/// Makes room for an instruction whose target is not known yet, and returns its index.
fn placeholder(program: &mut Vec<Instruction>) -> usize {
    program.push(Instruction::Jump(usize::MAX));
    program.len() - 1
}
