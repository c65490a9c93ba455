//! Finds in one pass the rows that each of many similar pipelines may select.
//!
//! Each pipeline gets a *clue*: a value or text without which no row passes it. Pipelines that look for their clues in the
//! same subject share one run of their parsers and one search. That only rules rows out, and each must still run on its own.

mod clue;

use std::{collections::HashMap, convert::Infallible};

use aho_corasick::AhoCorasick;
use skald_job::Reservation;
use skald_model::{Rows, Timestamp, case::FOLDED_TO_ASCII};

use super::{Passed, Program, runs};
use crate::{
    row::{ERROR, NameId, Names},
    stage::{Needed, read_number},
    syntax::ast::{LogExpr, Stage},
};
use clue::{Sign, Subject};

/// Fewer pipelines are faster on their own, since they can skip lines without parsing them.
const MEMBERS_MIN: usize = 4;

/// The shared first step of some pipelines, its *members*.
#[derive(Debug)]
pub struct Screen {
    program: Program,
    /// The label that holds the clues, or `None` for the line.
    label: Option<NameId>,
    index: Index,
    _memory: Reservation,
}

/// The members by their signs.
#[derive(Debug)]
struct Index {
    members: Vec<usize>,
    by_value: HashMap<Vec<u8>, Vec<usize>>,
    by_number: HashMap<u64, Vec<usize>>,
    by_error: Vec<usize>,
    /// Ignores the case of ASCII. `by_text` has the members of each of its patterns.
    texts: AhoCorasick,
    by_text: Vec<Vec<usize>>,
}

impl Screen {
    /// Returns the screens for `pipelines`, which [keep removed names](super::Pipeline::keeping_removed_names). Each of
    /// these is a member of at most one.
    pub fn all(pipelines: &[&[Stage]]) -> Vec<Self> {
        let mut families: Vec<(Subject, Vec<(usize, Vec<Sign>)>)> = Vec::new();
        for (member, clue) in clue::rarest(pipelines) {
            skald_job::spend(families.len());
            match families.iter_mut().find(|(subject, _)| *subject == clue.subject) {
                Some((_, members)) => members.push((member, clue.signs)),
                None => families.push((clue.subject, vec![(member, clue.signs)])),
            }
        }
        families.retain(|(_, members)| members.len() >= MEMBERS_MIN);
        families.into_iter().filter_map(|(subject, members)| Self::new(subject, members)).collect()
    }

    fn new(subject: Subject, members: Vec<(usize, Vec<Sign>)>) -> Option<Self> {
        /// Memory of the index for each byte of a sign.
        const GROWTH: usize = 48;
        let mut memory = Reservation::default();
        memory.resize(members.iter().flat_map(|(_, signs)| signs).map(Sign::len).sum::<usize>() * GROWTH);
        let index = Index::new(members)?;
        let mut names = Names::new();
        let label = subject.label.map(|name| names.id(&name));
        let mut needed = Needed::none();
        label.into_iter().chain((!index.by_error.is_empty()).then_some(ERROR)).for_each(|name| needed.add(name));
        let log = LogExpr { matchers: Vec::new(), stages: subject.stages };
        let mut program = Program::compile(&log, names, needed, Timestamp(0)).ok()?;
        program.keep_removed_names();
        Some(Self { program, label, index, _memory: memory })
    }

    /// The positions of its members among the pipelines.
    pub fn members(&self) -> &[usize] {
        &self.index.members
    }

    /// Calls `found` with each row of the ascending `selection` and each member that may select it. A pair may repeat at
    /// once, and rows come in any order.
    pub fn run(&mut self, rows: &Rows, selection: &[u32], mut found: impl FnMut(u32, usize)) {
        let Self { program, label, index, .. } = self;
        for run in runs(rows, selection) {
            let base = program.base_labels(rows, &run);
            for &row in run.selected.iter() {
                let mut found = |members: &[usize]| {
                    skald_job::spend(members.len());
                    members.iter().for_each(|&member| found(row, member));
                };
                let Ok(()) = program.run(rows, &base, &[row], |passed| {
                    index.look_at(&passed, *label, &mut found);
                    Ok::<(), Infallible>(())
                });
                if program.limit_error.take().is_some() {
                    found(&index.members);
                }
            }
        }
        program.end_batch();
    }
}

impl Index {
    fn new(signed: Vec<(usize, Vec<Sign>)>) -> Option<Self> {
        let members: Vec<usize> = signed.iter().map(|(member, _)| *member).collect();
        let mut by_value: HashMap<_, Vec<_>> = HashMap::new();
        let mut by_number: HashMap<_, Vec<_>> = HashMap::new();
        let mut by_text: HashMap<_, Vec<_>> = HashMap::new();
        let mut by_error = Vec::new();
        for (member, signs) in signed {
            for sign in signs {
                match sign {
                    Sign::Value(value) => by_value.entry(value).or_default().push(member),
                    Sign::Number(bits) => by_number.entry(bits).or_default().push(member),
                    Sign::Text(text) => by_text.entry(text).or_default().push(member),
                    Sign::Error => by_error.push(member),
                }
            }
        }
        if !by_text.is_empty() {
            by_text.extend(FOLDED_TO_ASCII.map(|text| (text.into(), members.clone())));
        }
        let (texts, by_text): (Vec<_>, _) = by_text.into_iter().unzip();
        let texts = AhoCorasick::builder().ascii_case_insensitive(true).build(texts).ok()?;
        Some(Self { members, by_value, by_number, by_error, texts, by_text })
    }

    fn look_at(&self, row: &Passed<'_>, label: Option<NameId>, found: &mut impl FnMut(&[usize])) {
        let Some(name) = label else { return self.search(row.line, found) };
        if row.labels.array(name).is_some() {
            return found(&self.members);
        }
        if row.labels.error().is_some() {
            found(&self.by_error);
        }
        let value = row.labels.get(row.base, name).unwrap_or_default();
        self.by_value.get(value).into_iter().for_each(|members| found(members));
        self.search(value, found);
        if !self.by_number.is_empty()
            && let Some(text) = row.labels.get_text(row.base, name)
        {
            match read_number(&text) {
                Ok(number) => self.by_number.get(&clue::bits(number)).into_iter().for_each(|members| found(members)),
                // Such a value passes every comparison, with an error.
                Err(_) => found(&self.members),
            }
        }
    }

    fn search(&self, text: &[u8], found: &mut impl FnMut(&[usize])) {
        if !self.by_text.is_empty() {
            self.texts.find_overlapping_iter(text).for_each(|hit| found(&self.by_text[hit.pattern().as_usize()]));
        }
    }
}
