//! The check of window filters in `bucket verify`. Damage in them costs no row, and only makes searches slower.

use skald_catalog::{Catalog, keys};
use skald_segment::UnitList;

/// Reads all window filters, and returns a line for each damaged object. Missing ones get none: compactors replace units
/// all the time, and notice a missing part themselves.
pub(super) async fn remarks(catalog: &Catalog) -> anyhow::Result<String> {
    let mut text = String::new();
    for meta in catalog.list_all(keys::FILTERS_PREFIX).await? {
        let Some(folder) = meta.key.strip_suffix(UnitList::NAME) else { continue };
        let Some(bytes) = catalog.bytes_or_empty(&meta.key).await? else { continue };
        let list = UnitList::decode(&bytes).unwrap_or_else(|error| {
            text.push_str(&remark(&meta.key, &error));
            UnitList::default()
        });
        for unit in list.units {
            for (part, name) in (0..).zip(unit.part_names()) {
                let key = format!("{folder}{name}");
                let Some(bytes) = catalog.bytes_or_empty(&key).await? else { continue };
                let unit = unit.clone();
                if let Err(error) = skald_runtime::blocking(move || unit.verify_part(part, &bytes)).await? {
                    text.push_str(&remark(&key, &error));
                }
            }
        }
    }
    Ok(text)
}

fn remark(key: &str, error: &skald_segment::SegmentError) -> String {
    format!("slow         {key}: {error}; delete this window filter, and POST /compactor/run writes it anew\n")
}
