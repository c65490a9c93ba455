//! The remarks at the end of a push: one line for each kind, however many files it concerns.

use std::{collections::BTreeMap, ops::RangeInclusive};

use skald_files::{Assumption, Entry, LeftOut, Reason};

use crate::table::counted;

/// A line names this many files.
const EXAMPLES_MAX: usize = 2;
/// Files that cannot be read get a line each, up to this number.
const UNREADABLE_MAX: usize = 3;
/// Longer names are shown by their end.
const NAME_CHARACTERS_MAX: usize = 40;

/// Something to say about a file.
pub(super) struct Remark {
    /// Warnings are printed even with `--quiet`.
    is_warning: bool,
    /// The part that is the same for all files of this kind.
    kind: &'static str,
    detail: Option<String>,
    advice: Option<&'static str>,
}

impl Remark {
    /// `zone` is that of the options.
    pub(super) fn assumed(assumption: &Assumption, zone: &str) -> Self {
        const TIME: Option<&str> = Some("see --time-format and --time-field");
        let (kind, detail, advice) = match assumption {
            Assumption::Encoding(name) => ("encoding detected", Some((*name).to_owned()), Some("see --encoding")),
            Assumption::Zone => ("time zone assumed", Some(zone.to_owned()), Some("see --timezone")),
            Assumption::Year(year) => ("year assumed", Some(year.to_string()), Some("see --year")),
            Assumption::Date(date) => {
                ("date assumed", Some(date.to_string()), Some("a date in the file's name sets it"))
            }
            Assumption::Order(order) => {
                ("order of the date assumed", Some((*order).to_owned()), Some("see --time-format"))
            }
            Assumption::Position(place) => ("timestamp assumed", Some(place.clone()), TIME),
            Assumption::UnusedOption => ("--time-format or --time-field does not match", None, None),
            Assumption::UnusedTimes => {
                ("lines get the current time in place of their own", None, Some("--parse-time keeps their own"))
            }
            Assumption::NoTimes => ("no time is recognised, so lines get that of the last change", None, TIME),
            Assumption::FewTimes => {
                ("most lines have no time, and get that of a neighbour", None, Some("see --firstline"))
            }
            Assumption::IgnoredTimes => ("some timestamps do not fit the others, and are taken for text", None, None),
            Assumption::BorrowedTime(line) => {
                ("some lines have no time, and get the time of a neighbour", Some(format!("line {line}")), None)
            }
            Assumption::JoinedLine(line) => (
                "some lines are taken to continue the line before",
                Some(format!("line {line}")),
                Some("see --firstline"),
            ),
            Assumption::Rotation => {
                ("rotation assumed from the name", None, Some("a pipe cannot be checked, so push a file"))
            }
            Assumption::SideBySide => ("named as a rotation, but kept apart since the times overlap", None, None),
        };
        Self { is_warning: false, kind, detail, advice }
    }

    pub(super) fn garbled(line: u64, encoding: &str) -> Self {
        let detail = Some(format!("line {line} is not {encoding}"));
        Self { is_warning: true, kind: "invalid bytes are sent as U+FFFD", detail, advice: Some("see --encoding") }
    }

    pub(super) fn lone_returns() -> Self {
        let advice = Some(r"convert them with tr '\r' '\n'");
        Self { is_warning: true, kind: "lines that end with CR alone are sent as one", detail: None, advice }
    }

    pub(super) fn unfinished() -> Self {
        Self {
            is_warning: false,
            kind: "the last record is still being written, and left for the next push",
            detail: None,
            advice: None,
        }
    }

    /// The remark without the file and the advice.
    pub(super) fn brief(&self) -> String {
        format!("{}{}", self.kind, self.detail())
    }

    /// The remark on its own, without the file.
    pub(super) fn full(&self) -> String {
        self.brief() + &self.advice()
    }

    fn detail(&self) -> String {
        self.detail.as_ref().map(|detail| format!(" ({detail})")).unwrap_or_default()
    }

    fn advice(&self) -> String {
        self.advice.map(|advice| format!("; {advice}")).unwrap_or_default()
    }
}

/// The first entries of a file, which show whether a search by level would miss it.
#[derive(Default)]
pub(super) struct LevelSample {
    entries: usize,
    without_level: usize,
}

impl LevelSample {
    /// Fewer entries than the first number say little.
    const ENTRIES: RangeInclusive<usize> = 10..=500;

    pub(super) fn add(&mut self, entries: &[Entry]) {
        for entry in entries.iter().take(Self::ENTRIES.end() - self.entries) {
            self.entries += 1;
            // An access log has a status in place of a level.
            let lacks_level = !skald_distributor::has_level(entry.text.as_bytes()) && !entry.text.contains(" HTTP/");
            self.without_level += usize::from(lacks_level);
        }
    }

    pub(super) fn remark(self) -> Option<Remark> {
        let (kind, advice) = ("no level is recognised in most lines", Some("a search by level misses them"));
        let is_lacking = Self::ENTRIES.contains(&self.entries) && 2 * self.without_level > self.entries;
        is_lacking.then_some(Remark { is_warning: false, kind, detail: None, advice })
    }
}

#[derive(Default)]
struct Group {
    files: usize,
    examples: Vec<String>,
    advice: String,
}

impl Group {
    fn add(&mut self, example: String, examples_max: usize) {
        self.files += 1;
        if self.examples.len() < examples_max {
            self.examples.push(example);
        }
    }

    fn others(&self) -> Option<String> {
        Some(self.files - self.examples.len()).filter(|others| *others > 0).map(|others| counted(others, "more file"))
    }
}

#[derive(Default)]
pub(super) struct Summary {
    /// By whether they are warnings, and by kind.
    remarks: BTreeMap<(bool, &'static str), Group>,
    /// By whether they are failures, and by kind.
    left_out: BTreeMap<(bool, &'static str), Group>,
    /// The numbers of files that nobody will miss, by kind.
    skipped: BTreeMap<&'static str, u64>,
}

impl Summary {
    pub(super) fn add(&mut self, file: &str, remark: &Remark) {
        let group = self.remarks.entry((remark.is_warning, remark.kind)).or_default();
        group.add(shortened(file) + &remark.detail(), EXAMPLES_MAX);
        group.advice = remark.advice();
    }

    pub(super) fn leave_out(&mut self, file: &LeftOut) {
        let mut skip = |kind| *self.skipped.entry(kind).or_default() += 1;
        let (kind, examples_max) = match file.reason {
            Reason::Empty => return skip("empty"),
            Reason::Hidden => return skip("hidden"),
            Reason::Excluded => return skip("excluded"),
            Reason::NoLog(sentence) => (sentence, 1),
            Reason::HiddenMember => ("hidden", 1),
            Reason::AmbiguousDate(_) => ("date", 1),
            Reason::Unreadable(_) => ("unreadable", UNREADABLE_MAX),
        };
        self.left_out.entry((file.reason.is_failure(), kind)).or_default().add(file.to_string(), examples_max);
    }

    /// The number of logs that are not sent, or not whole.
    pub(super) fn failed_files(&self) -> usize {
        self.left_out.iter().filter(|((is_failure, _), _)| *is_failure).map(|(_, group)| group.files).sum()
    }

    /// Returns the lines, each with whether it is a warning. The most important come last.
    pub(super) fn lines(&self) -> Vec<(bool, String)> {
        let mut lines = Vec::new();
        if !self.skipped.is_empty() {
            let counts = Vec::from_iter(self.skipped.iter().map(|(kind, count)| format!("{count} {kind}")));
            lines.push((false, format!("left out: {}", counts.join(", "))));
        }
        for ((is_warning, kind), group) in &self.remarks {
            let others = group.others().map(|others| format!(" and {others}")).unwrap_or_default();
            lines.push((*is_warning, format!("{kind}: {}{others}{}", group.examples.join(", "), group.advice)));
        }
        for group in self.left_out.values() {
            lines.extend(group.examples.iter().map(|example| (true, example.clone())));
            if let Some(((_, last), others)) = lines.last_mut().zip(group.others()) {
                *last += &format!(" (and {others}: see --dry-run)");
            }
        }
        lines
    }
}

fn shortened(name: &str) -> String {
    match name.char_indices().nth_back(NAME_CHARACTERS_MAX) {
        Some((at @ 1.., _)) => format!("...{}", &name[at + name[at..].find('/').unwrap_or(0)..]),
        _ => name.to_owned(),
    }
}
