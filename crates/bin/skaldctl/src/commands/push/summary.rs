//! The remarks at the end of a push: one line for each kind, however many files it concerns.
//!
//! A needless remark hides the others, so each says what the user can do.

use std::collections::BTreeMap;

use skald_files::{Assumption, LeftOut, Reason, Unreadable};

use crate::table::counted;

/// A line names this many files.
const EXAMPLES_MAX: usize = 2;
/// Files that cannot be read get a line each, up to this number.
const UNREADABLE_MAX: usize = 3;
/// Longer names are shown by their end.
const NAME_CHARACTERS_MAX: usize = 40;

const UNUSED_OPTION: &str = "--time-format or --time-field does not match";

/// Something to say about a file.
pub(super) struct Remark {
    /// Warnings are printed even with `--quiet`.
    is_warning: bool,
    /// The part that is the same for all files of this kind.
    kind: &'static str,
    detail: Option<String>,
    advice: &'static str,
}

impl Remark {
    /// `zone` is that of the options.
    pub(super) fn assumed(assumption: &Assumption, zone: &str) -> Self {
        const TIME: &str = "see --time-format and --time-field";
        let (kind, detail, advice) = match assumption {
            Assumption::Encoding(name) => ("encoding detected", Some((*name).to_owned()), "see --encoding"),
            Assumption::Zone => ("time zone assumed", Some(zone.to_owned()), "see --timezone"),
            Assumption::Year(year) => ("year assumed", Some(year.to_string()), "see --year"),
            Assumption::Date(date) => ("date assumed", Some(date.to_string()), "a date in the file's name sets it"),
            Assumption::Order(order) => ("order of the date assumed", Some((*order).to_owned()), "see --time-format"),
            Assumption::Position(place) => ("timestamp assumed", Some(place.clone()), TIME),
            Assumption::UnusedOption => (UNUSED_OPTION, None, "correct it, or leave it out"),
            Assumption::UnusedTimes => {
                ("lines get the current time in place of their own", None, "--parse-time keeps their own")
            }
            Assumption::NoTimes => ("no time is recognised, so lines get the file's modification time", None, TIME),
            Assumption::FewTimes => (
                "no time is recognised in most lines, so they get that of a neighbouring line",
                None,
                "see --time-format, --time-field and --firstline",
            ),
            Assumption::IgnoredTime(place) => {
                ("some timestamps do not fit the others, and are not used", Some(place.clone()), TIME)
            }
            Assumption::JoinedLine(line) => (
                "some lines look like records, but are joined to the line before",
                Some(format!("line {line}")),
                "see --firstline",
            ),
            Assumption::Rotation => {
                ("rotation assumed from the name", None, "a pipe cannot be checked, so push a file")
            }
        };
        Self { is_warning: false, kind, detail, advice }
    }

    pub(super) fn unreadable(Unreadable { first, encoding, characters }: &Unreadable) -> Self {
        let detail = Some(format!("{first} is not {encoding}; {} in all", counted(*characters, "character")));
        let advice = "see --encoding, which also takes utf-8, or convert the lines to UTF-8";
        Self { is_warning: true, kind: "unreadable characters are replaced", detail, advice }
    }

    pub(super) fn lone_returns() -> Self {
        let advice = r"convert them with tr '\r' '\n'";
        Self { is_warning: true, kind: "lines that end with CR alone are sent as one", detail: None, advice }
    }

    pub(super) fn unfinished() -> Self {
        let kind = "the last record may still be written, and is left out";
        Self { is_warning: false, kind, detail: None, advice: "push again later" }
    }

    fn hidden() -> Self {
        Self { is_warning: false, kind: "hidden, and left out", detail: None, advice: "name one to push it" }
    }

    /// The remark without the file and the advice.
    pub(super) fn brief(&self) -> String {
        format!("{}{}", self.kind, self.detail())
    }

    /// The remark on its own, without the file.
    pub(super) fn full(&self) -> String {
        format!("{}; {}", self.brief(), self.advice)
    }

    fn detail(&self) -> String {
        self.detail.as_ref().map(|detail| format!(" ({detail})")).unwrap_or_default()
    }
}

#[derive(Default)]
struct Group {
    files: usize,
    examples: Vec<String>,
    advice: &'static str,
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
    /// The number of files that are read.
    files: usize,
}

impl Summary {
    /// Adds a file that is read.
    pub(super) fn add(&mut self, file: &str, remarks: &[Remark]) {
        self.files += 1;
        remarks.iter().for_each(|remark| self.add_remark(file, remark));
    }

    fn add_remark(&mut self, file: &str, remark: &Remark) {
        let group = self.remarks.entry((remark.is_warning, remark.kind)).or_default();
        group.add(shortened(file) + &remark.detail(), EXAMPLES_MAX);
        group.advice = remark.advice;
    }

    pub(super) fn leave_out(&mut self, file: &LeftOut) {
        let (kind, examples_max) = match file.reason {
            Reason::Empty | Reason::Excluded => return,
            Reason::Hidden => return self.add_remark(&file.name, &Remark::hidden()),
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
        for ((is_warning, kind), group) in &self.remarks {
            // The option may be meant for only some of the files.
            if *kind == UNUSED_OPTION && group.files < self.files {
                continue;
            }
            let others = group.others().map(|others| format!(" and {others}")).unwrap_or_default();
            lines.push((*is_warning, format!("{kind}: {}{others}; {}", group.examples.join(", "), group.advice)));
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
