//! Fields of lines that are stored as columns. A line with markers in place of its values is parsed, and the extracted
//! labels give the name of each slot.

use std::sync::Arc;

use skald_logql::label_names::stem;
use skald_model::{Labels, LineKind, RowsBuilder, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    CACHED_MAX, Fields, PARSERS,
    json_paths::JsonPaths,
    parse::{Input, evaluate, parse},
};

/// Prefix of a marker, followed by the slot number. Digits are valid in every slot.
const MARK: &str = "90817263540";

/// The field of each slot of a shape.
pub(super) type Slots = Arc<[Option<u32>]>;

impl Fields {
    /// Sets the metadata keys of the page whose shapes follow.
    pub fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.metadata_keys = metadata_keys.iter().map(|key| (*key).to_owned()).collect();
        self.metadata_hash = metadata_keys.iter().fold(0, |hash, key| xxh3_64_with_seed(key.as_bytes(), hash));
    }

    /// Returns the field of each slot between the `texts` of a shape. Returns `None` if its fields are not whole values,
    /// or if their names depend on the metadata of each row.
    pub fn of_shape(&mut self, labels: &Labels, kind: LineKind, texts: &[&[u8]]) -> Option<Slots> {
        self.cached(labels, self.metadata_hash ^ kind as u64, texts, |fields, labels| fields.probe(labels, kind, texts))
    }

    /// The field of a metadata key.
    pub fn of_metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        let probe = |fields: &mut Self, labels: &Labels| {
            let mut rows = RowsBuilder::new();
            rows.push(labels, Timestamp(0), 0, b"", [(key, MARK.as_bytes())]);
            let entries = evaluate("", &rows.finish()).ok()?;
            let (name, _) = entries.iter().next()?.structured_metadata().next()?;
            Some([fields.number(name)].into())
        };
        *self.cached(labels, 0, &[key.as_bytes()], probe)?.first()?
    }

    /// Adds a stored value. Returns false without adding it if a parser might transform it.
    pub fn add_stored(&mut self, field: u32, value: &[u8]) -> bool {
        let is_odd = value.iter().fold(false, |is_odd, &byte| is_odd | (byte < b' ') | (byte == b'\\'));
        match str::from_utf8(value) {
            Ok(text) if !is_odd && (text.is_ascii() || !text.contains(char::REPLACEMENT_CHARACTER)) => {
                self.add(field, text);
                true
            }
            _ => false,
        }
    }

    fn cached(
        &mut self,
        labels: &Labels,
        seed: u64,
        texts: &[&[u8]],
        probe: impl FnOnce(&mut Self, &Labels) -> Option<Slots>,
    ) -> Option<Slots> {
        let parts = labels.iter().map(|(name, _)| name.as_bytes()).chain(texts.iter().copied());
        let key = parts.fold(seed, |hash, part| xxh3_64_with_seed(part, hash));
        if let Some(cached) = self.named.get(&key) {
            return cached.clone();
        }
        if self.named.len() == CACHED_MAX {
            self.named.clear();
        }
        // Only the names matter. A demoted label would vanish, since the probe has no value for it.
        let slots = probe(self, &Labels::from_pairs(labels.iter().map(|(name, _)| (name, "any"))));
        self.named.insert(key, slots.clone());
        slots
    }

    fn probe(&mut self, labels: &Labels, kind: LineKind, texts: &[&[u8]]) -> Option<Slots> {
        if texts.iter().any(|text| memchr::memmem::find(text, MARK.as_bytes()).is_some()) {
            return None;
        }
        let (suffix, befores) = texts.split_last()?;
        let mut line = Vec::new();
        for (slot, before) in befores.iter().enumerate() {
            line.extend_from_slice(before);
            line.extend_from_slice(format!("{MARK}{slot}").as_bytes());
        }
        line.extend_from_slice(suffix);
        let parse_beside = |metadata| parse(&[Input { labels, metadata, line: &line }]).ok()?.pop()?;
        let (parser, found) = parse_beside(Vec::new())?;
        let is_named_alike = |key: &String| found.iter().any(|(name, _)| stem(name) == stem(key));
        let alike: Vec<&str> =
            self.metadata_keys.iter().filter(|key| is_named_alike(key)).map(String::as_str).collect();
        if !alike.is_empty() && parse_beside(alike)?.1 != found {
            return None;
        }
        let slot_of =
            |value: &str| value.strip_prefix(MARK)?.parse::<usize>().ok().filter(|&slot| slot < befores.len());
        let is_partial =
            |(name, value): (&str, &str)| name.contains(MARK) || value.contains(MARK) && slot_of(value).is_none();
        // Markers can turn a line that is not JSON into valid JSON.
        if (parser == PARSERS[0]) != (kind == LineKind::Json) || found.iter().any(is_partial) {
            return None;
        }
        let mut slots = vec![None; befores.len()];
        let mut paths = JsonPaths::of(&line);
        for (name, value) in found.iter() {
            match (self.found(name, Some(parser), &mut paths), slot_of(value)) {
                (field, Some(slot)) => slots[slot] = field,
                (Some(field), None) => self.add(field, value),
                (None, None) => {}
            }
        }
        Some(slots.into())
    }
}
