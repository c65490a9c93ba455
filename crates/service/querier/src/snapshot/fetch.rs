//! Feeds of rows and pages. Async tasks fetch them, and a job on a query worker decodes them.
//!
//! A merge pulls from all its feeds at once, so each feed buffers only a few fetches. Memory is therefore bounded
//! by the number of sections, not by their rows. Pages that need no merge are fetched in `batches`, as far ahead as a
//! `window` of bytes allows, and some in `stages`.
//!
//! A [`Fetching`] owns the async tasks. Dropping it aborts them and stops the job before its next page,
//! which is how a query task is cancelled.

mod batches;
mod fetching;
mod read_ahead;
mod stages;

pub(crate) use batches::{next_batch, next_columns, next_fetch};
pub(crate) use fetching::{Fetching, PageBatch};
pub(crate) use read_ahead::Lease;
pub(crate) use stages::{KEPT_SHAPES_BYTES_MAX, StagedPage, Stages, StepReader};

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use skald_logql::demoted;
use skald_memory::Part;
use skald_model::{LineCondition, Rows};
use skald_segment::{PageRead, RowSource};
use tokio::sync::mpsc::{self, error::TryRecvError};
use tokio_util::sync::CancellationToken;

use super::{attempt::Attempt, open::context::ReadContext, open::ingester_query::Content};
use crate::{
    cost::{TaskCost, Timer, add},
    cpu::Compute,
    error::Failure,
};
use read_ahead::Window;

/// Returns a read-ahead window for a read of `context`, which begins with `steps`.
pub(super) fn window_for(context: &ReadContext, steps: usize) -> Arc<Window> {
    let fetcher = &context.attempt.storage.fetcher;
    Window::new(steps, fetcher.thresholds.window_bytes, fetcher.memory.share(Part::Queries))
}

/// Message from a fetching task. A channel that closes without `End` was cancelled.
enum Message {
    /// All pages of one fetch. Waking the thread for each page would cost more than reading one of its columns.
    Pages(Vec<FetchedPage>, Option<Lease>),
    Rows(Rows),
    End,
}

/// A fetched page that is not decoded yet.
pub(crate) struct FetchedPage {
    pub(crate) page: PageRead,
    pub(crate) fetched: Vec<Bytes>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
    /// Whether some of its selected rows may be hidden.
    pub(crate) asks_rows: bool,
}

impl FetchedPage {
    /// Pairs a page with its ranges, which are the next items of `fetched`.
    pub(crate) fn take(
        page: PageRead,
        fetched: &mut impl Iterator<Item = Bytes>,
        condition: &Arc<LineCondition>,
        asks_rows: bool,
    ) -> Self {
        let fetched: Vec<Bytes> = fetched.take(page.ranges.len()).collect();
        debug_assert_eq!(fetched.len(), page.ranges.len(), "each range of the page was fetched");
        Self { fetched, page, condition: condition.clone(), asks_rows }
    }

    /// Begins a staged read of `page`.
    pub(crate) fn deferred(mut page: PageRead, condition: &Arc<LineCondition>, asks_rows: bool) -> Self {
        page.defer();
        Self { fetched: Vec::new(), page, condition: condition.clone(), asks_rows }
    }

    /// Decodes the selected rows that may match. The others count as processed.
    pub(crate) fn decode(&self, cost: &TaskCost) -> Result<Rows, Failure> {
        let _timer = Timer::start(&cost.times.decode);
        let matching = self.page.decode_matching(&self.fetched, &self.condition)?;
        add(&cost.rows, matching.omitted_rows);
        add(&cost.bytes, matching.omitted_bytes);
        Ok(matching.rows)
    }
}

/// The next item of a feed.
enum RowsOrPage {
    Rows(Rows),
    /// An undecoded page, since the consumer may need only a part of it.
    Page(Box<FetchedPage>),
}

/// One feed of a merge.
pub(crate) enum RowFeed {
    /// Sorted rows in memory.
    Memory(VecDeque<Rows>),
    /// Rows being fetched.
    Fetched(FeedReceiver),
}

/// The pages of several sections that need no merge, one section after another.
pub(crate) struct PageChain(FeedReceiver);

impl PageChain {
    /// Returns the next page, and waits for it if necessary.
    pub(crate) fn next_page(&mut self) -> Result<Option<Box<FetchedPage>>, Failure> {
        match self.0.receive()? {
            Some(RowsOrPage::Page(page)) => Ok(Some(page)),
            Some(RowsOrPage::Rows(_)) => unreachable!("only the feeds of merges decode pages in advance"),
            None => Ok(None),
        }
    }
}

/// The receiving end of a fetching task.
pub(crate) struct FeedReceiver {
    messages: mpsc::Receiver<Result<Message, Failure>>,
    /// Unread pages of the last fetch.
    pages: VecDeque<FetchedPage>,
    /// Their part of a read-ahead window.
    lease: Option<Lease>,
    attempt: Arc<Attempt>,
    content: Content,
    cancelled: CancellationToken,
    ended: bool,
}

impl RowFeed {
    /// Creates a feed from sorted rows.
    pub(crate) fn memory(rows: Rows) -> Self {
        Self::Memory(VecDeque::from([rows]))
    }
}

impl RowSource for RowFeed {
    type Error = Failure;

    fn next(&mut self) -> Result<Option<Rows>, Failure> {
        match self {
            Self::Memory(rows) => Ok(rows.pop_front()),
            Self::Fetched(feed) => feed.next(),
        }
    }
}

impl FeedReceiver {
    fn next(&mut self) -> Result<Option<Rows>, Failure> {
        Ok(match self.receive()? {
            None => None,
            Some(RowsOrPage::Rows(rows)) => Some(rows),
            Some(RowsOrPage::Page(page)) => {
                let rows = page.decode(&self.attempt.cost)?;
                Some(match self.content {
                    Content::Whole => rows,
                    Content::Stubs { metadata } => demoted::stubs(&rows, metadata),
                })
            }
        })
    }

    fn receive(&mut self) -> Result<Option<RowsOrPage>, Failure> {
        while !self.ended {
            if self.cancelled.is_cancelled() {
                return Err(Failure::Cancelled);
            }
            if let Some(page) = self.pages.pop_front() {
                add(&self.attempt.cost.pages_read, 1);
                return Ok(Some(RowsOrPage::Page(Box::new(page))));
            }
            // The next fetch may be waiting for its bytes.
            drop(self.lease.take());
            match self.next_message()? {
                Message::End => self.ended = true,
                Message::Rows(rows) => return Ok(Some(RowsOrPage::Rows(rows))),
                Message::Pages(pages, lease) => (self.pages, self.lease) = (pages.into(), lease),
            }
        }
        Ok(None)
    }

    fn next_message(&mut self) -> Result<Message, Failure> {
        let message = match self.messages.try_recv() {
            Ok(message) => Some(message),
            Err(TryRecvError::Disconnected) => None,
            Err(TryRecvError::Empty) => {
                // Other jobs get the worker meanwhile. The fetch may depend on one of them.
                let _waiting = Timer::start(&self.attempt.cost.times.wait);
                self.attempt.workers().wait(|| self.messages.blocking_recv())
            }
        };
        message.ok_or(Failure::Cancelled)?
    }
}
