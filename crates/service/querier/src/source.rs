//! Rows on their way to a merge: fetched by tasks, decoded by the thread that merges.
//!
//! A merge pulls from all its sources at once, so each source keeps only a few fetches
//! beside the one being read: memory is bounded by the number of sections, not by their rows.
//! The fetching tasks live in a [`Fetching`]; dropping it ends them and tells the merging thread, which
//! begins no further page: that is how a task is cancelled.

mod fetching;

#[cfg(test)]
pub(crate) use fetching::FETCHES_AHEAD;
pub(crate) use fetching::{Fetching, decode_part, next_fetch};

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use skald_model::{LineCondition, Rows};
use skald_segment::{PageRead, RowSource};
use skald_server::Workers;
use tokio::sync::mpsc::{self, error::TryRecvError};
use tokio_util::sync::CancellationToken;

use crate::{
    counters::{Counters, Timer, add},
    error::Failure,
};

/// Pieces of a log query that are fetched and decoded at a time: hides the latency of a bucket, and gives each core of a
/// small machine something to do. Each holds the pages of one fetch.
pub(crate) const PIECES_AHEAD: usize = 4;

/// What a fetching task hands over. A channel that closes without `End` was cancelled.
enum Item {
    /// The pages of one fetch: waking a thread for each would cost more than reading a column of it.
    Pages(Vec<FetchedPage>),
    Rows(Rows),
    End,
}

/// A page as it was fetched.
pub(crate) struct FetchedPage {
    pub(crate) page: PageRead,
    pub(crate) fetched: Vec<Bytes>,
    /// The condition that every line meets which the query keeps.
    pub(crate) condition: Arc<LineCondition>,
}

impl FetchedPage {
    /// A page with the next of the ranges that were `fetched`.
    pub(crate) fn take(
        page: PageRead,
        fetched: &mut impl Iterator<Item = Bytes>,
        condition: &Arc<LineCondition>,
    ) -> Self {
        Self { fetched: fetched.take(page.ranges.len()).collect(), page, condition: condition.clone() }
    }

    /// Its wanted rows, none where no line can be kept.
    pub(crate) fn decode(&self, counters: &Counters) -> Result<Rows, Failure> {
        let _timer = Timer::start(&counters.times.decode);
        let Some(rows) = self.page.decode_matching(&self.fetched, &self.condition)? else {
            counters.searched(&self.page);
            return Ok(Rows::default());
        };
        Ok(rows)
    }
}

/// What a source has next.
pub(crate) enum Piece {
    Rows(Rows),
    /// Not decoded yet: whoever takes it may need little of it.
    Page(Box<FetchedPage>),
}

/// One source of a merge.
pub(crate) enum Source {
    /// Rows already here, sorted.
    Memory(VecDeque<Rows>),
    /// Rows being fetched.
    Fetched(FetchedSource),
}

/// Sources one after the other, for rows that have no copies.
pub(crate) struct Chain(VecDeque<Source>);

impl Chain {
    pub(crate) fn new(sources: Vec<Source>) -> Self {
        Self(sources.into())
    }

    /// The next rows, or the page that has them.
    pub(crate) fn next_piece(&mut self) -> Result<Option<Piece>, Failure> {
        while let Some(source) = self.0.front_mut() {
            let piece = match source {
                Source::Memory(rows) => rows.pop_front().map(Piece::Rows),
                Source::Fetched(source) => source.next_piece()?,
            };
            if piece.is_some() {
                return Ok(piece);
            }
            self.0.pop_front();
        }
        Ok(None)
    }
}

/// The receiving end of a fetching task.
pub(crate) struct FetchedSource {
    items: mpsc::Receiver<Result<Item, Failure>>,
    /// The rest of the last fetch.
    pages: VecDeque<FetchedPage>,
    counters: Arc<Counters>,
    content: Content,
    workers: Workers,
    cancelled: CancellationToken,
    ended: bool,
}

/// What the rows of a merge hold. The same for all its sources, or copies would not be recognised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Content {
    /// What was asked for.
    #[default]
    Whole,
    /// Stubs in place of lines, see [`Rows::stubs`]. Ingesters were asked for them and send them.
    Stubs {
        /// Whether metadata stays.
        metadata: bool,
    },
}

impl Source {
    /// Sorted rows as a source.
    pub(crate) fn memory(rows: Rows) -> Self {
        Self::Memory(VecDeque::from([rows]))
    }
}

impl RowSource for Source {
    type Error = Failure;

    fn next(&mut self) -> Result<Option<Rows>, Failure> {
        match self {
            Self::Memory(rows) => Ok(rows.pop_front()),
            Self::Fetched(source) => source.next(),
        }
    }
}

impl FetchedSource {
    fn next(&mut self) -> Result<Option<Rows>, Failure> {
        Ok(match self.next_piece()? {
            None => None,
            Some(Piece::Rows(rows)) => Some(rows),
            Some(Piece::Page(page)) => {
                let rows = page.decode(&self.counters)?;
                Some(match self.content {
                    Content::Whole => rows,
                    Content::Stubs { metadata } => rows.stubs(metadata),
                })
            }
        })
    }

    fn next_piece(&mut self) -> Result<Option<Piece>, Failure> {
        if self.ended {
            return Ok(None);
        }
        if self.cancelled.is_cancelled() {
            return Err(Failure::Cancelled);
        }
        if let Some(page) = self.pages.pop_front() {
            add(&self.counters.pages_read, 1);
            return Ok(Some(Piece::Page(Box::new(page))));
        }
        let item = match self.items.try_recv() {
            Ok(item) => Some(item),
            Err(TryRecvError::Disconnected) => None,
            Err(TryRecvError::Empty) => {
                let _waiting = Timer::start(&self.counters.times.wait);
                self.workers.wait(|| self.items.blocking_recv())
            }
        };
        match item {
            None => Err(Failure::Cancelled),
            Some(Err(failure)) => Err(failure),
            Some(Ok(Item::End)) => {
                self.ended = true;
                Ok(None)
            }
            Some(Ok(Item::Rows(rows))) => Ok(Some(Piece::Rows(rows))),
            Some(Ok(Item::Pages(pages))) => {
                self.pages = pages.into();
                self.next_piece()
            }
        }
    }
}
