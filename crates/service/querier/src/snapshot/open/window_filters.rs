//! Rules out sections and pages by the window filters of their days, before any index is read.
//! `docs/decisions/window-filters.md` has the reasons.
//!
//! A verdict is about one immutable section, so it holds whatever else the view has. Sections without a verdict are searched
//! with their own filters, so no result depends on window filters.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use futures::future::join_all;
use skald_blob::BlobError;
use skald_model::coverage::Mark;
use skald_planner::StoreCost;
use skald_segment::{SectionEntry, SectionSpan, UnitList, UnitLookup, Verdict};
use skald_wire::{pb, task::INDEXED_BYTES_MAX};

use super::section::{self, Listed};
use crate::{
    cost::{Timer, add},
    cpu::Compute,
    error::Failure,
    fetcher::UnitRequest,
    snapshot::{attempt::Attempt, scope::Scope},
};

/// Number of days whose lists are fetched together.
const DAYS_AT_ONCE: usize = 64;

/// The verdicts on the sections of a snapshot, by their ids.
#[derive(Default)]
pub(crate) struct Verdicts(HashMap<u64, Verdict>);

impl Verdicts {
    pub(crate) fn on(&self, object: &str, entry: &SectionEntry) -> Option<&Verdict> {
        if self.0.is_empty() { None } else { self.0.get(&SectionSpan::of(object, entry).id) }
    }

    /// Estimates the bytes of lines in the pages of a section that are not ruled out.
    pub(crate) fn raw_bytes(&self, (reference, entry): &Listed) -> u64 {
        self.on(&reference.object, entry).map_or(entry.raw_bytes, |verdict| passing_bytes(verdict, entry.raw_bytes))
    }
}

/// Removes the `listed` sections in which no row of `scope` can match, and returns the verdicts on the others.
///
/// # Errors
/// If the task is cancelled.
pub(crate) async fn rule_out(
    attempt: &Arc<Attempt>,
    scope: &Arc<Scope>,
    days: &[pb::FilteredDay],
    listed: &mut Vec<Listed>,
) -> Result<Verdicts, Failure> {
    if days.is_empty() {
        return Ok(Verdicts::default());
    }
    let _timer = Timer::start(&attempt.cost.times.filters);
    let streams = scope.streams();
    let opened = listed.iter().filter(|(_, entry)| section::may_hold(entry, &scope.expr.matchers, &streams));
    let sizes = opened.map(|(reference, entry)| (SectionSpan::of(&reference.object, entry).id, entry.raw_bytes));
    let mut search =
        Search { attempt, scope, wanted: Arc::new(sizes.collect()), verdicts: Verdicts::default(), passing_bytes: 0 };
    for days in days.chunks(DAYS_AT_ONCE) {
        let replaced = search.look_up(days.iter().collect()).await?;
        // A compactor has replaced units since their list was cached.
        search.look_up(replaced).await?;
    }
    let verdicts = search.verdicts;
    listed.retain(|(reference, entry)| {
        let excluded = verdicts.on(&reference.object, entry).filter(|verdict| verdict.passing.is_empty());
        if let Some(verdict) = excluded {
            Mark::WindowFilter.hit();
            add(&attempt.cost.sections_skipped, 1);
            add(&attempt.cost.pages_skipped_by_text, verdict.pages.into());
        }
        excluded.is_none()
    });
    Ok(verdicts)
}

/// The lookups of one snapshot.
struct Search<'a> {
    attempt: &'a Arc<Attempt>,
    scope: &'a Arc<Scope>,
    /// The raw bytes of each section that the snapshot would open.
    wanted: Arc<HashMap<u64, u64>>,
    verdicts: Verdicts,
    /// Estimated bytes of lines in the pages that have passed.
    passing_bytes: u64,
}

/// A lookup in one unit.
struct Planned {
    /// Position of its day among those that are looked up together.
    day: usize,
    lookup: UnitLookup,
    requests: Vec<UnitRequest>,
}

impl Planned {
    fn bytes(&self) -> u64 {
        self.requests.iter().map(UnitRequest::bytes).sum()
    }
}

impl Search<'_> {
    /// Adds the verdicts of `days`. Returns those whose list was out of date.
    async fn look_up<'d>(&mut self, days: Vec<&'d pb::FilteredDay>) -> Result<Vec<&'d pb::FilteredDay>, Failure> {
        if days.is_empty() || self.is_futile() {
            return Ok(Vec::new());
        }
        let attempt = self.attempt;
        let fetcher = &attempt.storage.fetcher;
        let mut planned = self.plan(&days).await?;
        let mut is_replaced = vec![false; days.len()];
        while !planned.is_empty() && !self.is_futile() {
            let batch = next_batch(&mut planned, fetcher.window_filters.lookup_bytes_max);
            if attempt.reserve(batch.iter().map(Planned::bytes).sum()).is_err() {
                break;
            }
            let reads: Vec<_> = batch.iter().map(|unit| fetcher.unit_extents(&attempt.cost, &unit.requests)).collect();
            let fetched = join_all(reads).await;
            for (unit, fetched) in batch.into_iter().zip(fetched) {
                let folder = &days[unit.day].folder;
                match fetched {
                    Ok(fetched) => self.evaluate(folder, unit, fetched).await?,
                    Err(BlobError::NotFound { .. } | BlobError::InvalidRange { .. }) => {
                        fetcher.caches.unit_lists.forget(folder);
                        is_replaced[unit.day] = true;
                    }
                    Err(error) => tracing::warn!(
                        folder, %error,
                        "cannot fetch a window filter (search index) from the object store; the search is slower but \
                         complete"
                    ),
                }
            }
            attempt.reserve(0)?;
        }
        Ok(days.into_iter().zip(is_replaced).filter_map(|(day, is_replaced)| is_replaced.then_some(day)).collect())
    }

    /// Returns true once so much has passed that the task will be divided, or ended early by its limit.
    fn is_futile(&self) -> bool {
        self.passing_bytes > INDEXED_BYTES_MAX
    }

    /// Plans the lookups that cost less than opening the sections that have no verdict yet.
    async fn plan(&self, days: &[&pb::FilteredDay]) -> Result<VecDeque<Planned>, Failure> {
        let is_open = |id: &u64| self.wanted.contains_key(id) && !self.verdicts.0.contains_key(id);
        let lists: Vec<_> = days
            .iter()
            .map(|day| self.list(&day.folder, day.sections.iter().copied().filter(is_open).collect()))
            .collect();
        let lists = join_all(lists).await;
        let folders: Vec<String> = days.iter().map(|day| day.folder.clone()).collect();
        if lists.iter().all(Option::is_none) {
            return Ok(VecDeque::new());
        }
        let scope = self.scope.clone();
        let job = self.attempt.compute(move |attempt, time_slice| {
            let strictest = scope.page_filter.strictest();
            let bytes_max = attempt.storage.fetcher.window_filters.lookup_bytes_max;
            let mut planned = VecDeque::new();
            for (day, (folder, found)) in folders.iter().zip(lists).enumerate() {
                let Some((list, open)) = found else { continue };
                for unit in &list.units {
                    time_slice.check()?;
                    let sections = open.iter().filter(|&&id| unit.names(id)).count() as u64;
                    let Some(lookup) = UnitLookup::new(unit, &strictest, bytes_max) else { continue };
                    let store = &attempt.storage.fetcher.thresholds.store;
                    let unit =
                        Planned { day, requests: UnitRequest::plan(&attempt.tenant, folder, &lookup, store), lookup };
                    planned.extend(pays_off(store, &unit, sections).then_some(unit));
                }
            }
            Ok(planned)
        });
        job.await
    }

    async fn list(&self, folder: &str, open: Vec<u64>) -> Option<(Arc<UnitList>, Vec<u64>)> {
        if open.is_empty() {
            return None;
        }
        let Attempt { storage, cost, now, .. } = &**self.attempt;
        Some((storage.fetcher.unit_list(cost, folder, &open, *now).await?, open))
    }

    async fn evaluate(&mut self, folder: &str, unit: Planned, fetched: Vec<Bytes>) -> Result<(), Failure> {
        let Planned { lookup, requests, .. } = unit;
        let (scope, wanted) = (self.scope.clone(), self.wanted.clone());
        let job = self.attempt.compute(move |_, _| {
            Ok(lookup.evaluate(&fetched, |id| wanted.contains_key(&id), |facts| scope.page_filter.requirement(facts)))
        });
        match job.await? {
            Ok(verdicts) => {
                for (id, verdict) in verdicts {
                    self.passing_bytes += passing_bytes(&verdict, self.wanted[&id]);
                    self.verdicts.0.insert(id, verdict);
                }
            }
            Err(error) => {
                tracing::warn!(
                    folder, %error,
                    "a window filter (search index) cannot be read; the search is slower but complete"
                );
                let fetcher = &self.attempt.storage.fetcher;
                fetcher.caches.unit_lists.forget(folder);
                fetcher.discard_extents(&requests).await;
            }
        }
        Ok(())
    }
}

/// Returns whether a lookup costs less than in this many `sections`, which each take a request for the index and for every key.
fn pays_off(store: &StoreCost, unit: &Planned, sections: u64) -> bool {
    let cost = unit.bytes() + unit.requests.len() as u64 * store.request_bytes;
    cost <= sections * (1 + unit.lookup.keys() as u64) * store.request_bytes
}

/// Takes the first of the `planned` lookups, and as many more as fit into `bytes_max`.
fn next_batch(planned: &mut VecDeque<Planned>, bytes_max: u64) -> Vec<Planned> {
    let mut bytes = 0;
    let fitting = planned.iter().take_while(|unit| {
        bytes += unit.bytes();
        bytes <= bytes_max
    });
    let count = fitting.count().max(1);
    planned.drain(..count).collect()
}

fn passing_bytes(verdict: &Verdict, raw_bytes: u64) -> u64 {
    raw_bytes / u64::from(verdict.pages.max(1)) * verdict.passing.len() as u64
}
