//! Audits a bucket against its catalog: finds missing objects, orphans and unmerged windows.
//!
//! This also works while the bucket is in use. Roots are read before objects are listed, so every object of the newest
//! root already exists and stays for the grace period. The caller chooses which objects to read in full
//! ([`Audit::live`], [`check_object`]).

mod deletes;
mod finding;
mod logs;
mod object;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use skald_blob::BlobMeta;
use skald_segment::{SectionEntry, SectionKey};

pub use self::{
    finding::{Loss, LossKind},
    object::{LiveObject, ObjectCheck, check_object},
};
use crate::{
    client::Catalog,
    error::CatalogError,
    keys,
    recover::FlawKind,
    state::{Content, Entry, LossRecord, LossState, Root, RootAge},
};

/// Role of an object with respect to the newest root.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Folded and referenced by the newest root.
    Folded,
    /// Flushed and not yet folded. Other flushed objects hold duplicates of its rows.
    Flushed,
    /// Consumed, or referenced only by older roots. Deleted once those roots have expired.
    Superseded,
    /// Referenced by no root: the output of a job that is running or did not commit.
    Unreferenced,
    /// Roots, pages, SEALs, registrations, and the records of watermarks, losses and delete requests.
    Catalog,
    /// Not part of the catalog.
    Foreign,
}

/// Sections of one tenant and window that a reader must deduplicate. Sections of one run never need that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The tenant and the window.
    pub key: SectionKey,
    /// Number of sections that overlap a section of another run in time and streams.
    pub sections: usize,
}

/// Result of a bucket audit.
#[derive(Clone, Debug, Default)]
pub struct Audit {
    /// The newest root or the recovered one in its place, unless there has been no commit.
    pub root: Option<Arc<Root>>,
    /// Number of objects and their bytes, by role.
    pub roles: BTreeMap<Role, (u64, u64)>,
    /// What needs repair, as far as it shows without reading the live objects.
    pub losses: Vec<Loss>,
    /// The recorded losses that need no repair.
    pub history: Vec<LossRecord>,
    /// Flushed objects at positions that no reader looks at. Their rows are usually stored elsewhere too.
    pub unread: Vec<String>,
    /// Unreferenced objects older than the grace period, which garbage collection should have deleted.
    pub orphans: Vec<BlobMeta>,
    /// Windows in which folded sections overlap.
    pub overlaps: Vec<Overlap>,
    /// All objects that readers need.
    pub live: Vec<LiveObject>,
}

impl Catalog {
    /// Reads all roots and lists the whole bucket. Superseded roots are kept for `grace`.
    ///
    /// # Errors
    /// If the bucket fails. Missing and corrupt objects are reported in the result instead.
    pub fn audit(&self, grace: Duration) -> BoxFuture<'_, Result<Audit, CatalogError>> {
        Box::pin(async move {
            let (newest, mut losses) = self.audit_newest().await?;
            let root = newest.root();
            let records = self.losses(root).await?;
            let earlier = self.audit_older(&newest, &records, &mut losses).await?;
            losses.extend(self.audit_deletes(root, &records).await?);
            let recorded = self.recorded_watermarks(root).await?;
            let listed = self.list_all("").await?;
            losses.extend(self.gaps(root, &listed, &recorded).await?);
            // The newest object approximates the bucket's time, and needs no write.
            let now_ms = listed.iter().map(|meta| meta.modified_ms).max().unwrap_or_default();
            let before_ms = now_ms.saturating_sub(i64::try_from(grace.as_millis()).unwrap_or(i64::MAX));
            let mut audit = compare(&newest, &earlier, &listed, before_ms, losses);
            audit.add_records(records);
            Ok(audit)
        })
    }

    /// The newest content, recovered as far as needed, and the corruption of the catalog's own objects.
    async fn audit_newest(&self) -> Result<(Content, Vec<Loss>), CatalogError> {
        let mut losses = Vec::new();
        let root = match self.newest_root().await {
            Ok(Some(root)) if root.is_recovered() => {
                let key = keys::root_key(self.shard(), root.generation);
                losses.push(Loss::new(key, "is the newest root, cannot be read, and has no copy", LossKind::Catalog));
                root
            }
            Err(CatalogError::Lost { shard }) => {
                let reason = "has no readable root, although lines were folded: the catalog is lost";
                losses.push(Loss::new(keys::roots_prefix(shard), reason, LossKind::Catalog));
                self.rebuild().await?
            }
            found => found?.unwrap_or_else(|| Root::genesis(self.shard())),
        };
        let content = self.without_lost_pages(root.clone(), None).await?;
        for page in root.pages.iter().filter(|page| content.page_by_hash(page.hash).is_none()) {
            let reason =
                format!("cannot be read, and has no copy; the newest root names {} sections by it", page.entries);
            losses.push(Loss::new(keys::page_key(self.shard(), page.hash), reason, LossKind::Catalog));
        }
        let mut flaws = self.root_flaws(&content).await?;
        flaws.extend(self.log_flaws(content.root(), &content.root().consumed).await?);
        flaws.extend(self.record_flaws(content.root()).await?);
        losses.extend(flaws.into_iter().filter(|flaw| flaw.kind != FlawKind::NotCopied).map(Loss::of_flaw));
        Ok((content, losses))
    }

    /// Returns the objects that older roots reference. Adds the unreadable roots that `records` lack to `losses`.
    async fn audit_older(
        &self,
        newest: &Content,
        records: &[LossRecord],
        losses: &mut Vec<Loss>,
    ) -> Result<HashSet<Arc<str>>, CatalogError> {
        let mut objects = HashSet::new();
        let mut seen: HashSet<u128> = HashSet::new();
        let ages = self.roots().await?;
        let mut unreadable = Vec::from_iter(missing_root(&ages));
        for age in ages.into_iter().filter(|age| age.generation < newest.root().generation) {
            let root = match self.root(age.generation).await {
                Ok(Some(root)) => root,
                // Garbage-collected since the listing.
                Ok(None) => continue,
                Err(error) if error.is_unreadable() || error.is_not_served() => {
                    unreadable.push(age.generation);
                    continue;
                }
                Err(error) => return Err(error),
            };
            objects.extend(root.added.iter().map(|entry| entry.object.clone()));
            for page in root.pages.iter().filter(|page| seen.insert(page.hash)).collect::<Vec<_>>() {
                match self.shared_page(page, Some(newest)).await {
                    Ok(table) => objects.extend(table.entries().iter().map(|entry| entry.object.clone())),
                    Err(error) if error.is_unreadable() || error.is_not_served() => {}
                    Err(error) => return Err(error),
                }
            }
        }
        for key in unreadable.into_iter().map(|generation| keys::root_key(self.shard(), generation)) {
            if records.iter().all(|record| record.subject.object() != Some(&key)) {
                losses.push(Loss::new(key, "cannot be read; newer roots supersede it", LossKind::OlderRoot));
            }
        }
        Ok(objects)
    }
}

/// A generation that is missing between two of the descending `roots`. A delayed create of a garbage-collected
/// generation also leaves a hole, but is younger than the root above it.
fn missing_root(roots: &[RootAge]) -> Option<u64> {
    let [above, below] = roots.array_windows().find(|[above, below]| above.generation != below.generation + 1)?;
    (above.generation == below.generation + 2 && below.modified_ms <= above.modified_ms).then_some(below.generation + 1)
}

impl Audit {
    /// Sorts `records` into those that need repair and the others. Only the root's records affect queries.
    fn add_records(&mut self, records: Vec<LossRecord>) {
        for record in records {
            let is_in_root = self.root.as_ref().is_some_and(|root| root.loss(&record.subject).is_some());
            if is_in_root && record.state == LossState::Open {
                self.losses.push(Loss::of_record(record));
            } else if self.losses.iter().all(|loss| record.subject.object() != Some(&loss.key)) {
                self.history.push(record);
            }
        }
    }
}

/// Compares `newest` and the objects of `earlier` roots with those `listed` afterwards. Unreferenced objects up to
/// `before_ms` are orphans.
fn compare(
    newest: &Content,
    earlier: &HashSet<Arc<str>>,
    listed: &[BlobMeta],
    before_ms: i64,
    losses: Vec<Loss>,
) -> Audit {
    let root = Some(newest.root().clone()).filter(|root| root.generation > 0);
    let mut audit = Audit { root, losses, ..Audit::default() };
    let sizes: HashMap<&str, u64> = listed.iter().map(|meta| (meta.key.as_str(), meta.size)).collect();
    let mut referenced: BTreeMap<&str, Vec<SectionEntry>> = BTreeMap::new();
    for entry in newest.entries() {
        referenced.entry(&entry.object).or_default().push(entry.section.clone());
    }
    for meta in listed {
        let role = role_of(meta, newest.root(), &referenced, earlier);
        let (count, bytes) = audit.roles.entry(role).or_default();
        (*count, *bytes) = (*count + 1, *bytes + meta.size);
        match role {
            _ if logs::is_unread(newest.root(), meta) => audit.unread.push(meta.key.clone()),
            Role::Flushed if !logs::is_given_up(newest.root(), &meta.key) => {
                audit.live.push(LiveObject { key: meta.key.clone(), size: meta.size, sections: Vec::new() });
            }
            Role::Unreferenced if meta.modified_ms <= before_ms => audit.orphans.push(meta.clone()),
            _ => {}
        }
    }
    for (key, sections) in referenced {
        match sizes.get(key) {
            Some(&size) => audit.live.push(LiveObject { key: key.to_owned(), size, sections }),
            None => {
                let rows: u64 = sections.iter().map(|section| section.rows).sum();
                let reason = format!("is not there; the newest root names {rows} lines in it");
                audit.losses.push(Loss::new(key, reason, LossKind::Folded(sections)));
            }
        }
    }
    audit.overlaps = overlaps(newest);
    audit
}

fn role_of(
    meta: &BlobMeta,
    newest: &Root,
    referenced: &BTreeMap<&str, Vec<SectionEntry>>,
    earlier: &HashSet<Arc<str>>,
) -> Role {
    let key = meta.key.as_str();
    if let Some((writer, seq)) = keys::parse_log_key(key) {
        let consumed = newest.consumed.get(&writer);
        return match seq.cmp(&consumed) {
            std::cmp::Ordering::Greater => Role::Flushed,
            std::cmp::Ordering::Equal if newest.ended.contains(&writer) => Role::Catalog,
            _ => Role::Superseded,
        };
    }
    let prefixes = [
        "cat/",
        "cluster/",
        keys::WRITERS_PREFIX,
        keys::WATERMARKS_PREFIX,
        keys::LOSSES_PREFIX,
        keys::DELETES_PREFIX,
        keys::SUMMARIES_PREFIX,
    ];
    match key {
        _ if prefixes.iter().any(|prefix| key.starts_with(prefix)) => Role::Catalog,
        _ if referenced.contains_key(key) => Role::Folded,
        _ if earlier.contains(key) => Role::Superseded,
        _ if key.starts_with(&keys::all_segments_prefix(newest.shard)) => Role::Unreferenced,
        _ => Role::Foreign,
    }
}

/// Finds the windows in which sections of different runs overlap in time and streams, and so may share duplicates.
fn overlaps(content: &Content) -> Vec<Overlap> {
    let mut windows: BTreeMap<&SectionKey, Vec<&Entry>> = BTreeMap::new();
    content.entries().for_each(|entry| windows.entry(&entry.section.key).or_default().push(entry));
    let mut overlaps = Vec::new();
    for (key, mut entries) in windows {
        entries.sort_by_key(|entry| entry.section.tmin);
        let mut touched = vec![false; entries.len()];
        for (i, entry) in entries.iter().enumerate() {
            let rest = entries.iter().enumerate().skip(i + 1);
            for (j, other) in rest.take_while(|(_, other)| other.section.tmin <= entry.section.tmax) {
                let (one, other) = (&entry.section, &other.section);
                if !one.is_disjoint_from(other) && one.first <= other.last && other.first <= one.last {
                    (touched[i], touched[j]) = (true, true);
                }
            }
        }
        let sections = touched.into_iter().filter(|&touched| touched).count();
        if sections > 0 {
            overlaps.push(Overlap { key: key.clone(), sections });
        }
    }
    overlaps
}

#[cfg(test)]
mod tests;
