//! The files of CRI and Docker, which wrap each line of a program. The parts of a long line and the lines of a stack trace
//! are joined within the first one's wrapper.

use std::{borrow::Cow, io::Read, ops::Range};

use anyhow::Result;
use skald_model::json::{self, Dialect};

use crate::{
    lines::{Chunks, Lines, without_ending},
    traces::{JOINED_BYTES_MAX, continues_trace},
};

const DOCKER_START: &[u8] = br#"{"log":""#;

/// A line in its wrapper.
struct Wrapped {
    line: Vec<u8>,
    /// The program's text in `line`. Docker's is escaped, and includes its line break.
    content: Range<usize>,
    is_docker: bool,
    is_stderr: bool,
    is_partial: bool,
}

impl Wrapped {
    fn parse(line: &[u8]) -> Option<Self> {
        if line.starts_with(DOCKER_START) { Self::of_docker(line) } else { Self::of_cri(line) }
    }

    /// `{"log":"text\n","stream":"stdout","time":"…"}`
    fn of_docker(line: &[u8]) -> Option<Self> {
        let content = DOCKER_START.len()..json::string_end(line, DOCKER_START.len())?.quote;
        let is_stderr = line[content.end..].strip_prefix(br#"","stream":"std"#)?.starts_with(b"err");
        let is_partial = !line[content.clone()].ends_with(br"\n");
        Some(Self { line: line.to_vec(), content, is_docker: true, is_stderr, is_partial })
    }

    /// `2026-01-31T10:00:00.123456789Z stdout F text`
    fn of_cri(line: &[u8]) -> Option<Self> {
        let mut parts = line.splitn(4, |byte| *byte == b' ');
        let ([b'0'..=b'9', ..], stream @ (b"stdout" | b"stderr"), tag @ (b"F" | b"P"), text) =
            (parts.next()?, parts.next()?, parts.next()?, parts.next()?)
        else {
            return None;
        };
        let content = line.len() - text.len()..line.len();
        Some(Self {
            line: line.to_vec(),
            content,
            is_docker: false,
            is_stderr: stream == b"stderr",
            is_partial: tag == b"P",
        })
    }

    /// The program's text up to `bytes_max`, without escapes.
    fn text(&self, bytes_max: usize) -> Cow<'_, str> {
        let content = &self.line[self.content.clone()][..self.content.len().min(bytes_max)];
        if !self.is_docker {
            return String::from_utf8_lossy(content);
        }
        let mut text = Vec::new();
        // The text before an invalid escape is enough to judge by.
        let _ = json::unescape(content, Dialect::STANDARD, &mut text);
        String::from_utf8_lossy(without_ending(&text)).into_owned().into()
    }

    fn is_continued_by(&self, next: &Self) -> bool {
        let fits = self.is_docker == next.is_docker && self.line.len() + next.content.len() < JOINED_BYTES_MAX;
        fits && (self.is_partial || continues_trace(&self.text(2), &next.text(usize::MAX)))
    }

    fn append(&mut self, next: &Self) {
        let separator: &[u8] = if self.is_partial || self.is_docker { b"" } else { b"\n" };
        let added = [separator, &next.line[next.content.clone()]].concat();
        let end = self.content.end;
        self.content.end += added.len();
        self.line.splice(end..end, added);
        self.is_partial = next.is_partial;
        if !self.is_docker {
            self.line[self.content.start - "F ".len()] = if self.is_partial { b'P' } else { b'F' };
        }
    }
}

/// Returns whether `text` begins with a wrapped line.
pub(super) fn is_wrapped(text: &[u8]) -> bool {
    Wrapped::parse(text).is_some()
}

pub(super) fn split(text: impl Read, is_pipe: bool, out: &mut Chunks<'_>) -> Result<()> {
    let mut open = [None, None];
    let outcome = join(Lines::new(text), is_pipe, &mut open, out);
    open.into_iter().flatten().try_for_each(|record| out.add(record.line))?;
    outcome
}

/// `open` has the last record of stdout and of stderr, whose lines may alternate.
fn join(
    mut lines: Lines<impl Read>,
    is_pipe: bool,
    open: &mut [Option<Wrapped>; 2],
    out: &mut Chunks<'_>,
) -> Result<()> {
    while let Some(line) = lines.next(out)? {
        let Some(next) = Wrapped::parse(without_ending(&line)) else {
            out.add(line)?;
            continue;
        };
        match &mut open[usize::from(next.is_stderr)] {
            Some(record) if record.is_continued_by(&next) => record.append(&next),
            Some(record) => out.add(std::mem::replace(record, next).line)?,
            none => *none = Some(next),
        }
        if is_pipe && lines.may_wait() {
            let mut complete = open.iter_mut().filter_map(|record| record.take_if(|record| !record.is_partial));
            complete.try_for_each(|record| out.add(record.line))?;
        }
    }
    Ok(())
}
