//! Execution of a log query's read plan. Several pieces are fetched and decoded concurrently, then evaluated in order.

use std::sync::Arc;

use futures::{StreamExt, stream};
use skald_logql::LogEvaluator;
use skald_model::{Rows, StreamRange, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Columns, RowSource, merge};
use skald_server::TimeSlice;
use tokio_util::task::AbortOnDropHandle;

use super::{
    columns::Candidates,
    decode::Decoded,
    pieces::{Content, Piece},
    query::Query,
};
use crate::{
    counters::{Timer, add},
    cpu::{in_pieces, on_thread},
    error::Failure,
    exec::takes_every_row,
    prune,
    section::{self, Listed, Selected},
    source::{self, Fetching, PIECES_AHEAD, Source},
    time_spans::Span,
};

/// Memory limit for pages with unrestored rows. Restoring is deferred because later pages may displace these rows.
const WAITING_BYTES_MAX: u64 = 8 << 20;

/// The evaluator, and the visibility filter for its input.
pub(super) struct Evaluation {
    pub(super) evaluator: LogEvaluator,
    pub(super) visible: Visible,
}

/// A piece that is ready for evaluation.
enum Prefetched {
    Pages(Decoded),
    /// A merge whose pages are being fetched. The [`Fetching`] must outlive the merge, since dropping it cancels the
    /// fetches.
    Merge(Vec<Source>, TimeSet, Fetching),
}

impl Query {
    /// Reads a time span into `evaluation`. `listed` are its sections, none of which extends beyond it.
    pub(super) async fn read(
        self: &Arc<Self>,
        span: Span,
        listed: Vec<Listed>,
        mut evaluation: Evaluation,
    ) -> Result<Evaluation, Failure> {
        let (attempt, matchers, streams) = (&self.attempt, &self.expr.matchers, StreamRange::all());
        let divisible = self.bytes_max > 0 && !takes_every_row(&self.expr);
        if divisible {
            section::check_index_size(&listed, matchers, &streams)?;
        }
        let considered = listed.len();
        let sections = attempt.load_sections(listed, matchers, &streams).await?;
        let query = self.clone();
        let select = move |time_slice: &TimeSlice| {
            let sections = section::select(sections, &query.expr.matchers, &streams, time_slice)?;
            Ok((query.layout(span, &sections), Arc::new(sections)))
        };
        let (layout, sections) = on_thread(&attempt.workers, select).await?;
        section::count(&attempt.counters, considered, &sections);
        let pieces = self.plan(span, &sections, layout, divisible).await?;
        let merges = pieces.iter().any(|piece| matches!(piece.content, Content::Merged(_)));
        // Without filters the first merge usually fills the limit.
        let ahead = if merges && takes_every_row(&self.expr) { 1 } else { PIECES_AHEAD };
        let prefetch = |Piece { span, content }| {
            let (query, sections) = (self.clone(), sections.clone());
            let prefetched = tokio::spawn(async move { query.prefetch(span, content, &sections).await });
            let prefetched = AbortOnDropHandle::new(prefetched);
            async move { (span, prefetched.await) }
        };
        let mut prefetched = stream::iter(pieces).map(prefetch).buffered(ahead);
        let (mut waiting, mut waiting_bytes) = (Vec::new(), 0);
        while let Some((span, prefetched)) = prefetched.next().await {
            if self.horizon.excludes(span) {
                break;
            }
            let mut prefetched = prefetched.map_err(|error| Failure::internal(error.to_string()))??;
            if let Prefetched::Pages(Decoded { candidates, .. }) = &mut prefetched {
                waiting_bytes += candidates.iter().map(Candidates::bytes).sum::<u64>();
                waiting.append(candidates);
                if waiting_bytes > WAITING_BYTES_MAX {
                    (*candidates, waiting_bytes) = (std::mem::take(&mut waiting), 0);
                }
            }
            evaluation = self.evaluate(prefetched, evaluation).await?;
        }
        self.evaluate(Prefetched::Pages(Decoded { rows: Vec::new(), candidates: waiting }), evaluation).await
    }

    async fn prefetch(
        self: &Arc<Self>,
        span: Span,
        content: Content,
        sections: &[Selected],
    ) -> Result<Prefetched, Failure> {
        match content {
            _ if self.horizon.excludes(span) => Ok(Prefetched::Pages(Decoded::default())),
            Content::Pages { object, pages, condition } => {
                self.decode(&object, pages, condition).await.map(Prefetched::Pages)
            }
            Content::Merged(times) => self.prefetch_merge(&times, sections).await,
        }
    }

    /// Starts fetching the pages for a merge of `times`.
    async fn prefetch_merge(&self, times: &TimeSet, sections: &[Selected]) -> Result<Prefetched, Failure> {
        let attempt = &self.attempt;
        let mut fetching =
            Fetching::new(source::Content::Whole, &attempt.workers).without_copies(attempt, &self.imports);
        let remaining = prune::pages(attempt, &self.page_filter, prune::parts(sections, times), &Columns::ALL).await?;
        let sources = fetching.sections(attempt, remaining);
        Ok(Prefetched::Merge(sources, times.clone(), fetching))
    }

    /// The rows of ingesters in `times`.
    fn in_memory(&self, times: &TimeSet) -> impl Iterator<Item = Source> {
        self.in_memory.iter().filter_map(|rows| {
            let is_within = |&i: &u32| {
                let timestamp = Timestamp(rows.timestamps[i as usize]);
                times.overlaps(timestamp, timestamp)
            };
            let within: Vec<u32> = (0..rows.len() as u32).filter(is_within).collect();
            match within.len() {
                0 => None,
                n if n == rows.len() => Some(Source::memory(rows.clone())),
                _ => Some(Source::memory(rows.gather(&within))),
            }
        })
    }

    /// Evaluates a piece on the query workers.
    async fn evaluate(
        self: &Arc<Self>,
        prefetched: Prefetched,
        mut evaluation: Evaluation,
    ) -> Result<Evaluation, Failure> {
        let query = self.clone();
        match prefetched {
            Prefetched::Pages(Decoded { rows, candidates }) if rows.is_empty() && candidates.is_empty() => {
                Ok(evaluation)
            }
            Prefetched::Pages(Decoded { rows, candidates }) => {
                on_thread(&self.attempt.workers, move |time_slice| {
                    let restored = candidates.into_iter().map(|candidates| {
                        let _timer = Timer::start(&query.attempt.counters.times.decode);
                        candidates.restore(&query.horizon)
                    });
                    rows.into_iter()
                        .map(Ok)
                        .chain(restored)
                        .try_for_each(|rows| query.push(rows?, &mut evaluation, time_slice))?;
                    Ok(evaluation)
                })
                .await
            }
            Prefetched::Merge(mut sources, times, _fetching) => {
                on_thread(&self.attempt.workers, move |time_slice| {
                    sources.extend(query.in_memory(&times));
                    let mut merged = merge(sources);
                    while let Some(rows) = query.attempt.counters.times.reading(|| merged.next())? {
                        query.count(&rows)?;
                        query.push(rows, &mut evaluation, time_slice)?;
                    }
                    add(&query.attempt.counters.duplicates, merged.stats().duplicates);
                    Ok(evaluation)
                })
                .await
            }
        }
    }

    fn push(&self, rows: Rows, evaluation: &mut Evaluation, time_slice: &TimeSlice) -> Result<(), Failure> {
        time_slice.check()?;
        let _timer = Timer::start(&self.attempt.counters.times.evaluate);
        let rows = evaluation.visible.keep(rows)?;
        in_pieces(&rows, time_slice, |rows| evaluation.evaluator.push(rows))?;
        if let Some(bound) = evaluation.evaluator.bound() {
            self.horizon.set(bound);
        }
        Ok(())
    }
}
