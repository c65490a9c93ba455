//! Healing, repair and verification agree on the damage to an object.

use bytes::Bytes;
use skald_blob::BlobStore;
use skald_catalog::{Action, Entry};
use skald_segment::{SectionIndex, verify};

use super::{digits, site::Site};
use crate::inspect::{Unreadable, inspect};

/// Returns a site with one folded section of these many rows, which has no copy. Also returns its entry and its object.
async fn folded(rows: i64, words: u64) -> (Site, Entry, Bytes) {
    let mut site = Site::new();
    let line = |at: i64| Vec::from_iter((0..words).map(|word| digits(at as u64 * words + word))).join(" id=");
    site.write_lines((0..rows).map(|at| (at, line(at)))).await;
    site.round().await;
    site.delete_all("log/").await;
    let entry = site.cluster.content().await.entries().next().unwrap().clone();
    let intact = site.store.get(&entry.object).await.unwrap();
    (site, entry, intact)
}

/// Flips these bytes, and returns the number of lost rows and the part that has them.
async fn lose(site: &Site, entry: &Entry, intact: &Bytes, offsets: &[u64]) -> (u64, Option<Unreadable>) {
    let mut body = intact.to_vec();
    offsets.iter().for_each(|&at| body[at as usize] ^= 0x20);
    let body = Bytes::from(body);
    site.store.put(&entry.object, body.clone()).await.unwrap();
    let damage = inspect(&*site.store, &entry.object, std::slice::from_ref(entry)).await.unwrap();
    let damage = damage.unwrap_or_else(|| panic!("healing misses {offsets:?}"));
    let lost = damage.extents.iter().map(|extent| extent.rows.unwrap()).sum();
    assert_eq!(entry.section.rows - verify(&body).rows, lost, "{offsets:?}");
    let steps = site.repairer(0).plan(&site.verify().await).await.unwrap();
    let [step] = &steps[..] else { panic!("{offsets:?}: {steps:?}") };
    let Action::Salvage(record) = &step.action else { panic!("{offsets:?}: {step:?}") };
    assert_eq!(record.extents, damage.extents, "{offsets:?}");
    (lost, damage.of(entry).cloned())
}

#[tokio::test]
async fn every_part_of_a_section_costs_the_same_rows_in_all_three() {
    let (site, entry, intact) = folded(100, 1).await;
    let mut harmless = 0;
    // The first byte of the index region is its version, which has no checksum.
    for at in entry.section.data.clone().step_by(331).chain(entry.section.index.clone().step_by(13)) {
        harmless += usize::from(lose(&site, &entry, &intact, &[at]).await.0 == 0);
    }
    assert!(harmless > 0);
}

#[tokio::test]
async fn the_pages_between_damaged_ones_are_kept() {
    let (site, entry, intact) = folded(3000, 4).await;
    let region = intact.slice(entry.section.index.start as usize..entry.section.index.end as usize);
    let index = SectionIndex::decode(&entry.section, &region).unwrap();
    let damaged = [&index.pages()[0], &index.pages()[2]];
    let offsets = damaged.map(|page| entry.section.data.start + page.chunks[0].offset);
    let rows = damaged.iter().map(|page| u64::from(page.rows)).sum();
    assert_eq!(lose(&site, &entry, &intact, &offsets).await, (rows, Some(Unreadable::Pages([0, 2].into()))));
}
