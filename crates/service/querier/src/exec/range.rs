//! Reads each row of a range selector into the evaluator exactly once, by the cheapest of three methods.
//!
//! - Counting from the index (`counts`): if no duplicates are possible (`duplicates`), the query only counts, and no
//!   row of the minute is hidden.
//! - Reading section by section, only the columns that the query uses: for all other rows without duplicates.
//! - Merging whole rows: where duplicates may exist, because they are recognised by content. If the query ignores
//!   lines, stubs replace them, and ingesters send stubs too.
//!
//! Expired and deleted rows are dropped after reading.

use std::sync::Arc;

use skald_logql::MetricEvaluator;
use skald_model::{TimeSet, Timestamp};
use skald_segment::{Columns, RowSource, merge};
use skald_server::TimeSlice;
use skald_wire::{pb, task::MetricTask};

use super::{fields, scan::Scan, shards};
use crate::{
    attempt::Attempt,
    counters::{Timer, add},
    counts,
    cpu::on_thread,
    duplicates,
    error::Failure,
    imports::Imports,
    ingesters::{InMemory, IngesterRows},
    prune::{self, Part, parts},
    section::{self, Selected},
    source::{Chain, Content, Fetching, Source},
};

/// Number of sections without duplicates that are fetched at a time, so that fetching overlaps reading.
const SECTIONS_AHEAD: usize = 8;

/// Reads the rows of one scan of `task`.
///
/// # Errors
/// [`Failure::TooLarge`] if they exceed the task's read limit and the task can be divided.
pub(super) async fn read(
    attempt: &Attempt,
    mut scan: Scan,
    task: &MetricTask,
    evaluator: MetricEvaluator,
) -> Result<MetricEvaluator, Failure> {
    // Only delete requests take CPU time here: their queries are compiled.
    let visible = if attempt.deletions.is_empty() {
        attempt.visible()?
    } else {
        let owned_attempt = attempt.clone();
        on_thread(&attempt.workers, move |_| owned_attempt.visible()).await?
    };
    let (from, to) = (scan.need.from.max(visible.earliest()), scan.need.to);
    if from >= to {
        return Ok(evaluator);
    }
    scan.need.from = from;
    scan.deleted_by_line = visible.needs_lines(from, to);
    scan.deleted_by_metadata = visible.needs_metadata(from, to);
    let range = TimeSet::union([(from, to)]);
    let (in_memory, listed, imports) = loop {
        let (responses, requested) = (attempt.ingester_rows(&scan.request(attempt)).await?, scan.compared());
        let view = attempt.view((from.0, to.0), &scan.need.selector.matchers, &responses.need).await?;
        let (in_memory, listed) =
            (InMemory::of(responses.by_ingester, &range).await?, section::entries(view.sections)?);
        let imports = Imports::load(attempt, &listed, &in_memory.times).await?;
        // Only the view shows that stubs are not enough, so ingesters may have to be asked a second time.
        scan.meets_imports |= !imports.is_empty();
        if scan.compared() == requested || in_memory.rows.is_empty() {
            break (in_memory, listed, imports);
        }
    };
    let (matchers, considered) = (&scan.need.selector.matchers, listed.len());
    if task.divisible {
        section::check_index_size(&listed, matchers, &scan.streams)?;
    }
    let sections = attempt.load_sections(listed, matchers, &scan.streams).await?;
    let scan = Arc::new(scan);
    let InMemory { rows: in_memory, times: memory_times } = in_memory;
    let (selecting, all_imports) = (scan.clone(), imports.clone());
    let select = move |time_slice: &TimeSlice| {
        let sections = section::select(sections, &selecting.need.selector.matchers, &selecting.streams, time_slice)?;
        let times = Times::divide(&range, &sections, &memory_times, &all_imports);
        Ok((Arc::new(sections), times))
    };
    let (sections, times) = on_thread(&attempt.workers, select).await?;
    if task.bytes_max > 0
        && let Some(shards) = shards::divide(attempt, &scan, &sections, task).await?
        && (task.divisible || shards.len() > 1)
    {
        let streams = shards.iter().map(Into::into).collect();
        return Err(Failure::TooLarge(pb::ShardsOutcome { streams, bytes: 0 }));
    }
    section::count(&attempt.counters, considered, &sections);

    let reader = Reader { attempt, scan, imports };
    let evaluator = reader.unique(&sections, &times.unique, evaluator).await?;
    let mut evaluator = reader.merged(&sections, &times.with_memory, in_memory, evaluator).await?;
    for times in times.merges {
        evaluator = reader.merged(&sections, &times, Vec::new(), evaluator).await?;
    }
    Ok(evaluator)
}

/// The range of a scan, divided by where duplicates may exist.
struct Times {
    unique: TimeSet,
    /// Times to merge with the rows of ingesters. An ingester sends its rows stream by stream over the whole range, so
    /// they all need a single merge.
    with_memory: TimeSet,
    /// The times of each other merge.
    merges: Vec<TimeSet>,
}

impl Times {
    fn divide(range: &TimeSet, sections: &[Selected], memory_times: &TimeSet, imports: &Imports) -> Self {
        let duplicate_times = duplicates::possible_times(sections, memory_times, imports).intersection(range);
        let (with_memory, others): (Vec<_>, Vec<_>) = duplicate_times
            .stretches()
            .iter()
            .partition(|(from, to)| memory_times.overlaps(*from, Timestamp(to.0 - 1)));
        Self {
            unique: range.without(&duplicate_times),
            with_memory: TimeSet::union(with_memory),
            merges: duplicates::merge_batches(sections, &TimeSet::union(others)),
        }
    }
}

/// State shared by the three methods of reading.
struct Reader<'a> {
    attempt: &'a Attempt,
    scan: Arc<Scan>,
    imports: Imports,
}

impl Reader<'_> {
    /// Evaluates the rows of all sections in `times`, which have no duplicates.
    async fn unique(
        &self,
        sections: &[Selected],
        times: &TimeSet,
        evaluator: MetricEvaluator,
    ) -> Result<MetricEvaluator, Failure> {
        let (parts, mut evaluator) = self.counted(parts(sections, times), evaluator).await?;
        let columns = self.scan.columns();
        let mut chunks = parts.chunks(SECTIONS_AHEAD / 2);
        let mut prefetched = self.prefetch(chunks.next(), &columns).await?;
        // `_fetching` must outlive the evaluation, since dropping it cancels the fetches.
        while let Some((_fetching, sources)) = prefetched {
            let evaluated = fields::evaluate(self.attempt, &self.scan, Chain::new(sources), evaluator);
            // Poll both, so that the next sections arrive meanwhile and do not hold resources that others wait for.
            (evaluator, prefetched) = tokio::try_join!(evaluated, self.prefetch(chunks.next(), &columns))?;
        }
        Ok(evaluator)
    }

    /// Starts fetching the pages of `parts`. Returns `None` if there are no more parts.
    async fn prefetch(
        &self,
        parts: Option<&[Part<'_>]>,
        columns: &Columns,
    ) -> Result<Option<(Fetching, Vec<Source>)>, Failure> {
        let Some(parts) = parts else { return Ok(None) };
        let mut fetching = Fetching::new(Content::Whole, &self.attempt.workers);
        let mut remaining = prune::pages(self.attempt, &self.scan.page_filter, parts.to_vec(), columns).await?;
        fields::narrow(self.attempt, &self.scan, &mut remaining).await?;
        let sources = fetching.sections(self.attempt, remaining);
        Ok(Some((fetching, sources)))
    }

    /// Counts rows from the indexes where possible, and returns the parts that must still be read.
    async fn counted<'s>(
        &self,
        parts: Vec<Part<'s>>,
        mut evaluator: MetricEvaluator,
    ) -> Result<(Vec<Part<'s>>, MetricEvaluator), Failure> {
        let is_countable = |part: &Part<'_>| counts::can_count(&part.section.index, &self.scan.need);
        let (countable, mut remaining): (Vec<_>, Vec<_>) = parts.into_iter().partition(is_countable);
        if countable.is_empty() {
            return Ok((remaining, evaluator));
        }
        let work: Vec<_> =
            countable.iter().map(|part| (part.section.clone(), part.is_selected.clone(), part.times.clone())).collect();
        let (scan, attempt) = (self.scan.clone(), self.attempt.clone());
        let counted = on_thread(&self.attempt.workers, move |time_slice| {
            let (counters, visible) = (&attempt.counters, attempt.visible()?);
            let _timer = Timer::start(&counters.times.evaluate);
            let mut rest = Vec::with_capacity(work.len());
            for (section, is_selected, times) in work {
                time_slice.check()?;
                let histogram = || {
                    section.index.histogram().unwrap_or_else(|fault| {
                        tracing::warn!(object = %section.object, %fault, "damaged histogram");
                        None
                    })
                };
                let counted = counts::count(&section.index, histogram, &scan.need, &is_selected, &times, &visible);
                add(&counters.rows_counted, counted.counts.iter().map(|counts| counts.rows).sum());
                for &index in &scan.indexes {
                    evaluator.push_counts(index, &counted.rows, &counted.counts)?;
                }
                rest.push(counted.rest);
            }
            Ok((rest, evaluator))
        });
        let (rest, evaluator) = counted.await?;
        for (part, rest) in countable.into_iter().zip(rest) {
            for (is_selected, times) in rest {
                remaining.push(Part { section: part.section, is_selected, times });
            }
        }
        Ok((remaining, evaluator))
    }

    /// Merges, deduplicates and evaluates the rows of sections and ingesters in `times`.
    async fn merged(
        &self,
        sections: &[Selected],
        times: &TimeSet,
        in_memory: Vec<(String, IngesterRows)>,
        mut evaluator: MetricEvaluator,
    ) -> Result<MetricEvaluator, Failure> {
        let mut fetching =
            Fetching::new(self.scan.compared(), &self.attempt.workers).without_copies(self.attempt, &self.imports);
        let remaining =
            prune::pages(self.attempt, &self.scan.page_filter, parts(sections, times), &Columns::ALL).await?;
        let mut sources = fetching.sections(self.attempt, remaining);
        for (id, rows) in in_memory {
            sources.push(fetching.ingester(&self.attempt.counters, &id, rows));
        }
        if sources.is_empty() {
            return Ok(evaluator);
        }
        let (scan, attempt) = (self.scan.clone(), self.attempt.clone());
        on_thread(&self.attempt.workers, move |time_slice| {
            let (mut merged, mut visible) = (merge(sources), attempt.visible()?);
            while let Some(rows) = attempt.counters.times.reading(|| merged.next())? {
                scan.push(&attempt, time_slice, (rows, scan.compared()), &mut visible, &mut evaluator)?;
            }
            add(&attempt.counters.duplicates, merged.stats().duplicates);
            Ok(evaluator)
        })
        .await
    }
}
