//! Retention by size: turns the tenants' sizes and the state of the disk into cutoffs.
//!
//! A limit whose change is pending gives *pending cutoffs*, which only hide rows. Rows that wait for a pending change
//! count towards no limit, so that they displace no visible row.

mod plan;

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use skald_catalog::{Catalog, Content, Entry, EntryKey, MergePolicy, Root, kept_after, keys};
use skald_model::{TenantId, Timestamp};
use skald_runtime::blocking;
use tokio::time::Instant;

pub(crate) use self::plan::Plan;
use crate::{
    disk::{DiskPolicy, DiskSpace},
    error::CompactError,
    kept_rows::KeptRows,
    other_files::OtherFiles,
    overlaps::{Overlap, find_overlaps, stored_bytes},
    rule_sets::RuleSets,
    rules::{Fate, LimitsOf, fate},
    time::Now,
};

/// The limit on the disk spares rows of this age. Other files may fill the disk, and the latest lines may say why.
pub(crate) const DISK_SPARES: Duration = Duration::from_hours(1);

/// Percentage from which a disk without a limit is announced as nearly full. Ingesters reject pushes from 90.
const DISK_WARNING_PERCENT: u64 = 80;

/// The warning while [`Sizes::is_full_of_other_files`].
pub(crate) const LIMIT_SUSPENDED: &str = "other files have filled the disk to compactor.retention_disk_percent, so it removes no \
                                          lines, and pushes fail once the disk is full; remove other files or enlarge the disk";

/// Runs that may be copies are merged ahead of their time once they fill one part in this many of a tenant's size.
const OVERLAP_DIVISOR: u64 = 10;

/// Measures the disk of a filesystem store. May block. Returns `None` if that fails.
pub type MeasureDisk = Arc<dyn Fn() -> Option<DiskSpace> + Send + Sync>;

/// The visible rows of sections whose class does not tell them. A section that is not listed counts as a whole.
type Counts = HashMap<EntryKey, u64>;

/// A disk, and the bytes that other files take of it.
#[derive(Clone, Copy)]
struct Occupancy {
    disk: DiskSpace,
    other_bytes: u64,
}

impl Occupancy {
    /// The bytes that `policy` leaves for sections. `None` if other files take them all.
    fn room(self, policy: DiskPolicy) -> Option<u64> {
        policy.target_bytes(self.disk).checked_sub(self.other_bytes).filter(|room| *room > 0)
    }

    /// The room to which sections are cut. `None` also without a limit.
    fn room_under_limit(self, policy: DiskPolicy) -> Option<u64> {
        if policy.limit > 0 { self.room(policy) } else { None }
    }
}

/// The limits on sizes.
#[derive(Clone)]
pub(crate) struct Sizes {
    pub(crate) limits: LimitsOf,
    pub(crate) rule_sets: RuleSets,
    pub(crate) kept_rows: KeptRows,
    pub(crate) measure_disk: Option<MeasureDisk>,
    pub(crate) other_files: Arc<Mutex<OtherFiles>>,
    /// The origin of the times in `other_files`.
    pub(crate) started: Instant,
    pub(crate) disk_policy: DiskPolicy,
    pub(crate) merge: MergePolicy,
}

impl Sizes {
    pub(crate) async fn disk(&self) -> Option<DiskSpace> {
        let measure = self.measure_disk.clone()?;
        blocking(move || measure()).await.ok()?.filter(|disk| disk.size_bytes > 0)
    }

    /// Announces a nearly full `disk`, unless retention `is_enabled` and has a limit for it.
    pub(crate) fn warning(&self, disk: DiskSpace, is_enabled: bool) -> Option<String> {
        let percent = disk.used_bytes.saturating_mul(100).checked_div(disk.size_bytes)?;
        let has_limit = is_enabled && self.disk_policy.limit > 0;
        (percent >= DISK_WARNING_PERCENT && !has_limit).then(|| {
            format!(
                "the disk of the store is {percent} % full, and pushes fail once it has no room; to remove the oldest \
                 lines instead, set compactor.retention_disk_percent and compactor.retention_enabled"
            )
        })
    }

    /// The limit of the disk by which rows may be removed. It differs from the configured one while that is pending.
    pub(crate) fn removal_policy(&self) -> DiskPolicy {
        let limit = self.rule_sets.record().disk().size_for_removal(self.disk_policy.limit.into());
        DiskPolicy { limit: u32::try_from(limit).unwrap_or(0), ..self.disk_policy }
    }

    /// Raises the cutoffs of `start` until `content` keeps within the limits at `now`. They fall only when a tenant has no
    /// limit, or no pending one. Runs that may be copies count only once they are merged.
    pub(crate) async fn cutoffs(
        &self,
        catalog: &Catalog,
        content: &Arc<Content>,
        start: Plan,
        now: Now,
    ) -> Result<Plan, CompactError> {
        let occupancy = if self.disk_policy.limit > 0 { self.occupancy(catalog).await? } else { None };
        let plan = |counts: Counts| {
            let (sizes, content, start) = (self.clone(), content.clone(), start.clone());
            blocking(move || sizes.plan(&content, start, &counts, occupancy, now))
        };
        // Counting reads the bucket, so only a limit that may be exceeded calls for it.
        let rough = plan(Counts::new()).await.map_err(CompactError::from_blocking)?;
        let counts = self.count(content.entries(), &start, &rough, now).await?;
        if counts.is_empty() { Ok(rough) } else { plan(counts).await.map_err(CompactError::from_blocking) }
    }

    /// The cutoffs of `root`, raised until the `stored` sections fit on the disk as they are.
    pub(crate) async fn disk_cutoffs(
        &self,
        catalog: &Catalog,
        root: &Root,
        stored: Vec<Entry>,
        now: Now,
    ) -> Result<Plan, CompactError> {
        let (start, policy, stored) = (Plan::of(root), self.removal_policy(), Arc::new(stored));
        let Some(occupancy) = self.occupancy(catalog).await? else { return Ok(start) };
        let plan = |counts: Counts| {
            let (sizes, stored, mut plan) = (self.clone(), stored.clone(), start.clone());
            blocking(move || {
                let latest = now.for_sizes().earlier_by(DISK_SPARES);
                if let Some(room) = occupancy.room_under_limit(policy) {
                    let visible = sizes.visible(stored.iter(), &counts, now);
                    plan.cut_visible(&Vec::from_iter(visible.values().flatten().map(AsRef::as_ref)), room, latest);
                }
                // The hidden rows that could be removed have gone by now. Pushes must go on, even if the limit is pending.
                if occupancy.disk.used_bytes > policy.highest_mark(occupancy.disk)
                    && let Some(room) = occupancy.room(policy).and(occupancy.room(DiskPolicy { limit: 0, ..policy }))
                {
                    plan.cut_stored(&sizes.unremoved(&stored, now), room, latest);
                }
                plan
            })
        };
        let rough = plan(Counts::new()).await.map_err(CompactError::from_blocking)?;
        let counts = self.count(stored.iter(), &start, &rough, now).await?;
        if counts.is_empty() { Ok(rough) } else { plan(counts).await.map_err(CompactError::from_blocking) }
    }

    /// Counts the visible rows of the `entries` that may have hidden ones, if they decide on the step from `start` to
    /// the `rough` plan.
    async fn count<'a>(
        &self,
        entries: impl Iterator<Item = &'a Entry>,
        start: &Plan,
        rough: &Plan,
        now: Now,
    ) -> Result<Counts, CompactError> {
        let mut counts = Counts::new();
        if rough == start {
            return Ok(counts);
        }
        for (tenant, mut entries) in by_tenant(entries) {
            if self.disk_policy.limit == 0 && (!self.has_limit(tenant) || rough.agrees_on(tenant, start)) {
                continue;
            }
            let retention = self.rule_sets.configured(tenant);
            entries.retain(|entry| fate(entry, &retention, now.trusted) == Fate::Unclear);
            let rows = self.kept_rows.count(&entries, &retention, now.trusted).await?;
            counts.extend(entries.into_iter().map(Entry::key).zip(rows));
        }
        Ok(counts)
    }

    /// The overlaps of the tenants that exceed their size unless these are copies. Small ones wait, unless `forced`.
    pub(crate) async fn decisive_overlaps(
        &self,
        content: Arc<Content>,
        now: Now,
        forced: bool,
    ) -> Result<Vec<Overlap>, CompactError> {
        let sizes = self.clone();
        let find = move || {
            let mut decisive = Vec::new();
            for (tenant, entries) in sizes.visible(content.entries(), &Counts::new(), now) {
                let size = (sizes.limits)(tenant).retention_size.bytes();
                let cutoff = content.root().hidden_before(tenant).unwrap_or(Timestamp::MIN);
                let kept = entries.iter().map(|entry| kept_after(&entry.section, entry.section.stored_bytes, cutoff));
                if size == 0 || kept.sum::<u64>() <= size {
                    continue;
                }
                let overlaps = sizes.overlaps(&content, tenant);
                let uncounted = stored_bytes(overlaps.iter().flat_map(|overlap| &overlap.possible_copies));
                if forced || uncounted > size / OVERLAP_DIVISOR {
                    decisive.extend(overlaps);
                }
            }
            decisive
        };
        blocking(find).await.map_err(CompactError::from_blocking)
    }

    fn overlaps(&self, content: &Content, tenant: &TenantId) -> Vec<Overlap> {
        find_overlaps(content.find(tenant, Timestamp::MIN..Timestamp::MAX), &self.merge)
    }

    /// Whether a size or the disk limits the rows of `tenant`.
    pub(crate) fn has_limit(&self, tenant: &TenantId) -> bool {
        self.disk_policy.limit > 0 || (self.limits)(tenant).retention_size.bytes() > 0
    }

    /// The `entries` of each tenant with a limit, each with the bytes of the rows that the configured periods show.
    fn visible<'a>(
        &self,
        entries: impl IntoIterator<Item = &'a Entry>,
        counts: &Counts,
        now: Now,
    ) -> BTreeMap<&'a TenantId, Vec<Cow<'a, Entry>>> {
        let limited = by_tenant(entries).into_iter().filter(|(tenant, _)| self.has_limit(tenant));
        let visible = limited.map(|(tenant, entries)| {
            let retention = self.rule_sets.configured(tenant);
            let visible = |entry: &'a Entry| match fate(entry, &retention, now.trusted) {
                Fate::Kept => Some(Cow::Borrowed(entry)),
                Fate::Expired => None,
                Fate::Unclear => with_rows(entry, counts.get(&entry.key()).copied().unwrap_or(entry.section.rows)),
            };
            (tenant, entries.into_iter().filter_map(visible).collect())
        });
        visible.collect()
    }

    /// The `entries` that no period lets go.
    fn unremoved<'a>(&self, entries: &'a [Entry], now: Now) -> Vec<&'a Entry> {
        let mut tenants = by_tenant(entries);
        for (tenant, entries) in &mut tenants {
            let retention = self.rule_sets.for_removal(tenant);
            entries.retain(|entry| fate(entry, &retention, now.trusted) != Fate::Expired);
        }
        tenants.into_values().flatten().collect()
    }

    fn plan(&self, content: &Content, mut plan: Plan, counts: &Counts, occupancy: Option<Occupancy>, now: Now) -> Plan {
        let (record, policy) = (self.rule_sets.record(), self.removal_policy());
        let size_of = |tenant: &TenantId| (self.limits)(tenant).retention_size.bytes();
        let is_pending = |tenant: &TenantId| record.of(tenant).size_for_removal(size_of(tenant)) != size_of(tenant);
        let is_disk_pending = policy.limit != self.disk_policy.limit;
        plan.cutoffs.retain(|tenant, _| self.has_limit(tenant));
        plan.pending.retain(|tenant, _| is_disk_pending || is_pending(tenant));
        let overlaps = find_overlaps(content.entries(), &self.merge);
        let copies: HashSet<_> = overlaps.iter().flat_map(|overlap| &overlap.possible_copies).map(Entry::key).collect();
        let distinct = content.entries().filter(|entry| !copies.contains(&entry.key()));
        let mut all = Vec::new();
        let visible = self.visible(distinct, counts, now);
        for (tenant, entries) in &visible {
            let entries: Vec<&Entry> = entries.iter().map(AsRef::as_ref).collect();
            let size = size_of(tenant);
            let size_for_removal = record.of(tenant).size_for_removal(size);
            if size_for_removal > 0 {
                plan.cut_stored(&entries, size_for_removal, now.for_sizes());
            }
            if size != size_for_removal {
                plan.hide(&entries, size, now.for_sizes());
            }
            all.extend(entries);
        }
        let room = |policy| occupancy?.room_under_limit(policy);
        let latest = now.for_sizes().earlier_by(DISK_SPARES);
        if let Some(room) = room(policy) {
            plan.cut_visible(&all, room, latest);
        }
        if is_disk_pending && let Some(room) = room(self.disk_policy) {
            plan.hide(&all, room, latest);
        }
        plan
    }

    /// Whether other files reach the target of `policy` alone, or have just grown until it is reached. They may be gone in
    /// a moment, so no unexpired row is given up.
    pub(crate) async fn is_full_of_other_files(
        &self,
        catalog: &Catalog,
        policy: DiskPolicy,
    ) -> Result<bool, CompactError> {
        let is_full = self.disk().await.is_some_and(|disk| disk.used_bytes >= policy.target_bytes(disk));
        Ok(is_full && self.occupancy(catalog).await?.is_some_and(|occupancy| occupancy.room(policy).is_none()))
    }

    /// Measures the disk. Replaced objects stay for the grace period, and count as free: otherwise every round until then
    /// would cut again. While other files have grown suddenly, they count as filling the disk.
    async fn occupancy(&self, catalog: &Catalog) -> Result<Option<Occupancy>, CompactError> {
        let Some(before) = self.disk().await else { return Ok(None) };
        let mut objects = 0;
        for prefix in [keys::all_segments_prefix(catalog.shard()), keys::LOGS_PREFIX.to_owned()] {
            objects += catalog.list_all(&prefix).await?.iter().map(|meta| meta.size).sum::<u64>();
        }
        // Objects that come or go during the listing must not pass for other files.
        let Some(disk) = self.disk().await else { return Ok(None) };
        let others = before.used_bytes.min(disk.used_bytes).saturating_sub(objects);
        let have_grown = self.other_files.lock().have_grown(others, disk, self.started.elapsed());
        Ok(Some(Occupancy { disk, other_bytes: if have_grown { disk.size_bytes } else { others } }))
    }
}

/// Returns `entry` with the bytes of so many of its `rows`, or `None` for no rows.
fn with_rows(entry: &Entry, rows: u64) -> Option<Cow<'_, Entry>> {
    let mut part = Cow::Borrowed(entry);
    if rows < entry.section.rows {
        let bytes = u128::from(entry.section.stored_bytes) * u128::from(rows) / u128::from(entry.section.rows);
        part.to_mut().section.stored_bytes = bytes as u64;
    }
    (rows > 0).then_some(part)
}

fn by_tenant<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> BTreeMap<&'a TenantId, Vec<&'a Entry>> {
    let mut tenants: BTreeMap<&TenantId, Vec<&Entry>> = BTreeMap::new();
    entries.into_iter().for_each(|entry| tenants.entry(entry.tenant()).or_default().push(entry));
    tenants
}
