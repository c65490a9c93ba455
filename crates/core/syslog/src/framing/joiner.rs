//! Joins the lines of a message, such as a stack trace, that was sent without a length.

use super::{raw::RawMessage, splitter::Line};
use crate::{message::Message, parse::parse, priority};

/// Holds the latest message until it is known to be complete.
#[derive(Debug)]
pub(super) struct Joiner {
    bytes_max: usize,
    message: Vec<u8>,
    truncated: bool,
    /// Whether further lines may belong to `message`.
    is_open: bool,
}

impl Joiner {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, message: Vec::new(), truncated: false, is_open: false }
    }

    /// Adds a line. Returns the previous message if the line is not part of it.
    pub(super) fn push(&mut self, line: Line) -> Option<RawMessage> {
        let Line { raw, breaks_before, ends_with_break } = line;
        let continues = self.is_open && breaks_before > 0 && !has_header(&raw.bytes);
        if continues && self.message.len() + breaks_before + raw.bytes.len() <= self.bytes_max {
            self.message.resize(self.message.len() + breaks_before, b'\n');
            self.message.extend_from_slice(&raw.bytes);
            self.truncated |= raw.truncated;
            self.is_open = ends_with_break;
            return None;
        }
        // The rest of a long trace gets the header again, which keeps it in the same stream.
        let header = continues.then(|| self.header()).filter(|header| header.len() + raw.bytes.len() <= self.bytes_max);
        let message = match header {
            Some(header) => [header, &raw.bytes].concat(),
            None => raw.bytes.into_vec(),
        };
        let previous = self.take();
        // A sender without priorities sends plain lines, each of which is a message.
        self.is_open = ends_with_break && priority::parse(&message).is_some();
        self.message = message;
        self.truncated = raw.truncated;
        previous
    }

    pub(super) fn take(&mut self) -> Option<RawMessage> {
        self.is_open = false;
        let bytes = std::mem::take(&mut self.message).into_boxed_slice();
        (!bytes.is_empty()).then_some(RawMessage { bytes, truncated: self.truncated })
    }

    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    pub(super) fn bytes(&self) -> usize {
        self.message.len()
    }

    fn header(&self) -> &[u8] {
        &self.message[..self.message.len() - parse(&self.message).text.len()]
    }
}

fn has_header(line: &[u8]) -> bool {
    priority::parse(line).is_some() || Message { text: &[], ..parse(line) } != Message::default()
}
