//! The tasks that fetch pages and receive the rows of ingesters for one merge.

use std::{collections::VecDeque, sync::Arc};

use futures::StreamExt;
use skald_model::Rows;
use skald_segment::{PageRead, SectionEntry};
use skald_server::Workers;
use skald_wire::pb;
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Content, FetchedPage, FetchedSource, Item, Source};
use crate::{
    attempt::Attempt,
    counters::{Counters, Timer, add},
    cpu::on_thread,
    error::Failure,
    imports::Imports,
    ingesters::IngesterRows,
    prune::Remaining,
};

/// Number of buffered fetches or messages per source, enough to overlap fetching with reading.
const ITEMS_AHEAD: usize = 1;

/// Number of concurrent fetches per section, to hide the bucket's latency.
pub(crate) const FETCHES_AHEAD: usize = 2;

/// Pages of one section are fetched together up to this many bytes.
const FETCH_BYTES: u64 = 1 << 20;

/// A request for single columns may grow by this factor through the gaps between them, which are dropped immediately.
const GAPS_FACTOR: u64 = 4;

type Items = mpsc::Receiver<Result<Item, Failure>>;

/// The tasks that fetch for one merge.
pub(crate) struct Fetching {
    tasks: JoinSet<()>,
    content: Content,
    /// The imports whose copies are dropped, and the attempt that reads them.
    imports: Option<(Imports, Attempt)>,
    workers: Workers,
    cancelled: CancellationToken,
    _cancel: DropGuard,
}

impl Fetching {
    /// Prepares to fetch rows with `content` for a merge on one of the `workers`.
    pub(crate) fn new(content: Content, workers: &Workers) -> Self {
        let cancelled = CancellationToken::new();
        let _cancel = cancelled.clone().drop_guard();
        Self { tasks: JoinSet::new(), content, imports: None, workers: workers.clone(), cancelled, _cancel }
    }

    /// Makes the sources drop the copies of imported rows. Their content must be whole unless there are no `imports`.
    pub(crate) fn without_copies(self, attempt: &Attempt, imports: &Imports) -> Self {
        Self { imports: (!imports.is_empty()).then(|| (imports.clone(), attempt.clone())), ..self }
    }

    /// Returns the source that reads `items`. `section` is their section, or `None` for rows of an ingester.
    fn receiver(&mut self, mut items: Items, counters: &Arc<Counters>, section: Option<&SectionEntry>) -> Source {
        if let Some((imports, attempt)) = self.imports.clone()
            && section.is_none_or(|section| imports.may_be_copied_in(section))
        {
            let (sender, filtered) = mpsc::channel(ITEMS_AHEAD);
            let unfiltered = std::mem::replace(&mut items, filtered);
            self.tasks.spawn(async move {
                if let Err(failure) = forward_without_copies(&attempt, &imports, unfiltered, &sender).await {
                    let _ = sender.send(Err(failure)).await;
                }
            });
        }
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

    /// Starts fetching the remaining pages of `sections`. Returns a source for each section that has any.
    pub(crate) fn sections<'a>(
        &mut self,
        attempt: &Attempt,
        sections: impl IntoIterator<Item = Remaining<'a>>,
    ) -> Vec<Source> {
        let sections = sections.into_iter().filter(|section| !section.pages.is_empty());
        sections.map(|section| self.section(attempt, section)).collect()
    }

    /// Starts fetching the remaining pages of a section, in order.
    fn section(&mut self, attempt: &Attempt, remaining: Remaining<'_>) -> Source {
        let Attempt { fetcher, counters, tenant, .. } = attempt;
        let (sender, items) = mpsc::channel(ITEMS_AHEAD);
        let (fetcher, tenant, object) = (fetcher.clone(), tenant.clone(), remaining.section.object.clone());
        let (task_counters, condition) = (counters.clone(), remaining.condition);
        let mut pages = VecDeque::from(remaining.pages);
        self.tasks.spawn(async move {
            let mut fetches = Vec::new();
            while let Some(first) = pages.pop_front() {
                let mut batch = vec![first];
                next_fetch(&mut batch, &mut pages);
                let (fetcher, counters, tenant, object) = (&fetcher, &task_counters, &tenant, &object);
                fetches.push(async move {
                    let _timer = Timer::start(&counters.times.fetch);
                    let ranges: Vec<_> = batch.iter().flat_map(|p| p.ranges.iter().cloned()).collect();
                    let fetched = fetcher.pages(counters, tenant, object, &ranges).await;
                    (batch, fetched)
                });
            }
            let mut fetches = futures::stream::iter(fetches).buffered(FETCHES_AHEAD);
            while let Some((batch, fetched)) = fetches.next().await {
                let mut fetched = match fetched {
                    Ok(fetched) => fetched.into_iter(),
                    Err(failure) => {
                        // If the receiver was dropped, the failure no longer matters.
                        let _ = sender.send(Err(failure)).await;
                        return;
                    }
                };
                let pages = batch.into_iter().map(|page| FetchedPage::take(page, &mut fetched, &condition));
                if sender.send(Ok(Item::Pages(pages.collect()))).await.is_err() {
                    return;
                }
            }
            let _ = sender.send(Ok(Item::End)).await;
        });
        self.receiver(items, counters, Some(&remaining.section.entry))
    }

    /// Starts receiving the rows of one ingester.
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
        self.receiver(items, counters, None)
    }
}

/// Decodes `items` and sends their rows on, without the copies of imported rows.
async fn forward_without_copies(
    attempt: &Attempt,
    imports: &Imports,
    mut items: Items,
    sender: &mpsc::Sender<Result<Item, Failure>>,
) -> Result<(), Failure> {
    let send = async |item| sender.send(Ok(item)).await.map_err(|_| Failure::Cancelled);
    loop {
        match items.recv().await.ok_or(Failure::Cancelled)?? {
            Item::Rows(rows) => send(Item::Rows(imports.without_copies(attempt, rows).await?)).await?,
            Item::Pages(pages) => {
                for page in pages {
                    let counters = attempt.counters.clone();
                    add(&counters.pages_read, 1);
                    let rows = on_thread(&attempt.workers, move |_| page.decode(&counters)).await?;
                    send(Item::Rows(imports.without_copies(attempt, rows).await?)).await?;
                }
            }
            Item::End => return send(Item::End).await,
        }
    }
}

/// Decodes the rows of an ingester's message, which may be empty.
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

/// Moves pages from the front of `pages` into `batch`, up to [`FETCH_BYTES`].
pub(crate) fn next_fetch(batch: &mut Vec<PageRead>, pages: &mut VecDeque<PageRead>) {
    let weight = |page: &PageRead| page.bytes().max(page.planned_bytes() / GAPS_FACTOR);
    let mut bytes: u64 = batch.iter().map(weight).sum();
    while let Some(page) = pages.pop_front_if(|page| bytes + weight(page) <= FETCH_BYTES) {
        bytes += weight(&page);
        batch.push(page);
    }
}
