//! Reads the rows of a selection into a survey.
//!
//! A page is passed as columns only if the query has no stages and none of its rows is expired or deleted. All other
//! rows are restored, filtered for visibility and run through the stages.

mod sketches;

use std::sync::Arc;

use skald_logql::{LogEvaluator, LogExpr, LogParams};
use skald_model::{Direction, Rows, StreamRange, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Columns, PageRead, RowSource, merge};
use skald_server::TimeSlice;
use skald_wire::{pb, task::SurveyTask};

use super::{Survey, choose};
use crate::{
    attempt::Attempt,
    cpu::{ROWS_AT_ONCE, on_thread},
    duplicates,
    error::Failure,
    exec::{selector, takes_every_row},
    imports::Imports,
    ingesters::InMemory,
    prune::{self, PageFilter, parts},
    section::{self, Selected},
    source::{Chain, Content, Fetching, Piece},
};

/// Number of sections without duplicates that are fetched at a time.
const SECTIONS_AT_ONCE: usize = 8;
/// A page costs at least this fraction of the task's bytes, because even a small page needs a request.
const PAGES_MAX: u64 = 1 << 14;
/// Up to this many ingesters each get the full byte budget; more share the total. Does not apply to counting surveys.
const INGESTERS_IN_FULL: u64 = 3;

/// A survey in progress.
struct Reader<S> {
    attempt: Attempt,
    expr: Arc<LogExpr>,
    page_filter: Arc<PageFilter>,
    range: (Timestamp, Timestamp),
    visible: Visible,
    survey: S,
    /// See [`pb::SurveyOutcome`].
    sampled: bool,
    stored_bytes: u64,
}

/// Reads the rows of `task` into `survey`.
pub(super) async fn read<S: Survey>(
    attempt: &Attempt,
    task: &SurveyTask,
    survey: S,
) -> Result<pb::SurveyOutcome, Failure> {
    let (owned_attempt, text, (from, to)) = (attempt.clone(), task.query.clone(), task.range.half_open());
    let begin = move |_: &TimeSlice| {
        let (expr, visible) = (Arc::new(skald_logql::parse_log_selector_allow_empty(&text)?), owned_attempt.visible()?);
        let (page_filter, range) = (Arc::new(PageFilter::of(&expr)), (from.max(visible.earliest()), to));
        Ok(Reader {
            attempt: owned_attempt,
            expr,
            page_filter,
            range,
            visible,
            survey,
            sampled: false,
            stored_bytes: 0,
        })
    };
    let mut reader = on_thread(&attempt.workers, begin).await?;
    if reader.range.0 >= to {
        return Ok(pb::SurveyOutcome::default());
    }
    let (sections, in_memory, imports) = load_sources(attempt, reader.expr.clone(), reader.range).await?;
    let mut unique_times = TimeSet::union([reader.range]);
    if S::COUNTS {
        (reader, unique_times) = reader.merge_duplicates(&sections, in_memory, &imports, unique_times).await?;
    } else {
        let each = task.bytes_max / INGESTERS_IN_FULL.max(in_memory.rows.len() as u64) * INGESTERS_IN_FULL;
        for (id, rows) in in_memory.rows {
            let mut fetching = Fetching::new(Content::Whole, &attempt.workers);
            reader = reader.drain(fetching.ingester(&attempt.counters, &id, rows), each).await?;
        }
    }
    let Reader { survey, sampled, stored_bytes, .. } = reader.pages(&sections, &unique_times, task.bytes_max).await?;
    let outcome = on_thread(&attempt.workers, move |_| Ok(survey.finish())).await?;
    Ok(pb::SurveyOutcome { sampled: sampled || outcome.sampled, stored_bytes, ..outcome })
}

/// Returns the sections and ingesters that have rows for the query, and the imports that these may have copies of.
async fn load_sources(
    attempt: &Attempt,
    expr: Arc<LogExpr>,
    (from, to): (Timestamp, Timestamp),
) -> Result<(Arc<Vec<Selected>>, InMemory, Imports), Failure> {
    let (tenant, matchers) = (attempt.tenant.as_str().to_owned(), selector(&expr.matchers));
    let request = pb::QueryRows {
        selection: Some(pb::Selection { tenant, matchers, from_ns: from.0, to_ns: to.0, labels: None }),
        query: if takes_every_row(&expr) { String::new() } else { expr.to_string() },
        lines: true,
        metadata: true,
        ..Default::default()
    };
    let responses = attempt.ingester_rows(&request).await?;
    let listed = section::entries(attempt.view((from.0, to.0), &expr.matchers, &responses.need).await?.sections)?;
    let in_memory = InMemory::of(responses.by_ingester, &TimeSet::union([(from, to)])).await?;
    let imports = Imports::load(attempt, &listed, &in_memory.times).await?;
    let (considered, all) = (listed.len(), StreamRange::all());
    let sections = attempt.load_sections(listed, &expr.matchers, &all).await?;
    let sections =
        on_thread(&attempt.workers, move |time_slice| section::select(sections, &expr.matchers, &all, time_slice))
            .await?;
    section::count(&attempt.counters, considered, &sections);
    Ok((Arc::new(sections), in_memory, imports))
}

impl<S: Survey> Reader<S> {
    /// Runs `work` on the query workers.
    async fn work<T: Send + 'static>(
        mut self,
        work: impl FnOnce(&mut Self, &TimeSlice) -> Result<T, Failure> + Send + 'static,
    ) -> Result<(Self, T), Failure> {
        let workers = self.attempt.workers.clone();
        on_thread(&workers, move |time_slice| work(&mut self, time_slice).map(|done| (self, done))).await
    }

    /// Merges and consumes all rows in `range` that may have duplicates. Returns the remaining times.
    async fn merge_duplicates(
        mut self,
        sections: &Arc<Vec<Selected>>,
        InMemory { rows: mut in_memory, times: memory_times }: InMemory,
        imports: &Imports,
        range: TimeSet,
    ) -> Result<(Self, TimeSet), Failure> {
        let (attempt, all, all_imports) = (self.attempt.clone(), sections.clone(), imports.clone());
        let plan = move |_: &TimeSlice| {
            let duplicate_times = duplicates::possible_times(&all, &memory_times, &all_imports).intersection(&range);
            // An ingester sends its rows stream by stream over the whole range, so they all need a single merge.
            let mut merges = vec![memory_times.intersection(&range)];
            merges.extend(duplicates::merge_batches(&all, &duplicate_times.without(&memory_times)));
            Ok((merges, range.without(&duplicate_times)))
        };
        let (merges, unique_times) = on_thread(&attempt.workers, plan).await?;
        for times in merges {
            let remaining = prune::pages(&attempt, &self.page_filter, parts(sections, &times), &Columns::ALL).await?;
            let mut fetching = Fetching::new(Content::Whole, &attempt.workers).without_copies(&attempt, imports);
            let mut sources = fetching.sections(&attempt, remaining);
            sources.extend(in_memory.drain(..).map(|(id, rows)| fetching.ingester(&attempt.counters, &id, rows)));
            self = self.drain(merge(sources), u64::MAX).await?;
        }
        Ok((self, unique_times))
    }

    /// Consumes rows of `source`, up to about `room` bytes.
    async fn drain(
        self,
        mut source: impl RowSource<Error = Failure> + Send + 'static,
        mut room: u64,
    ) -> Result<Self, Failure> {
        let drain = move |reader: &mut Self, time_slice: &TimeSlice| {
            while let Some(rows) = source.next()? {
                if room == 0 {
                    reader.sampled = true;
                    break;
                }
                room = room.saturating_sub(rows.raw_bytes());
                reader.rows(rows, 1.0, time_slice)?;
            }
            Ok(())
        };
        Ok(self.work(drain).await?.0)
    }

    /// Consumes the pages in `times`, or a sample of them that fits `budget`.
    async fn pages(self, sections: &[Selected], times: &TimeSet, budget: u64) -> Result<Self, Failure> {
        let (attempt, columns) = (self.attempt.clone(), Columns { arrivals: false, ..Columns::ALL });
        let mut remaining = prune::pages(&attempt, &self.page_filter, parts(sections, times), &columns).await?;
        let reader = self.summarise(&mut remaining).await?;
        let pages = remaining.iter_mut().map(|remaining| std::mem::take(&mut remaining.pages)).collect();
        let (mut reader, (pages, weights)) =
            reader.work(move |reader, time_slice| reader.choose(pages, budget, time_slice)).await?;
        remaining.iter_mut().zip(pages).for_each(|(remaining, pages)| remaining.pages = pages);
        remaining.retain(|remaining| !remaining.pages.is_empty());
        let mut weights = weights.into_iter();
        while !remaining.is_empty() {
            let mut fetching = Fetching::new(Content::Whole, &attempt.workers);
            let mut chain =
                Chain::new(fetching.sections(&attempt, remaining.drain(..remaining.len().min(SECTIONS_AT_ONCE))));
            let read = move |reader: &mut Self, time_slice: &TimeSlice| {
                while let Some(piece) = chain.next_piece()? {
                    time_slice.check()?;
                    let (rows, weight) = reader.open(piece, weights.next().unwrap_or(1.0))?;
                    reader.rows(rows, weight, time_slice)?;
                }
                Ok(weights)
            };
            (reader, weights) = reader.work(read).await?;
        }
        Ok(reader)
    }

    /// Returns the sampled pages of each section, and the weights of all these pages in order. The survey gets the
    /// heads of the others.
    fn choose(
        &mut self,
        mut sections: Vec<Vec<PageRead>>,
        budget: u64,
        time_slice: &TimeSlice,
    ) -> Result<(Vec<Vec<PageRead>>, Vec<f64>), Failure> {
        let pages: Vec<&PageRead> = sections.iter().flatten().collect();
        let cost = |page: &PageRead| {
            let bytes = page.line_bytes().max(page.bytes());
            let cost = match self.takes_columns(page) {
                true if page.is_summarised() => page.bytes(),
                true => bytes / S::COLUMN_BYTES,
                false => bytes,
            };
            cost.max(budget / PAGES_MAX)
        };
        let sizes: Vec<_> = pages.iter().map(|page| (cost(page), page.size().0)).collect();
        let mut weights = choose::weights(&sizes, budget, |page| time_slice.check().map(|()| pages[page].features()))?;
        self.stored_bytes = pages.iter().map(|page| page.line_bytes().max(page.bytes())).sum();
        self.sampled |= weights.contains(&0.0);
        for (page, _) in pages.into_iter().zip(&weights).filter(|(_, weight)| **weight == 0.0) {
            time_slice.check()?;
            if self.takes_columns(page) {
                self.survey.head(page);
            }
        }
        let mut is_read = weights.iter().map(|&weight| weight > 0.0);
        sections.iter_mut().for_each(|pages| pages.retain(|_| is_read.next() == Some(true)));
        weights.retain(|&weight| weight > 0.0);
        Ok((sections, weights))
    }

    fn takes_columns(&self, page: &PageRead) -> bool {
        page.has_columns() && self.takes_all_rows(page)
    }

    fn takes_all_rows(&self, page: &PageRead) -> bool {
        takes_every_row(&self.expr) && self.visible.shows_all(page.span.0, duplicates::after(page.span.1))
    }

    /// Passes a page to the survey as columns if allowed. Returns the rows still to consume, and their weight.
    fn open(&mut self, piece: Piece, weight: f64) -> Result<(Rows, f64), Failure> {
        let page = match piece {
            Piece::Rows(rows) => return Ok((rows, weight)),
            Piece::Page(page) => page,
        };
        if self.takes_columns(&page.page)
            && let Some(mut columns) = page.page.open(&page.fetched)?
        {
            return self.survey.columns(&mut columns, weight);
        }
        Ok((page.decode(&self.attempt.counters)?, weight))
    }

    fn rows(&mut self, rows: Rows, weight: f64, time_slice: &TimeSlice) -> Result<(), Failure> {
        let (rows, (start, end)) = (self.visible.keep(rows)?, self.range);
        for first in (0..rows.len()).step_by(ROWS_AT_ONCE) {
            time_slice.check()?;
            let params = LogParams { start, end, direction: Direction::Forward, limit: ROWS_AT_ONCE, interval_ns: 0 };
            let mut evaluator = LogEvaluator::new(&self.expr, params)?.with_budget(&self.attempt.budget);
            evaluator.set_now(self.attempt.now);
            evaluator.push(&rows.slice(first..rows.len().min(first + ROWS_AT_ONCE)))?;
            self.survey.entries(&evaluator.finish(), weight)?;
        }
        Ok(())
    }
}
