//! Window filters of a world's folded sections.

use skald_blob::BlobStore;
use skald_segment::{SectionIndex, SectionSpan, UnitList, UnitWriter};

use super::World;

impl World {
    /// Replaces the window filters with one unit of the folded sections outside the run `left_out`. Returns the keys of the
    /// list and of its part.
    pub(crate) async fn write_window_filters(&self, left_out: u8) -> [String; 2] {
        self.gateway.faults.lock().has_large_day = true;
        let folded = self.gateway.sections.iter().filter(|found| !found.section.unfolded);
        let named = folded.filter(|found| !found.section.object.starts_with(&format!("seg/0/{left_out}/")));
        let named: std::collections::BTreeMap<_, _> =
            named.map(|found| (SectionSpan::of(&found.section.object, &found.entry).id, found)).collect();
        let mut builder = UnitWriter::default();
        for (&id, found) in &named {
            let bytes = self.bucket.get_range(&found.section.object, found.entry.index.clone()).await.unwrap();
            builder.add_section(id, &SectionIndex::decode(&found.entry, &bytes).unwrap());
        }
        let mut transposer = builder.transpose();
        for (id, area) in transposer.areas() {
            assert_eq!(transposer.add(&self.bucket.get_range(&named[&id].section.object, area).await.unwrap()), []);
        }
        // A single run is the single part.
        let (_, part) = transposer.take_run();
        let unit = transposer.finish(u64::MAX);
        let folder = self.gateway.day().folder;
        let old = self.bucket.list(&folder, None, usize::MAX).await.unwrap();
        self.bucket.delete(&Vec::from_iter(old.into_iter().map(|meta| meta.key))).await.unwrap();
        let keys = [format!("{folder}{}", UnitList::NAME), format!("{folder}{}", unit.part_name(0))];
        self.bucket.put(&keys[1], part).await.unwrap();
        self.bucket.put(&keys[0], UnitList { units: vec![unit] }.encode().into()).await.unwrap();
        keys
    }
}
