//! Summaries of a world's windows, and the settings of a large tenant.

use std::collections::BTreeMap;

use skald_blob::BlobStore;
use skald_model::TimeSet;
use skald_segment::{SectionIndex, SectionSpan, SummaryWriter};

use super::{World, gateway::FakeSection};

impl World {
    /// Returns the key and bytes of each window's summary. They name the folded sections outside the run `left_out`.
    pub(crate) async fn summaries(&self, left_out: u8, inexact: &TimeSet) -> Vec<(String, Vec<u8>)> {
        let mut builders: BTreeMap<String, SummaryWriter> = BTreeMap::new();
        for FakeSection { section, entry, .. } in &self.gateway.sections {
            if section.unfolded || section.object.starts_with(&format!("seg/0/{left_out}/")) {
                continue;
            }
            let bytes = self.bucket.get_range(&section.object, entry.index.clone()).await.unwrap();
            let builder = builders.entry(format!("sum/{}", entry.key.window_start.0)).or_default();
            assert!(
                builder.add_section(
                    SectionSpan::of(&section.object, entry),
                    &SectionIndex::decode(entry, &bytes).unwrap()
                )
            );
            builder.add_inexact(inexact);
        }
        builders.into_iter().map(|(key, builder)| (key, builder.finish().unwrap())).collect()
    }

    pub(crate) fn abridge_views(&self) {
        self.gateway.faults.lock().abridges = true;
    }

    /// Makes tasks load about two indexes at a time.
    pub(crate) fn shrink_portions(&mut self) {
        self.fetcher_mut().thresholds.portion_bytes = 32 << 10;
    }
}
