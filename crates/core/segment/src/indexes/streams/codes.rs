//! The columns of consecutive streams: schemas, codes, rows, times and bytes.
//!
//! A stored code selects the previous value of its name, the next new value, or an earlier value by number.

use std::collections::BTreeSet;

use skald_model::{
    Timestamp,
    varint::{self, Reader},
};

use super::dictionary::{Dictionary, SchemaLabel};
use crate::encoding::format::LABEL_BYTES_MAX;

/// Same value as in the last stream that had this slot.
const CODE_SAME: u64 = 0;
/// The first value that no code has referenced yet.
const CODE_NEXT: u64 = 1;
/// Codes from here on are a value's number plus this offset.
const CODE_NUMBERED: u64 = 2;

/// All of a stream but its codes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    pub(crate) schema: u32,
    /// Position of its first code.
    pub(crate) start: u32,
    pub(crate) first_row: u64,
    pub(crate) rows: u64,
    pub(crate) tmin: Timestamp,
    pub(crate) tmax: Timestamp,
    pub(crate) raw_bytes: u64,
}

/// The rows and the values of the dictionary that earlier streams of the table have taken.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Origin {
    pub(crate) rows: u64,
    pub(crate) values: u32,
}

/// Consecutive streams.
#[derive(Debug, Default)]
pub(crate) struct Codes {
    pub(crate) records: Vec<Record>,
    /// The number of the value of each label of each stream.
    pub(crate) values: Vec<u32>,
    /// Number of local texts that `values` refer to.
    pub(crate) local_texts: usize,
    /// Bytes of the names and values of all labels, without local texts. Known only after decoding.
    pub(crate) label_bytes: usize,
}

impl Codes {
    /// Returns the labels of a stream, each with the number of its value.
    pub(crate) fn labels<'a>(
        &'a self,
        record: &Record,
        schemas: &'a [Vec<SchemaLabel>],
    ) -> impl Iterator<Item = (SchemaLabel, u32)> + use<'a> {
        let values = self.values[record.start as usize..].iter().copied();
        schemas[record.schema as usize].iter().copied().zip(values)
    }

    /// Returns the numbers of the names that have the value `placeholder`.
    pub(crate) fn demoted(&self, schemas: &[Vec<SchemaLabel>], placeholder: Option<u32>) -> BTreeSet<u32> {
        let Some(placeholder) = placeholder else { return BTreeSet::new() };
        let labels = self.records.iter().flat_map(|record| self.labels(record, schemas));
        labels.filter(|&(slot, value)| !slot.is_local && value == placeholder).map(|(slot, _)| slot.name).collect()
    }

    /// Appends the count of streams and the five columns.
    pub(crate) fn encode(&self, out: &mut Vec<u8>, name_count: usize, schemas: &[Vec<SchemaLabel>], origin: Origin) {
        let [mut of_schema, mut codes, mut rows, mut times, mut raw] = [const { Vec::new() }; 5];
        let mut last = vec![None; name_count * 2];
        let mut next = [origin.values, 0];
        let mut last_tmin = 0i64;
        for record in &self.records {
            varint::put_u64(&mut of_schema, record.schema.into());
            for (slot, value) in self.labels(record, schemas) {
                let next = &mut next[usize::from(slot.is_local)];
                let code = if last[slot.key()].replace(value) == Some(value) {
                    CODE_SAME
                } else if value == *next {
                    *next += 1;
                    CODE_NEXT
                } else {
                    CODE_NUMBERED + u64::from(value)
                };
                varint::put_u64(&mut codes, code);
            }
            varint::put_u64(&mut rows, record.rows);
            varint::put_i64(&mut times, record.tmin.0.wrapping_sub(last_tmin));
            varint::put_u64(&mut times, record.tmax.0.wrapping_sub(record.tmin.0) as u64);
            varint::put_u64(&mut raw, record.raw_bytes);
            last_tmin = record.tmin.0;
        }
        varint::put_u64(out, self.records.len() as u64);
        for column in [of_schema, codes, rows, times, raw] {
            varint::put_bytes(out, &column);
        }
    }

    /// Decodes the output of [`Codes::encode`], which must be the rest of `reader`.
    pub(crate) fn decode(reader: &mut Reader<'_>, dictionary: &Dictionary, origin: Origin) -> Option<Self> {
        let count = reader.count()?;
        // The columns are stored one after another, and read side by side.
        let mut of_schema = Reader::new(reader.bytes()?);
        let mut codes = Reader::new(reader.bytes()?);
        let mut rows = Reader::new(reader.bytes()?);
        let mut times = Reader::new(reader.bytes()?);
        let mut raw = Reader::new(reader.bytes()?);
        let records = Vec::with_capacity(count.min(rows.remaining()));
        let mut decoded = Self { records, values: Vec::with_capacity(codes.remaining()), ..Self::default() };
        let mut last = vec![None; dictionary.names.len() * 2];
        let mut next = [origin.values, 0];
        let mut first_row = origin.rows;
        let mut last_tmin = 0i64;
        for _ in 0..count {
            let schema = of_schema.u32()?;
            let start = u32::try_from(decoded.values.len()).ok()?;
            for &slot in dictionary.schemas.get(schema as usize)? {
                let value = match codes.u64()? {
                    CODE_SAME => last[slot.key()]?,
                    CODE_NEXT => {
                        let next = &mut next[usize::from(slot.is_local)];
                        std::mem::replace(next, next.checked_add(1)?)
                    }
                    code => u32::try_from(code - CODE_NUMBERED).ok()?,
                };
                last[slot.key()] = Some(value);
                decoded.push_label(dictionary, slot, value)?;
            }
            let tmin = Timestamp(last_tmin.wrapping_add(times.i64()?));
            let tmax = Timestamp(tmin.0.wrapping_add(times.u64()? as i64));
            let rows = rows.u64().filter(|&rows| rows > 0)?;
            decoded.records.push(Record { schema, start, first_row, rows, tmin, tmax, raw_bytes: raw.u64()? });
            first_row = first_row.checked_add(rows)?;
            last_tmin = tmin.0;
        }
        decoded.values.shrink_to_fit();
        let whole = [&of_schema, &codes, &rows, &times, &raw].iter().all(|column| column.remaining() == 0);
        (whole && reader.remaining() == 0).then_some(decoded)
    }

    fn push_label(&mut self, dictionary: &Dictionary, slot: SchemaLabel, value: u32) -> Option<()> {
        if slot.is_local {
            self.local_texts = self.local_texts.max(value as usize + 1);
        } else if (value as usize) < dictionary.values.len() {
            self.label_bytes += dictionary.values.bytes(value).len();
        } else {
            return None;
        }
        self.label_bytes += dictionary.name(slot).len();
        self.values.push(value);
        // A code of one byte can repeat a long value, so a small table could expand without bound.
        (self.label_bytes <= LABEL_BYTES_MAX).then_some(())
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.records) + size_of_val(&*self.values)
    }
}
