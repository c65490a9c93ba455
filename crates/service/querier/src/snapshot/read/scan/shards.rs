//! Size estimate of a metric task, and division of its streams into shards if it is too large for one querier.
//!
//! Only stored rows count, since ingesters' rows are bounded by their memory. Rows counted from indexes are left out.
//! So are pages that text filters exclude, which keeps a search for something rare a single task over any range.

use std::{collections::BTreeMap, sync::Arc};

use skald_copies::Extent;
use skald_logql_engine::RangeNeed;
use skald_model::{Labels, SERVICE_NAME_LABEL, StreamRange};
use skald_planner::{Action, Size};
use skald_segment::{Columns, PageRead, Streams};
use skald_server::TimeSlice;
use skald_wire::task::TooLarge;

use super::{columns_to_read, request::ScanRequest};
use crate::{
    cpu::Compute,
    error::Failure,
    snapshot::{
        AllRows, Snapshot,
        choose::{inventory::Inventory, pieces::Plan, portions::Portion, prune},
        open::context::ReadContext,
        read::unread::Planner,
    },
};

/// Approximate speedup of reading a few fields of a page over parsing its lines, and of reading a dictionary over counting rows.
pub(crate) const COLUMNS_GAIN: u64 = 32;

/// A task is sharded instead of split by time if the splits would read more than this share of its pages again.
const REREAD_SHARE_MAX: f64 = 0.1;

/// Cost of a row in bytes apart from its line, for the timestamp and metadata.
const ROW_BYTES: u64 = 16;

/// Maximum number of shards. Each one queries the ingesters and reads the indexes again.
const SHARDS_MAX: u64 = 256;

/// A scan of more portions is divided without their indexes, if possible.
const MEASURED_PORTIONS_MAX: usize = 4;

/// Number of sections for each shard of such a scan.
const SECTIONS_PER_SHARD: usize = 64;

/// Maximum number of places at which the streams of one section can be cut.
const WEIGHTS_MAX: usize = 1024;

/// Among more streams than that, a service with at most this fraction of the bytes is not cut.
const UNDIVIDED_SERVICE_PART: u64 = 32;

/// The streams of a section by their numbers, with the estimated bytes to read.
type StreamSizes = Vec<(usize, u64)>;

/// Checks a scan against its read limit, with estimates of increasing cost.
///
/// # Errors
/// [`Failure::TooLarge`] with shards, if the scan exceeds the limit and can be divided by streams or by time.
pub(super) async fn check_size(
    context: &Arc<ReadContext>,
    request: &Arc<ScanRequest>,
    plan: &Arc<Plan>,
) -> Result<(), Failure> {
    let Some(bytes_max) = request.bytes_max.map(u64::from) else { return Ok(()) };
    let sections = &plan.inventory.sections;
    // Most tasks are within the limit even if they read their sections in full.
    let entries = sections.iter().map(|selected| &selected.section.entry);
    let whole = entries.map(|entry| bytes_to_read(Size { rows: entry.rows, bytes: entry.raw_bytes }, &request.need));
    if whole.sum::<u64>() <= bytes_max {
        return Ok(());
    }
    let estimate = Estimate::default().with(context, request, plan, bytes_max).await?;
    estimate.check(context, request, bytes_max).await
}

impl Snapshot<AllRows> {
    /// Like [`check_size`], for a scan of several portions.
    pub(super) async fn check_portions(
        &mut self,
        request: &Arc<ScanRequest>,
        portions: &[Portion],
        planner: Planner,
    ) -> Result<(), Failure> {
        let Some(bytes_max) = request.bytes_max.map(u64::from) else { return Ok(()) };
        if request.divisible {
            return Err(Failure::TooLarge(TooLarge::Bytes(portions.iter().map(Portion::raw_bytes).sum())));
        }
        // Loading the indexes is then much of the work, so it is divided without them.
        if request.need.takes_counts || portions.len() > MEASURED_PORTIONS_MAX {
            let bounds = stream_bounds(portions);
            if let Some(shards) = self.context.compute(move |_, _| Ok(cut_between_sections(&bounds))).await? {
                return Err(Failure::TooLarge(TooLarge::Shards(shards)));
            }
        }
        if request.need.takes_counts && portions.len() > MEASURED_PORTIONS_MAX {
            return Ok(());
        }
        let mut estimate = Estimate::default();
        for portion in portions {
            let plan = Arc::new(self.plan(portion.clone(), planner.clone()).await?);
            estimate = estimate.with(&self.context, request, &plan, 0).await?;
        }
        estimate.check(&self.context, request, bytes_max).await
    }
}

/// The bytes to read from each stream.
#[derive(Default)]
struct Estimate {
    weights: BTreeMap<Labels, u64>,
    /// Whether shards must not divide a service.
    by_service: bool,
    /// The cost of reading all pages, and the sum of each one's cost times the nanoseconds that it spans.
    page_cost: f64,
    page_cost_ns: f64,
}

impl Estimate {
    /// Adds the sections of `plan`, unless they have at most `ignored_bytes` to read.
    async fn with(
        mut self,
        context: &Arc<ReadContext>,
        request: &Arc<ScanRequest>,
        plan: &Arc<Plan>,
        ignored_bytes: u64,
    ) -> Result<Self, Failure> {
        self.by_service |= may_have_variants(context, &plan.inventory);
        // The indexes tell the size of the selected streams without any fetch.
        let job = context.compute({
            let plan = plan.clone();
            let request = request.clone();
            move |_, time_slice| measure(&plan, &request.need, ignored_bytes, time_slice)
        });
        let Some(sizes) = job.await? else { return Ok(self) };
        // Text filters must be fetched, but may exclude nearly all pages.
        let request = request.clone();
        let columns = if request.listed_keys().is_some() { columns_to_read(&request.need) } else { Columns::ALL };
        let passing = prune::passing(context, plan.inventory.sections.clone(), &columns).await?;
        let plan = plan.clone();
        let job = context.compute(move |_, _| {
            for ((sizes, section), pieces) in sizes.into_iter().zip(passing).zip(&plan.pieces) {
                let asks_rows = pieces.iter().any(|piece| piece.action.asks_rows());
                let share = self.add_pages(&section.pages, &request, asks_rows) / section.planned_bytes.max(1) as f64;
                for (labels, bytes) in by_labels(section.section.index.streams(), sizes) {
                    *self.weights.entry(labels).or_default() += (bytes as f64 * share) as u64;
                }
            }
            Ok(self)
        });
        job.await
    }

    /// Returns the cost of `pages`: their stored bytes, which count less if `request` reads only fields or a dictionary.
    fn add_pages(&mut self, pages: &[PageRead], request: &ScanRequest, asks_rows: bool) -> f64 {
        let before = self.page_cost;
        for page in pages {
            let reads_dictionary =
                !asks_rows && request.listed_keys().is_some_and(|keys| page.has_dictionary_for(keys));
            let gain =
                if reads_dictionary || (request.reads_fields() && page.has_columns()) { COLUMNS_GAIN } else { 1 };
            let cost = page.bytes() / gain;
            let (first, last) = page.span;
            self.page_cost += cost as f64;
            self.page_cost_ns += cost as f64 * last.0.abs_diff(first.0) as f64;
        }
        self.page_cost - before
    }

    /// Returns whether `count` splits of the task would read many pages more than once.
    fn has_long_pages(&self, context: &ReadContext, count: u64) -> bool {
        let (from, to) = context.scope.range;
        let interval_ns = context.attempt.limits.split_queries_by_interval.as_nanos();
        let split_ns = (to.0.abs_diff(from.0) as f64 / count as f64).max(interval_ns as f64);
        self.page_cost_ns > self.page_cost * split_ns * REREAD_SHARE_MAX
    }

    async fn check(self, context: &Arc<ReadContext>, request: &ScanRequest, bytes_max: u64) -> Result<(), Failure> {
        let total: u64 = self.weights.values().sum();
        if total <= bytes_max {
            return Ok(());
        }
        let count = total.div_ceil(bytes_max);
        let has_long_pages = request.divisible && self.has_long_pages(context, count);
        let span_ns = (self.page_cost_ns / self.page_cost.max(1.0)) as i64;
        let shards = context.compute(move |_, _| Ok(cut(self.weights, count, self.by_service))).await?;
        if has_long_pages {
            let are_enough = shards.len() as u64 * 2 > count;
            return Err(Failure::TooLarge(TooLarge::LongPages { shards, are_enough, span_ns }));
        }
        // A task that cannot be divided runs whatever its size.
        if request.divisible || shards.len() > 1 { Err(Failure::TooLarge(TooLarge::Shards(shards))) } else { Ok(()) }
    }
}

/// Returns the first and the last stream of each section.
fn stream_bounds(portions: &[Portion]) -> Vec<[Labels; 2]> {
    let sections = portions.iter().flat_map(|portion| &portion.sections);
    sections.map(|(_, entry)| [entry.first.clone(), entry.last.clone()]).collect()
}

/// Cuts the streams by the `bounds` of their sections. Returns `None` if the shards would mostly open the same sections.
fn cut_between_sections(bounds: &[[Labels; 2]]) -> Option<Vec<StreamRange>> {
    let weights = bounds.iter().map(|[first, _]| (first.clone(), 1));
    let shards = cut(weights, bounds.len().div_ceil(SECTIONS_PER_SHARD) as u64, true);
    let opened: Vec<usize> =
        shards.iter().map(|shard| bounds.iter().filter(|[first, last]| shard.overlaps(first, last)).count()).collect();
    let is_even = opened.iter().all(|count| count * 4 <= bounds.len() * 3);
    (shards.len() > 1 && is_even && opened.iter().sum::<usize>() <= bounds.len() * 3).then_some(shards)
}

/// Returns whether a retry may be in another variant of its stream. Both must then be in one shard. The streams of
/// ingesters are not known yet, so they are judged by the tenant's settings and stored streams.
fn may_have_variants(context: &ReadContext, inventory: &Inventory) -> bool {
    let may_differ = context.attempt.limits.demote_labels.max_values > 0
        || inventory.sections.iter().any(|selected| Extent::any_sharded(&selected.section.index));
    !inventory.overlaps.is_empty() || (may_differ && !inventory.memory_times.is_empty())
}

/// Returns the `sizes` of `streams` under labels at which a shard may begin. Of many streams, neighbours are added up.
fn by_labels(streams: &Streams, mut sizes: StreamSizes) -> Vec<(Labels, u64)> {
    if sizes.len() <= WEIGHTS_MAX {
        return sizes.into_iter().map(|(number, bytes)| (streams.get(number).labels(), bytes)).collect();
    }
    sizes.sort_unstable();
    let runs: Vec<_> = sizes.chunks(sizes.len().div_ceil(WEIGHTS_MAX)).collect();
    let service = |number: usize| streams.get(number).value(SERVICE_NAME_LABEL).unwrap_or_default();
    let total = |runs: &[&[(usize, u64)]]| runs.iter().copied().flatten().map(|(_, bytes)| bytes).sum::<u64>();
    let small_bytes_max = total(&runs) / UNDIVIDED_SERVICE_PART;
    let mut weights = Vec::new();
    for runs in runs.chunk_by(|a, b| service(a[0].0) == service(b[0].0)) {
        // The labels of a stream may need a block of the index to be unpacked, and the start of a service does not.
        if total(runs) <= small_bytes_max {
            weights.push((start_of(service(runs[0][0].0)), total(runs)));
        } else {
            weights.extend(runs.iter().map(|run| (streams.get(run[0].0).labels(), total(&[run]))));
        }
    }
    weights
}

/// Returns labels that sort just before all streams with the service of `stream`.
fn service_start(stream: &Labels) -> Labels {
    start_of(stream.get(SERVICE_NAME_LABEL).unwrap_or_default())
}

fn start_of(service: &str) -> Labels {
    // Digits sort before all characters that can begin a label name.
    Labels::from_pairs([("0", "0"), (SERVICE_NAME_LABEL, service)])
}

/// Estimates the bytes to read for rows of this `size`.
fn bytes_to_read(size: Size, need: &RangeNeed) -> u64 {
    size.rows * ROW_BYTES + if need.needs_lines && !need.only_lengths { size.bytes } else { 0 }
}

/// Estimates the bytes to read from each section. Returns `None` if the total is within `bytes_max`.
fn measure(
    plan: &Plan,
    need: &RangeNeed,
    bytes_max: u64,
    time_slice: &TimeSlice,
) -> Result<Option<Vec<StreamSizes>>, Failure> {
    let mut total = 0;
    let mut measured = Vec::with_capacity(plan.pieces.len());
    for (selected, pieces) in plan.inventory.sections.iter().zip(&plan.pieces) {
        time_slice.check()?;
        let mut sizes = StreamSizes::new();
        for piece in pieces.iter().filter(|piece| piece.action.reads_pages() || matches!(piece.action, Action::Merge)) {
            for stream in piece.slice.streams_in(&*selected.section) {
                sizes.push((stream.number, bytes_to_read(piece.slice.share_of(&stream), need)));
            }
        }
        total += sizes.iter().map(|(_, bytes)| bytes).sum::<u64>();
        measured.push(sizes);
    }
    Ok((total > bytes_max).then_some(measured))
}

/// Cuts the streams into about `count` shards of equal weight, only between services if `by_service`.
fn cut(weights: impl IntoIterator<Item = (Labels, u64)>, count: u64, by_service: bool) -> Vec<StreamRange> {
    let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
    for (stream, weight) in weights {
        *sums.entry(if by_service { service_start(&stream) } else { stream }).or_default() += weight;
    }
    StreamRange::cut(sums.iter().map(|(stream, weight)| (stream, *weight)), count.min(SHARDS_MAX))
}
