//! The root of an index of streams: the dictionary, and an outline of each block.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use crate::indexes::streams::{
    codes::Origin,
    dictionary::{Dictionary, SchemaLabel},
    numbering::Numbering,
};

/// A block has at most 2 to this power streams.
const SHIFT_MAX: u32 = 16;

#[derive(Debug)]
pub(super) struct Root {
    pub(super) dictionary: Arc<Dictionary>,
    pub(super) streams: usize,
    /// All blocks but the last have 2 to this power streams.
    pub(super) shift: u32,
    pub(super) outlines: Vec<Outline>,
    pub(super) lookup_parts: usize,
}

/// All that is known of a block before it is read.
#[derive(Debug)]
pub(super) struct Outline {
    pub(super) origin: Origin,
    pub(super) rows: u64,
    /// The schemas of its streams, ascending.
    pub(super) schemas: Vec<u32>,
    /// Some names, each with all values of the dictionary that it has in the block. Both ascend.
    pub(super) values: Vec<(u32, Vec<u32>)>,
}

/// The contents of a root, for writing.
pub(super) struct NewRoot<'a> {
    pub(super) numbering: Numbering<'a>,
    pub(super) demoted: BTreeSet<u32>,
    pub(super) streams: usize,
    pub(super) shift: u32,
    pub(super) outlines: Vec<Outline>,
    pub(super) lookup_parts: usize,
}

impl NewRoot<'_> {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.numbering.put(&mut out);
        put_ascending(&mut out, &Vec::from_iter(self.demoted.iter().copied()));
        for number in [self.streams, self.shift as usize, self.lookup_parts] {
            varint::put_u64(&mut out, number as u64);
        }
        for outline in &self.outlines {
            varint::put_u64(&mut out, outline.rows);
            varint::put_u64(&mut out, outline.origin.values.into());
            put_ascending(&mut out, &outline.schemas);
            put_ascending(&mut out, &Vec::from_iter(outline.values.iter().map(|(name, _)| *name)));
            outline.values.iter().for_each(|(_, values)| put_ascending(&mut out, values));
        }
        out
    }
}

impl Root {
    pub(super) fn decode(bytes: &Bytes) -> Option<Self> {
        let reader = &mut Reader::new(bytes);
        let mut dictionary =
            Dictionary::take(bytes, reader, |key| SchemaLabel { name: key / 2, is_local: key % 2 == 1 })?;
        let demoted = take_ascending(reader, dictionary.names.len())?;
        dictionary.demoted = demoted.into_iter().map(|name| dictionary.names[name as usize].clone()).collect();
        let streams = reader.u32()? as usize;
        let shift = reader.u32().filter(|&shift| shift <= SHIFT_MAX)?;
        let lookup_parts = reader.usize()?;
        let mut outlines = Vec::new();
        let mut first_row = 0u64;
        for _ in 0..streams.div_ceil(1 << shift) {
            let outline = Outline::take(reader, &dictionary, first_row)?;
            first_row = first_row.checked_add(outline.rows)?;
            outlines.push(outline);
        }
        let dictionary = Arc::new(dictionary);
        (reader.remaining() == 0).then_some(Self { dictionary, streams, shift, outlines, lookup_parts })
    }

    /// Returns the number of streams in a block.
    pub(super) fn streams_in(&self, block: usize) -> usize {
        (self.streams - (block << self.shift)).min(1 << self.shift)
    }

    /// Returns the heap size of the outlines.
    pub(super) fn outline_bytes(&self) -> usize {
        let lists = self.outlines.iter().flat_map(|outline| &outline.values);
        let values: usize = lists.map(|list| size_of_val(list) + size_of_val(&*list.1)).sum();
        let schemas: usize = self.outlines.iter().map(|outline| size_of_val(&*outline.schemas)).sum();
        size_of_val(&*self.outlines) + schemas + values
    }
}

impl Outline {
    fn take(reader: &mut Reader<'_>, dictionary: &Dictionary, first_row: u64) -> Option<Self> {
        let rows = reader.u64()?;
        let origin = Origin { rows: first_row, values: reader.u32()? };
        let schemas = take_ascending(reader, dictionary.schemas.len())?;
        let names = take_ascending(reader, dictionary.names.len())?;
        let values = names.into_iter().map(|name| Some((name, take_ascending(reader, dictionary.values.len())?)));
        Some(Self { origin, rows, schemas, values: values.collect::<Option<_>>()? })
    }
}

/// Appends the count of `numbers`, and the difference of each from the one before.
fn put_ascending(out: &mut Vec<u8>, numbers: &[u32]) {
    varint::put_u64(out, numbers.len() as u64);
    let mut previous = 0;
    for &number in numbers {
        varint::put_u64(out, (number - previous).into());
        previous = number;
    }
}

/// Reads the output of [`put_ascending`]. All numbers must be less than `bound`.
fn take_ascending(reader: &mut Reader<'_>, bound: usize) -> Option<Vec<u32>> {
    let mut number = 0u32;
    let numbers = (0..reader.count()?).map(|_| {
        number = number.checked_add(reader.u32()?)?;
        ((number as usize) < bound).then_some(number)
    });
    numbers.collect()
}
