//! Looks for folded objects that are missing or cut short while their inputs still exist, even if nobody reads them.

use std::collections::{BTreeMap, HashMap};

use skald_catalog::{Catalog, CatalogError, Content, Entry, keys};
use skald_model::Timestamp;

use crate::{
    jobs::context::Context,
    rules::{Fate, fate},
};

/// Returns the entries of the objects created `since` then that differ from a listing of their days.
pub(crate) async fn find_incomplete(
    catalog: &Catalog,
    content: &Content,
    since: Timestamp,
) -> Result<Vec<Entry>, CatalogError> {
    let mut by_prefix: BTreeMap<String, Vec<&Entry>> = BTreeMap::new();
    for entry in content.entries() {
        if let Some(created) = keys::created_at(&entry.object).filter(|created| *created >= since) {
            by_prefix.entry(keys::segments_prefix(content.root().shard, created)).or_default().push(entry);
        }
    }
    let mut incomplete = Vec::new();
    for (prefix, entries) in by_prefix {
        let listed = catalog.list_all(&prefix).await?;
        let sizes: HashMap<String, u64> = listed.into_iter().map(|meta| (meta.key, meta.size)).collect();
        for entry in entries {
            if sizes.get(&*entry.object).is_none_or(|&size| size <= entry.section.index.end) {
                incomplete.push(entry.clone());
            }
        }
    }
    Ok(incomplete)
}

pub(super) fn suspect(context: &mut Context, incomplete: &[Entry]) {
    let now = Timestamp(context.wall_clock.now_ns());
    let rules = context.rules();
    for entry in incomplete {
        // In a full bucket, expired objects are deleted before they leave the root.
        if fate(entry, &rules.retention(entry.tenant()), now) != Fate::Expired {
            context.state.suspect(entry.object.to_string());
        }
    }
}
