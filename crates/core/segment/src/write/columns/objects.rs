//! Writes a column of JSON objects as a column for each of their frequent keys.

use std::cmp::Reverse;

use hashbrown::HashMap;
use skald_model::varint;

use super::{output::Output, values};
use crate::{
    columns::{
        CELLS_MAX,
        encoding::{Alphabet, OBJECT_END, OBJECTS},
        ending::each_member,
    },
    encoding::{chunk_encoding::ManyDistinct, hasher::BuildSliceHasher},
    error::WriteError,
};

/// Smaller columns are cheap to read whole, and would not pay for the heads of their keys.
const COLUMN_BYTES_MIN: usize = 16 << 10;
/// Maximum keys with a column of their own.
const OWN_KEYS_MAX: usize = 48;
/// Such a key has this many values, and is in this part of the objects.
const OWN_VALUES_MIN: usize = 16;
const OWN_VALUES_DIVISOR: usize = 16;

/// The members of a column's objects.
#[derive(Default)]
struct Members<'l> {
    /// Each member with the number of its key. `None` ends an object.
    all: Vec<Option<(&'l [u8], u32)>>,
    /// The text of each key, up to the value, and its number of members.
    keys: Vec<(&'l [u8], usize)>,
}

/// Writes `objects` key by key. Returns false, and writes nothing, if they are better stored whole.
pub(super) fn put(objects: &[&[u8]], out: &mut Output<'_>) -> Result<bool, WriteError> {
    let len: usize = objects.iter().map(|object| object.len()).sum();
    if len < COLUMN_BYTES_MIN || ManyDistinct::of(objects.iter().copied(), objects.len() / 2).is_some() {
        return Ok(false);
    }
    let Some(members) = Members::of(objects).filter(|members| members.all.len() <= CELLS_MAX) else {
        return Ok(false);
    };
    let own = members.frequent_keys(objects.len());
    let in_own: usize = own.iter().map(|&key| members.keys[key].1).sum();
    if in_own * 2 <= members.all.len() - objects.len() {
        return Ok(false);
    }

    out.head.push(OBJECTS);
    Alphabet::put(&mut out.head, &objects.concat(), false);
    out.put_nested(|out| {
        varint::put_u64(&mut out.head, len as u64);
        members.put(&own, out)
    })?;
    Ok(true)
}

impl<'l> Members<'l> {
    /// Returns `None` if an object would not be restored from its members.
    fn of(objects: &[&'l [u8]]) -> Option<Self> {
        let mut members = Self::default();
        let mut numbers: HashMap<&[u8], u32, BuildSliceHasher> = HashMap::default();
        for &object in objects {
            each_member(object, |member, key_len| {
                let key = &member[..key_len];
                let number = *numbers.entry(key).or_insert(members.keys.len() as u32);
                if number as usize == members.keys.len() {
                    members.keys.push((key, 0));
                }
                members.keys[number as usize].1 += 1;
                members.all.push(Some((member, number)));
            })?;
            members.all.push(None);
        }
        Some(members)
    }

    /// Returns the numbers of the keys that get a column, among this many `objects`.
    fn frequent_keys(&self, objects: usize) -> Vec<usize> {
        let values_min = OWN_VALUES_MIN.max(objects / OWN_VALUES_DIVISOR);
        let mut keys: Vec<usize> = (0..self.keys.len()).filter(|&key| self.keys[key].1 >= values_min).collect();
        keys.sort_by_key(|&key| Reverse(self.keys[key].1));
        keys.truncate(OWN_KEYS_MAX);
        keys
    }

    /// Writes the order of the members, and the columns of the `own` keys and of all other members.
    fn put(&self, own: &[usize], out: &mut Output<'_>) -> Result<(), WriteError> {
        let mut columns: Vec<(&[u8], Vec<&[u8]>)> = Vec::with_capacity(own.len() + 1);
        let mut column_of_keys = vec![own.len(); self.keys.len()];
        for &key in own {
            let (text, count) = self.keys[key];
            column_of_keys[key] = columns.len();
            columns.push((text, Vec::with_capacity(count)));
        }
        columns.push((&[], Vec::new()));

        let mut order = Vec::with_capacity(self.all.len());
        for &member in &self.all {
            order.push(member.map_or(OBJECT_END, |(member, key)| {
                let column = column_of_keys[key as usize];
                let (text, texts) = &mut columns[column];
                texts.push(&member[text.len()..]);
                column as u8 + 1
            }));
        }
        columns.pop_if(|(_, others)| others.is_empty());

        out.put_codes(&order)?;
        out.head.push(columns.len() as u8);
        for (text, texts) in &columns {
            varint::put_bytes(&mut out.head, text);
            values::put(texts, None, out)?;
        }
        Ok(())
    }
}
