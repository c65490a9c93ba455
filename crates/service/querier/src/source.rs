//! Sources of a merge. Async tasks fetch the rows, and the merging thread decodes them.
//!
//! A merge pulls from all its sources at once, so each source buffers only a few fetches. Memory is therefore bounded
//! by the number of sections, not by their rows.
//!
//! A [`Fetching`] owns the async tasks. Dropping it aborts them and stops the merging thread before its next page,
//! which is how a query task is cancelled.

mod fetching;

#[cfg(test)]
pub(crate) use fetching::FETCHES_AHEAD;
pub(crate) use fetching::{Fetching, decode_part, next_fetch};

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use skald_logql::demoted;
use skald_model::{LineCondition, Rows};
use skald_segment::{PageRead, RowSource};
use skald_server::Workers;
use tokio::sync::mpsc::{self, error::TryRecvError};
use tokio_util::sync::CancellationToken;

use crate::{
    counters::{Counters, Timer, add},
    error::Failure,
};

/// Number of pieces of a log query that are fetched and decoded concurrently. Hides the bucket's latency and keeps the
/// cores of a small machine busy. Each piece holds the pages of one fetch.
pub(crate) const PIECES_AHEAD: usize = 4;

/// Message from a fetching task. A channel that closes without `End` was cancelled.
enum Item {
    /// All pages of one fetch. Waking the thread for each page would cost more than reading one of its columns.
    Pages(Vec<FetchedPage>),
    Rows(Rows),
    End,
}

/// A fetched page that is not decoded yet.
pub(crate) struct FetchedPage {
    pub(crate) page: PageRead,
    pub(crate) fetched: Vec<Bytes>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
}

impl FetchedPage {
    /// Pairs a page with its ranges, which are the next items of `fetched`.
    pub(crate) fn take(
        page: PageRead,
        fetched: &mut impl Iterator<Item = Bytes>,
        condition: &Arc<LineCondition>,
    ) -> Self {
        Self { fetched: fetched.take(page.ranges.len()).collect(), page, condition: condition.clone() }
    }

    /// Decodes the selected rows. Returns no rows if no line can match.
    pub(crate) fn decode(&self, counters: &Counters) -> Result<Rows, Failure> {
        let _timer = Timer::start(&counters.times.decode);
        let Some(rows) = self.page.decode_matching(&self.fetched, &self.condition)? else {
            counters.searched(&self.page);
            return Ok(Rows::default());
        };
        Ok(rows)
    }
}

/// The next item of a source.
pub(crate) enum Piece {
    Rows(Rows),
    /// An undecoded page, since the consumer may need only a part of it.
    Page(Box<FetchedPage>),
}

/// One source of a merge.
pub(crate) enum Source {
    /// Sorted rows in memory.
    Memory(VecDeque<Rows>),
    /// Rows being fetched.
    Fetched(FetchedSource),
}

/// Concatenation of sources, for rows without duplicates.
pub(crate) struct Chain(VecDeque<Source>);

impl Chain {
    pub(crate) fn new(sources: Vec<Source>) -> Self {
        Self(sources.into())
    }

    /// Returns the next rows or page.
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
    /// Unread pages of the last fetch.
    pages: VecDeque<FetchedPage>,
    counters: Arc<Counters>,
    content: Content,
    workers: Workers,
    cancelled: CancellationToken,
    ended: bool,
}

/// Content of the rows in a merge. It must be equal for all sources, or duplicates would not be recognised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Content {
    /// The requested columns.
    #[default]
    Whole,
    /// Stubs instead of lines, see [`Rows::stubs`]. Ingesters send them on request.
    Stubs {
        /// Whether metadata is kept, besides the values of demoted labels.
        metadata: bool,
    },
}

impl Source {
    /// Creates a source from sorted rows.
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
                    Content::Stubs { metadata } => demoted::stubs(&rows, metadata),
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
