//! Frees space in a full bucket, where neither the clock nor a root can be written.
//!
//! Two kinds of objects can go without a commit: superseded ones, which no job can reference again, and packs whose
//! rows have all expired, which no query shows. Orphans need a fence, so they wait until there is room for one.

use std::collections::HashMap;

use skald_catalog::{Change, Entry, by_object};

use super::{GcJob, KEYS_PER_DELETE, roots::Roots};
use crate::{
    error::CompactError,
    jobs::context::Context,
    rules::{Fate, fate},
    sizes::Plan,
    summary::FoldSummary,
    time::Now,
};

impl GcJob {
    /// Deletes what can go without a write, then tries to commit the expiry.
    pub(crate) async fn free_space(&mut self, context: &mut Context) -> Result<(), CompactError> {
        context.refresh_bucket_time().await?;
        let now = context.now();
        let ages = context.state.catalog().roots().await?;
        if let Some(roots) = Roots::read(&context.state, &ages, now.reading.as_millis(), self.grace).await? {
            let garbage = roots.superseded(&self.deleted);
            let has_work = !garbage.is_empty() || !roots.expired_generations.is_empty();
            if has_work && self.scrub.run(context, &roots).await {
                self.delete(context, &garbage, &roots.expired_generations).await?;
            }
        }
        expire(context, now).await
    }
}

/// Deletes the packs whose sections have all expired at `now` or exceed a size, and only then removes these from
/// the catalog.
async fn expire(context: &mut Context, now: Now) -> Result<(), CompactError> {
    if !context.config.retention_enabled {
        return Ok(());
    }
    let base = context.state.content();
    let plan = context.sizes.cutoffs(context.state.catalog(), &base, Plan::of(base.root()), now).await?;
    let mut packs = by_object(base.entries());
    let mut rules = HashMap::new();
    packs.retain(|_, entries| {
        entries.iter().all(|entry| {
            let rule = rules.entry(entry.tenant().clone());
            let rule = rule.or_insert_with(|| context.rule_sets.for_removal(entry.tenant()));
            let cutoff = plan.cutoffs.get(entry.tenant()).filter(|&&cutoff| !now.is_ahead(cutoff));
            fate(entry, rule, now.trusted) == Fate::Expired || cutoff.is_some_and(|&cutoff| entry.section.tmax < cutoff)
        })
    });
    if packs.is_empty() {
        return Ok(());
    }
    let keys: Vec<String> = packs.keys().map(ToString::to_string).collect();
    for batch in keys.chunks(KEYS_PER_DELETE) {
        context.state.catalog().store().delete(batch).await?;
    }
    tracing::warn!(
        objects = keys.len(),
        "the bucket is full, so expired objects were deleted without the grace period; running queries for their lines \
         may fail: raise the bucket's quota, or shorten the retention"
    );
    let entries: Vec<&Entry> = packs.into_values().flatten().collect();
    let removed = entries.iter().map(|entry| entry.key()).collect();
    if context.state.commit(&base, Change { removed, ..plan.to_change() }).await? {
        let expired_rows = entries.iter().map(|entry| entry.section.rows).sum();
        context.metrics.count(&FoldSummary { expirations: 1, expired_rows, ..FoldSummary::default() });
    }
    Ok(())
}
