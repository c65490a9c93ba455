//! The series of groups that share an example, and differ only in the values of keyed labels.

use std::ops::Range;

use skald_logql::{
    QueryError,
    budget::Account,
    row::{Names, label_hash},
};
use skald_model::{
    KeyedValues,
    varint::{self, Reader},
};
use smallvec::SmallVec;

use crate::{
    eval::{hashed_series::HashedLabels, series::LabelledSeries},
    metric::LabelSets,
};

/// Bytes of labels that are looked up together. They stay in a core's cache meanwhile.
const BATCH_BYTES: usize = 8 << 10;

/// The series and the sample of each example or group whose rows pass the stages.
pub(super) type Kept<Series> = Vec<Option<(Series, f64)>>;

/// The values that groups have for the keyed labels.
pub(super) struct Keys<'a> {
    names: &'a [String],
    keyed: &'a KeyedValues,
}

/// The encoded labels of an example, and the keyed values among them.
struct Base {
    encoded: Vec<u8>,
    positions: SmallVec<ValuePosition, 2>,
}

/// The position of a keyed value in encoded labels.
struct ValuePosition {
    key: usize,
    /// The start of the value's length.
    start: usize,
    value: Range<usize>,
}

impl<'a> Keys<'a> {
    pub(super) fn new(names: &'a [String], keyed: &'a KeyedValues) -> Self {
        Self { names, keyed }
    }

    /// Returns the series of each group, given those of the examples. Adds the new ones to `series`.
    pub(super) fn series(
        &self,
        of_examples: &Kept<u32>,
        series: &mut LabelledSeries,
        account: &mut Account,
    ) -> Result<Kept<u32>, QueryError> {
        let base_of = |(number, sample): (u32, f64)| (self.base(series.sets.get(number)), sample);
        let bases: Kept<Base> = of_examples.iter().map(|kept| kept.map(base_of)).collect();
        let mut of_groups = vec![None; self.keyed.examples.len()];
        let mut bytes = Vec::new();
        let mut batch = Vec::new();
        for (group, &example) in self.keyed.examples.iter().enumerate() {
            if let Some((base, sample)) = &bases[example as usize] {
                let start = bytes.len();
                self.replace(base, group, &mut bytes, |_, _, _| ());
                batch.push((group, *sample, start..bytes.len()));
            }
            if bytes.len() < BATCH_BYTES && group + 1 < of_groups.len() {
                continue;
            }
            skald_job::spend(bytes.len());
            let labels: Vec<&[u8]> = batch.iter().map(|(_, _, place)| &bytes[place.clone()]).collect();
            for ((group, sample, _), number) in batch.drain(..).zip(series.numbers(&labels, account)?) {
                of_groups[group] = Some((number, sample));
            }
            bytes.clear();
        }
        Ok(of_groups)
    }

    /// Returns the labels of each group, given those of the examples, and the bytes by which `sets` has grown.
    pub(super) fn rehash(&self, of_examples: &Kept<HashedLabels>, sets: &mut LabelSets) -> (Kept<HashedLabels>, usize) {
        let name_hashes: Vec<u64> = self.names.iter().map(|name| Names::hash_of(name)).collect();
        let base_of = |(labels, sample): (HashedLabels, f64)| ((labels.hash, self.base(sets.get(labels.set))), sample);
        let bases: Kept<(u128, Base)> = of_examples.iter().map(|kept| kept.map(base_of)).collect();
        let mut encoded = Vec::new();
        let mut grown = 0;
        let of_group = |(group, &example): (usize, &u32)| {
            let ((hash, base), sample) = bases[example as usize].as_ref()?;
            let mut hash = *hash;
            encoded.clear();
            self.replace(base, group, &mut encoded, |key, old, new| {
                hash = hash.wrapping_sub(label_hash(name_hashes[key], old));
                hash = hash.wrapping_add(label_hash(name_hashes[key], new));
            });
            skald_job::spend(encoded.len());
            let (set, is_new) = sets.insert(&encoded);
            grown += usize::from(is_new) * LabelSets::bytes_of(&encoded);
            Some((HashedLabels { hash, set }, *sample))
        };
        let of_groups = self.keyed.examples.iter().enumerate().map(of_group).collect();
        (of_groups, grown)
    }

    fn base(&self, encoded: &[u8]) -> Base {
        skald_job::spend(encoded.len());
        let mut reader = Reader::new(encoded);
        let pairs = (0..reader.count().unwrap_or(0)).map_while(|_| {
            let name = reader.bytes()?;
            let start = reader.position();
            let len = reader.bytes()?.len();
            Some((name, start, reader.position() - len..reader.position()))
        });
        let positions = pairs.filter_map(|(name, start, value)| {
            Some(ValuePosition { key: self.names.iter().position(|label| label.as_bytes() == name)?, start, value })
        });
        Base { positions: positions.collect(), encoded: encoded.to_vec() }
    }

    /// Appends the labels of `base` with the values of a group. `replaced` gets the number of each keyed label that
    /// changes, with its old and its new value.
    #[inline]
    fn replace(&self, base: &Base, group: usize, out: &mut Vec<u8>, mut replaced: impl FnMut(usize, &[u8], &[u8])) {
        let mut done = 0;
        for ValuePosition { key, start, value } in &base.positions {
            if let Some(new) = self.keyed.get(group, *key) {
                replaced(*key, &base.encoded[value.clone()], new);
                out.extend_from_slice(&base.encoded[done..*start]);
                varint::put_bytes(out, new);
                done = value.end;
            }
        }
        if done < base.encoded.len() {
            out.extend_from_slice(&base.encoded[done..]);
        }
    }
}
