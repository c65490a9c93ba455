//! Rows on their way to a merge: fetched by tasks, decoded by the thread that merges.
//!
//! A merge pulls from all its sources at once, so each source keeps only a few fetches
//! beside the one being read: memory is bounded by the number of sections, not by their rows.
//! The fetching tasks live in a [`Fetching`]; dropping it ends them and tells the merging thread, which
//! begins no further page: that is how a task is cancelled.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use futures::StreamExt;
use skald_model::{LineCondition, Rows, TenantId};
use skald_segment::{PageRead, RowSource};
use skald_server::Workers;
use skald_wire::pb;
use tokio::{
    sync::mpsc::{self, error::TryRecvError},
    task::JoinSet,
};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{
    ask::IngesterRows,
    counters::{Counters, Timer, add},
    error::Failure,
    fetch::Fetcher,
    prune::Left,
};

/// Fetches and messages that wait to be read, per source: enough to overlap fetching with reading.
const ITEMS_AHEAD: usize = 1;

/// Fetches of one section under way: hides the latency of a bucket.
pub(crate) const FETCHES_AHEAD: usize = 2;

/// Pieces of a log query that are fetched and decoded at a time: hides the latency of a bucket, and gives each core of a
/// small machine something to do. Each holds the pages of one fetch.
pub(crate) const PIECES_AHEAD: usize = 4;

/// Pages of one section are fetched together up to this many bytes.
const FETCH_BYTES: u64 = 1 << 20;
/// A request for single columns may be this many times larger with the bytes between them, which are dropped at once.
const GAPS_FACTOR: u64 = 4;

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

/// The tasks that fetch for one merge.
pub(crate) struct Fetching {
    tasks: JoinSet<()>,
    content: Content,
    workers: Workers,
    cancelled: CancellationToken,
    _cancel: DropGuard,
}

impl Fetching {
    /// Sources whose rows hold `content`, for a merge on one of the `workers`.
    pub(crate) fn new(content: Content, workers: &Workers) -> Self {
        let cancelled = CancellationToken::new();
        let _cancel = cancelled.clone().drop_guard();
        Self { tasks: JoinSet::new(), content, workers: workers.clone(), cancelled, _cancel }
    }

    fn receiver(&self, items: mpsc::Receiver<Result<Item, Failure>>, counters: &Arc<Counters>) -> Source {
        Source::Fetched(FetchedSource {
            items,
            pages: VecDeque::new(),
            counters: counters.clone(),
            content: self.content,
            workers: self.workers.clone(),
            cancelled: self.cancelled.clone(),
            ended: false,
        })
    }

    /// The pages that are left of one section, in their order.
    pub(crate) fn section(
        &mut self,
        fetcher: &Arc<Fetcher>,
        counters: &Arc<Counters>,
        tenant: &TenantId,
        left: Left<'_>,
    ) -> Source {
        let (sender, items) = mpsc::channel(ITEMS_AHEAD);
        let (fetcher, tenant, object) = (fetcher.clone(), tenant.clone(), left.section.object.clone());
        let (task_counters, condition) = (counters.clone(), left.condition);
        let mut pages = VecDeque::from(left.pages);
        self.tasks.spawn(async move {
            let mut fetches = Vec::new();
            while let Some(first) = pages.pop_front() {
                let mut together = vec![first];
                next_fetch(&mut together, &mut pages);
                let (fetcher, counters, tenant, object) = (&fetcher, &task_counters, &tenant, &object);
                fetches.push(async move {
                    let _timer = Timer::start(&counters.times.fetch);
                    let ranges: Vec<_> = together.iter().flat_map(|p| p.ranges.iter().cloned()).collect();
                    let fetched = fetcher.pages(counters, tenant, object, &ranges).await;
                    (together, fetched)
                });
            }
            let mut fetches = futures::stream::iter(fetches).buffered(FETCHES_AHEAD);
            while let Some((together, fetched)) = fetches.next().await {
                let mut fetched = match fetched {
                    Ok(fetched) => fetched.into_iter(),
                    Err(failure) => {
                        // The receiver may be gone: then nobody is interested in the failure.
                        let _ = sender.send(Err(failure)).await;
                        return;
                    }
                };
                let pages = together.into_iter().map(|page| FetchedPage::take(page, &mut fetched, &condition));
                if sender.send(Ok(Item::Pages(pages.collect()))).await.is_err() {
                    return;
                }
            }
            let _ = sender.send(Ok(Item::End)).await;
        });
        self.receiver(items, counters)
    }

    /// The rows of one ingester as they arrive.
    pub(crate) fn ingester(&mut self, counters: &Arc<Counters>, id: &str, rows: IngesterRows) -> Source {
        let (sender, items) = mpsc::channel(ITEMS_AHEAD);
        let (task_counters, id) = (counters.clone(), id.to_owned());
        self.tasks.spawn(async move {
            let mut parts = futures::stream::iter([Ok(rows.first)]).chain(rows.rest);
            while let Some(part) = parts.next().await {
                let item = decode_part(&task_counters, &id, part);
                let failed = item.is_err();
                if sender.send(item.map(Item::Rows)).await.is_err() || failed {
                    return;
                }
            }
            let _ = sender.send(Ok(Item::End)).await;
        });
        self.receiver(items, counters)
    }
}

/// The rows of one message of an ingester; a message may have none.
pub(crate) fn decode_part(
    counters: &Counters,
    id: &str,
    part: Result<pb::QueryRowsPart, skald_wire::RpcError>,
) -> Result<Rows, Failure> {
    let lost = |reason: String| Failure::IngesterLost { id: id.to_owned(), reason };
    let part = part.map_err(|error| lost(error.to_string()))?;
    if part.rows.is_empty() {
        return Ok(Rows::default());
    }
    let rows = Rows::decode(&part.rows).map_err(|error| lost(error.to_string()))?;
    add(&counters.ingester_rows, rows.len() as u64);
    Ok(rows)
}

/// Moves pages to those that are fetched `together`, as many as make sense.
pub(crate) fn next_fetch(together: &mut Vec<PageRead>, pages: &mut VecDeque<PageRead>) {
    let weight = |page: &PageRead| page.bytes().max(page.planned_bytes() / GAPS_FACTOR);
    let mut bytes: u64 = together.iter().map(weight).sum();
    while let Some(page) = pages.pop_front_if(|page| bytes + weight(page) <= FETCH_BYTES) {
        bytes += weight(&page);
        together.push(page);
    }
}
