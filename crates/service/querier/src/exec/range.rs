//! The rows of one range selector, each once, into the evaluator: by three ways, the cheapest first.
//!
//! Where no row can have a copy (`copies`), rows are counted from the histograms of the index if the query only
//! counts and nothing of the minute is hidden (`counts`), and else read section after section, only the columns
//! that the query looks at. Where copies may exist, whole rows are merged, because copies are recognised by
//! content; but a query that does not look at lines works with stubs in their place, which is what ingesters
//! then send. Expired and deleted rows are dropped from what is read.

use std::sync::Arc;

use skald_logql::MetricEvaluator;
use skald_model::{TimeSet, Timestamp};
use skald_segment::{Columns, RowSource, merge};
use skald_server::Turn;
use skald_wire::{pb, task::MetricTask};

use super::{fields, scan::Scan, shards};
use crate::{
    attempt::Attempt,
    copies,
    counters::{Timer, add},
    counts,
    cpu::on_thread,
    error::Failure,
    ingesters::{self, IngesterRows},
    prune::{self, Left, Part, parts},
    section::{self, Selected},
    source::{Chain, Content, Fetching, Source},
};

/// Sections without copies that are fetched at a time: the next ones arrive while one is read.
const SECTIONS_AHEAD: usize = 8;

/// Reads what a scan of `task` needs.
///
/// # Errors
/// [`Failure::TooLarge`] when that is more than the task may read and can be divided.
pub(super) async fn read(
    a: &Attempt,
    mut scan: Scan,
    task: &MetricTask,
    evaluator: MetricEvaluator,
) -> Result<MetricEvaluator, Failure> {
    let attempt = a.clone();
    let visible = on_thread(&a.workers, move |_| attempt.visible()).await?;
    let (from, to) = (scan.need.from.max(visible.earliest()), scan.need.to);
    if from >= to {
        return Ok(evaluator);
    }
    scan.need.from = from;
    scan.deleted_by_line = visible.needs_lines(from, to);
    scan.deleted_by_metadata = visible.needs_metadata(from, to);
    let asked = ingesters::rows(&a.cluster, &a.counters, &a.tenant, &a.excluded, &scan.request(a)).await?;
    let matchers = &scan.need.selector.matchers;
    let refs = a.view((from.0, to.0), matchers, &asked.need).await?.sections;
    let considered = refs.len();
    let refs = section::entries(refs)?;
    if task.divisible {
        section::refuse_many(&refs, matchers, &scan.streams)?;
    }
    let sections = section::load(&a.fetcher, &a.counters, &a.tenant, refs, matchers, &scan.streams).await?;
    let scan = Arc::new(scan);
    let selecting = scan.clone();
    let select =
        move |turn: &Turn| section::select(sections, &selecting.need.selector.matchers, &selecting.streams, turn);
    let sections = Arc::new(on_thread(&a.workers, select).await?);
    if task.bytes_max > 0
        && let Some(shards) = shards::divide(a, &scan, &sections, task).await?
        && (task.divisible || shards.len() > 1)
    {
        let streams = shards.iter().map(Into::into).collect();
        return Err(Failure::TooLarge(pb::ShardsOutcome { streams, bytes: 0 }));
    }
    section::count(&a.counters, considered, &sections);

    let range = TimeSet::union([(from, to)]);
    let (mut in_memory, mut held) = (Vec::new(), Vec::new());
    for (instance, mut rows) in asked.answers {
        let empty = rows.is_empty().await;
        if !empty.map_err(|e| Failure::IngesterLost { id: instance.id.clone(), reason: e.to_string() })? {
            // An ingester of an older version does not say where its rows lie.
            let times = if rows.times.is_empty() { &range } else { &rows.times };
            held.extend_from_slice(times.stretches());
            in_memory.push((instance.id.clone(), rows));
        }
    }
    let all = sections.clone();
    let plan = move |_: &Turn| {
        let held = TimeSet::union(held);
        let shared = copies::shared(&all, &held).intersection(&range);
        // Rows of an ingester come stream by stream over the whole time, so with them it is one merge.
        let (with_memory, others): (Vec<_>, Vec<_>) =
            shared.stretches().iter().partition(|(from, to)| held.overlaps(*from, Timestamp(to.0 - 1)));
        let merges = copies::merges(&all, &TimeSet::union(others));
        Ok((range.without(&shared), TimeSet::union(with_memory), merges))
    };
    let (alone, with_memory, merges) = on_thread(&a.workers, plan).await?;

    let reader = Reader { a, scan };
    let evaluator = reader.without_copies(&sections, &alone, evaluator).await?;
    let mut evaluator = reader.merged(&sections, &with_memory, in_memory, evaluator).await?;
    for times in merges {
        evaluator = reader.merged(&sections, &times, Vec::new(), evaluator).await?;
    }
    Ok(evaluator)
}

/// What all ways of reading share.
struct Reader<'a> {
    a: &'a Attempt,
    scan: Arc<Scan>,
}

impl Reader<'_> {
    /// Rows of all sections in `times`, none of which has a copy.
    async fn without_copies(
        &self,
        sections: &[Selected],
        times: &TimeSet,
        evaluator: MetricEvaluator,
    ) -> Result<MetricEvaluator, Failure> {
        let (parts, mut evaluator) = self.counted(parts(sections, times), evaluator).await?;
        let columns = self.scan.columns();
        let begin = async |parts: &[Part<'_>]| {
            let mut fetching = Fetching::new(Content::Whole, &self.a.workers);
            let mut left = prune::pages(self.a, &self.scan.needles, parts.to_vec(), &columns).await?;
            fields::narrow(self.a, &self.scan, &mut left).await?;
            let sources = self.sources(&mut fetching, left);
            Ok::<_, Failure>((fetching, sources))
        };
        let mut chunks = parts.chunks(SECTIONS_AHEAD / 2);
        let mut begin_next = async || match chunks.next() {
            Some(parts) => begin(parts).await.map(Some),
            None => Ok(None),
        };
        let mut begun = begin_next().await?;
        // The fetching lives until the thread is done: dropping it earlier would cancel the reading.
        while let Some((_fetching, sources)) = begun {
            let evaluated = fields::evaluate(self.a, &self.scan, Chain::new(sources), evaluator);
            // Both are polled, so that the next ones arrive meanwhile, and hold nothing that others wait for.
            (evaluator, begun) = tokio::try_join!(evaluated, begin_next())?;
        }
        Ok(evaluator)
    }

    /// Counts what can be counted from the indexes; the parts that are left.
    async fn counted<'s>(
        &self,
        parts: Vec<Part<'s>>,
        mut evaluator: MetricEvaluator,
    ) -> Result<(Vec<Part<'s>>, MetricEvaluator), Failure> {
        let answers = |part: &Part<'_>| counts::answers(&part.section.index, &self.scan.need);
        let (countable, mut left): (Vec<_>, Vec<_>) = parts.into_iter().partition(answers);
        if countable.is_empty() {
            return Ok((left, evaluator));
        }
        let work: Vec<_> = countable.iter().map(|p| (p.section.clone(), p.wanted.clone(), p.times.clone())).collect();
        let (scan, a) = (self.scan.clone(), self.a.clone());
        let counted = on_thread(&self.a.workers, move |turn| {
            let (counters, visible) = (&a.counters, a.visible()?);
            let _timer = Timer::start(&counters.times.evaluate);
            let mut rest = Vec::with_capacity(work.len());
            for (section, wanted, times) in work {
                turn.check()?;
                let histogram = || {
                    section.index.histogram().unwrap_or_else(|fault| {
                        tracing::warn!(object = %section.object, %fault, "damaged histogram");
                        None
                    })
                };
                let counted = counts::count(&section.index, histogram, &scan.need, &wanted, &times, &visible);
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
            left.extend(rest.into_iter().map(|(wanted, times)| Part { section: part.section, wanted, times }));
        }
        Ok((left, evaluator))
    }

    /// Rows of sections and ingesters in `times`, copies dropped.
    async fn merged(
        &self,
        sections: &[Selected],
        times: &TimeSet,
        in_memory: Vec<(String, IngesterRows)>,
        mut evaluator: MetricEvaluator,
    ) -> Result<MetricEvaluator, Failure> {
        let mut fetching = Fetching::new(self.scan.compared(), &self.a.workers);
        let left = prune::pages(self.a, &self.scan.needles, parts(sections, times), &Columns::ALL).await?;
        let mut sources = self.sources(&mut fetching, left);
        for (id, rows) in in_memory {
            sources.push(fetching.ingester(&self.a.counters, &id, rows));
        }
        if sources.is_empty() {
            return Ok(evaluator);
        }
        let (scan, a) = (self.scan.clone(), self.a.clone());
        on_thread(&self.a.workers, move |turn| {
            let (mut merged, mut visible) = (merge(sources), a.visible()?);
            while let Some(rows) = a.counters.times.reading(|| merged.next())? {
                scan.push(&a, turn, (rows, scan.compared()), &mut visible, &mut evaluator)?;
            }
            add(&a.counters.duplicates, merged.stats().duplicates);
            Ok(evaluator)
        })
        .await
    }

    /// Begins to fetch the pages that are left.
    fn sources(&self, fetching: &mut Fetching, left: Vec<Left<'_>>) -> Vec<Source> {
        let a = self.a;
        let left = left.into_iter().filter(|left| !left.pages.is_empty());
        left.map(|left| fetching.section(&a.fetcher, &a.counters, &a.tenant, left)).collect()
    }
}
