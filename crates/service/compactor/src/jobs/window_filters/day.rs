//! The objects in the folder of one day. They are listed at every update, so whatever a crash or another compactor has left is
//! found.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join;
use skald_blob::{BlobError, BlobMeta};
use skald_catalog::Catalog;
use skald_segment::{Unit, UnitList};

use super::{
    build::{self, Sections, compute},
    plan::{self, Pile},
};
use crate::error::CompactError;

/// Age up to which a large unit may go on naming sections that are gone. A long delete request or rewrite replaces a few in
/// every round, and each time would cost the whole unit.
const STALE_MS_MAX: u64 = 3_600_000;
/// Age from which an object that no list names is deleted. Until then, another compactor may be writing its unit.
const UNNAMED_MS_MAX: u64 = 15 * 60_000;
/// Stored bytes from which a unit counts as large for that.
const LARGE_UNIT_BYTES: u64 = 64 << 20;

/// A day that is being updated.
pub(super) struct Day<'a> {
    catalog: &'a Catalog,
    folder: &'a str,
    sections: &'a Sections<'a>,
    /// The list as it is in the bucket. Empty if that is missing or damaged.
    stored: UnitList,
    /// The units whose parts are intact, and whose sections all exist or may wait.
    intact: Vec<Unit>,
    /// The names of the objects in the folder that may be deleted once no intact unit has them.
    objects: BTreeSet<String>,
    /// The names of the others, which no list has named and which are recent.
    unnamed: BTreeSet<String>,
}

impl<'a> Day<'a> {
    /// Reads the list and finds the objects. If `forced`, no unit may wait.
    pub(super) async fn open(
        catalog: &'a Catalog,
        folder: &'a str,
        sections: &'a Sections<'a>,
        now_ms: i64,
        forced: bool,
    ) -> Result<Self, CompactError> {
        let (stored, listed) = join(read_list(catalog, folder), catalog.list_all(folder)).await;
        let (stored, listed) = (stored?, listed?);
        let names = listed.iter().filter_map(|meta| Some((meta.key.strip_prefix(folder)?, meta)));
        let found: BTreeMap<&str, &BlobMeta> = names.filter(|(name, _)| !name.is_empty()).collect();
        let is_intact = |unit: &&Unit| {
            let parts: Vec<&BlobMeta> =
                unit.part_names().iter().filter_map(|name| found.get(&**name).copied()).collect();
            let gone = unit.sections().iter().filter(|id| !sections.contains_key(id)).count();
            parts.iter().map(|meta| meta.size).eq(unit.part_sizes())
                && (gone == 0 || (!forced && may_wait(&parts, gone, unit.sections().len(), now_ms)))
        };
        let intact = stored.units.iter().filter(is_intact).cloned().collect();
        let named: BTreeSet<String> = stored.units.iter().flat_map(Unit::part_names).collect();
        let (objects, unnamed) = found.keys().map(|&name| name.to_owned()).partition(|name| {
            name == UnitList::NAME
                || named.contains(name)
                || found[&**name].modified_ms.abs_diff(now_ms) >= UNNAMED_MS_MAX
        });
        Ok(Self { catalog, folder, sections, stored, intact, objects, unnamed })
    }

    /// Returns true if a later update has work: an object is unnamed, or a unit names sections that are gone.
    pub(super) fn has_work_left(&self) -> bool {
        !self.unnamed.is_subset(&self.objects)
            || self.intact.iter().flat_map(Unit::sections).any(|id| !self.sections.contains_key(id))
    }

    /// Reads parts while there is `room`, and gives up the units that are damaged.
    pub(super) async fn verify(&mut self, room: &mut u64) -> Result<(), CompactError> {
        let mut damaged = Vec::new();
        for unit in &self.intact {
            for (part, size) in (0..).zip(unit.part_sizes()) {
                let Some(left) = room.checked_sub(size) else { break };
                *room = left;
                let object = format!("{}{}", self.folder, unit.part_name(part));
                let bytes = match self.catalog.store().get(&object).await {
                    Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => Default::default(),
                    bytes => bytes?,
                };
                let checked = unit.clone();
                if let Err(error) = compute(move || checked.verify_part(part, &bytes)).await? {
                    tracing::warn!(
                        object, %error,
                        "a window filter (search index) is damaged; rebuilding it, and no lines are lost"
                    );
                    damaged.push(unit.id());
                }
            }
        }
        self.intact.retain(|unit| !damaged.contains(&unit.id()));
        Ok(())
    }

    /// Writes the next unit and the list, and deletes what that no longer names. Returns false if no unit was due.
    pub(super) async fn write_next(&mut self) -> Result<bool, CompactError> {
        let next = self.next_unit();
        if let Some(ids) = &next {
            let sections = ids.iter().map(|id| (*id, self.sections[id])).collect();
            let written = build::write_unit(self.catalog.store(), self.folder, &sections).await;
            if written.is_err() {
                // The others may have traces of deleted lines, and take the room that a full bucket lacks.
                self.delete_strays().await?;
            }
            let unit = written?;
            self.intact.retain(|old| !old.sections().iter().any(|&id| unit.names(id)));
            self.intact.push(unit);
        }
        if self.stored.units != self.intact {
            self.stored = UnitList { units: self.intact.clone() };
            self.catalog
                .store()
                .put(&format!("{}{}", self.folder, UnitList::NAME), self.stored.encode().into())
                .await?;
        }
        self.delete_strays().await?;
        Ok(next.is_some())
    }

    fn next_unit(&self) -> Option<Vec<u64>> {
        let pile = |sections: &[u64]| {
            let sections: Vec<u64> = sections.iter().copied().filter(|id| self.sections.contains_key(id)).collect();
            Pile { raw_bytes: sections.iter().map(|id| self.sections[id].section.raw_bytes).sum(), sections }
        };
        let is_uncovered = |id: &u64| !self.intact.iter().any(|unit| unit.names(*id));
        let mut uncovered: Vec<u64> = self.sections.keys().copied().filter(is_uncovered).collect();
        uncovered.sort_by_key(|id| self.sections[id].section.tmin);
        let uncovered: Vec<Pile> = uncovered.chunks(1).map(pile).collect();
        let units: Vec<Pile> = self.intact.iter().map(|unit| pile(unit.sections())).collect();
        plan::next_unit(&uncovered, &units)
    }

    /// Deletes the parts of all units that are not intact.
    async fn delete_strays(&mut self) -> Result<(), CompactError> {
        let mut needed: BTreeSet<String> = self.intact.iter().flat_map(Unit::part_names).collect();
        needed.insert(UnitList::NAME.to_owned());
        let strays: Vec<String> =
            self.objects.difference(&needed).map(|name| format!("{}{name}", self.folder)).collect();
        if !strays.is_empty() {
            self.catalog.store().delete(&strays).await?;
        }
        self.objects = needed;
        Ok(())
    }
}

/// Returns whether a unit with these `parts` may stay for now, though some of its `sections` are `gone`.
fn may_wait(parts: &[&BlobMeta], gone: usize, sections: usize, now_ms: i64) -> bool {
    gone * 2 < sections
        && parts.iter().map(|meta| meta.size).sum::<u64>() >= LARGE_UNIT_BYTES
        && parts.iter().all(|meta| meta.modified_ms.abs_diff(now_ms) < STALE_MS_MAX)
}

async fn read_list(catalog: &Catalog, folder: &str) -> Result<UnitList, CompactError> {
    let object = format!("{folder}{}", UnitList::NAME);
    let bytes = match catalog.store().get(&object).await {
        Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => return Ok(UnitList::default()),
        bytes => bytes?,
    };
    let list = compute(move || UnitList::decode(&bytes)).await?;
    let warn = |error: &_| {
        tracing::warn!(
            object, %error,
            "a list of window filters (search index) is damaged; rebuilding it, and no lines are lost"
        )
    };
    Ok(list.inspect_err(warn).unwrap_or_default())
}

/// Deletes the filters of a day.
pub(super) async fn delete(catalog: &Catalog, folder: &str) -> Result<(), CompactError> {
    let mut objects: Vec<String> = catalog.list_all(folder).await?.into_iter().map(|meta| meta.key).collect();
    objects.retain(|object| object != folder);
    if !objects.is_empty() {
        catalog.store().delete(&objects).await?;
        // A filesystem store keeps empty folders.
        catalog.store().delete(&[folder.trim_end_matches('/').to_owned()]).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_and_recent_unit_with_most_of_its_sections_waits() {
        // MiB, minutes of age, sections of 10 that are gone
        for (mib, minutes, gone, waits) in
            [(64, 59, 4, true), (63, 59, 4, false), (64, 60, 4, false), (64, -60, 4, false), (64, 59, 5, false)]
        {
            let part = BlobMeta { key: String::new(), size: mib << 20, modified_ms: 0 };
            assert_eq!(may_wait(&[&part], gone, 10, minutes * 60_000), waits, "{mib} {minutes} {gone}");
        }
    }
}
