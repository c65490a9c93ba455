//! The tasks that fetch pages and receive the rows of ingesters for one job.

use std::{collections::VecDeque, sync::Arc};

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skald_model::{LineCondition, Rows};
use skald_segment::PageRead;
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    FeedReceiver, FetchedPage, Message, PageChain, RowFeed,
    batches::{next_batch, next_fetch},
    read_ahead::Lease,
    stages::StepReader,
    window_for,
};
use crate::{
    cost::{RowPath, Timer, add},
    cpu::Compute,
    error::Failure,
    snapshot::{
        choose::prune::SectionPages,
        open::{context::ReadContext, ingester_query::Content, recent::RecentRows, section::Section},
    },
};

/// Number of buffered fetches or messages per feed, enough to overlap fetching with reading.
const MESSAGES_AHEAD: usize = 1;

/// Number of concurrent fetches per section of a merge, to hide the bucket's latency.
const FETCHES_AHEAD: usize = 2;

/// Number of concurrent fetches of a [`PageChain`] while a cache has their pages.
const CACHED_FETCHES_AHEAD: usize = 8;

type Sender = mpsc::Sender<Result<Message, Failure>>;
type Receiver = mpsc::Receiver<Result<Message, Failure>>;

/// Pages of one section that are fetched together.
pub(crate) struct PageBatch {
    pub(crate) section: Arc<Section>,
    pub(crate) pages: Vec<PageRead>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
    /// Whether some of their rows may be hidden.
    pub(crate) asks_rows: bool,
}

impl PageBatch {
    /// Fetches the ranges of all pages at once.
    pub(crate) async fn fetch(
        self,
        context: Arc<ReadContext>,
        mut lease: Lease,
    ) -> Result<(Vec<FetchedPage>, Lease), Failure> {
        let Self { section, pages, condition, asks_rows } = self;
        let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
        let mut reader = StepReader::of_scan(&context, &section, &mut lease);
        let mut fetched = reader.fetch(&ranges).await?.into_iter();
        let pages = pages.into_iter().map(|page| FetchedPage::take(page, &mut fetched, &condition, asks_rows));
        Ok((pages.collect(), lease))
    }
}

/// The tasks that fetch for one job.
pub(crate) struct Fetching {
    context: Arc<ReadContext>,
    tasks: JoinSet<()>,
    content: Content,
    path: RowPath,
    /// Whether the feeds drop the pushed copies of imported rows.
    drops_imported: bool,
    cancelled: CancellationToken,
    _cancel: DropGuard,
}

impl Fetching {
    /// Prepares to fetch rows that need no merge.
    pub(crate) fn new(context: &Arc<ReadContext>) -> Self {
        let cancelled = CancellationToken::new();
        let _cancel = cancelled.clone().drop_guard();
        Self {
            context: context.clone(),
            tasks: JoinSet::new(),
            content: Content::Whole,
            path: RowPath::Unmerged,
            drops_imported: false,
            cancelled,
            _cancel,
        }
    }

    /// Prepares to fetch rows with `content` for a merge, without the pushed copies of imported rows.
    pub(crate) fn for_merge(context: &Arc<ReadContext>, content: Content) -> Self {
        let drops_imported = !context.imports.is_empty();
        assert!(!drops_imported || content == Content::Whole, "stubs cannot be compared with imported rows");
        Self { content, path: RowPath::Merged, drops_imported, ..Self::new(context) }
    }

    /// Starts fetching the pages of `sections`, which need no merge.
    pub(crate) fn pages(context: &Arc<ReadContext>, sections: Vec<SectionPages>) -> (Self, PageChain) {
        Self::chain(context, stream::iter([Ok(sections)]).boxed(), |context, batch, lease| batch.fetch(context, lease))
    }

    /// Like [`Fetching::pages`], for sections that are planned meanwhile. `fetch` returns the pages of a batch.
    pub(crate) fn chain<F>(
        context: &Arc<ReadContext>,
        sections: BoxStream<'static, Result<Vec<SectionPages>, Failure>>,
        fetch: impl Fn(Arc<ReadContext>, PageBatch, Lease) -> F + Send + 'static,
    ) -> (Self, PageChain)
    where
        F: Future<Output = Result<(Vec<FetchedPage>, Lease), Failure>> + Send + 'static,
    {
        let counted = context.clone();
        let batches = sections.flat_map(move |sections| stream::iter(batches_of(&counted, sections)));
        let shared = context.clone();
        let fetched = window_for(context, CACHED_FETCHES_AHEAD).run(batches, move |batch, lease| {
            let fetch = batch.map(|batch| fetch(shared.clone(), batch, lease));
            async move { fetch?.await }
        });
        let mut fetching = Self::new(context);
        let messages = fetching.spawn(|_, sender| send_batches(fetched, sender));
        let receiver = fetching.receiver(messages, false);
        (fetching, PageChain(receiver))
    }

    /// Starts fetching the pages of `sections`. Returns a feed for each section that has any.
    pub(crate) fn sections(&mut self, sections: impl IntoIterator<Item = SectionPages>) -> Vec<RowFeed> {
        sections.into_iter().filter_map(|section| self.section(section)).map(RowFeed::Fetched).collect()
    }

    /// Returns the feed for the rows of one ingester, and starts receiving the rest of them.
    pub(crate) fn ingester(&mut self, rows: RecentRows) -> RowFeed {
        if rows.rest.is_none() && !self.drops_imported {
            return RowFeed::Memory(rows.received);
        }
        let messages = self.spawn(|_, sender| send_ingester_rows(rows, sender));
        RowFeed::Fetched(self.receiver(messages, self.drops_imported))
    }

    fn section(&mut self, pages: SectionPages) -> Option<FeedReceiver> {
        if pages.pages.is_empty() {
            return None;
        }
        let rows = pages.pages.iter().map(|page| page.size().0).sum();
        pages.section.record_rows(&self.context.attempt.cost, self.path, rows);
        let drops_imported = self.drops_imported && self.context.imports.may_be_copied_in(&pages.section.entry);
        let messages = self.spawn(|context, sender| send_pages(context, pages, sender));
        Some(self.receiver(messages, drops_imported))
    }

    fn receiver(&mut self, mut messages: Receiver, drops_imported: bool) -> FeedReceiver {
        if drops_imported {
            messages = self.spawn(|context, sender| forward_without_copies(context, messages, sender));
        }
        FeedReceiver {
            messages,
            pages: VecDeque::new(),
            lease: None,
            attempt: self.context.attempt.clone(),
            content: self.content,
            cancelled: self.cancelled.clone(),
            ended: false,
        }
    }

    /// Starts a task that sends messages. Its result becomes the last message.
    fn spawn<F>(&mut self, task: impl FnOnce(Arc<ReadContext>, Sender) -> F) -> Receiver
    where
        F: Future<Output = Result<(), Failure>> + Send + 'static,
    {
        // The last message has a slot of its own, or the worker would have to wake every task for it.
        let (sender, receiver) = mpsc::channel(MESSAGES_AHEAD + 1);
        let last = sender.clone().try_reserve_owned().expect("a new channel has room");
        let task = task(self.context.clone(), sender);
        self.tasks.spawn(async move {
            last.send(task.await.map(|()| Message::End));
        });
        receiver
    }
}

async fn send(sender: &Sender, message: Message) -> Result<(), Failure> {
    sender.send(Ok(message)).await.map_err(|_| Failure::Cancelled)
}

/// Divides `sections` into batches, and records their rows as read.
fn batches_of(context: &ReadContext, sections: Result<Vec<SectionPages>, Failure>) -> Vec<Result<PageBatch, Failure>> {
    let sections = match sections {
        Ok(sections) => sections,
        Err(failure) => return vec![Err(failure)],
    };
    let mut batches = Vec::new();
    for SectionPages { section, pages, condition, asks_rows, .. } in sections {
        section.record_rows(&context.attempt.cost, RowPath::Unmerged, pages.iter().map(|page| page.size().0).sum());
        let mut pages = VecDeque::from(pages);
        while let Some(pages) = next_batch(&mut pages) {
            batches.push(Ok(PageBatch { section: section.clone(), pages, condition: condition.clone(), asks_rows }));
        }
    }
    batches
}

async fn send_batches(
    mut batches: BoxStream<'static, Result<(Vec<FetchedPage>, Lease), Failure>>,
    sender: Sender,
) -> Result<(), Failure> {
    while let Some(batch) = batches.next().await {
        let (pages, lease) = batch?;
        send(&sender, Message::Pages(pages, Some(lease))).await?;
    }
    Ok(())
}

/// Fetches the pages of a section and sends them in order.
async fn send_pages(context: Arc<ReadContext>, pages: SectionPages, sender: Sender) -> Result<(), Failure> {
    let SectionPages { section, pages, condition, asks_rows, .. } = pages;
    let mut pages = VecDeque::from(pages);
    let batches = stream::iter(std::iter::from_fn(|| next_fetch(&mut pages)));
    let mut fetches =
        batches.map(|batch| fetch(&context, &section, batch, &condition, asks_rows)).buffered(FETCHES_AHEAD);
    while let Some(fetched) = fetches.next().await {
        send(&sender, Message::Pages(fetched?, None)).await?;
    }
    Ok(())
}

async fn fetch(
    context: &ReadContext,
    section: &Section,
    pages: Vec<PageRead>,
    condition: &Arc<LineCondition>,
    asks_rows: bool,
) -> Result<Vec<FetchedPage>, Failure> {
    let _timer = Timer::start(&context.attempt.cost.times.fetch);
    let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
    let mut fetched = section.fetch(&context.attempt, &ranges).await?.into_iter();
    Ok(pages.into_iter().map(|page| FetchedPage::take(page, &mut fetched, condition, asks_rows)).collect())
}

async fn send_ingester_rows(RecentRows { received, rest, .. }: RecentRows, sender: Sender) -> Result<(), Failure> {
    for rows in received {
        send(&sender, Message::Rows(rows)).await?;
    }
    let Some(mut rest) = rest else { return Ok(()) };
    while let Some(rows) = rest.next().await {
        send(&sender, Message::Rows(rows?)).await?;
    }
    Ok(())
}

/// Decodes `messages` and sends their rows on, without the copies of imported rows.
async fn forward_without_copies(
    context: Arc<ReadContext>,
    mut messages: Receiver,
    sender: Sender,
) -> Result<(), Failure> {
    loop {
        match messages.recv().await.ok_or(Failure::Cancelled)?? {
            Message::Rows(rows) => send_without_copies(&context, rows, &sender).await?,
            Message::Pages(pages, _lease) => {
                for page in pages {
                    add(&context.attempt.cost.pages_read, 1);
                    let rows = context.attempt.compute(move |attempt, _| page.decode(&attempt.cost)).await?;
                    send_without_copies(&context, rows, &sender).await?;
                }
            }
            Message::End => return Ok(()),
        }
    }
}

async fn send_without_copies(context: &ReadContext, rows: Rows, sender: &Sender) -> Result<(), Failure> {
    let rows = context.imports.without_copies(&context.attempt, rows).await?;
    send(sender, Message::Rows(rows)).await
}
