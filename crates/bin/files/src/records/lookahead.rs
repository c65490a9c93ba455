//! A reader whose start can be read several times.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use crate::lines::LINE_BYTES_MAX;

pub(crate) struct Lookahead<'a> {
    seen: Vec<u8>,
    rest: Rest<'a>,
}

/// The input that no replay has read.
enum Rest<'a> {
    Open(Box<dyn Read + 'a>),
    /// With the error that has ended it, which is due after the bytes before it.
    Ended(Option<io::Error>),
}

impl<'a> Lookahead<'a> {
    pub(crate) fn new(input: Box<dyn Read + 'a>) -> Self {
        Self { seen: Vec::new(), rest: Rest::Open(input) }
    }

    /// Reads from the start. It ends at an error, or once it [is full](Self::is_full).
    pub(crate) fn replay(&mut self) -> impl BufRead {
        BufReader::new(Replay { text: self, at: 0 })
    }

    /// Returns whether replays have gone as far as they may.
    pub(super) fn is_full(&self) -> bool {
        self.seen.len() >= LINE_BYTES_MAX
    }

    /// Returns a reader of the whole input.
    pub(crate) fn into_reader(self) -> impl Read {
        Cursor::new(self.seen).chain(self.rest)
    }
}

struct Replay<'t, 'a> {
    text: &'t mut Lookahead<'a>,
    at: usize,
}

impl Read for Replay<'_, '_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let text = &mut *self.text;
        if self.at == text.seen.len()
            && !text.is_full()
            && let Rest::Open(input) = &mut text.rest
        {
            match input.read(out) {
                Ok(length @ 1..) => text.seen.extend_from_slice(&out[..length]),
                ended => text.rest = Rest::Ended(ended.err()),
            }
        }
        let length = (&text.seen[self.at..]).read(out)?;
        self.at += length;
        Ok(length)
    }
}

impl Read for Rest<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Open(input) => input.read(out),
            Self::Ended(error) => error.take().map_or(Ok(0), Err),
        }
    }
}
