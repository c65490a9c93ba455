//! Cuts a stream at octet counts and terminators, and at headers if the sender writes neither.

use memchr::memchr2;

use super::{
    boundary::{self, Headers},
    raw::RawMessage,
};

/// Limit on the digits of an octet count. A longer number is the start of an ordinary line.
const COUNT_DIGITS_MAX: usize = 8;

/// Length of the longest terminator, CRLF. It does not count towards the length of a message.
const TERMINATOR_BYTES_MAX: usize = 2;

/// The end of a truncated line is searched again, because it may hold half of a priority and timestamp.
const OVERLAP_BYTES: usize = 64;

/// A message, or one of its lines.
pub(super) struct Line {
    pub(super) raw: RawMessage,
    /// Line breaks since the previous line, or 0 if a NUL or an octet count lies between them.
    pub(super) breaks_before: usize,
    pub(super) ends_with_break: bool,
}

/// For how long the pending bytes have waited for more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    None,
    Short,
    Long,
    Closed { is_broken: bool },
}

/// Whether the sender ends its messages with terminators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Terminators {
    Unknown,
    Used,
    Unused,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// At the start of a line.
    Start,
    /// In a message of `len` bytes.
    Counted { len: usize },
    /// In a truncated message, of which `len` bytes remain.
    SkipCounted { len: usize },
    /// In a line whose first `searched` bytes have no terminator. The rest of a truncated line `is_skipped`.
    Uncounted { searched: usize, is_skipped: bool },
}

#[derive(Debug)]
pub(super) struct Splitter {
    bytes_max: usize,
    buffer: Vec<u8>,
    /// Number of bytes at the start of `buffer` that are already processed.
    consumed: usize,
    state: State,
    /// Whether the previous message had an octet count.
    was_counted: bool,
    terminators: Terminators,
    wait: Wait,
    /// [`Line::breaks_before`] of the next line.
    breaks: usize,
}

impl Splitter {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            buffer: Vec::new(),
            consumed: 0,
            state: State::Start,
            was_counted: false,
            terminators: Terminators::Unknown,
            wait: Wait::None,
            breaks: 0,
        }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..std::mem::take(&mut self.consumed));
        self.buffer.extend_from_slice(bytes);
        self.wait = Wait::None;
    }

    pub(super) fn set_wait(&mut self, wait: Wait) {
        self.wait = wait;
    }

    pub(super) fn pending(&self) -> &[u8] {
        &self.buffer[self.consumed..]
    }

    pub(super) fn compact(&mut self, keep: usize) {
        self.buffer.drain(..std::mem::take(&mut self.consumed));
        self.buffer.shrink_to(keep);
    }

    /// Returns the next line, or `None` if more bytes or a longer wait are needed.
    pub(super) fn next_line(&mut self) -> Option<Line> {
        while !self.pending().is_empty() {
            // Each step returns `None` if it cannot advance.
            let line = match self.state {
                State::Start => self.start().map(|()| None)?,
                State::Counted { len } => self.counted(len)?,
                State::SkipCounted { len } => {
                    self.skip_counted(len);
                    None
                }
                State::Uncounted { searched, is_skipped } => {
                    let line = self.uncounted(searched, is_skipped)?;
                    if is_skipped { None } else { line }
                }
            };
            if line.is_some() {
                return line;
            }
        }
        None
    }

    fn start(&mut self) -> Option<()> {
        let pending = &self.buffer[self.consumed..];
        if matches!(pending[0], b'\n' | b'\r' | 0) {
            self.breaks = match pending[0] {
                0 => 0,
                b'\n' if self.breaks > 0 => self.breaks + 1,
                _ => self.breaks,
            };
            self.consumed += 1;
            return Some(());
        }
        if self.terminators == Terminators::Unknown && self.breaks > 0 && pending[0] == b'<' {
            self.terminators = Terminators::Used;
        }
        let count = match octet_count(pending, self.was_counted) {
            None if matches!(self.wait, Wait::Closed { .. }) => None,
            count => count?,
        };
        self.was_counted = count.is_some();
        self.state = State::Uncounted { searched: 0, is_skipped: false };
        if let Some((len, rest)) = count {
            self.consumed += pending.len() - rest.len();
            self.state = State::Counted { len };
            self.breaks = 0;
        }
        Some(())
    }

    fn counted(&mut self, len: usize) -> Option<Option<Line>> {
        let wanted = len.min(self.window_max());
        let present = wanted.min(self.pending().len());
        if present < wanted && !matches!(self.wait, Wait::Closed { .. }) {
            return None;
        }
        let line = self.line(present, present == len);
        self.skip_counted(len);
        Some(line)
    }

    fn skip_counted(&mut self, len: usize) {
        let skipped = len.min(self.pending().len());
        self.consumed += skipped;
        self.state = if skipped == len { State::Start } else { State::SkipCounted { len: len - skipped } };
    }

    fn uncounted(&mut self, searched: usize, is_skipped: bool) -> Option<Option<Line>> {
        let window = self.pending().len().min(self.window_max());
        let terminator = memchr2(b'\n', 0, &self.pending()[searched..window]).map(|at| searched + at);
        let len = terminator.unwrap_or(window);
        let is_too_long = len == self.window_max();
        self.state = State::Uncounted { searched: len, is_skipped };
        if terminator.is_none() && !is_too_long && self.wait == Wait::None {
            return None;
        }
        if let Some(headers) = self.headers(terminator.is_some(), is_too_long)
            && let Some(next) = boundary::find(&self.pending()[..len], headers)
        {
            let line = self.line(next, true);
            if headers == Headers::Any {
                self.terminators = Terminators::Unused;
            }
            self.consumed += next;
            self.state = State::Uncounted { searched: len - next, is_skipped: false };
            return Some(line);
        }
        if terminator.is_some() {
            return Some(self.terminated(len));
        }
        if is_too_long {
            let line = self.line(len, false);
            let overlap = OVERLAP_BYTES.min(len / 2);
            self.consumed += len - overlap;
            self.state = State::Uncounted { searched: overlap, is_skipped: true };
            return Some(line);
        }
        let line = match self.wait {
            // Many senders omit the last terminator.
            Wait::Closed { is_broken } => self.line(len, !is_broken),
            Wait::Long if self.terminators != Terminators::Used => self.line(len, true),
            _ => return None,
        };
        self.consumed += len;
        self.state = State::Start;
        Some(line)
    }

    /// Returns the headers at which the pending line is split.
    fn headers(&self, is_terminated: bool, is_too_long: bool) -> Option<Headers> {
        match (self.terminators, is_terminated) {
            (Terminators::Unused, _) | (Terminators::Unknown, false) => Some(Headers::Any),
            (Terminators::Unknown, true) => Some(Headers::OwnOriginWithTime),
            (Terminators::Used, true) => None,
            // The line break that passed for a terminator may have been text. Without a split, messages would be lost.
            (Terminators::Used, false) if self.wait == Wait::Long => Some(Headers::Any),
            (Terminators::Used, false) => (is_too_long || self.wait != Wait::Short).then_some(Headers::OwnOrigin),
        }
    }

    fn terminated(&mut self, len: usize) -> Option<Line> {
        let ends_with_break = self.pending()[len] == b'\n';
        if !ends_with_break {
            self.terminators = Terminators::Used;
        }
        let line = self.line(len, true);
        self.breaks = ends_with_break.into();
        self.consumed += len + 1;
        self.state = State::Start;
        line.map(|line| Line { ends_with_break, ..line })
    }

    fn line(&mut self, len: usize, is_complete: bool) -> Option<Line> {
        let raw = RawMessage::new(&self.pending()[..len], is_complete, self.bytes_max)?;
        Some(Line { raw, breaks_before: std::mem::take(&mut self.breaks), ends_with_break: false })
    }

    fn window_max(&self) -> usize {
        self.bytes_max + TERMINATOR_BYTES_MAX
    }
}

/// Parses an octet count, and returns it with the remaining bytes. The outer `None` means that more bytes are needed
/// to decide.
///
/// A line without a priority may also start with a number. So a count must be followed by the start of a priority,
/// unless it is `expected`.
pub(super) fn octet_count(input: &[u8], expected: bool) -> Option<Option<(usize, &[u8])>> {
    let digits = input.iter().take(COUNT_DIGITS_MAX).take_while(|byte| byte.is_ascii_digit()).count();
    let (number, rest) = input.split_at(digits);
    let is_count = matches!(number, [b'1'..=b'9', ..])
        && *rest.first()? == b' '
        && (expected || *rest.get(1)? == b'<' && rest.get(2)?.is_ascii_digit());
    Some(is_count.then(|| (number.iter().fold(0, |len, digit| len * 10 + usize::from(digit - b'0')), &rest[1..])))
}
