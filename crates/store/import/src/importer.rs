//! The loop over days: plan, execute, report.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::{Catalog, Content, Entry};
use skald_model::TenantId;

use crate::{
    append::read_index,
    cache::ChunkCache,
    context::Context,
    error::{ImportError, Result},
    ingesters::may_hold_rows,
    journal,
    part::day_range,
    pipeline::{self, Committer},
    plan::{Plan, Slicer, TenantPlan, plan_day},
    report::{Amount, DayReport, Event, LineCounts, Observer, Requests},
    settings::{Destination, Settings},
    source::{Source, Table, list_tables},
};

/// Consecutive attempts at a day that may end without a commit.
const ATTEMPTS_MAX: usize = 8;

/// Attempts at a day that add to shared runs. Later ones start runs of their own, which cannot conflict with new rows,
/// and leave the merging to the compactors.
const SHARED_RUN_ATTEMPTS: usize = 2;

/// Section indexes read concurrently for the report.
const INDEX_READS_MAX: usize = 4;

/// Imports all requested rows of `source` that `destination` lacks, and returns the requests made to `source`.
///
/// Damaged objects are reported to `observer` and do not stop the import. The future can be dropped at any time.
///
/// # Errors
/// If a bucket or the temporary directory fails permanently, delete requests cannot be applied, or Skald's ingesters do
/// not flush.
pub async fn import(
    source: Source,
    destination: Destination,
    settings: Settings,
    observer: Observer,
) -> Result<Requests> {
    let context = Arc::new(Context::open(source, destination, settings, observer).await?);
    let tables = list_tables(&context.source, &context.client, &context.settings).await?;
    let mut importer = Importer {
        cache: ChunkCache::new(context.clone()),
        committer: Committer::new(context.clone()),
        context: context.clone(),
        unplanned_index_bytes: tables.iter().map(|table| table.bytes).sum(),
    };
    for mut table in tables {
        importer.import_day(&mut table).await?;
    }
    Ok(context.client.requests())
}

struct Importer {
    context: Arc<Context>,
    cache: Arc<ChunkCache>,
    committer: Committer,
    /// Size of the index files of the days that are not started yet.
    unplanned_index_bytes: u64,
}

/// Results of all attempts at one day.
#[derive(Default)]
struct DayState {
    attempts: usize,
    /// The first plan, which describes the day before this run.
    plans: Option<BTreeMap<TenantId, TenantPlan>>,
    line_counts: BTreeMap<TenantId, LineCounts>,
}

impl Importer {
    async fn import_day(&mut self, table: &mut Table<'_>) -> Result<()> {
        self.unplanned_index_bytes -= table.bytes;
        let (mut state, mut fruitless) = (DayState::default(), 0);
        loop {
            let commits = self.committer.commits;
            match self.attempt(table, &mut state).await {
                Err(ImportError::Stale(reason)) => {
                    fruitless = if self.committer.commits > commits { 0 } else { fruitless + 1 };
                    if fruitless == ATTEMPTS_MAX {
                        return Err(ImportError::Stale(reason));
                    }
                    self.context.emit(Event::Notice(format!("{reason}: planning the rest of the day again")));
                }
                outcome => break outcome?,
            }
        }
        self.cache.keep_only_before(day_range(table.day).0);
        self.report(table.day, state).await
    }

    async fn attempt(&mut self, table: &mut Table<'_>, state: &mut DayState) -> Result<()> {
        let context = self.context.clone();
        let plan = plan_day(&context, &self.cache, self.committer.refresh().await?, table).await?;
        state.plans.get_or_insert_with(|| plan.tenants.clone());
        state.attempts += 1;

        // Earlier days are assumed to have as much pending for each byte of their index.
        let bytes: u64 = plan.tenants.values().map(|tenant| tenant.chunk_counts.pending_bytes).sum();
        let factor = 1.0 + self.unplanned_index_bytes as f64 / table.bytes.max(1) as f64;
        context.emit(Event::Planned { day: table.day, remaining_bytes: (bytes as f64 * factor) as u64 });
        if context.settings.dry_run || plan.tenants.values().all(|tenant| tenant.pending_streams == 0) {
            return Ok(());
        }

        wait_for_pushed_rows(&context, table.day, &plan).await?;
        let snapshot = self.committer.snapshot(table.day).await?;
        let (share_runs, mut targets) = (state.attempts <= SHARED_RUN_ATTEMPTS, Vec::new());
        for (tenant, plan) in plan.tenants.iter().filter(|(_, plan)| plan.pending_streams > 0) {
            let (bytes, streams) = (plan.chunk_counts.pending_bytes, plan.pending_streams);
            targets.extend(snapshot.targets(&context, tenant, bytes, streams, share_runs)?);
        }
        drop(snapshot);
        let slicer = Slicer::new(plan, targets, context.settings.budgets.slice_bytes);
        pipeline::run(&context, &self.cache, &mut self.committer, (table.day, slicer), &mut state.line_counts).await
    }

    async fn report(&mut self, day: i64, state: DayState) -> Result<()> {
        let content = self.committer.refresh().await?;
        let chunks = journal::totals(&self.context, day).await?;
        for (tenant, plan) in state.plans.unwrap_or_default() {
            self.context.emit(Event::Finished(Box::new(DayReport {
                day,
                index: plan.index,
                chunks: chunks.get(&tenant).copied().unwrap_or_default(),
                skald: stored(&self.context.destination.catalog, &content, &tenant, day).await?,
                chunk_counts: plan.chunk_counts,
                line_counts: state.line_counts.get(&tenant).copied().unwrap_or_default(),
                tenant,
            })));
        }
        Ok(())
    }
}

/// Waits until the planned lines that agents also pushed to Skald are in its bucket.
async fn wait_for_pushed_rows(context: &Context, day: i64, plan: &Plan) -> Result<()> {
    let Destination { ingesters: Some(ingesters), limits, .. } = &context.destination else { return Ok(()) };
    let (end, now) = (day_range(day).1, context.now());
    let mut pending = plan.tenants.iter().filter(|(_, plan)| plan.pending_streams > 0);
    if pending.any(|(tenant, _)| may_hold_rows(limits.for_tenant(tenant), end, now)) {
        // The clock of Loki's store may be ahead.
        ingesters.wait_for_flush(plan.indexed_at.min(now)).await.map_err(ImportError::Unflushed)?;
    }
    Ok(())
}

/// Size of a tenant's day in the catalog.
async fn stored(catalog: &Catalog, content: &Content, tenant: &TenantId, day: i64) -> Result<Amount> {
    let (from, to) = day_range(day);
    let entries: Vec<&Entry> = content.find(tenant, from..to).collect();
    let lines = entries.iter().map(|entry| entry.section.rows).sum();
    let bytes = entries.iter().map(|entry| entry.section.raw_bytes).sum();
    if let [only] = entries[..] {
        return Ok(Amount { streams: only.section.streams, lines, bytes });
    }
    let mut streams = HashSet::new();
    let mut indexes = stream::iter(entries).map(|entry| read_index(catalog, entry)).buffered(INDEX_READS_MAX);
    while let Some(index) = indexes.try_next().await? {
        streams.extend(index.streams().iter().map(|stream| stream.labels().hash64()));
    }
    Ok(Amount { streams: streams.len() as u64, lines, bytes })
}
