//! Label names and values. Labels shared by many streams are visited once, so the work scales with the result.

use skald_model::{DEMOTED_VALUE, LabelTexts, Timestamp};
use skald_server::TimeSlice;
use skald_wire::{labels_from_bytes, pb};

use super::Sources;
use crate::{error::Failure, section::Selected};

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
    sources.restored.uses.keys().for_each(|labels| texts.add(labels));
    for selected in &sources.sections {
        time_slice.check()?;
        let found = selected.section.index.labels().texts_of(&sources.selected(selected), name);
        found.into_iter().for_each(|text| texts.add_text(text));
    }
    let mut labels = texts.into_sorted();
    // Values beyond the limit of a listing arrive as the placeholder.
    labels.retain(|text| name.is_empty() || text != DEMOTED_VALUE);
    Ok(pb::StreamsOutcome { streams: Vec::new(), chunks: 0, labels })
}

impl Sources {
    /// Returns, for each stream of a section, whether it matches and has visible rows in the range.
    fn selected(&self, Selected { section, is_selected }: &Selected) -> Vec<bool> {
        let mut selected = is_selected.clone();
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
