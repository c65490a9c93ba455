//! The tasks that fetch pages and receive the rows of ingesters for one merge.

use std::{collections::VecDeque, sync::Arc};

use futures::StreamExt;
use skald_model::{Rows, TenantId};
use skald_segment::PageRead;
use skald_server::Workers;
use skald_wire::pb;
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Content, FetchedPage, FetchedSource, Item, Source};
use crate::{
    counters::{Counters, Timer, add},
    error::Failure,
    fetch::Fetcher,
    ingesters::IngesterRows,
    prune::Remaining,
};

/// Fetches and messages that wait to be read, per source: enough to overlap fetching with reading.
const ITEMS_AHEAD: usize = 1;

/// Fetches of one section under way: hides the latency of a bucket.
pub(crate) const FETCHES_AHEAD: usize = 2;

/// Pages of one section are fetched together up to this many bytes.
const FETCH_BYTES: u64 = 1 << 20;

/// A request for single columns may be this many times larger with the bytes between them, which are dropped at once.
const GAPS_FACTOR: u64 = 4;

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
        remaining: Remaining<'_>,
    ) -> Source {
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
                        // The receiver may be gone: then nobody is interested in the failure.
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
pub(crate) fn next_fetch(batch: &mut Vec<PageRead>, pages: &mut VecDeque<PageRead>) {
    let weight = |page: &PageRead| page.bytes().max(page.planned_bytes() / GAPS_FACTOR);
    let mut bytes: u64 = batch.iter().map(weight).sum();
    while let Some(page) = pages.pop_front_if(|page| bytes + weight(page) <= FETCH_BYTES) {
        bytes += weight(&page);
        batch.push(page);
    }
}
