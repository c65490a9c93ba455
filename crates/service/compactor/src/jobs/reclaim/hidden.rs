//! The last resort of a full disk: the oldest of the rows that are hidden by a period that has not held yet.

use std::{collections::HashMap, time::Duration};

use skald_catalog::{Entry, kept_after};
use skald_model::Timestamp;
use skald_retention::Keep;
use skald_segment::SectionEntry;

use crate::{
    disk::{DiskPolicy, DiskSpace},
    error::CompactError,
    jobs::context::Context,
    rules::likely_period,
};

/// One part of the disk in this many is freed beyond the need, so that not every flush starts a pass.
const HEADROOM_DIVISOR: u64 = 100;
const HEADROOM_BYTES_MAX: u64 = 256 << 20;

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
    let mark = DiskPolicy { limit: 0, ..context.disk_policy() }.target_bytes(disk);
    if disk.used_bytes <= mark
        || !context.periods.has_pending()
        || context.sizes.is_full_of_other_files(context.state.catalog()).await?
    {
        return Ok(false);
    }
    let headroom = (disk.size_bytes / HEADROOM_DIVISOR).min(HEADROOM_BYTES_MAX);
    let stored = context.stored_sections();
    let Some(time) = time_that_frees(&find(context, &stored), disk.used_bytes - mark + headroom) else {
        return Ok(false);
    };
    let age = Duration::from_nanos(context.bucket_time.0.abs_diff(time.0));
    context.periods.limit_hidden_rows(Keep::For(age));
    // Helpers would keep these rows.
    context.division.peers.clear();
    tracing::warn!(
        before_ms = time.as_millis(),
        "the disk of the store is nearly full: gives up the oldest lines that a retention_period below a day hides"
    );
    Ok(true)
}

fn find<'a>(context: &Context, stored: &'a [Entry]) -> Vec<Hidden<'a>> {
    let rules = context.rules();
    let mut tenants = HashMap::new();
    let mut hidden = Vec::new();
    for entry in stored {
        let (tenant, section) = (entry.tenant(), &entry.section);
        let (removing, hiding) =
            tenants.entry(tenant).or_insert_with(|| (rules.retention(tenant), context.periods.configured(tenant)));
        let from = likely_period(section, removing).since(rules.now()).max(rules.cutoff(tenant));
        let to = likely_period(section, hiding).since(rules.now());
        if from < to {
            hidden.push(Hidden { section, from, to });
        }
    }
    hidden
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
