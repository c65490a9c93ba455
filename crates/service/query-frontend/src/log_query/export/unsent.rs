//! The lines of an export that have been read, and wait for the client.

use std::collections::VecDeque;

use skald_logql::Budget;
use skald_logql_engine::LogEntries;
use skald_model::Timestamp;

use super::format::Format;

/// A piece of text ends with the first timestamp that fills this size, or at twice the size.
const PIECE_BYTES: usize = 512 << 10;

/// The rest of a page.
pub(super) struct Unsent {
    parts: VecDeque<LogEntries>,
    /// Number of lines of the first part that are encoded.
    encoded: usize,
    memory: Budget,
    /// The timestamp of the next line, if no line of that timestamp has been encoded.
    next_instant: Option<Timestamp>,
    may_be_evicted: bool,
}

impl Unsent {
    /// Takes `parts`, which are charged to `memory`.
    pub(super) fn new(parts: Vec<LogEntries>, memory: Budget, may_be_evicted: bool) -> Self {
        if let Some(share) = memory.share()
            && !may_be_evicted
        {
            share.settle();
        }
        Self { parts: parts.into(), encoded: 0, memory, next_instant: None, may_be_evicted }
    }

    pub(super) fn lines(&self) -> u64 {
        (self.parts.iter().map(LogEntries::len).sum::<usize>() - self.encoded) as u64
    }

    /// Takes the next lines, and returns their text. CPU-bound.
    pub(super) fn encode_piece(&mut self, format: &Format) -> Vec<u8> {
        let (mut out, mut previous) = (Vec::new(), None);
        while let Some(part) = self.parts.front() {
            while self.encoded < part.len() {
                let entry = part.get(self.encoded);
                let begins_instant = previous.replace(entry.timestamp()) != Some(entry.timestamp());
                if out.len() >= 2 * PIECE_BYTES || (begins_instant && out.len() >= PIECE_BYTES) {
                    self.next_instant = begins_instant.then_some(entry.timestamp());
                    return out;
                }
                format.write(&mut out, entry);
                self.encoded += 1;
            }
            self.parts.pop_front();
            self.encoded = 0;
        }
        out
    }

    /// Waits until the process needs the memory, and returns the timestamp from which the lines can be read again.
    /// Amid the lines of a timestamp it never returns.
    pub(super) async fn evicted(&self) -> Timestamp {
        match self.next_instant.zip(self.memory.share()) {
            Some((next, share)) if self.may_be_evicted => {
                share.ended().await;
                next
            }
            _ => std::future::pending().await,
        }
    }
}
