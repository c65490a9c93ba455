//! Turns label sets into codes, by numbering their names, values and schemas in order of first appearance.

use hashbrown::HashMap;
use skald_model::{DEMOTED_VALUE, varint};

use super::{
    StreamMeta,
    codes::{Codes, Record},
    dictionary::{Dictionary, SchemaLabel, Texts},
};
use crate::encoding::hasher::BuildSliceHasher;

/// Distinct texts, in order of first appearance.
#[derive(Default)]
pub(crate) struct Numbered<'a> {
    pub(crate) list: Vec<&'a str>,
    numbers: HashMap<&'a str, u32, BuildSliceHasher>,
}

impl<'a> Numbered<'a> {
    fn number(&mut self, text: &'a str) -> u32 {
        let next = self.list.len() as u32;
        let number = *self.numbers.entry(text).or_insert(next);
        if number == next {
            self.list.push(text);
        }
        number
    }
}

/// A dictionary in the making.
#[derive(Default)]
pub(crate) struct Numbering<'a> {
    pub(crate) names: Numbered<'a>,
    pub(crate) values: Numbered<'a>,
    pub(crate) schemas: Vec<Vec<SchemaLabel>>,
    schema_numbers: HashMap<Vec<SchemaLabel>, u32>,
    /// For each name, whether its values are local.
    is_local: Vec<bool>,
}

impl<'a> Numbering<'a> {
    /// Creates a numbering in which the values of `local_names` are local.
    pub(crate) fn with_local(local_names: &[&'a str]) -> Self {
        let mut numbering = Self::default();
        for name in local_names {
            numbering.names.number(name);
        }
        numbering.is_local = vec![true; numbering.names.list.len()];
        numbering
    }

    /// Returns the codes and the local texts of one block of `streams`.
    pub(crate) fn add(&mut self, streams: &'a [StreamMeta]) -> (Codes, Vec<&'a str>) {
        let mut codes = Codes { records: Vec::with_capacity(streams.len()), ..Codes::default() };
        let mut local = Numbered::default();
        let mut schema = Vec::new();
        // Neighbours share most labels, which then need no hashing.
        let mut previous: Vec<((&str, &str), SchemaLabel, u32)> = Vec::new();
        for stream in streams {
            let start = codes.values.len() as u32;
            schema.clear();
            for (position, label) in stream.labels.iter().enumerate() {
                if previous.get(position).is_none_or(|(known, ..)| *known != label) {
                    let (slot, value) = self.number_label(label, &mut local);
                    previous.resize(previous.len().max(position + 1), (label, slot, value));
                    previous[position] = (label, slot, value);
                }
                let (_, slot, value) = previous[position];
                schema.push(slot);
                codes.values.push(value);
            }
            let StreamMeta { rows, first_row, tmin, tmax, raw_bytes, .. } = *stream;
            let schema = self.number_schema(&schema);
            codes.records.push(Record { schema, start, first_row, rows, tmin, tmax, raw_bytes });
        }
        codes.local_texts = local.list.len();
        (codes, local.list)
    }

    /// Appends names, values and schemas.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        Texts::put(out, &self.names.list);
        Texts::put(out, &self.values.list);
        varint::put_u64(out, self.schemas.len() as u64);
        for schema in &self.schemas {
            varint::put_u64(out, schema.len() as u64);
            schema.iter().for_each(|&slot| varint::put_u64(out, slot.key() as u64));
        }
    }

    /// Returns the number of the value that marks a demoted label.
    pub(crate) fn placeholder(&self) -> Option<u32> {
        self.values.numbers.get(DEMOTED_VALUE).copied()
    }

    pub(super) fn into_dictionary(self) -> Dictionary {
        Dictionary::new(&Texts::copy(&self.names.list), Texts::copy(&self.values.list), self.schemas)
    }

    fn number_label(&mut self, (name, value): (&'a str, &'a str), local: &mut Numbered<'a>) -> (SchemaLabel, u32) {
        let name = self.names.number(name);
        let is_local = self.is_local.get(name as usize) == Some(&true) && value != DEMOTED_VALUE;
        let texts = if is_local { local } else { &mut self.values };
        (SchemaLabel { name, is_local }, texts.number(value))
    }

    fn number_schema(&mut self, schema: &[SchemaLabel]) -> u32 {
        if let Some(&number) = self.schema_numbers.get(schema) {
            return number;
        }
        let number = self.schemas.len() as u32;
        self.schemas.push(schema.to_vec());
        self.schema_numbers.insert(schema.to_vec(), number);
        number
    }
}
