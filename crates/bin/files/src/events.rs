//! The events that a reader reports about files.

use std::{fmt, path::PathBuf};

use anyhow::Result;
use skald_model::Timestamp;

use crate::{charset::Charset, lines::Chunk, names, records::Format, times::Times};

/// A file, a pipe, or a member of an archive.
#[derive(Clone, Debug)]
pub struct LogFile {
    /// The name for messages.
    pub name: String,
    /// The absolute path without links. An archive counts as a folder.
    pub path: PathBuf,
    /// The time of its last change. A pipe has none.
    pub modified: Option<Timestamp>,
    /// True if its lines are to stay as they are: see `Reader::keeps_named_text`.
    pub is_verbatim: bool,
    pub(crate) format: Format,
    /// The decisions about its times. A pipe has none.
    pub(crate) times: Option<Box<Times>>,
    /// The path that it had before its rotation, if it had one.
    pub(crate) origin: Option<PathBuf>,
    /// True if nothing but its name says that it was rotated.
    pub(crate) has_assumed_origin: bool,
    /// True if it is an argument.
    pub is_named: bool,
    /// The length of a regular file when it was opened.
    pub(crate) length: Option<u64>,
    /// The number of archives around it.
    pub(crate) depth: usize,
}

impl LogFile {
    pub(crate) fn new(name: String, path: PathBuf, modified: Option<Timestamp>) -> Self {
        Self {
            name,
            path,
            modified,
            is_verbatim: false,
            format: Format::Lines,
            times: None,
            origin: None,
            has_assumed_origin: false,
            is_named: false,
            length: None,
            depth: 0,
        }
    }

    /// Returns the path that the file shares with its rotated predecessors.
    pub fn unrotated_path(&self) -> PathBuf {
        self.origin.as_ref().unwrap_or(&self.path).clone()
    }

    /// Returns whether its records are its lines, unlike those of a table or of a container's wrapper.
    pub fn is_plain_text(&self) -> bool {
        self.format == Format::Lines
    }

    /// Returns a name for the program that has written the file.
    pub fn service(&self) -> String {
        names::service(&self.unrotated_path())
    }
}

/// A step of a reader.
#[derive(Debug)]
pub enum Event {
    /// The records of this file follow.
    Begin(LogFile),
    /// The encoding of the current file, once it is decided. The records before it are ASCII.
    Charset(Charset),
    /// Records of the current file.
    Records(Chunk),
    /// The start of a line that is still being written to the current file.
    Unfinished(Vec<u8>),
    /// The current file has no more records.
    End,
    /// The number of bytes of the sources that are read.
    Progress(u64),
    /// A file is not read, or not to its end. The reader goes on with the next.
    LeftOut(LeftOut),
}

impl Event {
    pub(crate) fn left_out(name: &str, reason: Reason) -> Self {
        Self::LeftOut(LeftOut { name: name.to_owned(), reason })
    }
}

pub(crate) type Emit<'a> = &'a mut dyn FnMut(Event) -> Result<()>;

/// A file that is not read, or not to its end.
#[derive(Debug)]
pub struct LeftOut {
    /// The name for messages.
    pub name: String,
    /// The cause.
    pub reason: Reason,
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Reason::Unreadable(error) => write!(f, "cannot read {}: {error}", self.name),
            reason => write!(f, "{} is left out: {reason}", self.name),
        }
    }
}

/// The cause of a [`LeftOut`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It is no log, as this sentence says.
    NoLog(&'static str),
    /// It has no bytes.
    Empty,
    /// Its name in a folder begins with a dot.
    Hidden,
    /// Its name in an archive, or that of a folder there, begins with a dot.
    HiddenMember,
    /// A pattern of the user matches it.
    Excluded,
    /// Day and month cannot be told apart in this timestamp, nor in the others.
    AmbiguousDate(String),
    /// It is damaged, or cannot be opened.
    Unreadable(String),
}

impl Reason {
    /// Returns whether lines of a log are missing.
    pub fn is_failure(&self) -> bool {
        matches!(self, Self::AmbiguousDate(_) | Self::Unreadable(_))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLog(sentence) => f.write_str(sentence),
            Self::Empty => f.write_str("it is empty"),
            Self::Hidden => f.write_str("it is hidden"),
            Self::HiddenMember => f.write_str("it is hidden; unpack it and name it"),
            Self::Excluded => f.write_str("it is excluded"),
            Self::AmbiguousDate(text) => {
                let [month, day] = [["%m", "%d"], ["%d", "%m"]].map(|order| strptime(text, order));
                write!(f, "{text} is ambiguous; choose --time-format '{month}' or '{day}'")
            }
            Self::Unreadable(error) => f.write_str(error),
        }
    }
}

/// Returns the format of a timestamp of numbers, whose date begins in `order`.
fn strptime(text: &str, order: [&str; 2]) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let (mut date, mut clock) = ([order[0], order[1], "%y"].into_iter(), ["%H", "%M", "%S"].into_iter());
    let is_clock_first = text.trim_start_matches(is_digit).starts_with(':');
    let (mut format, mut rest) = (String::new(), text);
    while let Some(start) = rest.find(is_digit) {
        let next =
            if is_clock_first { clock.next().or_else(|| date.next()) } else { date.next().or_else(|| clock.next()) };
        let Some(directive) = next else { break };
        let after = rest[start..].trim_start_matches(is_digit);
        format.extend([&rest[..start], if rest.len() - start - after.len() == 4 { "%Y" } else { directive }]);
        rest = after;
    }
    format
}
