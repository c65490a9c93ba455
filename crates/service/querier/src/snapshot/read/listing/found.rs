//! The result of a listing.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use skald_logql::{Reservation, demoted};
use skald_model::{DEMOTED_VALUE, LabelTexts, Labels};
use skald_planner::{Presence, Size, StreamTable};
use skald_segment::{Stream, Streams};
use skald_wire::{pb, task::Listing};

use crate::{error::Failure, snapshot::read::listing_bounds::LISTED_STREAM_BYTES};

/// The result of a listing.
pub(crate) enum FoundStreams {
    /// The values of the label `name`, or all label names if it is empty.
    Labels {
        name: String,
        texts: LabelTexts,
        /// Whether a stream without the label may have lines with metadata of that name.
        may_be_metadata: bool,
    },
    AllValues(AllValues),
    Sizes {
        uses: BTreeMap<Labels, Usage>,
        /// Number of sections and ingesters that have rows of the streams.
        chunks: u64,
        /// The labels by which sizes are summed, if the streams themselves are not wanted. Rows with duplicates stay by
        /// stream until the end, because each stream has its own largest replica.
        by: Option<Vec<Arc<str>>>,
    },
}

/// The distinct values of each label.
#[derive(Default)]
pub(crate) struct AllValues {
    pub(crate) by_name: BTreeMap<String, HashSet<String>>,
    /// Memory of the values: here, and in the message that carries them.
    bytes: u64,
}

impl AllValues {
    /// Upper bound on the memory of one value.
    fn bytes_of(value: &str) -> u64 {
        3 * (size_of::<String>() + value.len()) as u64
    }

    fn add<'a>(&mut self, name: &str, values: impl IntoIterator<Item = &'a str>) {
        let mut values = values.into_iter().filter(|&value| !value.is_empty() && value != DEMOTED_VALUE).peekable();
        if values.peek().is_none() {
            return;
        }
        let known = self.by_name.entry(name.to_owned()).or_default();
        for value in values {
            if !known.contains(value) {
                known.insert(value.to_owned());
                self.bytes += Self::bytes_of(value);
            }
        }
    }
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
    pub(crate) fn new(listing: &Listing) -> Self {
        match listing.label_name() {
            Some(name) => Self::Labels { name: name.to_owned(), texts: LabelTexts::of(name), may_be_metadata: false },
            None if *listing == Listing::AllValues => Self::AllValues(AllValues::default()),
            None => Self::Sizes { uses: BTreeMap::new(), chunks: 0, by: listing.labels_used() },
        }
    }

    pub(super) fn label_name(&self) -> Option<&str> {
        if let Self::Labels { name, .. } = self { Some(name) } else { None }
    }

    /// Adds the listed `streams`, except those that need labels. `replica` is `None` for rows without duplicates.
    ///
    /// # Errors
    /// If the `reservation` of the result cannot grow.
    pub(super) fn add_table(
        &mut self,
        table: &dyn StreamTable,
        replica: Option<&str>,
        presences: &[Presence],
        reservation: &Reservation,
    ) -> Result<(), Failure> {
        let streams = table.streams();
        let added = presences.iter().filter(|presence| presence.is_listed && !presence.needs_labels);
        let (listed, by) = match self {
            // Labels shared by many streams are visited once.
            Self::Labels { name, texts, may_be_metadata } => {
                if !*may_be_metadata && table.metadata_keys().iter().any(|key| **key == **name) {
                    *may_be_metadata = added.clone().any(|presence| !streams.get(presence.stream).has(name));
                }
                let added = added.map(|presence| presence.stream).collect();
                streams.texts_of(&added, name).into_iter().for_each(|text| texts.add_text(text));
                return Ok(());
            }
            Self::AllValues(all) => {
                let added = added.map(|presence| presence.stream).collect();
                for name in streams.texts_of(&added, "") {
                    let values = streams.texts_of(&added, name);
                    reservation.grow_to(all.bytes + values.iter().copied().map(AllValues::bytes_of).sum::<u64>())?;
                    all.add(name, values);
                }
                return Ok(());
            }
            Self::Sizes { uses, chunks, by } => {
                *chunks += u64::from(presences.iter().any(|presence| presence.is_listed));
                (uses.len(), if replica.is_none() { by.clone() } else { None })
            }
        };
        let make_room = |more: usize| reservation.grow_to((listed + more) as u64 * LISTED_STREAM_BYTES);
        let sizes = added.map(|presence| (streams.get(presence.stream), presence.size));
        match by {
            Some(by) => {
                let sums = sums(streams, &by, sizes);
                make_room(sums.len())?;
                sums.into_iter().for_each(|(stream, size)| self.add(&stream.labels_among(&by), None, size));
            }
            None => {
                make_room(sizes.clone().count())?;
                sizes.for_each(|(stream, size)| self.add(&stream.labels(), replica, size));
            }
        }
        Ok(())
    }

    /// Adds rows of one stream.
    pub(crate) fn add(&mut self, labels: &Labels, replica: Option<&str>, size: Size) {
        match self {
            Self::Labels { name, texts, may_be_metadata } => {
                *may_be_metadata |= labels.get(name).is_none();
                texts.add(labels);
            }
            Self::AllValues(all) => labels.iter().for_each(|(name, value)| all.add(name, [value])),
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
    pub(super) fn add_texts(&mut self, response: &pb::StreamsResponse) {
        if let Self::Labels { texts, may_be_metadata, .. } = self {
            response.labels.iter().for_each(|text| texts.add_text(text));
            *may_be_metadata |= !response.all_have_label;
        }
    }
}

/// Sums `sizes` by the codes of the labels `by`. Returns each sum with one of its streams.
fn sums<'a>(
    streams: &Streams,
    by: &[Arc<str>],
    sizes: impl Iterator<Item = (Stream<'a>, Size)>,
) -> Vec<(Stream<'a>, Size)> {
    let mut grouping = streams.grouping(by.iter().map(|name| &**name));
    let mut sums: Vec<(Stream<'a>, Size)> = Vec::new();
    for (stream, size) in sizes {
        match sums.get_mut(grouping.group(&stream)) {
            Some((_, sum)) => *sum += size,
            None => sums.push((stream, size)),
        }
    }
    sums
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
