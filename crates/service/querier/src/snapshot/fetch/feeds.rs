//! The feeds of a merge. Async tasks fetch their pages and rows, and a job on a query worker decodes them.
//!
//! A merge pulls from all its feeds at once, so each buffers only a few small batches. Memory is therefore bounded by the number
//! of sections, not by their rows.

use std::{collections::VecDeque, sync::Arc};

use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use skald_logql::demoted;
use skald_model::Rows;
use skald_runtime::{RoamingTask, spawn_roaming};
use skald_segment::RowSource;
use tokio::sync::mpsc::{self, error::TryRecvError};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    pages::{Page, small_batches},
    rounds::{Whole, fetch},
};
use crate::{
    cost::{RowPath, TaskCost, Timer},
    cpu::Compute,
    error::Failure,
    snapshot::open::{context::ReadContext, ingester_query::Content, recent::RecentRows},
};

/// Number of concurrent fetches for each section, to hide the bucket's latency. As many messages are buffered.
const FETCHES_AHEAD: usize = 2;

/// Message from a fetching task. A channel that closes without `End` was cancelled.
enum Message {
    /// All pages of one batch. Waking the thread for each page would cost more than decoding a small one.
    Pages(Vec<Page>),
    Rows(Rows),
    End,
}

type Messages = BoxStream<'static, Result<Message, Failure>>;

/// The tasks that fetch for one job. Dropping it aborts them, and stops the job before its next page.
pub(crate) struct Fetching {
    context: Arc<ReadContext>,
    tasks: Vec<RoamingTask<()>>,
    content: Content,
    /// Whether the feeds drop the pushed copies of imported rows.
    drops_imported: bool,
    cancelled: CancellationToken,
    _cancel: DropGuard,
}

impl Fetching {
    /// Prepares to receive rows that need no merge.
    pub(crate) fn new(context: &Arc<ReadContext>) -> Self {
        let cancelled = CancellationToken::new();
        let _cancel = cancelled.clone().drop_guard();
        let (context, tasks) = (context.clone(), Vec::new());
        Self { context, tasks, content: Content::Whole, drops_imported: false, cancelled, _cancel }
    }

    /// Prepares to fetch rows with `content` for a merge, without the pushed copies of imported rows.
    pub(crate) fn for_merge(context: &Arc<ReadContext>, content: Content) -> Self {
        let drops_imported = !context.imports.is_empty();
        assert!(!drops_imported || content == Content::Whole, "stubs cannot be compared with imported rows");
        Self { content, drops_imported, ..Self::new(context) }
    }

    /// Starts fetching the `pages` of one section. Returns their feed, if there are any.
    pub(crate) fn section(&mut self, pages: Vec<Page>) -> Option<RowFeed> {
        let (context, section) = (self.context.clone(), &pages.first()?.source.section);
        let rows = pages.iter().map(|page| page.plan().size().0).sum();
        section.record_rows(&context.attempt.cost, RowPath::Merged, rows);
        let drops_imported = self.drops_imported && context.imports.may_be_copied_in(&section.entry);
        let batches = small_batches(&context.attempt.storage.fetcher.thresholds.store, pages);
        let fetches = stream::iter(batches).map(move |batch| {
            let context = context.clone();
            async move { fetch(&context, &Arc::new(Whole), batch, None).await.map(Message::Pages) }
        });
        Some(self.feed(fetches.buffered(FETCHES_AHEAD).boxed(), drops_imported))
    }

    /// Returns the feed for the rows of one ingester, and starts receiving the rest of them.
    pub(crate) fn ingester(&mut self, RecentRows { received, rest, .. }: RecentRows) -> RowFeed {
        if rest.is_none() && !self.drops_imported {
            return RowFeed::Memory(received);
        }
        let rows = stream::iter(received).map(Ok).chain(stream::iter(rest).flatten());
        self.feed(rows.map_ok(Message::Rows).boxed(), self.drops_imported)
    }

    fn feed(&mut self, mut messages: Messages, drops_imported: bool) -> RowFeed {
        if drops_imported {
            messages = without_copies(self.context.clone(), messages);
        }
        let (sender, receiver) = mpsc::channel(FETCHES_AHEAD);
        self.tasks.push(spawn_roaming(async move {
            let mut messages = messages.chain(stream::iter([Ok(Message::End)]));
            while let Some(message) = messages.next().await {
                let has_failed = message.is_err();
                if sender.send(message).await.is_err() || has_failed {
                    return;
                }
            }
        }));
        let (context, cancelled) = (self.context.clone(), self.cancelled.clone());
        let pages = Vec::new().into_iter();
        RowFeed::Fetched(FeedReceiver { messages: Some(receiver), pages, context, content: self.content, cancelled })
    }
}

/// Decodes `messages`, and leaves out the copies of imported rows.
fn without_copies(context: Arc<ReadContext>, messages: Messages) -> Messages {
    // One page at a time, since its rows take many times its bytes.
    let single = messages.map_ok(|message| match message {
        Message::Pages(pages) => stream::iter(pages).map(|page| Ok(Message::Pages(vec![page]))).left_stream(),
        other => stream::iter([Ok(other)]).right_stream(),
    });
    let kept = single.try_flatten().and_then(move |message| {
        let context = context.clone();
        async move {
            let rows = match message {
                Message::Pages(mut pages) => {
                    context.compute(move |it, _| decode(&mut pages[0], &it.attempt.cost)).await?
                }
                Message::Rows(rows) => rows,
                Message::End => return Ok(message),
            };
            context.imports.without_copies(&context.attempt, rows).await.map(Message::Rows)
        }
    });
    kept.boxed()
}

fn decode(page: &mut Page, cost: &TaskCost) -> Result<Rows, Failure> {
    let _timer = Timer::start(&cost.times.decode);
    page.counted_lines(cost)
}

/// One feed of a merge.
pub(crate) enum RowFeed {
    /// Sorted rows in memory.
    Memory(VecDeque<Rows>),
    /// Rows being fetched.
    Fetched(FeedReceiver),
}

/// The receiving end of a fetching task.
pub(crate) struct FeedReceiver {
    /// `None` after the last.
    messages: Option<mpsc::Receiver<Result<Message, Failure>>>,
    /// Unread pages of the last batch.
    pages: std::vec::IntoIter<Page>,
    context: Arc<ReadContext>,
    content: Content,
    cancelled: CancellationToken,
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
        let cost = &self.context.attempt.cost;
        while let Some(messages) = &mut self.messages {
            if self.cancelled.is_cancelled() {
                return Err(Failure::Cancelled);
            }
            if let Some(mut page) = self.pages.next() {
                let rows = decode(&mut page, cost)?;
                return Ok(Some(match self.content {
                    Content::Whole => rows,
                    Content::Stubs { metadata } => demoted::stubs(&rows, metadata),
                }));
            }
            let message = match messages.try_recv() {
                Err(TryRecvError::Empty) => {
                    // Other jobs get the worker meanwhile. The fetch may depend on one of them.
                    let _waiting = Timer::start(&cost.times.wait);
                    self.context.workers().wait(|| messages.blocking_recv())
                }
                received => received.ok(),
            };
            match message.ok_or(Failure::Cancelled)?? {
                Message::End => self.messages = None,
                Message::Rows(rows) => return Ok(Some(rows)),
                Message::Pages(pages) => self.pages = pages.into_iter(),
            }
        }
        Ok(None)
    }
}
