//! Label names and values. Labels shared by many streams are visited once, so the work scales with the result.

use skald_model::{LabelTexts, Timestamp};
use skald_segment::LabelTest;
use skald_server::TimeSlice;
use skald_wire::{labels_from_bytes, pb};

use super::Sources;
use crate::{error::Failure, section::Section};

/// Lists the values of the label `name` in the selected streams, or all label names if `name` is empty.
pub(super) fn list(sources: Sources, name: &str, time_slice: &TimeSlice) -> Result<pb::StreamsOutcome, Failure> {
    let mut texts = LabelTexts::of(name);
    for (_, response) in &sources.in_memory {
        response.labels.iter().for_each(|text| texts.add_text(text));
        for stream in &response.streams {
            let labels = labels_from_bytes(&stream.labels)?;
            if !texts.contains_all(&labels) && stream.max_ns >= sources.visible.since(&labels).0 {
                texts.add(&labels);
            }
        }
    }
    for section in &sources.sections {
        time_slice.check()?;
        let found = section.index.labels().texts_of(&sources.selected(section), name);
        found.into_iter().for_each(|text| texts.add_text(text));
    }
    Ok(pb::StreamsOutcome { streams: Vec::new(), chunks: 0, labels: texts.into_sorted() })
}

impl Sources {
    /// Returns, for each stream of a section, whether it matches and has visible rows in the range.
    fn selected(&self, section: &Section) -> Vec<bool> {
        let tests: Vec<_> = self.matchers.iter().map(|m| (m.name(), |value: &str| m.matches_value(value))).collect();
        let tests: Vec<LabelTest<'_>> = tests.iter().map(|(name, test)| (*name, test as _)).collect();
        let mut selected = section.index.labels().select(&tests);
        let all_retained_since = self.visible.all_retained_since();
        for (selected, stream) in selected.iter_mut().zip(section.index.streams()) {
            *selected = *selected
                && stream.tmin < Timestamp(self.to)
                && stream.tmax >= Timestamp(self.from)
                && (stream.tmax >= all_retained_since || stream.tmax >= self.visible.since(&stream.labels));
        }
        selected
    }
}
