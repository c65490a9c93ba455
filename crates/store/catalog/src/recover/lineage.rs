//! Finds the sections from which folded ones were made. They stay in the bucket for the grace period, as a good copy.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
    sync::Arc,
};

use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use skald_blob::{BlobError, NOT_SERVED};
use skald_model::{CommitVector, TenantId, Timestamp, imported};
use skald_runtime::blocking;

use crate::{
    checksums::matches_checksums,
    client::{Catalog, READS_MAX},
    error::CatalogError,
    keys,
    log::LogRead,
    state::{Content, Entry, EntryKey, Root},
    view::LogObject,
};

/// The part of a folded copy that is read to find out whether it is lost too.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    Footer,
    Whole,
}

impl Catalog {
    /// Returns sections that hold all rows of `entries`, which `root` references in one object. Returns `None` if there
    /// are none any more.
    ///
    /// The copies have duplicates, and rows that have since been deleted or stored elsewhere. Their pages are not read.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn copies(&self, root: &Root, entries: &[Entry]) -> Result<Option<Vec<Entry>>, CatalogError> {
        match self.copies_to(Depth::Footer, root, entries).await {
            Err(error) if error.is_not_served() => Ok(None),
            found => found,
        }
    }

    /// Like [`Self::copies`], for a caller that must know whether they are gone for good. It checks the pages of folded
    /// copies, since a store may keep the size of an object and lose its content.
    ///
    /// # Errors
    /// If the bucket fails, or does not serve an object that leads to the copies.
    pub async fn try_copies(&self, root: &Root, entries: &[Entry]) -> Result<Option<Vec<Entry>>, CatalogError> {
        self.copies_to(Depth::Whole, root, entries).await
    }

    async fn copies_to(
        &self,
        depth: Depth,
        root: &Root,
        entries: &[Entry],
    ) -> Result<Option<Vec<Entry>>, CatalogError> {
        match self.find_copies(depth, &root.consumed, root, entries).await {
            Err(CatalogError::Blob(BlobError::NotFound { .. }) | CatalogError::Format { .. }) => Ok(None),
            found => found,
        }
    }

    /// A store that forgets its last writes may lose a merge together with the fold before it. So a folded input that is
    /// lost too is replaced by its own copies. `consumed` has the positions of the newest root.
    fn find_copies<'a>(
        &'a self,
        depth: Depth,
        consumed: &'a CommitVector,
        root: &'a Root,
        entries: &'a [Entry],
    ) -> BoxFuture<'a, Result<Option<Vec<Entry>>, CatalogError>> {
        Box::pin(async move {
            let Some((before, after)) = self.roots_around(root, entries).await? else { return Ok(None) };
            let Some(inputs) = self.inputs_between(&before, &after, consumed, entries).await? else { return Ok(None) };
            let Some(selected) = select_copies(entries, &inputs) else { return Ok(None) };
            let mut by_object: BTreeMap<Arc<str>, Vec<Entry>> = BTreeMap::new();
            selected.into_iter().for_each(|copy| by_object.entry(copy.object.clone()).or_default().push(copy));
            let mut copies = BTreeMap::new();
            for (object, mut sections) in by_object {
                if keys::created_at(&object).is_some() && self.is_lost(depth, &object, &sections).await? {
                    let Some(earlier) = self.find_copies(depth, consumed, &before, &sections).await? else {
                        return Ok(None);
                    };
                    sections = earlier;
                }
                copies.extend(sections.into_iter().map(|copy| (copy.key(), copy)));
            }
            Ok(Some(copies.into_values().collect()))
        })
    }

    async fn is_lost(&self, depth: Depth, object: &str, entries: &[Entry]) -> Result<bool, CatalogError> {
        Ok(match self.read_footer(object).await? {
            LogRead::Found(_) if depth == Depth::Whole => {
                let body = self.store().get(object).await?;
                let sections: Vec<_> = entries.iter().map(|entry| entry.section.clone()).collect();
                // If the check cannot run, the rewrite finds any damage.
                blocking(move || !matches_checksums(&sections, &body)).await.unwrap_or(false)
            }
            LogRead::Found(_) => false,
            LogRead::Absent => true,
            LogRead::Corrupt(cause) => cause != NOT_SERVED,
        })
    }

    /// The sections in the windows of `entries` that were removed or consumed between the two roots.
    ///
    /// The recovery of a lost root adds the outputs of the forgotten commits, and takes none of their inputs. These are
    /// among the sections of `before` and the flushed objects that the outputs name, up to `consumed`.
    async fn inputs_between(
        &self,
        before: &Root,
        after: &Root,
        consumed: &CommitVector,
        entries: &[Entry],
    ) -> Result<Option<Vec<Entry>>, CatalogError> {
        let roots = keys::roots_prefix(self.shard());
        let mut new_losses = after.losses.iter().filter(|loss| before.loss(&loss.subject).is_none());
        let is_recovery = new_losses.any(|loss| loss.subject.object().is_some_and(|key| key.starts_with(&roots)));
        let mut through = after.consumed.clone();
        let mut kept = BTreeMap::new();
        if is_recovery {
            for (writer, seq) in entries.iter().flat_map(|entry| entry.section.sources.iter()) {
                if consumed.get(writer) > 0 {
                    through.raise(writer, seq.min(consumed.get(writer)));
                }
            }
        } else {
            kept = self.entries_beside(after, entries).await?;
        }
        let Some(mut inputs) = self.flushed_between(&before.consumed, &through).await? else { return Ok(None) };
        let earlier = self.entries_beside(before, entries).await?;
        inputs.extend(earlier.into_iter().filter(|(key, _)| !kept.contains_key(key)).map(|(_, entry)| entry));
        Ok(Some(inputs))
    }

    /// The last readable root without `entries`, and the first with them. An entry never returns once it is removed, so
    /// bisection finds them. They are adjacent unless the roots between them are lost.
    async fn roots_around(&self, root: &Root, entries: &[Entry]) -> Result<Option<(Root, Root)>, CatalogError> {
        let Some(entry) = entries.first() else { return Ok(None) };
        let mut between: Vec<u64> = self.roots().await?.iter().rev().map(|age| age.generation).collect();
        between.retain(|&generation| generation < root.generation);
        let (mut before, mut after) = (None, root.clone());
        while !between.is_empty() {
            let middle = between.len() / 2;
            match self.root(between[middle]).await {
                Ok(Some(root)) if self.has_entry(&root, entry).await? => {
                    after = root;
                    between.truncate(middle);
                }
                Ok(Some(root)) => {
                    before = Some(root);
                    between.drain(..=middle);
                }
                Err(error) if !error.is_unreadable() => return Err(error),
                Ok(None) | Err(_) => _ = between.remove(middle),
            }
        }
        let before = before.or_else(|| after.collected.is_empty().then(|| Root::genesis(self.shard())));
        let is_ancestor = |before: &Root| before.generation + 1 < after.generation || before.commit == after.parent;
        Ok(before.filter(is_ancestor).map(|before| (before, after)))
    }

    async fn has_entry(&self, root: &Root, entry: &Entry) -> Result<bool, CatalogError> {
        Ok(self.entries_beside(root, std::slice::from_ref(entry)).await?.contains_key(&entry.key()))
    }

    /// The entries of `root` in the windows of `entries`. Reads only the pages that may have some.
    async fn entries_beside(&self, root: &Root, entries: &[Entry]) -> Result<BTreeMap<EntryKey, Entry>, CatalogError> {
        let mut pages = Vec::new();
        for page in &root.pages {
            let is_needed = entries.iter().any(|entry| page.may_hold(entry.tenant(), &window(entry)));
            pages.push(if is_needed { Some(Arc::new(self.page(page).await?)) } else { None });
        }
        let content = Content::partial(Arc::new(root.clone()), pages);
        let found = entries.iter().flat_map(|entry| content.find(entry.tenant(), window(entry)));
        Ok(found.map(|entry| (entry.key(), entry.clone())).collect())
    }

    /// The flushed sections after the positions `before`, and up to `through`. `None` if one of their objects is unreadable.
    async fn flushed_between(
        &self,
        before: &CommitVector,
        through: &CommitVector,
    ) -> Result<Option<Vec<Entry>>, CatalogError> {
        let mut objects: Vec<Arc<str>> = Vec::new();
        for (writer, last) in through.iter() {
            objects.extend((before.get(writer) + 1..=last).map(|seq| keys::log_key(writer, seq).into()));
        }
        let reads =
            stream::iter(objects).map(|key| async move { self.read_footer(&key).await.map(|read| (key, read)) });
        let mut reads = reads.buffered(READS_MAX);
        let mut sections = Vec::new();
        while let Some((key, read)) = reads.try_next().await? {
            match read {
                LogRead::Found(LogObject::Flushed(directory)) => {
                    sections.extend(directory.sections.iter().map(|section| Entry::flushed(&key, section)));
                }
                LogRead::Found(LogObject::Seal) => {}
                LogRead::Corrupt(cause) if cause == NOT_SERVED => {
                    let reason = "it is the source of a damaged object".to_owned();
                    return Err(BlobError::NotServed { key: key.to_string(), reason }.into());
                }
                LogRead::Absent | LogRead::Corrupt(_) => return Ok(None),
            }
        }
        Ok(Some(sections))
    }
}

/// Selects the `inputs` of a commit that went into `entries`. Returns `None` if an entry also has rows from elsewhere,
/// as after an import or a restore.
fn select_copies(entries: &[Entry], inputs: &[Entry]) -> Option<Vec<Entry>> {
    let mut by_tenant: HashMap<&TenantId, Vec<&Entry>> = HashMap::new();
    inputs.iter().for_each(|input| by_tenant.entry(input.tenant()).or_default().push(input));
    let mut copies = BTreeMap::new();
    for entry in entries {
        let mut sources = CommitVector::new();
        sources.raise(&imported::compared_source(), u64::MAX);
        let mut rows = 0;
        for &input in by_tenant.get(entry.tenant())?.iter().filter(|input| input.fits(&entry.section.key)) {
            sources.merge(&input.section.sources);
            rows += input.section.rows;
            copies.insert(input.key(), input);
        }
        if rows < entry.section.rows || !sources.covers(&entry.section.sources) {
            return None;
        }
    }
    Some(copies.into_values().cloned().collect())
}

fn window(entry: &Entry) -> Range<Timestamp> {
    let key = &entry.section.key;
    key.window_start..Timestamp(key.window_start.0.saturating_add_unsigned(key.window_len))
}
