//! Lists the streams of a snapshot with their rows and bytes, for labels, series and the size check of queries.
//!
//! Summaries, sections and ingesters are all listed by the [`Presence`] of their streams. As in Loki, rows and bytes are
//! estimates, and a section also lists a stream that has rows before and after the range, and none within.
//!
//! - `found`: the result.
//! - `restored`: reads demoted labels from rows. Where they are not read, they are left out.
//! - `emptied`: finds the streams whose rows are all deleted or expired.

mod emptied;
mod found;
mod restored;

use std::{collections::HashSet, mem::take, sync::Arc};

use skald_logql::{Reservation, demoted::Listing};
use skald_model::{Labels, TimeSet, Timestamp};
use skald_planner::{Presence, Slice, StreamTable, presence};
use skald_ring::Instance;
use skald_segment::{Resolution, StreamMeta, Streams};
use skald_wire::{labels_from_bytes, pb};

pub(crate) use found::FoundStreams;

use super::listing_bounds::OPTIONAL_ROWS_MAX;
use crate::{
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::{
        Snapshot,
        choose::{
            portions::{self, Portion},
            summaries::{ValidSummary, span_of},
        },
        open::{context::ReadContext, ingester_query::StreamList, section::Section},
    },
};

/// A listing in progress.
struct Lister {
    found: FoundStreams,
    /// Ids of the sections that summaries have stood for.
    summarised: HashSet<u64>,
    /// Bounds the streams that are restored from rows.
    listing: Listing,
    /// The section whose rows are being read.
    section: Option<Arc<Section>>,
    /// The memory of `found`.
    reservation: Reservation,
}

/// The streams of a section or an ingester.
struct Source {
    table: Arc<dyn StreamTable + Send + Sync>,
    /// The writer whose replica the rows belong to, or `None` if they have no duplicates.
    replica: Option<String>,
    /// One for each selected stream. Those that need labels are listed from their rows.
    presences: Vec<Presence>,
}

impl Snapshot<StreamList> {
    /// Lists the streams.
    ///
    /// # Errors
    /// [`Failure::TooLarge`] if the task is `divisible` and has too many sections.
    pub(crate) async fn streams(mut self, divisible: bool) -> Result<FoundStreams, Failure> {
        let name = self.query.listing.label_name();
        let mut lister = Lister {
            found: FoundStreams::new(&self.query.listing),
            summarised: HashSet::new(),
            listing: Listing::new(name),
            section: None,
            reservation: self.context.attempt.budget.reservation(),
        };
        lister =
            self.count_in_summaries(lister, |valid, outlet| outlet.consumer.add_summary(outlet.context, valid)).await?;
        self.unloaded.retain(|section| !lister.summarised.contains(&span_of(section).id));
        if divisible {
            self.check_listing_size()?;
        }
        // The times of these rows are unknown, so a later view may omit the sections that they are folded into.
        let mut in_memory = take(&mut self.memory);
        self = self.unabridged().await?;
        let mut unloaded = take(&mut self.unloaded);
        unloaded.retain(|section| !lister.summarised.contains(&span_of(section).id));
        // A listing compares no rows, so any sections can form a portion.
        let count =
            portions::weight(&unloaded).div_ceil(self.context.attempt.storage.fetcher.thresholds.portion_bytes).max(1);
        let length = unloaded.len().div_ceil(count as usize);
        loop {
            let sections = unloaded.split_off(unloaded.len().saturating_sub(length));
            let portion = Portion { times: TimeSet::from(self.context.scope.range), sections };
            let responses = take(&mut in_memory);
            let job = self.load_and_search(portion, move |context, inventory, time_slice| {
                // A listing reads indexes, so each loaded one counts.
                add(&context.attempt.cost.sections, inventory.loaded_count as u64);
                let (mut sources, unread) = restored::plan(context, &inventory, &lister.found, time_slice)?;
                for (instance, response) in responses {
                    time_slice.check()?;
                    lister.found.add_texts(&response);
                    sources.push(in_memory_of(context, &instance, &response.streams)?);
                }
                Ok((lister, sources, unread))
            });
            let (mut listed, sources, unread) = job.await?;
            listed = restored::read(&self.context, listed, unread).await?;
            let sources = Box::pin(emptied::remove(&self.context, self.query.range, sources)).await?;
            let job = self.context.compute(move |_, time_slice| {
                for Source { table, replica, presences } in sources {
                    time_slice.check()?;
                    listed.found.add_table(&*table, replica.as_deref(), &presences, &listed.reservation)?;
                }
                Ok(listed)
            });
            lister = job.await?;
            if unloaded.is_empty() {
                return Ok(lister.found);
            }
        }
    }
}

impl Lister {
    /// Adds the streams of a summary and returns its times, unless only its sections can tell about one of them.
    fn add_summary(&mut self, context: &ReadContext, valid: &ValidSummary) -> Result<TimeSet, Failure> {
        let range = context.scope.range;
        let table = valid.table(context, Resolution::StreamHours);
        let scope = Slice { streams: valid.selected.clone(), times: TimeSet::from(range) };
        let restores = restores(context, self.found.label_name(), valid.demoted_rows(range));
        let presences = presence(&table, &scope, &context.visible(), &restores);
        if presences.iter().any(|stream| stream.is_listed && (!stream.is_certain || stream.needs_labels)) {
            return Ok(TimeSet::new());
        }
        add(&context.attempt.cost.sections, 1);
        self.found.add_table(&table, None, &presences, &self.reservation)?;
        self.summarised.extend(valid.summary.sections().iter().map(|section| section.id));
        Ok(valid.times.clone())
    }
}

/// Returns the test for the streams whose demoted labels are read, if such streams have `demoted_rows`.
///
/// They are always read where their values decide whether a stream is selected or listed. Otherwise they only add labels
/// to streams that are listed anyway, and are read only if they are few.
fn restores<'c>(context: &'c ReadContext, name: Option<&str>, demoted_rows: u64) -> impl Fn(&Labels) -> bool + use<'c> {
    let listing = Listing::new(name);
    let reads_all = name.is_none() && demoted_rows <= OPTIONAL_ROWS_MAX;
    move |labels| reads_all || listing.needs_rows(&context.scope.expr.matchers, labels)
}

/// Lists the streams in the memory of an ingester, which has restored their demoted labels.
fn in_memory_of(context: &ReadContext, instance: &Instance, streams: &[pb::StreamInfo]) -> Result<Source, Failure> {
    let mut metas = Vec::with_capacity(streams.len());
    for stream in streams {
        metas.push(StreamMeta {
            labels: labels_from_bytes(&stream.labels)?,
            rows: stream.rows,
            first_row: 0,
            tmin: Timestamp(stream.min_ns),
            tmax: Timestamp(stream.max_ns),
            raw_bytes: stream.bytes,
        });
    }
    let table = Streams::from_metas(&metas);
    let scope = Slice { streams: table.all(), times: TimeSet::from(context.scope.range) };
    let mut presences = presence(&table, &scope, &context.visible(), &|_| false);
    // Beyond the limit of a listing, streams keep their placeholders.
    presences.iter_mut().for_each(|presence| presence.needs_labels = false);
    // An ingester's memory and its flushed objects form one replica.
    let replica = instance.writer.as_ref().map_or_else(|| instance.id.clone(), ToString::to_string);
    Ok(Source { table: Arc::new(table), replica: Some(replica), presences })
}
