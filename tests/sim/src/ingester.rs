//! A model of an ingester: its rows and its log. `flush` drives it through the protocol.
//!
//! Its memory and frozen memtable survive a crash, as they do through the real ingester's WAL. Futures in progress do
//! not. The real lifecycler maintains its ring record (see `member`).

use std::rc::Rc;

use bytes::Bytes;
use skald_gossip::Lifecycler;
use skald_model::{CommitVector, LogPosition, Writer};
use skald_segment::Directory;

use crate::rows::{self, Row};

/// Lifecycle phase of an ingester.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Down or stalled.
    Silent,
    /// Replaying its WAL, not yet serving.
    Starting,
    /// Serves pushes and reads.
    Serving,
    /// Serves reads until everything is flushed.
    Leaving,
}

pub(crate) struct Ingester {
    pub(crate) number: usize,
    incarnation: u32,
    pub(crate) writer: Writer,
    pub(crate) registered: bool,
    next_seq: u64,
    memory: Vec<Row>,
    pub(crate) frozen: Option<Frozen>,
    need: CommitVector,
    pub(crate) flushing: bool,
    pub(crate) phase: Phase,
    /// Temporarily exempt from faults.
    pub(crate) steady: bool,
    pub(crate) lifecycler: Option<Rc<Lifecycler>>,
    /// Number of crashes. Work that began before a crash must not continue after it.
    pub(crate) crashes: u32,
}

/// A frozen memtable. The same bytes are retried until the outcome is known.
#[derive(Clone)]
pub(crate) struct Frozen {
    pub(crate) position: LogPosition,
    pub(crate) flush_id: u128,
    pub(crate) rows: Vec<Row>,
    pub(crate) body: Bytes,
    pub(crate) directory: Directory,
}

impl Ingester {
    pub(crate) fn new(number: usize) -> Self {
        Self {
            number,
            incarnation: 0,
            writer: rows::writer(number, 0),
            registered: false,
            next_seq: 1,
            memory: Vec::new(),
            frozen: None,
            need: CommitVector::new(),
            flushing: false,
            phase: Phase::Silent,
            steady: false,
            lifecycler: None,
            crashes: 0,
        }
    }

    /// Whether a fault may be injected.
    pub(crate) fn may_fail(&self) -> bool {
        self.phase == Phase::Serving && !self.steady
    }

    /// Accepts a pushed row if it is serving, and returns whether it did.
    pub(crate) fn take(&mut self, row: Row) -> bool {
        let takes = self.phase == Phase::Serving;
        if takes {
            self.memory.push(row);
        }
        takes
    }

    /// A consistent snapshot of rows and log positions for a query, or `None` if it does not respond.
    pub(crate) fn snapshot(&self) -> Option<(Vec<Row>, CommitVector)> {
        matches!(self.phase, Phase::Serving | Phase::Leaving).then(|| {
            let frozen = self.frozen.iter().flat_map(|frozen| &frozen.rows);
            (self.memory.iter().chain(frozen).copied().collect(), self.need.clone())
        })
    }

    pub(crate) fn holds_nothing(&self) -> bool {
        self.memory.is_empty() && self.frozen.is_none()
    }

    /// Sets the arrival time of its oldest unflushed row for the next heartbeat.
    pub(crate) fn report_flushed(&self, now_ms: u64) {
        let unflushed = self.memory.iter().chain(self.frozen.iter().flat_map(|frozen| &frozen.rows));
        let oldest_ms = unflushed.map(|row| row.arrival / 1_000_000).min();
        if let Some(lifecycler) = &self.lifecycler {
            lifecycler.set_flushed(oldest_ms.unwrap_or(now_ms));
        }
    }

    /// Sequence number of the newest object in its log.
    pub(crate) fn committed(&self) -> u64 {
        self.next_seq - 1
    }

    /// Stops it immediately. Other instances notice only its silence.
    pub(crate) fn crash(&mut self) {
        self.phase = Phase::Silent;
        self.lifecycler = None;
        self.flushing = false;
        self.crashes += 1;
    }

    /// Switches to an empty disk: loses the unflushed rows and takes a new writer id.
    pub(crate) fn replace_disk(&mut self) {
        self.memory.clear();
        self.frozen = None;
        self.need = CommitVector::new();
        self.begin_log();
    }

    fn begin_log(&mut self) {
        self.incarnation += 1;
        self.writer = rows::writer(self.number, self.incarnation);
        self.registered = false;
        self.next_seq = 1;
    }

    /// W1: freezes the memtable, which fixes its log position and bytes.
    pub(crate) fn freeze(&mut self, flush_id: u128) {
        if self.frozen.is_none() && !self.memory.is_empty() {
            let rows = std::mem::take(&mut self.memory);
            self.frozen = Some(self.frozen_at_watermark(rows, flush_id));
        }
    }

    fn frozen_at_watermark(&self, rows: Vec<Row>, flush_id: u128) -> Frozen {
        let position = LogPosition { writer: self.writer.clone(), seq: self.next_seq };
        let (body, directory) = rows::flushed_object(&rows, position.clone(), flush_id);
        Frozen { position, flush_id, rows, body, directory }
    }

    /// W4: drops the frozen memtable, whose rows are now committed to the catalog.
    pub(crate) fn commit(&mut self) -> Option<Frozen> {
        let frozen = self.frozen.take()?;
        self.need.raise(&frozen.position.writer, frozen.position.seq);
        self.next_seq = frozen.position.seq + 1;
        if let Some(lifecycler) = &self.lifecycler {
            lifecycler.set_last_seq(frozen.position.seq);
        }
        Some(frozen)
    }

    /// Moves the frozen rows to a new log, because the old one was sealed.
    pub(crate) fn fenced(&mut self, flush_id: u128) {
        self.begin_log();
        let rows = self.frozen.take().map(|frozen| frozen.rows).unwrap_or_default();
        self.frozen = Some(self.frozen_at_watermark(rows, flush_id));
        if let Some(lifecycler) = &self.lifecycler {
            lifecycler.set_writer(self.writer.clone());
        }
    }
}
