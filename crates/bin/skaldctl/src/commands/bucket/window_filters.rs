//! The check of window filters in `bucket verify`. Damage in them costs no row, and only makes searches slower.

use skald_catalog::{Catalog, keys};
use skald_segment::UnitList;

use super::text::finding;
use crate::{printout::Printout, session::Session};

/// Reads all window filters, and returns a line for each damaged object. Missing ones get none: compactors replace units
/// all the time, and notice a missing part themselves.
pub(super) async fn remarks(session: &Session, catalog: &Catalog) -> anyhow::Result<Printout> {
    let mut remarks = Vec::new();
    for meta in catalog.list_all(keys::FILTERS_PREFIX).await? {
        let Some(folder) = meta.key.strip_suffix(UnitList::NAME) else { continue };
        let Some(bytes) = catalog.bytes_or_empty(&meta.key).await? else { continue };
        let list = UnitList::decode(&bytes).unwrap_or_else(|error| {
            remarks.push(remark(session, &meta.key, &error));
            UnitList::default()
        });
        for unit in list.units {
            for (part, name) in (0..).zip(unit.part_names()) {
                let key = format!("{folder}{name}");
                let Some(bytes) = catalog.bytes_or_empty(&key).await? else { continue };
                let unit = unit.clone();
                if let Err(error) = skald_runtime::blocking(move || unit.verify_part(part, &bytes)).await? {
                    remarks.push(remark(session, &key, &error));
                }
            }
        }
    }
    Ok(Printout::from_iter(remarks))
}

fn remark(session: &Session, key: &str, error: &skald_segment::SegmentError) -> Printout {
    finding(
        session,
        "slow",
        key,
        format!("{error}; delete this window filter, and POST /compactor/run writes it anew"),
        &[],
    )
}
