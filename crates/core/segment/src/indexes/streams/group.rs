//! Groups streams by the codes of some of their labels, without looking at the values.

use hashbrown::HashMap;

use super::table::{Stream, Streams};

/// Numbers the combinations of values that streams have for some names, in order of first appearance.
///
/// Streams of one group agree in these labels. Streams that agree are in one group, unless they have a local value and
/// lie in different blocks.
pub struct Grouping {
    /// The positions of the labels in each schema.
    positions: Vec<Vec<usize>>,
    groups: HashMap<Vec<u64>, usize>,
    /// The key and group of the last stream. Neighbours mostly share them.
    last: Option<(Vec<u64>, usize)>,
    key: Vec<u64>,
}

impl Streams {
    /// Returns a grouping by the labels with these `names`.
    pub fn grouping<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> Grouping {
        let dictionary = self.dictionary();
        let mut names: Vec<&str> = names.into_iter().collect();
        names.sort_unstable();
        let positions = dictionary.schemas.iter().map(|schema| {
            (0..schema.len()).filter(|&at| names.binary_search(&dictionary.name(schema[at])).is_ok()).collect()
        });
        Grouping { positions: positions.collect(), groups: HashMap::new(), last: None, key: Vec::new() }
    }
}

impl Grouping {
    /// Returns the group of a `stream` of the table. Groups are numbered in order of first appearance.
    pub fn group(&mut self, stream: &Stream<'_>) -> usize {
        self.key.clear();
        for &position in &self.positions[stream.record.schema as usize] {
            let (slot, value) = stream.code_at(position);
            self.key.push((slot.key() as u64) << 32 | u64::from(value));
            if slot.is_local {
                self.key.push(stream.block_number() as u64);
            }
        }
        // `==` would call `memcmp`, which takes hundreds of cycles on some processors for the dangling pointer of an empty key.
        if let Some((_, group)) = self.last.as_ref().filter(|(key, _)| key.iter().eq(&self.key)) {
            return *group;
        }
        let group = self.groups.get(&self.key).copied().unwrap_or(self.groups.len());
        if group == self.groups.len() {
            self.groups.insert(self.key.clone(), group);
        }
        let last = self.last.get_or_insert_default();
        std::mem::swap(&mut last.0, &mut self.key);
        last.1 = group;
        group
    }
}
