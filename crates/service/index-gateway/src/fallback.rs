//! The fallback to replicas after damage: leaves out the objects that it cannot read, and adds copies of their rows.

use std::{collections::HashMap, ops::Range, time::Duration};

use skald_catalog::{CatalogError, Entry, EntryKey, Extent, LossRecord, LossState, LossSubject, View};
use skald_model::{TenantId, Timestamp};
use skald_segment::Level;
use skald_wire::pb;
use tokio::{sync::Mutex, time::Instant};

use crate::{losses::lost_replicas, shard::ShardReader};

/// Number of remembered searches for copies. They are needed only until a compactor's next round.
const SEARCHES_MAX: usize = 256;

/// Time after which a search is repeated, because an ingester may have put a lost copy back.
const SEARCH_AGE_MAX: Duration = Duration::from_secs(5);

/// The changes that damage makes to a response. Nearly always there are none.
#[derive(Default)]
pub(crate) struct Fallback {
    /// Sections that stand in for unreadable ones.
    copies: Vec<Entry>,
    lost_replicas: Vec<String>,
    /// The error of the query, if it needs rows that have no copy.
    lost_rows: Option<String>,
}

impl Fallback {
    /// Changes `response`, which was built without regard to damage.
    pub(crate) fn apply(self, response: &mut pb::ViewResponse, unreadable: &[pb::UnreadableObject]) {
        response.sections.retain(|section| !is_among(&section.object, unreadable));
        for Entry { object, mut section, .. } in self.copies {
            // Like a flushed section, a copy may share rows with any other, and have rows that were deleted since.
            section.level = Level::FLUSHED;
            let entry = section.encode_without_labels().into();
            response.sections.push(pb::SectionRef { object: object.to_string(), entry, unfolded: true });
        }
        response.lost_replicas = self.lost_replicas;
        response.lost_rows = self.lost_rows.unwrap_or_default();
    }
}

/// A request for a view, with the state from which it is answered.
pub(crate) struct Query<'a> {
    pub(crate) request: &'a pb::ViewRequest,
    pub(crate) tenant: &'a TenantId,
    pub(crate) view: &'a View,
    /// The sections that `view` leaves out.
    pub(crate) left_out: &'a [Entry],
}

impl Query<'_> {
    fn range(&self) -> Range<Timestamp> {
        Timestamp(self.request.from_ns)..Timestamp(self.request.to_ns)
    }

    fn extent(&self) -> Extent {
        let Range { start, end } = self.range();
        Extent { tenant: Some(self.tenant.clone()), from: start, through: end.saturating_sub(1), rows: None }
    }

    /// The queried sections in `object`.
    fn sections_in(&self, object: &str) -> Vec<Entry> {
        let in_memory = self.view.sections(self.tenant, self.range()).into_iter();
        let in_memory = in_memory.filter(|found| **found.object == *object);
        let left_out = self.left_out.iter().filter(|entry| *entry.object == *object).cloned();
        in_memory.map(|found| Entry::new(found.object.clone(), found.section.clone())).chain(left_out).collect()
    }
}

/// The result of a search for copies.
struct Search {
    copies: Option<Vec<Entry>>,
    at: Instant,
}

/// Plans fallbacks.
#[derive(Default)]
pub(crate) struct FallbackPlanner {
    /// The copies of folded sections. All tasks of a query ask at once, and the lock lets only the first search.
    searches: Mutex<HashMap<Vec<EntryKey>, Search>>,
}

impl FallbackPlanner {
    /// Plans the fallback of `query`, and reports the objects on which it has failed.
    pub(crate) async fn plan(&self, shard: &ShardReader, query: &Query<'_>) -> Result<Fallback, CatalogError> {
        let mut fallback = Fallback::default();
        let mut flushed = Vec::new();
        for pb::UnreadableObject { object, cause } in &query.request.unreadable {
            let sections = query.sections_in(object);
            let extents: Vec<Extent> = sections.iter().map(|entry| Extent::of_section(&entry.section)).collect();
            // An object that has left the view was merely garbage-collected.
            let Some(span) = extents.iter().cloned().reduce(Extent::widened) else { continue };
            let subject = LossSubject::Object(object.clone());
            let loss = LossRecord::new(subject, cause, LossState::Suspected, extents, Timestamp::default());
            shard.report(loss.clone());
            if loss.subject.writer().is_some() {
                flushed.push(loss);
                continue;
            }
            match self.usable_copies(shard, query, &sections).await? {
                Some(copies) => fallback.copies.extend(copies),
                None => fallback.lost_rows = Some(loss.query_error(&span)),
            }
        }
        let spare = query.request.write_quorum.saturating_sub(1) as usize;
        match lost_replicas(query.view, &flushed, &query.extent(), spare) {
            Ok(writers) => fallback.lost_replicas = writers.iter().map(ToString::to_string).collect(),
            Err(message) => fallback.lost_rows = Some(message),
        }
        Ok(fallback)
    }

    async fn usable_copies(
        &self,
        shard: &ShardReader,
        query: &Query<'_>,
        sections: &[Entry],
    ) -> Result<Option<Vec<Entry>>, CatalogError> {
        let keys: Vec<EntryKey> = sections.iter().map(Entry::key).collect();
        let mut searches = self.searches.lock().await;
        if searches.get(&keys).is_none_or(|search| search.at.elapsed() >= SEARCH_AGE_MAX) {
            let copies = shard.catalog().copies(query.view.root(), sections).await?;
            if searches.len() == SEARCHES_MAX {
                searches.clear();
            }
            searches.insert(keys.clone(), Search { copies, at: Instant::now() });
        }
        let Some(mut copies) = searches[&keys].copies.clone() else { return Ok(None) };
        let range = query.range();
        copies.retain(|copy| copy.section.overlaps(range.start, range.end));
        let unreadable = &query.request.unreadable;
        let is_spoilt = copies.iter().any(|copy| is_among(&copy.object, unreadable));
        Ok((!is_spoilt).then_some(copies))
    }
}

fn is_among(object: &str, unreadable: &[pb::UnreadableObject]) -> bool {
    unreadable.iter().any(|other| other.object == object)
}
