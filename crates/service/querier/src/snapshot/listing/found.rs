//! The result of a listing.

use std::collections::BTreeMap;

use skald_logql::demoted;
use skald_model::{LabelTexts, Labels};
use skald_planner::{Presence, Size, StreamTable};

/// The result of a listing.
pub(crate) enum FoundStreams {
    /// The values of the label `name`, or all label names if it is empty.
    Labels { name: String, texts: LabelTexts },
    Sizes {
        uses: BTreeMap<Labels, Usage>,
        /// Number of sections and ingesters that have rows of the streams.
        chunks: u64,
    },
}

/// Sizes of one stream, from sources that may duplicate each other.
#[derive(Default)]
pub(crate) struct Usage {
    /// Folded rows, which have no duplicates.
    folded: Size,
    /// Unfolded rows by replica (a writer's log or an ingester).
    replicas: BTreeMap<String, Size>,
}

impl Usage {
    /// Returns the folded rows and those of the largest replica.
    pub(crate) fn total(&self) -> Size {
        let mut total = self.folded;
        total += self.replicas.values().max_by_key(|size| size.rows).copied().unwrap_or_default();
        total
    }
}

impl FoundStreams {
    /// Begins a listing of the label `name`, or else of streams.
    pub(super) fn new(name: Option<&str>) -> Self {
        match name {
            Some(name) => Self::Labels { name: name.to_owned(), texts: LabelTexts::of(name) },
            None => Self::Sizes { uses: BTreeMap::new(), chunks: 0 },
        }
    }

    pub(super) fn label_name(&self) -> Option<&str> {
        if let Self::Labels { name, .. } = self { Some(name) } else { None }
    }

    /// Adds the listed streams of `table`, except those that need labels. `replica` is `None` for rows without duplicates.
    pub(super) fn add_table(&mut self, table: &dyn StreamTable, replica: Option<&str>, presences: &[Presence]) {
        let streams = table.streams();
        let added = presences.iter().filter(|presence| presence.is_listed && !presence.needs_labels);
        match self {
            // Labels shared by many streams are visited once.
            Self::Labels { name, texts } => {
                let added = added.map(|presence| presence.stream).collect();
                streams.texts_of(&added, name).into_iter().for_each(|text| texts.add_text(text));
            }
            Self::Sizes { chunks, .. } => {
                *chunks += u64::from(presences.iter().any(|presence| presence.is_listed));
                added.for_each(|presence| self.add(&streams.get(presence.stream).labels(), replica, presence.size));
            }
        }
    }

    /// Adds rows of one stream.
    pub(super) fn add(&mut self, labels: &Labels, replica: Option<&str>, size: Size) {
        match self {
            Self::Labels { texts, .. } => texts.add(labels),
            Self::Sizes { uses, .. } => {
                let usage = uses.entry(demoted::without(labels.clone())).or_default();
                match replica {
                    Some(replica) => *usage.replicas.entry(replica.to_owned()).or_default() += size,
                    None => usage.folded += size,
                }
            }
        }
    }

    /// Adds label names or values that an ingester has listed itself.
    pub(super) fn add_texts(&mut self, listed: &[String]) {
        if let Self::Labels { texts, .. } = self {
            listed.iter().for_each(|text| texts.add_text(text));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_count_once() {
        let size = |rows| Size { rows, bytes: rows * 10 };
        let replicas = BTreeMap::from([("a".to_owned(), size(5)), ("b".to_owned(), size(7))]);
        assert_eq!(Usage { folded: size(3), replicas }.total(), size(10));
    }
}
