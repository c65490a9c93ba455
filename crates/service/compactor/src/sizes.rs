//! Retention by size: turns the tenants' sizes and the state of the disk into cutoffs.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use skald_catalog::{Catalog, Content, Cutoffs, Entry, MergePolicy, kept_after, keys, raise_cutoffs};
use skald_model::{TenantId, Timestamp};
use skald_runtime::blocking;
use tokio::time::Instant;

use crate::{
    disk::{DiskPolicy, DiskSpace},
    error::CompactError,
    other_files::OtherFiles,
    overlaps::{Overlap, find_overlaps, stored_bytes},
    periods::Periods,
    rules::{Fate, LimitsOf, fate},
    time::Now,
};

/// The limit on the disk spares rows of this age. Other files may fill the disk, and the latest lines may say why.
pub(crate) const DISK_SPARES: Duration = Duration::from_secs(3600);

/// Percentage from which a disk without a limit is announced as nearly full. Ingesters reject pushes from 90.
const DISK_WARNING_PERCENT: u64 = 80;

/// The warning while [`Sizes::is_full_of_other_files`].
pub(crate) const LIMIT_SUSPENDED: &str = "other files have filled the disk to compactor.retention_disk_percent, so it removes no \
                                          lines, and pushes fail once the disk is full; remove other files or enlarge the disk";

/// Runs that may be copies are merged ahead of their time once they fill one part in this many of a tenant's size.
const OVERLAP_DIVISOR: u64 = 10;

/// Measures the disk of a filesystem store. May block. Returns `None` if that fails.
pub type MeasureDisk = Arc<dyn Fn() -> Option<DiskSpace> + Send + Sync>;

/// The limits on sizes.
#[derive(Clone)]
pub(crate) struct Sizes {
    pub(crate) limits: LimitsOf,
    pub(crate) periods: Periods,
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

    /// The cutoffs under which `content` keeps within the limits at `now`. They only rise, until a tenant has no limit.
    /// Runs that may be copies count only once they are merged.
    pub(crate) async fn cutoffs(
        &self,
        catalog: &Catalog,
        content: &Arc<Content>,
        now: Now,
    ) -> Result<Cutoffs, CompactError> {
        let room = self.room_under_limit(catalog).await?;
        let sizes = self.clone();
        let content = content.clone();
        blocking(move || sizes.plan(&content, room, now)).await.map_err(CompactError::from_blocking)
    }

    /// The cutoffs of `content`, raised until the `stored` sections fit on the disk as they are.
    pub(crate) async fn disk_cutoffs(
        &self,
        catalog: &Catalog,
        content: Arc<Content>,
        stored: Vec<Entry>,
        now: Now,
    ) -> Result<Cutoffs, CompactError> {
        let mut cutoffs = content.root().cutoffs.clone();
        let Some(room) = self.room_under_limit(catalog).await? else { return Ok(cutoffs) };
        let sizes = self.clone();
        let plan = move || {
            let entries: Vec<&Entry> = sizes.limited(&stored, now).into_values().flatten().collect();
            raise_cutoffs(&mut cutoffs, &entries, room, now.for_sizes().earlier_by(DISK_SPARES));
            cutoffs
        };
        blocking(plan).await.map_err(CompactError::from_blocking)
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
            for (tenant, entries) in sizes.limited(content.entries(), now) {
                let size = (sizes.limits)(tenant).retention_size.bytes();
                let cutoff = content.root().cutoff(tenant);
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

    /// The `entries` of each tenant with a limit. Those that are hidden but may not be removed yet still take space.
    fn limited<'a>(
        &self,
        entries: impl IntoIterator<Item = &'a Entry>,
        now: Now,
    ) -> BTreeMap<&'a TenantId, Vec<&'a Entry>> {
        let mut tenants: BTreeMap<&TenantId, Vec<&Entry>> = BTreeMap::new();
        entries.into_iter().for_each(|entry| tenants.entry(entry.tenant()).or_default().push(entry));
        tenants.retain(|tenant, _| self.has_limit(tenant));
        for (tenant, entries) in &mut tenants {
            let periods = self.periods.for_removal(tenant);
            entries.retain(|entry| fate(entry, &periods, now.trusted) != Fate::Expired);
        }
        tenants
    }

    fn plan(&self, content: &Content, room: Option<u64>, now: Now) -> Cutoffs {
        let mut cutoffs = content.root().cutoffs.clone();
        cutoffs.retain(|tenant, _| self.has_limit(tenant));
        let overlaps = find_overlaps(content.entries(), &self.merge);
        let copies: HashSet<_> = overlaps.iter().flat_map(|overlap| &overlap.possible_copies).map(Entry::key).collect();
        let distinct = content.entries().filter(|entry| !copies.contains(&entry.key()));
        let mut all = Vec::new();
        for (tenant, entries) in self.limited(distinct, now) {
            let size = (self.limits)(tenant).retention_size.bytes();
            if size > 0 {
                raise_cutoffs(&mut cutoffs, &entries, size, now.for_sizes());
            }
            all.extend(entries);
        }
        if let Some(room) = room {
            raise_cutoffs(&mut cutoffs, &all, room, now.for_sizes().earlier_by(DISK_SPARES));
        }
        cutoffs
    }

    /// Whether other files reach the target of the disk alone, or have just grown until it is reached. They may be gone in a
    /// moment, so no unexpired row is given up.
    pub(crate) async fn is_full_of_other_files(&self, catalog: &Catalog) -> Result<bool, CompactError> {
        let is_full = self.disk().await.is_some_and(|disk| disk.used_bytes >= self.disk_policy.target_bytes(disk));
        Ok(is_full && self.room_on_disk(catalog).await? == Some(0))
    }

    /// The room to which the sections are cut. `None` without a limit, and while other files suspend it.
    async fn room_under_limit(&self, catalog: &Catalog) -> Result<Option<u64>, CompactError> {
        if self.disk_policy.limit == 0 {
            return Ok(None);
        }
        Ok(self.room_on_disk(catalog).await?.filter(|room| *room > 0))
    }

    /// The bytes that the target leaves for sections, beside other files. Replaced objects stay for the grace period, and
    /// count as free: otherwise every round until then would cut again. It is 0 while other files have grown suddenly.
    async fn room_on_disk(&self, catalog: &Catalog) -> Result<Option<u64>, CompactError> {
        let Some(before) = self.disk().await else { return Ok(None) };
        let mut objects = 0;
        for prefix in [keys::all_segments_prefix(catalog.shard()), keys::LOGS_PREFIX.to_owned()] {
            objects += catalog.list_all(&prefix).await?.iter().map(|meta| meta.size).sum::<u64>();
        }
        // Objects that come or go during the listing must not pass for other files.
        let Some(after) = self.disk().await else { return Ok(None) };
        let others = before.used_bytes.min(after.used_bytes).saturating_sub(objects);
        if self.other_files.lock().have_grown(others, after, self.started.elapsed()) {
            return Ok(Some(0));
        }
        Ok(Some(self.disk_policy.target_bytes(after).saturating_sub(others)))
    }
}
