//! Frees whole packs. Expiry works by section, but a pack takes its space until its last section has left.

use std::collections::BTreeSet;

use skald_catalog::{Change, Content, Entry, by_object, dead_bytes, keys};
use skald_model::Timestamp;

use crate::{
    disk::DiskSpace,
    error::CompactError,
    jobs::context::Context,
    overlaps::stored_bytes,
    rewrite::Group,
    rules::{Fate, Rules, fate},
    sizes::{DISK_SPARES, Plan},
    summary::FoldSummary,
    time::Now,
};

/// A pack is rewritten only if that frees at least one byte for this many written.
const WRITTEN_PER_FREED_MAX: u64 = 16;

/// A pack, and what taking its live rows out would cost and gain.
struct Candidate<'a> {
    /// Sections that go without being read.
    gone: Vec<&'a Entry>,
    rewritten: Vec<&'a Entry>,
    written_bytes: u64,
    freed_bytes: u64,
}

impl<'a> Candidate<'a> {
    fn new(entries: Vec<&'a Entry>, rules: &Rules) -> Self {
        let size = stored_bytes(entries.iter().copied()) + dead_bytes(&entries);
        let (gone, rewritten): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| {
            entry.section.tmax < rules.cutoff(entry.tenant())
                || fate(entry, &rules.retention(entry.tenant()), rules.now()) == Fate::Expired
        });
        let written_bytes = rules.kept_bytes(rewritten.iter().map(|entry| &entry.section));
        Self { gone, rewritten, written_bytes, freed_bytes: size.saturating_sub(written_bytes) }
    }
}

/// Selects the packs that free most for what they write, until `excess` bytes are freed or `room` is used.
fn select<'a>(
    content: &'a Content,
    rules: &Rules,
    damaged: &BTreeSet<String>,
    excess: u64,
    room: u64,
) -> Vec<Candidate<'a>> {
    let packs = by_object(content.entries()).into_iter().filter(|(object, _)| !damaged.contains(&**object));
    let mut candidates: Vec<_> = packs.map(|(_, entries)| Candidate::new(entries, rules)).collect();
    candidates.retain(|pack| pack.freed_bytes > 0 && pack.freed_bytes >= pack.written_bytes / WRITTEN_PER_FREED_MAX);
    candidates.sort_by_key(|pack| pack.written_bytes * 1000 / pack.freed_bytes);
    let (mut freed, mut written) = (0, 0);
    candidates.retain(|pack| {
        let is_selected = pack.rewritten.is_empty() || (freed < excess && written + pack.written_bytes <= room);
        if is_selected {
            freed += pack.freed_bytes;
            written += pack.written_bytes;
        }
        is_selected
    });
    candidates
}

/// Takes the packs out of the catalog that bring `disk` down to its target. Returns `None` if none would free anything.
pub(super) async fn run(context: &mut Context, disk: DiskSpace) -> Result<Option<FoldSummary>, CompactError> {
    let base = context.state.content();
    let excess = disk.used_bytes.saturating_sub(context.disk_policy().target_bytes(disk));
    let damaged = context.state.damaged_objects();
    let mut packs = select(&base, &context.rules(), &damaged, excess, disk.free_bytes() / 2);
    // What needs no room goes first, so that it cannot fail together with a rewrite.
    if packs.iter().any(|pack| pack.rewritten.is_empty()) {
        packs.retain(|pack| pack.rewritten.is_empty());
    }
    if packs.is_empty() {
        return Ok(None);
    }
    let gone: Vec<&Entry> = packs.iter().flat_map(|pack| pack.gone.iter().copied()).collect();
    let rewritten: Vec<&Entry> = packs.iter().flat_map(|pack| pack.rewritten.iter().copied()).collect();
    let groups = rewritten.iter().map(|entry| Group::single(entry)).collect();
    let removed = gone.iter().chain(&rewritten).map(|entry| entry.key()).collect();
    let created = Timestamp(context.wall_clock.now_ns());
    let written = context.rewrite_and_commit(groups, Change { removed, ..Change::default() }, created).await?;
    let mut summary = FoldSummary { expirations: written.commits(), ..written };
    summary.expired_rows += gone.iter().map(|entry| entry.section.rows).sum::<u64>();
    context.metrics.count(&summary);
    Ok(Some(summary))
}

/// Cutoffs that give up all rows of the oldest object that is in the way, because there is no room to rewrite it: a
/// pack that is partly cut, or the next object of a log. `stored` has all sections. Returns `None` if there is no such
/// object, it has rows of the last hour, or `disk` can wait.
pub(super) fn cutoffs_past_obstacle(context: &Context, stored: &[Entry], now: Now, disk: DiskSpace) -> Option<Plan> {
    let policy = context.sizes.removal_policy();
    // Waiting rows may be what exceeds the limit.
    let mark = if context.rule_sets.has_pending() { policy.highest_mark(disk) } else { policy.pressure_bytes(disk) };
    if disk.used_bytes <= mark {
        return None;
    }
    let content = context.state.content();
    let rules = context.rules();
    let mut ends = Vec::new();
    for (object, entries) in by_object(stored) {
        let is_cut = entries.iter().any(|entry| entry.section.tmin < rules.cutoff(entry.tenant()));
        let end = entries.iter().map(|entry| entry.section.tmax).fold(Timestamp::MIN, Timestamp::max);
        let candidate = Candidate::new(entries, &rules);
        let is_obstacle = match keys::parse_log_key(&object) {
            Some((writer, seq)) => {
                seq == content.root().consumed.get(&writer) + 1 && !disk.has_room_for(candidate.written_bytes)
            }
            None => (is_cut || candidate.freed_bytes > 0) && candidate.written_bytes > disk.free_bytes() / 2,
        };
        if is_obstacle {
            ends.push(end);
        }
    }
    let cutoff = ends.into_iter().min()?.saturating_add(1);
    if cutoff > now.for_sizes().earlier_by(DISK_SPARES) {
        return None;
    }
    let mut plan = Plan::of(content.root());
    for entry in stored.iter().filter(|entry| entry.section.tmin < cutoff) {
        plan.cut(entry.tenant().clone(), cutoff);
    }
    Some(plan)
}
