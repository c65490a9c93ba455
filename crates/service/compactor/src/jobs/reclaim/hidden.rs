//! Frees a disk that is really full of the oldest rows that a pending change hides, before any visible row goes.

use std::{collections::HashMap, time::Duration};

use skald_catalog::{Entry, kept_after};
use skald_model::Timestamp;
use skald_retention::Keep;
use skald_segment::SectionEntry;

use crate::{
    disk::DiskSpace,
    error::CompactError,
    jobs::context::Context,
    rules::{Fate, fate, likely_period},
};

/// One part of the disk in this many is freed beyond the need, so that not every flush starts a pass.
const HEADROOM_DIVISOR: u64 = 100;
const HEADROOM_BYTES_MAX: u64 = 256 << 20;

/// Steps in which the waiting rows are given up that the catalog cannot tell from others.
const UNCLEAR_STEPS: u64 = 8;

/// The hidden rows of a section that may not be removed yet.
struct Hidden<'a> {
    section: &'a SectionEntry,
    from: Timestamp,
    to: Timestamp,
}

impl Hidden<'_> {
    fn bytes_before(&self, time: Timestamp) -> u64 {
        let kept = |since| kept_after(self.section, self.section.stored_bytes, since);
        kept(self.from).saturating_sub(kept(time.min(self.to)))
    }
}

/// Lets the other steps remove as many hidden rows as `disk` needs to take pushes. Returns false if it needs none,
/// there are no more, or other files fill it.
pub(super) async fn give_up_oldest(context: &mut Context, disk: DiskSpace) -> Result<bool, CompactError> {
    let policy = context.sizes.removal_policy();
    let mark = policy.highest_mark(disk);
    if disk.used_bytes <= mark
        || !context.rule_sets.has_pending()
        || context.sizes.is_full_of_other_files(context.state.catalog(), policy).await?
    {
        return Ok(false);
    }
    let headroom = (disk.size_bytes / HEADROOM_DIVISOR).min(HEADROOM_BYTES_MAX);
    let stored = context.stored_sections();
    let estimate = time_that_frees(&find(context, &stored), disk.used_bytes - mark + headroom);
    if let Some(time) = estimate {
        tracing::warn!(
            before_ms = time.as_millis(),
            "the disk of the store is nearly full, so the oldest lines that a pending change of retention hides are \
             removed now; to keep the rest, enlarge the disk"
        );
    }
    let Some(time) = estimate.or_else(|| next_unclear_time(context, &stored)) else { return Ok(false) };
    let age = Duration::from_nanos(context.bucket_time.0.abs_diff(time.0));
    context.rule_sets.limit_waiting_rows(Keep::For(age).min(context.rule_sets.waiting_age_max()));
    // Helpers would keep these rows.
    context.division.peers.clear();
    Ok(true)
}

fn find<'a>(context: &Context, stored: &'a [Entry]) -> Vec<Hidden<'a>> {
    let rules = context.rules();
    let mut tenants = HashMap::new();
    let mut hidden = Vec::new();
    for entry in stored {
        let (tenant, section) = (entry.tenant(), &entry.section);
        let (removing, hiding) =
            tenants.entry(tenant).or_insert_with(|| (rules.retention(tenant), context.rule_sets.configured(tenant)));
        let from = likely_period(section, removing).since(rules.now()).max(rules.cutoff(tenant));
        let cutoff = context.state.view().root().hidden_before(tenant).filter(|cutoff| *cutoff <= rules.now());
        let to = likely_period(section, hiding).since(rules.now()).max(cutoff.unwrap_or(Timestamp::MIN));
        if from < to {
            hidden.push(Hidden { section, from, to });
        }
    }
    hidden
}

/// The next time before which waiting rows are given up, in sections whose streams have different periods under the
/// pending rules. Returns `None` if all are given up.
fn next_unclear_time(context: &Context, stored: &[Entry]) -> Option<Timestamp> {
    let now = context.bucket_time;
    let mut tenants = HashMap::new();
    let (mut first, mut last) = (Timestamp::MAX, Timestamp::MIN);
    for entry in stored {
        let (tenant, rule_sets) = (entry.tenant(), &context.rule_sets);
        let (hiding, waiting_before) = tenants
            .entry(tenant)
            .or_insert_with(|| (rule_sets.configured(tenant), rule_sets.waiting_after(tenant).since(now)));
        if entry.section.tmin < *waiting_before && fate(entry, hiding, now) == Fate::Unclear {
            (first, last) = (first.min(entry.section.tmin), last.max(*waiting_before));
        }
    }
    let given_up = context.rule_sets.waiting_age_max().since(now).max(first);
    let step = Duration::from_nanos(last.0.abs_diff(first.0).div_ceil(UNCLEAR_STEPS));
    (given_up < last).then(|| given_up.later_by(step).min(last))
}

/// The earliest time before which `bytes` of the `hidden` rows lie, or all of them. Returns `None` if there are none.
fn time_that_frees(hidden: &[Hidden<'_>], bytes: u64) -> Option<Timestamp> {
    let bytes_before = |time| hidden.iter().map(|rows| rows.bytes_before(time)).sum::<u64>();
    let mut enough = hidden.iter().map(|rows| rows.to).max()?;
    let wanted = bytes.min(bytes_before(enough));
    let mut too_early = Timestamp::MIN;
    while too_early.saturating_add(1) < enough {
        let middle = Timestamp(too_early.0.midpoint(enough.0));
        if bytes_before(middle) >= wanted {
            enough = middle;
        } else {
            too_early = middle;
        }
    }
    (wanted > 0).then_some(enough)
}
